// SPDX-License-Identifier: Apache-2.0
#include "directory/server/flush_rounds.hh"

#include <algorithm>
#include <utility>

namespace obj::directory {
namespace {

// So many cost about as much as the other messages of the call that wants the round.
constexpr uint64_t kFreeMembers = 8;

}  // namespace

void FlushRounds::begin(const Members& members, const Send& send) {
  begun_++;
  if (std::exchange(asks_all_, false)) {
    for (const auto& [node, entry] : members.all()) include(node);
  }
  for (const NodeId node : std::exchange(included_, {})) {
    const Members::Entry* const entry = members.find(node);
    if (entry == nullptr || !entry->is_awaited()) continue;
    awaited_.insert(node);
    send(node, membership::Flush{begun_});
  }
}

void FlushRounds::pace(uint64_t now_ns, uint64_t sending_ns) {
  const uint64_t members = awaited_.size();
  if (members <= kFreeMembers) return;
  // An answer costs about two messages, since it needs a poll and a step of its own.
  const uint64_t cost_ns = std::clamp(3 * sending_ns / members, kCostNsMin, kCostNsMax);
  cost_ns_ = (3 * cost_ns_ + cost_ns) / 4;
  next_ns_ = now_ns + 10 * cost_ns_ * (members - kFreeMembers);
}

void FlushRounds::on_flushed(NodeId node, uint64_t round) {
  if (round == begun_) awaited_.erase(node);
}

void FlushRounds::on_unlinked(NodeId node) {
  awaited_.erase(node);
  included_.erase(node);
}

}  // namespace obj::directory
