// SPDX-License-Identifier: Apache-2.0
// store/host/numa_policy.hh -- tells the kernel from which NUMA nodes a mapping takes its pages.
#pragma once

#include <numaif.h>

#include <cerrno>
#include <climits>
#include <cstddef>
#include <set>
#include <span>
#include <vector>

namespace obj {

// Prefers one node, or interleaves over several. Under both policies the kernel takes pages from
// other nodes when these are full. Pages that are present stay. Returns 0 or an errno.
inline int prefer_numa_nodes(std::span<std::byte> memory, const std::set<int>& nodes) {
  if (nodes.empty()) return 0;
  constexpr size_t kBits = sizeof(unsigned long) * CHAR_BIT;
  std::vector<unsigned long> mask(static_cast<size_t>(*nodes.rbegin()) / kBits + 1);
  for (const int node : nodes) {
    const auto bit = static_cast<size_t>(node);
    mask[bit / kBits] |= 1UL << bit % kBits;
  }
  const int mode = nodes.size() == 1 ? MPOL_PREFERRED : MPOL_INTERLEAVE;
  // The kernel reads one bit less than it is told.
  const size_t bits = mask.size() * kBits + 1;
  return ::mbind(memory.data(), memory.size(), mode, mask.data(), bits, 0) == 0 ? 0 : errno;
}

}  // namespace obj
