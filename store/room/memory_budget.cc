// SPDX-License-Identifier: Apache-2.0
#include "store/room/memory_budget.hh"

#include "store/object_extent.hh"

namespace obj {

bool MemoryBudget::is_outside_room(const Sight& object) const {
  if (!object.sealed) return object.creator <= kClientSessionMax;
  return object.owner_pinned || object.is_kept_in_place ||
         object.placement.offset >= capacity_.bytes ||
         std::ranges::binary_search(viewed_slots_, object.placement.ref.slot);
}

void MemoryBudget::count_views(uint64_t now_ns) {
  counted_at_ns_ = now_ns;
  store_.reap();
  viewed_ = {};
  viewed_slots_.clear();
  for (const Placement& placement : store_.viewed()) {
    viewed_ = viewed_ + Space{extent_bytes(placement), 1};
    viewed_slots_.push_back(placement.ref.slot);
  }
}

}  // namespace obj
