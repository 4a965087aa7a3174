// SPDX-License-Identifier: Apache-2.0
// base/cpu/line_copy.hh -- the ways in which CPUs copy whole cache lines.
#pragma once

#include <cstddef>
#include <span>

namespace obj {

inline constexpr size_t kCacheLineBytes = 64;

// Copies `lines` whole cache lines. destination: 64-byte aligned; source: any alignment; the two do
// not overlap. Other threads may see the stores late: store_barrier() orders them.
struct LineCopy {
  const char* name;
  bool supported;  // by this CPU; REQUIRED before copy() is called
  void (*copy)(std::byte* destination, const std::byte* source, size_t lines);
};

// Every way that was compiled in. The first one has ordinary stores and is always supported; the
// others have non-temporal ones, narrowest first.
std::span<const LineCopy> line_copies();

}  // namespace obj
