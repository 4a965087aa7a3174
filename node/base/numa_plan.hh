// SPDX-License-Identifier: Apache-2.0
// node/base/numa_plan.hh -- which NUMA nodes hold the arena and run the reactor. Pure.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <set>
#include <string>

namespace obj {

// Values of the setting numa_node, beside the numbers of nodes.
inline constexpr int32_t kNumaAuto = -1;
inline constexpr int32_t kNumaOff = -2;

struct NumaNode {
  std::set<int> cpus;         // only those in this process's affinity
  uint64_t memory_bytes = 0;  // 0: it has none, or this process's cpuset excludes it
};

struct NumaHost {
  std::map<int, NumaNode> nodes;      // empty: the kernel has no NUMA
  bool has_inherited_policy = false;  // as from numactl --membind
};

struct NumaPlan {
  std::set<int> memory_nodes{};  // none: unchanged; one: preferred; several: interleaved
  std::set<int> cpus{};          // for the reactor; none: unchanged
  std::string text{};            // the decision and its reason, for people
  std::string warning{};         // what cannot be done as wanted; empty: nothing
};

// `port_nodes`: the NUMA nodes of the RDMA ports in use, where the kernel knows them.
// Fails only if `setting` names a node that the host lacks.
std::expected<NumaPlan, std::string> plan_numa(int32_t setting, const std::set<int>& port_nodes,
                                               const NumaHost& host, uint64_t arena_bytes);

}  // namespace obj
