// SPDX-License-Identifier: Apache-2.0
#include "store/memory_budget.hh"

#include "store/object_extent.hh"

namespace obj {
namespace {

Space space_of(const Holding& holding) { return {holding.bytes, holding.objects}; }

}  // namespace

Space MemoryBudget::room() const {
  const Ledger& ledger = store_.ledger();
  Space unsealed = space_of(ledger.unsealed);
  if (unsealed.slots > 0) {
    unsealed = unsealed - space_of(store_.unsealed_by(kPullSession)) -
               space_of(store_.unsealed_by(kSpillSession));
  }
  const Space pinned =
      space_of(ledger.owner_pinned) - space_of(store_.held()) + space_of(ledger.kept_in_place);
  return capacity() - (unsealed + pinned + space_of(ledger.withdrawn) + viewed_);
}

bool MemoryBudget::is_outside_room(const Sight& object) const {
  if (!object.sealed) return object.creator <= kClientSessionMax;
  return object.owner_pinned || object.is_kept_in_place ||
         object.placement.offset >= store_.ledger().capacity_bytes ||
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
