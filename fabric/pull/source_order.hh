// SPDX-License-Identifier: Apache-2.0
// fabric/pull/source_order.hh -- which copy of an object a reader tries first. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "fabric/pull/failed_paths.hh"
#include "fabric/pull/source.hh"

namespace obj {

// The lowest goes first. The reader itself reads a record on shared storage, so that is no Source.
enum class SourceRank : uint8_t {
  kMemory,
  kSharedStorage,
  kRecord,
  kAvoidedMemory,
  kAvoidedRecord
};

[[nodiscard]] inline SourceRank rank_of(const Source& source, bool is_avoided) {
  if (source.is_record()) return is_avoided ? SourceRank::kAvoidedRecord : SourceRank::kRecord;
  return is_avoided ? SourceRank::kAvoidedMemory : SourceRank::kMemory;
}

// The whole copy of the lowest rank, or null. `turn` chooses among copies in memory. All turns
// choose the same record, because its holder may have to read all of it to verify any part.
[[nodiscard]] inline const Source* best_source(std::span<const Source> sources,
                                               uint64_t transfer_bytes, uint64_t turn,
                                               const FailedPaths& paths) {
  const auto rank = [&](const Source& each) { return rank_of(each, paths.is_avoided(each.node)); };
  if (sources.size() == 1)
    return sources[0].ready_bytes >= transfer_bytes ? sources.data() : nullptr;
  const Source* best = nullptr;
  for (size_t i = 0; i < sources.size(); i++) {
    const Source& source = sources[(turn + i) % sources.size()];
    if (source.ready_bytes < transfer_bytes) continue;
    if (rank(source) == SourceRank::kMemory) return &source;
    if (best == nullptr || std::pair(rank(source), &source) < std::pair(rank(*best), best)) {
      best = &source;
    }
  }
  return best;
}

}  // namespace obj
