// SPDX-License-Identifier: Apache-2.0
// directory/server/flush_rounds.hh -- see "Flushes" in docs/internals/leader.md.
#pragma once

#include <cstdint>
#include <functional>
#include <set>

#include "base/clock.hh"
#include "directory/member_messages.hh"
#include "directory/server/members.hh"

namespace obj::directory {

// Asks members for their pending reports, one round at a time. All callers that want a round before
// it begins share it. A round asks the members that were included since the last one. Pure.
//
// Limits: rounds take at most about a tenth of the directory's time, beyond eight members.
class FlushRounds {
 public:
  using Send = std::function<void(NodeId, const membership::Flush&)>;

  // The number of a round that has not begun yet.
  uint64_t want() { return wanted_ = begun_ + 1; }
  [[nodiscard]] bool has_passed(uint64_t round) const {
    return round + (awaited_.empty() ? 0 : 1) <= begun_;
  }
  // The next round asks these members too.
  void include(NodeId node) { included_.insert(node); }
  void include_all() { asks_all_ = true; }

  [[nodiscard]] uint64_t next_deadline_ns() const {
    return wanted_ > begun_ && awaited_.empty() ? next_ns_ : kForeverNs;
  }
  // It leaves out the members that deletes do not wait for.
  void begin(const Members& members, const Send& send);
  // The round's messages have left, which took `sending_ns`.
  void pace(uint64_t now_ns, uint64_t sending_ns);
  void on_flushed(NodeId node, uint64_t round);
  void on_unlinked(NodeId node);
  [[nodiscard]] const std::set<NodeId>& awaited() const { return awaited_; }

 private:
  // Bounds on the cost of one member. A longer time means that the thread was preempted.
  static constexpr uint64_t kCostNsMin = 2'000;
  static constexpr uint64_t kCostNsMax = 50'000;

  uint64_t cost_ns_ = kCostNsMin;  // of one member, on average
  uint64_t wanted_ = 0;
  uint64_t begun_ = 0;
  uint64_t next_ns_ = 0;
  bool asks_all_ = false;
  std::set<NodeId> included_;
  std::set<NodeId> awaited_;
};

}  // namespace obj::directory
