// SPDX-License-Identifier: Apache-2.0
// tests/sim/gone_members.hh -- makes a cluster old: members join, and stop without leaving.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>

#include "tests/sim/whole_cluster.hh"

namespace obj::sim {

// Each of the nodes from `first` on has held one cache object, whose id no test uses. They say
// goodbye together, as nodes with something in storage do.
inline void come_and_go(WholeCluster& cluster, uint32_t first, uint32_t count) {
  constexpr uint32_t kFirstId = 1'000'000;
  for (uint32_t number = first; number < first + count; number++) {
    cluster.start_node(number, {.arena_bytes = 4096, .slots = 16, .hints_max = 0})
        .begin_put(whole_id(kFirstId + number), whole_content(number, 8),
                   {.retention = Retention::kCache});
  }
  for (uint32_t number = first; number < first + count; number++) {
    EXPECT_TRUE(
        cluster.run_until([&] { return cluster.node(number).holds(whole_id(kFirstId + number)); }));
  }
  EXPECT_TRUE(cluster.settle());
  for (uint32_t number = first; number < first + count; number++) {
    cluster.node(number).objects.membership.say_goodbye(false);
  }
  cluster.run_ms(100);
  for (uint32_t number = first; number < first + count; number++) cluster.kill_node(number);
}

}  // namespace obj::sim
