// SPDX-License-Identifier: Apache-2.0
#include "node/base/numa_plan.hh"

#include "base/parse.hh"

namespace obj {
namespace {

std::string numa_nodes_text(const std::set<int>& nodes) {
  std::string list;
  for (const int node : nodes) list += (list.empty() ? "" : ",") + std::to_string(node);
  return (nodes.size() == 1 ? "NUMA node " : "NUMA nodes ") + list;
}

NumaPlan no_placement(const std::string& reason) { return {.text = "no placement: " + reason}; }

void add_numa_warning(NumaPlan& plan, const std::string& warning) {
  plan.warning += (plan.warning.empty() ? "" : "; ") + warning;
}

void plan_memory(const std::set<int>& wanted, const NumaHost& host, uint64_t arena_bytes,
                 NumaPlan& plan) {
  uint64_t memory_bytes = 0;
  for (const int number : wanted) {
    const uint64_t node_bytes = host.nodes.at(number).memory_bytes;
    memory_bytes += node_bytes;
    if (node_bytes > 0) {
      plan.memory_nodes.insert(number);
    } else {
      add_numa_warning(plan, "objd may use no memory of " + numa_nodes_text({number}));
    }
  }
  if (plan.memory_nodes.empty()) {
    plan.text = "the arena is not placed";
    return;
  }
  const std::string where = numa_nodes_text(plan.memory_nodes);
  plan.text = (plan.memory_nodes.size() == 1 ? "the arena prefers " : "the arena has regions on ");
  plan.text += where;
  if (memory_bytes < arena_bytes) {
    add_numa_warning(plan, "the arena of " + size_text(arena_bytes) + " does not fit into " +
                               where + ", so a part lies on other nodes");
  }
}

void plan_cpus(int number, const NumaHost& host, NumaPlan& plan) {
  const std::string where = numa_nodes_text({number});
  plan.cpus = host.nodes.at(number).cpus;
  if (plan.cpus.empty()) return add_numa_warning(plan, "objd may use no CPU of " + where);
  plan.text += ", the reactor runs on the CPUs of " + where;
}

}  // namespace

std::expected<NumaPlan, std::string> plan_numa(int32_t setting, const std::set<int>& port_nodes,
                                               const NumaHost& host, uint64_t arena_bytes) {
  if (setting == kNumaOff) return no_placement("numa_node is off");
  std::set<int> all;
  std::set<int> wanted;
  for (const auto& [number, node] : host.nodes) {
    all.insert(number);
    if (setting == kNumaAuto ? port_nodes.contains(number) : number == setting)
      wanted.insert(number);
  }
  if (setting == kNumaAuto) {
    if (all.size() <= 1) return no_placement("this host has one NUMA node");
    if (wanted.empty()) return no_placement("objd uses no RDMA port with a known NUMA node");
    if (host.has_inherited_policy) return no_placement("objd inherited a memory policy");
  } else if (all.empty() && setting == 0) {
    return no_placement("the kernel has no NUMA");
  } else if (wanted.empty()) {
    return std::unexpected("numa_node = " + std::to_string(setting) + ": this host has only " +
                           numa_nodes_text(all.empty() ? std::set{0} : all) +
                           "; name one that it has, or auto");
  }
  NumaPlan plan;
  plan_memory(wanted, host, arena_bytes, plan);
  if (wanted.size() == 1) plan_cpus(*wanted.begin(), host, plan);
  plan.text += setting == kNumaAuto ? " (beside the RDMA ports)" : " (set by numa_node)";
  return plan;
}

}  // namespace obj
