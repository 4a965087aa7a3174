// SPDX-License-Identifier: Apache-2.0
#include "node/restart/handover_room.hh"

#include <algorithm>

#include "base/containers/name_index.hh"
#include "base/parse.hh"

namespace obj {

HandoverRoom::HandoverRoom(const MemoryLimit& limit, MemoryGovernor& governor,
                           const ObjectStore& store, uint64_t table_bytes)
    : limit_(limit),
      governor_(governor),
      store_(store),
      table_bytes_(table_bytes),
      other_bytes_(std::max(limit.used_bytes(), heap_bytes()) - heap_bytes()) {}

uint64_t HandoverRoom::heap_bytes() const {
  constexpr uint64_t kObjectBytesMin = 64;
  constexpr uint64_t kAttributesBytesMin = 80;
  return (store_.table().slots_taken() * kObjectBytesMin) +
         (store_.names().size() * kAttributesBytesMin) + store_.names().name_bytes();
}

uint64_t HandoverRoom::manifest_bytes() const {
  constexpr uint64_t kEntryBytes = 128;
  return (store_.table().slots_taken() * kEntryBytes) + store_.names().name_bytes();
}

// The manifest lies first beside this program's heap, and then beside the successor's and its
// table.
uint64_t HandoverRoom::peak_bytes(double share) const {
  const auto share_of = [share](uint64_t bytes) {
    return static_cast<uint64_t>(share * static_cast<double>(bytes));
  };
  const uint64_t used_bytes = limit_.used_bytes();
  const uint64_t successor_bytes = std::min(used_bytes, other_bytes_ + share_of(heap_bytes()));
  return std::max(used_bytes, successor_bytes + table_bytes_) + share_of(manifest_bytes());
}

std::string HandoverRoom::why_short() const {
  const uint64_t needed_bytes = peak_bytes();
  if (needed_bytes <= limit_.limit_bytes()) return {};
  return "the handover needs " + size_text(needed_bytes) + ", and memory_limit is " +
         size_text(limit_.limit_bytes()) + ": delete objects, or drain the node and stop it";
}

bool HandoverRoom::may_fit() const {
  const uint64_t objects = std::max<uint64_t>(governor_.objects(), 1);
  const uint64_t kept = std::min(objects, store_.ledger().kept.objects);
  return peak_bytes(static_cast<double>(kept) / static_cast<double>(objects)) <=
         limit_.limit_bytes();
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
