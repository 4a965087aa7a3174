// SPDX-License-Identifier: Apache-2.0
#include "node/network/numa_host.hh"

#include <numa.h>
#include <numaif.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>

#include "base/log.hh"

namespace obj {
namespace {

struct FreeBitmask {
  void operator()(bitmask* mask) const { ::numa_bitmask_free(mask); }
};
using Bitmask = std::unique_ptr<bitmask, FreeBitmask>;

std::set<int> bits_of(const bitmask& mask) {
  std::set<int> bits;
  for (unsigned bit = 0; bit < mask.size; bit++) {
    if (::numa_bitmask_isbitset(&mask, bit) != 0) bits.insert(static_cast<int>(bit));
  }
  return bits;
}

// Returns 0 or an errno.
int run_on(const std::set<int>& cpus) {
  const Bitmask mask(::numa_allocate_cpumask());
  for (const int cpu : cpus) ::numa_bitmask_setbit(mask.get(), static_cast<unsigned>(cpu));
  return ::numa_sched_setaffinity(0, mask.get()) == 0 ? 0 : errno;
}

void note_refusal(NumaPlan& plan, const std::string& what, int system_errno) {
  if (system_errno == 0) return;
  plan.warning += (plan.warning.empty() ? "" : "; ") + what + ": " + std::strerror(system_errno);
}

}  // namespace

// numa_available() is not asked: it may deny NUMA where a container only forbids memory policies.
NumaHost read_numa_host() {
  NumaHost host;
  int policy = MPOL_DEFAULT;
  if (::get_mempolicy(&policy, nullptr, 0, nullptr, 0) != 0 && errno == ENOSYS) return host;
  host.has_inherited_policy = policy != MPOL_DEFAULT;

  const Bitmask affinity(::numa_allocate_cpumask());
  ::numa_sched_getaffinity(0, affinity.get());
  const std::set<int> own_cpus = bits_of(*affinity);
  const std::set<int> own_nodes = bits_of(*numa_all_nodes_ptr);
  for (const int number : bits_of(*numa_nodes_ptr)) {
    NumaNode& node = host.nodes[number];
    const Bitmask cpus(::numa_allocate_cpumask());
    if (::numa_node_to_cpus(number, cpus.get()) == 0) node.cpus = bits_of(*cpus);
    std::erase_if(node.cpus, [&own_cpus](int cpu) { return !own_cpus.contains(cpu); });
    if (!own_nodes.contains(number)) continue;
    node.memory_bytes = static_cast<uint64_t>(std::max(::numa_node_size64(number, nullptr), 0LL));
  }
  return host;
}

std::set<int> numa_nodes_of(const std::vector<std::string>& devices, const SystemFiles& files) {
  std::set<int> nodes;
  for (const std::string& device : devices) {
    // The file holds -1 if the firmware does not say, which reads as no number.
    const auto node = files.read_number("/sys/class/infiniband/" + device + "/device/numa_node");
    if (node) nodes.insert(static_cast<int>(*node));
  }
  return nodes;
}

void finish_numa_placement(NumaPlan& plan, int mbind_errno) {
  note_refusal(plan, "the arena is not placed, as mbind failed (a container needs CAP_SYS_NICE)",
               mbind_errno);
  if (!plan.cpus.empty()) note_refusal(plan, "sched_setaffinity failed", run_on(plan.cpus));
  if (plan.warning.empty()) return log::info("numa", {{"placement", plan.text}});
  log::warn("numa", {{"placement", plan.text}, {"warning", plan.warning}});
}

}  // namespace obj
