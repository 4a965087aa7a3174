// SPDX-License-Identifier: Apache-2.0
#include "store/room/arena_room.hh"

#include <algorithm>
#include <vector>

#include "store/inventory.hh"
#include "store/pin_scan.hh"

namespace obj {

Holding count_free(const Inventory& inventory, uint64_t size_bytes) {
  const uint64_t slots = inventory.table().free_slots();
  const uint64_t reserved = std::min<uint64_t>(slots, inventory.reserve_slots());
  return {inventory.has_slot() ? std::max<uint64_t>(slots - reserved, 1) : 0,
          inventory.extents().usable_bytes(size_bytes)};
}

SpareRoom count_spare(const Inventory& inventory) {
  const Recency& recency = inventory.recency();
  const auto part_of = [&](Tier tier) {
    const PlaceList& entries = recency.entries(tier);
    return SpareRoom::Part{recency.bytes(tier),
                           entries.empty() ? 0 : recency.age_ns(entries.front())};
  };
  return {.free = count_free(inventory, Footprint::kPageBytes),
          .new_copy_bytes = recency.bytes(Tier::kNewCopy),
          .clean = part_of(Tier::kClean),
          .only_copies = part_of(Tier::kOnlyCopy)};
}

void visit_shelf(Inventory& inventory, PinScan& pins, Shelf shelf, uint64_t count_max,
                 const ColdVisitor& visit) {
  std::vector<uint32_t> pinned;
  pins.for_each([&](SessionId /*session*/, uint32_t slot) { pinned.push_back(slot); });
  std::ranges::sort(pinned);
  const auto walk = [&](const PlaceList& entries) {
    return std::ranges::all_of(entries, [&](const ObjectEntry& entry) {
      const uint32_t slot = inventory.slot_of(entry);
      return count_max-- > 0 && visit({inventory.placement(slot), entry.is_only_copy(),
                                       std::ranges::binary_search(pinned, slot)});
    });
  };
  if (shelf == Shelf::kKept) {
    walk(inventory.lists().kept);
    return;
  }
  for (const Tier tier : {Tier::kNewCopy, Tier::kClean, Tier::kOnlyCopy, Tier::kWantedCopy}) {
    if (!walk(inventory.recency().entries(tier))) return;
  }
}

}  // namespace obj
