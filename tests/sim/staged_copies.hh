// SPDX-License-Identifier: Apache-2.0
// tests/sim/staged_copies.hh -- the copies of a replicated or durable put before their grant.
#pragma once

#include <algorithm>
#include <cstdint>
#include <ranges>

#include "tests/sim/whole_cluster.hh"

namespace obj::sim {

inline bool has_staged(WholeNode& node, const ObjectId& id) {
  return std::ranges::count(node.parts().puts.list(id), LocalPut::Hidden::kStaged,
                            &LocalPut::hidden) > 0;
}

// A put returns at its writer's grant. The other holders get theirs a moment later.
inline void let_holders_link(WholeCluster& cluster, const ObjectId& id, uint32_t last_node) {
  constexpr uint64_t kMomentMs = 50;
  const auto is_waiting = [&](uint32_t number) {
    return cluster.has(number) && has_staged(cluster.node(number), id);
  };
  cluster.run_until(
      [&] { return std::ranges::none_of(std::views::iota(1U, last_node + 1), is_waiting); },
      kMomentMs);
}

}  // namespace obj::sim
