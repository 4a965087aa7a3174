// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/baselines/cache_miss.hh"

#include <cstdint>
#include <random>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/clock.hh"
#include "tools/objbench/harness/percentiles.hh"

namespace objbench {

// Sattolo's algorithm: a shuffle that never swaps an element with itself yields a single cycle.
void link_random_cycle(std::span<CacheLine> lines) {
  OBJ_CHECK(!lines.empty());
  for (CacheLine& line : lines) line.next = &line;
  std::mt19937_64 random(lines.size());
  for (size_t i = lines.size() - 1; i > 0; i--) std::swap(lines[i].next, lines[random() % i].next);
}

double dependent_load_ns(std::span<std::byte> memory) {
  constexpr size_t kBatches = 2000;
  constexpr size_t kLoadsPerBatch = 1024;  // enough to hide the cost of reading the clock
  OBJ_CHECK(reinterpret_cast<uintptr_t>(memory.data()) % alignof(CacheLine) == 0);
  const std::span lines(reinterpret_cast<CacheLine*>(memory.data()),
                        memory.size() / sizeof(CacheLine));
  link_random_cycle(lines);

  // Volatile, because nothing uses the result and the compiler would drop the loads.
  const volatile CacheLine* line = lines.data();
  std::vector<double> samples;
  while (samples.size() < kBatches) {
    const uint64_t started_ns = obj::monotonic_ns();
    for (size_t i = 0; i < kLoadsPerBatch; i++) line = line->next;
    samples.push_back(static_cast<double>(obj::monotonic_ns() - started_ns) / kLoadsPerBatch);
  }
  return median(std::move(samples));
}

}  // namespace objbench
