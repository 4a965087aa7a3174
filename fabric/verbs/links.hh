// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/links.hh -- a reader's connections to owners: dials them and brings their lanes up.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/loop/jitter.hh"
#include "fabric/verbs/exchange_wire.hh"
#include "fabric/verbs/link.hh"
#include "fabric/verbs/rails.hh"
#include "fabric/verbs/memory_layout.hh"

namespace obj::verbs {

// How long a cancelled read may take before its lane is broken off: above two timeouts of its queue
// pair, so that one lost packet does not cost a lane.
constexpr uint64_t cancel_timeout_ns_for(uint8_t timeout_exponent) {
  return std::max<uint64_t>((uint64_t{4096} << timeout_exponent) * 9 / 4, 200'000'000);
}

struct ReaderOptions {
  // To each owner on each rail, within kLanesMax. The lane for small reads comes on top.
  uint32_t lanes = 2;
  WindowLimits window{};
  LaneTimes lane{};
  uint32_t connecting_max = 16;  // owners at a time; 240 at once took others 96 s
  uint64_t dial_ns = 3'000'000'000;
  uint64_t redial_least_ns = 50'000'000;
  uint64_t redial_most_ns = 10'000'000'000;
  uint64_t redial_wanted_ns = 250'000'000;  // if a read is posted meanwhile
  // How long reads wait for the first lane before they fail over. 0: until all lanes have failed.
  uint64_t wait_ns = 0;
  uint64_t cancel_timeout_ns = cancel_timeout_ns_for(16);
  // Each link holds queue pairs on both cards. All but the last used are closed when they are idle.
  uint32_t idle_links_max = 256;
  uint64_t idle_ns = 300'000'000'000;
};

// Returns the identity that a peer has proved, or nothing if the peer is not up.
using IdentityOf = std::function<std::optional<SourceNode>(PeerId)>;

class Reader;

// Tells the Reader when lanes and links come up or fail. The Reader handles the reads on them.
//
// Threads:  the reactor thread.
// Lifetime: all that the constructor gets by reference outlives it.
class Links {
 public:
  Links(MessageTransport& messages, const Rails& rails, const SharedTable& table,
        IdentityOf identity, const ReaderOptions& options, uint64_t seed, Reader& reader);

  void connect(SourceNode node, const std::string& address);
  void forget(SourceNode node);
  // Returns null unless the node is between connect() and forget().
  Link* find(SourceNode node) {
    if (last_found_ == nullptr || last_found_->node != node) {
      const auto found = links_.find(node);
      if (found == links_.end()) return nullptr;
      last_found_ = &found->second;
    }
    return last_found_->is_forgotten ? nullptr : last_found_;
  }
  const Link* find(SourceNode node) const { return const_cast<Links*>(this)->find(node); }
  Link* link_of(PeerId peer);
  // Returns null if that queue pair was dropped.
  Lane* lane_of(uint32_t serial);
  // A read waits for this link, so its next attempt comes soon.
  void hasten(Link& link);
  // Tries again at once to bring up the link and its lanes. The link is undecided until that has
  // ended.
  void retry(Link& link);
  // Breaks the lane and returns false if the line is not the owner's.
  bool on_short_probe(Lane& lane, Line line);
  void on_probed(Lane& lane);
  void break_lane(Lane& lane, const Error& why);
  // Something may be due: the next step() looks at all links.
  void touch() { next_pass_ns_ = 0; }

  // Events of connections that we dialled.
  void on_peer_up(PeerId peer);
  void on_answer(PeerId peer, const Answer& answer);
  void on_refusal(PeerId peer, const Refusal& refusal);
  void on_recall(PeerId peer, const Recall& recall);
  void on_garbage(PeerId peer, const Error& what);
  void on_peer_down(PeerId peer, const Error& why);
  bool has_work(PeerId peer);
  bool knows(PeerId peer) const { return links_by_peer_.contains(peer); }
  // The rail is no longer usable.
  void on_rail_lost(uint8_t rail, const Error& why);
  // The rail is usable again, or has other addresses.
  void on_rail_back(uint8_t rail);

  // Goes on with the lanes whose queue pairs were made or connected. Returns how many.
  uint32_t work() { return pending_.empty() ? 0 : take_outcomes(); }
  void step(uint64_t now_ns);
  uint64_t next_step_ns() const { return next_pass_ns_; }

  std::vector<PathReport> paths() const;

 private:
  void dial_due();
  void dial(Link& link);
  // `detail` is the text for operators, where there is more to say than `why` does.
  void go_down(Link& link, const Error& why);
  void go_down(Link& link, const Error& why, const std::string& detail);
  void hang_up(Link& link, const Error& why);
  void hang_up(Link& link, const Error& why, const std::string& detail);
  void create_queue(Lane& lane);
  void offer_lanes(Link& link);
  void connect_lane(Lane& lane, const AnsweredLane& answered, const Answer& answer);
  uint32_t take_outcomes();
  // Returns false if the lane's queue pair is still being made or connected.
  bool take_outcome(Lane& lane);
  void drop_queue(Lane& lane, const Error& why);
  // Returns false if the size of its packets is not why the lane has failed.
  static bool lower_mtu(Lane& lane);
  void lose_port(Lane& lane, const Error& why);
  void step(Lane& lane);
  // Fails the reads that have waited for `wait_ns`. Returns when to call it again.
  uint64_t limit_wait(Link& link);
  // Takes the actions that the present states of the link and its lanes call for.
  void settle(Link& link);
  void tell_up(Link& link);
  void tell_failed(Link& link);
  void drop_forgotten();
  void close_idle();
  void go_idle(Link& link);
  uint32_t connecting() const;

  MessageTransport& messages_;
  const Rails& rails_;
  const SharedTable& table_;
  IdentityOf identity_;
  ReaderOptions options_;
  Reader& reader_;
  Jitter jitter_;
  std::vector<uint8_t> rail_of_lane_;  // the same for every link
  size_t small_lane_ = 0;
  uint64_t now_ns_ = 0;  // of the last step
  uint64_t next_pass_ns_ = 0;
  uint64_t idle_check_ns_ = 0;

  std::map<SourceNode, Link> links_;
  Link* last_found_ = nullptr;  // reads come in runs to one owner
  std::unordered_map<PeerId, Link*> links_by_peer_;
  std::unordered_map<uint32_t, Lane*> lanes_by_serial_;  // that have a queue
  uint32_t last_serial_ = 0;
  std::vector<uint32_t> pending_;  // serials of queue pairs that are being made or connected
};

}  // namespace obj::verbs
