// SPDX-License-Identifier: Apache-2.0
// node/cluster/return_review.hh -- keeps a node that was away from serving objects that may have
// been deleted meanwhile. See docs/internals/deletes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/clock.hh"
#include "node/base/unconfirmed_policy.hh"
#include "node/cluster/cluster_parts.hh"
#include "directory/member_messages.hh"

namespace obj {

// A restarted node withholds its records until it has heard of the deletes. If tombstones that it
// missed have expired, its suspect objects stay withheld unless another node has the same put.
//
// Lifetime: the arguments must outlive it.  Threads: the reactor thread.
class ReturnReview {
 public:
  // Null: the leader has not answered. Else 1 for each put that another member has.
  using Confirmed = std::function<void(const std::vector<uint8_t>*)>;
  using Confirm = std::function<void(std::vector<directory::PutName>, Confirmed)>;

  ReturnReview(const ClusterParts& parts, Confirm confirm);

  void set_policy(UnconfirmedPolicy policy);
  // The node has applied the removals that it owed.
  void on_heard(directory::Doubt doubt);
  // The pass after that is over.
  bool is_ready() const { return has_heard_ && pass_ns_ != 0 && !is_in_pass_; }

  bool has_heard() const { return has_heard_; }
  // Records are withheld until a directory has sent the deletes.
  bool is_waiting() const { return !may_release() && withheld() > 0; }
  // The same, or the records are being released.
  bool is_starting() const { return is_starting_; }
  uint64_t withheld() const;
  // Unconfirmed objects that were dropped since the start.
  uint64_t dropped() const { return dropped_; }

  bool is_idle() const { return pass_ns_ == kForeverNs && !is_in_pass_ && !is_starting_; }
  void step(uint64_t now_ns);
  uint64_t next_deadline_ns() const;

 private:
  static constexpr size_t kRecordsAtOnce = 4096;
  static constexpr size_t kLookupsMax = 1024;
  static constexpr uint64_t kRepeatAfterNs = 10'000'000'000;

  struct Put {
    ObjectId id;
    Version version;
  };

  bool may_release() const { return has_heard_ || policy_ == UnconfirmedPolicy::kServe; }
  bool is_suspect(Version version) const;
  void begin_pass();
  void end_pass();
  void collect_suspects();
  void review_records();
  void review_record(const Put& put);
  void release(const Put& put);
  void ask_others(const Put& put, std::function<void(bool is_confirmed)> done);
  void set_aside(const Put& put);
  bool is_in_memory(const Put& put) const;
  void drop_from_memory(const ObjectId& id);

  const ClusterParts parts_;
  const Confirm confirm_;
  UnconfirmedPolicy policy_ = UnconfirmedPolicy::kWithhold;
  Version suspect_to_ = 0;
  bool has_heard_ = false;
  bool is_starting_ = false;
  uint64_t now_ns_ = 0;

  uint64_t pass_ns_ = 0;  // when the next pass begins
  bool is_in_pass_ = false;
  bool is_walking_ = false;  // over the withheld records, at cursor_
  uint64_t cursor_ = 0;
  size_t in_flight_ = 0;        // lookups and spills
  std::vector<Put> in_memory_;  // suspects that are yet to be asked for
  std::vector<Put> unconfirmed_;
  bool has_unanswered_ = false;
  Version collected_to_ = 0;  // suspects up to here were taken out of memory and storage
  uint64_t dropped_ = 0;
  uint64_t logged_dropped_ = 0;
  uint64_t logged_withheld_ = 0;
};

}  // namespace obj
