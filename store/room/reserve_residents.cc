// SPDX-License-Identifier: Apache-2.0
#include "store/room/reserve_residents.hh"

#include <algorithm>

namespace obj {

void ReserveResidents::make_room(uint64_t size_bytes) {
  if (has_room(size_bytes)) return;
  learn_staying();
  const uint64_t batch_bytes =
      std::max(size_bytes, inventory_.ledger().reserve_capacity_bytes / kBatchShare);
  const uint64_t evictions_max = evicted_.objects + kEvictionsMax;
  size_t left = inventory_.lists().in_reserve.size();
  while (left > 0 && !has_room(size_bytes)) {
    if (evicted_.objects >= evictions_max) return;
    left -= take_oldest(batch_bytes, std::min(left, kEvictionsMax));
    evict_unpinned(inventory_, pins_, slots_, evicted_);
  }
}

// So that what is held costs one look at the pins, not one for each batch.
void ReserveResidents::learn_staying() {
  staying_.clear();
  pins_.for_each([this](SessionId, uint32_t slot) { staying_.push_back(slot); });
  std::ranges::sort(staying_);
}

bool ReserveResidents::may_go(const ObjectEntry& entry) const {
  const uint32_t slot = inventory_.slot_of(entry);
  return entry.may_go() && !inventory_.puts().is_held(slot) && owner_pins_.count(slot) == 0 &&
         !std::ranges::binary_search(staying_, slot);
}

// How many it looked at. They become the youngest, so that those that stay are met last.
size_t ReserveResidents::take_oldest(uint64_t size_bytes, size_t count_max) {
  PlaceList& residents = inventory_.lists().in_reserve;
  slots_.clear();
  size_t count = 0;
  for (uint64_t bytes = 0; count < count_max && bytes < size_bytes; count++) {
    ObjectEntry& entry = residents.front();
    residents.splice(residents.end(), residents, residents.begin());
    if (!may_go(entry)) continue;
    inventory_.begin_eviction(entry);
    slots_.push_back(inventory_.slot_of(entry));
    bytes += entry.size_bytes;
  }
  return count;
}

}  // namespace obj
