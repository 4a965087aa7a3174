// SPDX-License-Identifier: Apache-2.0
// directory/server/writes/flush_rounds.hh -- asks all members for their pending reports, one round
// at a time. All who want a round before it begins share it. Pure.
#pragma once

#include <cstdint>
#include <set>

#include "base/clock.hh"
#include "directory/server/members.hh"

namespace obj::directory {

// Limits: rounds take at most about a tenth of the directory's time.
class FlushRounds {
 public:
  // The number of a round that has not begun yet.
  uint64_t want() { return wanted_ = begun_ + 1; }
  bool has_passed(uint64_t round) const { return round + (awaited_.empty() ? 0 : 1) <= begun_; }

  uint64_t next_deadline_ns() const {
    return wanted_ > begun_ && awaited_.empty() ? next_ns_ : kForeverNs;
  }
  // Calls send(node, round) for each member that deletes wait for.
  template <class Send>
  void begin(const Members& members, uint64_t now_ns, Send&& send) {
    begun_++;
    for (const auto& [node, entry] : members.all()) {
      if (!entry.is_awaited()) continue;
      awaited_.insert(node);
      send(node, begun_);
    }
    next_ns_ = now_ns + awaited_.size() * kNsPerNode;
  }
  void on_flushed(NodeId node, uint64_t round) {
    if (round == begun_) awaited_.erase(node);
  }
  void stop_awaiting(NodeId node) { awaited_.erase(node); }
  const std::set<NodeId>& awaited() const { return awaited_; }

 private:
  // Ten times what a message to a node and its answer cost the directory.
  static constexpr uint64_t kNsPerNode = 20'000;

  uint64_t wanted_ = 0;
  uint64_t begun_ = 0;
  uint64_t next_ns_ = 0;
  std::set<NodeId> awaited_;
};

}  // namespace obj::directory
