// SPDX-License-Identifier: Apache-2.0
// node/members/return_review.hh -- keeps a node that was away from serving objects that may have
// been deleted meanwhile. See docs/internals/leader.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "directory/member_messages.hh"
#include "node/base/config.hh"
#include "node/base/node_parts.hh"

namespace obj {

// A restarted node withholds its records until it has heard the leader. An object that the leader
// puts in doubt stays withheld unless another member has the same put.
//
// Lifetime: the parts must outlive it.  Threads: the reactor thread.
class ReturnReview {
 public:
  // Asks whether another member has each of up to 1,024 puts, and calls back once. The argument is
  // null if no answer came.
  using Confirmed = std::function<void(const std::vector<uint8_t>* confirmed)>;
  using Confirm = std::function<void(std::vector<directory::PutName>, Confirmed)>;

  // `timer` must call step(). It also fires when is_ready() or is_starting() has changed.
  ReturnReview(NodeParts& parts, Timer& timer, Confirm confirm);

  void set_policy(UnconfirmedPolicy policy);
  // The node is joining, and has applied the removals that it owed.
  void on_heard(directory::Doubt doubt);
  // Takes over the doubts that the journal has read since the last call.
  void load_doubts();

  bool has_heard() const { return has_heard_; }
  // All that on_heard() has put in doubt is confirmed or withheld, also after a restart.
  bool is_ready() const { return has_heard_ && !is_joining_ && syncs_ == 0; }
  // Records are withheld until the leader is heard.
  bool is_waiting() const { return !may_release() && withheld() > 0; }
  // The same, or the records are being released.
  bool is_starting() const { return is_starting_; }
  uint64_t withheld() const { return parts_.puts.withheld_count(); }
  // Unconfirmed objects that the policy has dropped since the start.
  uint64_t dropped() const { return dropped_; }

  void step(uint64_t now_ns);

  // Withholds this node's put whatever the policy, until one of the next two calls.
  void hide(const directory::PutName& put);
  void show(const directory::PutName& put);
  // It leaves out the puts of decided writes.
  void show_all();
  // Another put has the name. This one is withheld from now on, or dropped if nobody would miss it.
  void give_way(const directory::PutName& put);
  // A record of the put is withheld until another member confirms it.
  void note_unconfirmed(const directory::PutName& put);

 private:
  using PutName = directory::PutName;

  static constexpr size_t kRequestsMax = 8;
  static constexpr uint64_t kRepeatAfterNs = 10'000'000'000;

  bool may_release() const { return has_heard_ || policy_ == UnconfirmedPolicy::kServe; }
  bool is_doubted(const PutName& put) const;
  bool is_withheld(const PutName& put) const {
    return parts_.puts.withheld(put.id, put.version).has_value();
  }
  void doubt_up_to(Version version);
  void forget_doubts();

  uint64_t due_ns() const;
  void want_pass();
  void list_served(bool with_doubted);
  void begin_pass();
  void ask_for_some();
  void end_pass();

  void judge(const PutName& put, bool is_answered, bool is_confirmed);
  void release(const PutName& put);
  void withhold(const PutName& put);

  NodeParts& parts_;
  Timer& timer_;
  const Confirm confirm_;
  const Version started_;  // no record is newer
  UnconfirmedPolicy policy_ = UnconfirmedPolicy::kWithhold;
  bool has_heard_ = false;
  bool is_starting_ = false;
  bool is_joining_ = false;

  // The journal has both. The bound stands for puts that no pass has seen yet; 0: there are none.
  Version doubted_up_to_ = 0;
  std::set<PutName> unconfirmed_;
  std::set<PutName> hidden_;
  size_t syncs_ = 0;

  uint64_t pass_ns_ = kForeverNs;  // when the next pass begins
  bool is_in_pass_ = false;
  std::vector<PutName> queue_;
  size_t requests_ = 0;
  uint64_t dropped_ = 0;
  uint64_t logged_dropped_ = 0;
  uint64_t logged_withheld_ = 0;
};

}  // namespace obj
