// SPDX-License-Identifier: Apache-2.0
#include "node/restart/handover_room.hh"

#include <algorithm>

#include "base/containers/name_index.hh"
#include "base/parse.hh"

namespace obj {

uint64_t HandoverRoom::mean_name_bytes() const {
  return store_.names().name_bytes() / std::max<uint64_t>(store_.names().size(), 1);
}

uint64_t HandoverRoom::manifest_bytes() const {
  constexpr uint64_t kEntryBytes = 128;
  return store_.table().slots_taken() * (kEntryBytes + mean_name_bytes());
}

uint64_t HandoverRoom::peak_bytes() const {
  return limit_.used_bytes() + table_bytes_ + manifest_bytes();
}

std::string HandoverRoom::why_short() const {
  const uint64_t needed_bytes = peak_bytes();
  if (needed_bytes <= limit_.limit_bytes()) return {};
  return "the handover needs " + size_text(needed_bytes) + ", and memory_limit is " +
         size_text(limit_.limit_bytes()) + ": delete objects, or drain the node and stop it";
}

bool HandoverRoom::may_fit() const {
  // An object frees at most this much, and its name in the heap and in the manifest.
  constexpr uint64_t kObjectBytesMax = 512;
  const uint64_t objects = governor_.objects();
  const uint64_t droppable = objects - std::min(objects, store_.ledger().kept.objects);
  return peak_bytes() <=
         limit_.limit_bytes() + droppable * (kObjectBytesMax + 2 * mean_name_bytes());
}

bool HandoverRoom::evict_some() {
  // The allocator returns memory only when it is trimmed, which is too slow for each batch.
  constexpr uint64_t kShare = 32;
  constexpr int kBatchesMax = 64;
  if (peak_bytes() <= limit_.limit_bytes()) return false;
  limit_.trim();
  if (peak_bytes() <= limit_.limit_bytes()) return false;
  const uint64_t left = governor_.objects() - governor_.objects() / kShare;
  if (!governor_.evict()) return false;
  for (int batch = 1; batch < kBatchesMax && governor_.objects() > left; batch++) {
    if (!governor_.evict()) break;
  }
  return true;
}

}  // namespace obj
