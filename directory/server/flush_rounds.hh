// SPDX-License-Identifier: Apache-2.0
// directory/server/flush_rounds.hh -- see "Flushes" in docs/internals/leader.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>

#include "base/clock.hh"
#include "directory/server/members.hh"

namespace obj::directory {

// Asks all members for their pending reports, one round at a time. All callers that want a round
// before it begins share it. Pure.
//
// Limits: rounds take at most about a tenth of the directory's time, beyond kFreeMembers.
class FlushRounds {
 public:
  // The number of a round that has not begun yet.
  uint64_t want() { return wanted_ = begun_ + 1; }
  [[nodiscard]] bool has_passed(uint64_t round) const {
    return round + (awaited_.empty() ? 0 : 1) <= begun_;
  }

  [[nodiscard]] uint64_t next_deadline_ns() const {
    return wanted_ > begun_ && awaited_.empty() ? next_ns_ : kForeverNs;
  }
  // Calls send(node, round) for each member that deletes wait for.
  template <class Send>
  void begin(const Members& members, Send&& send) {
    begun_++;
    for (const auto& [node, entry] : members.all()) {
      if (!entry.is_awaited()) continue;
      awaited_.insert(node);
      send(node, begun_);
    }
  }
  // The round's messages have left, which took `sending_ns`.
  void pace(uint64_t now_ns, uint64_t sending_ns) {
    const uint64_t members = awaited_.size();
    if (members <= kFreeMembers) return;
    // An answer costs about two messages, since it needs a poll and a step of its own.
    const uint64_t cost_ns = std::clamp(3 * sending_ns / members, kCostNsMin, kCostNsMax);
    cost_ns_ = (3 * cost_ns_ + cost_ns) / 4;
    next_ns_ = now_ns + 10 * cost_ns_ * (members - kFreeMembers);
  }
  void on_flushed(NodeId node, uint64_t round) {
    if (round == begun_) awaited_.erase(node);
  }
  void stop_awaiting(NodeId node) { awaited_.erase(node); }
  [[nodiscard]] const std::set<NodeId>& awaited() const { return awaited_; }

 private:
  // So many cost about as much as the other messages of the call that wants the round.
  static constexpr uint64_t kFreeMembers = 8;
  // Bounds on the cost of one member. A longer time means that the thread was preempted.
  static constexpr uint64_t kCostNsMin = 2'000;
  static constexpr uint64_t kCostNsMax = 50'000;

  uint64_t cost_ns_ = kCostNsMin;

  uint64_t wanted_ = 0;
  uint64_t begun_ = 0;
  uint64_t next_ns_ = 0;
  std::set<NodeId> awaited_;
};

}  // namespace obj::directory
