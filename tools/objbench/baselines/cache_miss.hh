// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/cache_miss.hh -- baseline: the latency of a load that misses every
// cache.
#pragma once

#include <cstddef>
#include <span>

namespace objbench {

struct alignas(64) CacheLine {
  const CacheLine* next;
};

// Links all lines into one cycle in random order, so that no prefetcher can predict the next line.
// REQUIRES: lines is not empty.
void link_random_cycle(std::span<CacheLine> lines);

// The median time in ns of one load whose address comes from the previous load. Overwrites
// `memory`, which must be much larger than the caches for the loads to miss.
// REQUIRES: memory is aligned to a cache line and holds at least one.
double dependent_load_ns(std::span<std::byte> memory);

}  // namespace objbench
