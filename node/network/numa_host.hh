// SPDX-License-Identifier: Apache-2.0
// node/network/numa_host.hh -- reads this host's NUMA topology and carries out a NumaPlan.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "node/base/numa_plan.hh"
#include "store/host/system_files.hh"

namespace obj {

// The topology as the calling thread may use it.
NumaHost read_numa_host();

// The NUMA nodes of these RDMA devices, without those that the kernel does not know.
std::set<int> numa_nodes_of(const std::vector<std::string>& devices, const SystemFiles& files);

// Keeps the calling thread, and threads that it starts later, on the plan's CPUs. Then logs the
// plan. If that failed, or mbind() did with `mbind_errno`, the plan's warning says so.
void finish_numa_placement(NumaPlan& plan, int mbind_errno);

}  // namespace obj
