// SPDX-License-Identifier: Apache-2.0
#include "store/room/clearing.hh"

#include <algorithm>
#include <utility>

namespace obj {
namespace {

constexpr uint64_t kMustStay = UINT64_MAX;

}  // namespace

void Plan::add(const Inventory& inventory, const ObjectEntry& entry) {
  const uint32_t slot = inventory.slot_of(entry);
  objects.push_back({slot, inventory.table().generation(slot)});
}

ObjectEntry* Plan::pop(Inventory& inventory, WorkBudget& budget) {
  while (!objects.empty()) {
    const ObjectRef ref = objects.front();
    objects.pop_front();
    if (inventory.table().holds(ref)) {
      ObjectEntry& entry = inventory.entry(ref.slot);
      if (entry.end() > start && entry.offset < end) return &entry;
    }
    if (!budget.look()) break;
  }
  return nullptr;
}

void Plan::clear() {
  if (!objects.empty()) objects.clear();
  start = 0;
  end = UINT64_MAX;
}

void Clearing::restart(Worth worth) {
  worth_ = worth;
  hemmed_in_slot_.reset();
  hemmed_in_ = 0;
  vain_steps_ = 0;
  held_seeds_ = 0;
  held_new_copies_ = 0;
  ends_.reset();
  long_stretch_.clear();
}

Room Clearing::near_coldest(uint64_t size_bytes, Victims& victims, WorkBudget& budget) {
  const uint32_t hemmed_in_max = worth_ == Worth::kClean ? kHemmedInCleanMax : kHemmedInMax;
  while (hemmed_in_ < hemmed_in_max && vain_steps_ < kVainStepsMax) {
    Room room = Room::kNone;
    if (is_growing()) {
      room = go_on(size_bytes, victims, budget);
      if (room == Room::kUnfinished && !is_growing()) continue;
    } else if (ObjectEntry* const seed = next_seed(budget)) {
      room = around(*seed, size_bytes, victims, budget);
    } else {
      return held_seeds_ > 0 ? Room::kUnfinished : Room::kNone;
    }
    if (room != Room::kNone) return room;
    hemmed_in_++;
    hemmed_in_slot_ = seed_slot_;
  }
  return Room::kNone;
}

// The coldest object after those that were hemmed in and that no reader is known to hold.
ObjectEntry* Clearing::next_seed(WorkBudget& budget) {
  Recency& recency = inventory_.recency();
  // Those that are held go to the warm end, where we may meet them again: hence the count.
  for (uint64_t held = std::exchange(held_seeds_, 0);
       held < recency.size(worth_) && vain_steps_ < kVainStepsMax; held++) {
    ObjectEntry* seed = hemmed_in_slot_ ? after_hemmed_in() : recency.coldest(worth_);
    // New copies stay in their tier, so the search leaves it when it has passed all of them.
    if (seed != nullptr && seed->tier() == Tier::kNewCopy &&
        held_new_copies_ >= recency.entries(Tier::kNewCopy).size()) {
      seed = recency.coldest(Tier::kClean);
    }
    if (seed == nullptr || !is_held(*seed)) return seed;
    if (seed->tier() == Tier::kNewCopy) held_new_copies_++;
    recency.touch(*seed);
    if (seed->is_unread) vain_steps_++;  // there may be a million
    if (budget.look()) continue;
    held_seeds_ = held + 1;
    break;
  }
  return nullptr;
}

// That object may have left its list since the last call.
ObjectEntry* Clearing::after_hemmed_in() {
  ObjectEntry* const entry = inventory_.in_recency(*hemmed_in_slot_, worth_);
  Recency& recency = inventory_.recency();
  return entry != nullptr ? recency.next_warmer(*entry) : recency.coldest(worth_);
}

// What it costs to have this neighbour in the stretch: nothing if it is free, or is being evicted
// already; else the more, the later it was used.
uint64_t Clearing::cost_of(Extent* neighbour) const {
  if (neighbour == nullptr) return kMustStay;
  if (neighbour->is_free) return 0;
  const auto& entry = static_cast<const ObjectEntry&>(*neighbour);
  if (must_stay(entry)) return kMustStay;
  if (worth_ == Worth::kClean && entry.worth() != worth_) return kMustStay;
  // What is on its way to storage will be as good as free.
  const bool is_going = !Recency::contains(entry) || entry.worth() == Worth::kBeingSpilled;
  return is_going ? 0 : Recency::rank(entry);
}

Room Clearing::around(ObjectEntry& seed, uint64_t size_bytes, Victims& victims,
                      WorkBudget& budget) {
  seed_slot_ = inventory_.slot_of(seed);
  victims.push_back(&seed);
  return grow(&seed, &seed, size_bytes, victims, budget);
}

Room Clearing::go_on(uint64_t size_bytes, Victims& victims, WorkBudget& budget) {
  const Ends ends = *std::exchange(ends_, std::nullopt);
  if (!inventory_.table().holds(ends.lowest) || !inventory_.table().holds(ends.highest)) {
    // Nothing says where the stretch ended, so the next call begins another.
    long_stretch_.clear();
    return Room::kUnfinished;
  }
  return grow(&inventory_.entry(ends.lowest.slot), &inventory_.entry(ends.highest.slot), size_bytes,
              victims, budget);
}

// kNone: objects that must stay are in the way on both sides.
Room Clearing::grow(Extent* first, Extent* last, uint64_t size_bytes, Victims& victims,
                    WorkBudget& budget) {
  ExtentAllocator& extents = inventory_.extents();
  while (!ExtentAllocator::fits_between(first->offset, last->end(), size_bytes)) {
    Extent* const before = extents.before(*first);
    Extent* const after = extents.after(*last);
    const uint64_t cost_before = cost_of(before);
    const uint64_t cost_after = cost_of(after);
    if (cost_before == kMustStay && cost_after == kMustStay) {
      vain_steps_ += victims.size() + long_stretch_.objects.size();
      victims.clear();
      long_stretch_.clear();
      return Room::kNone;
    }
    if (!budget.look()) {
      pause(*first, *last, victims);
      return Room::kUnfinished;
    }
    const bool goes_up = cost_after <= cost_before;
    Extent* const next = goes_up ? after : before;
    (goes_up ? last : first) = next;
    const bool is_object = (goes_up ? cost_after : cost_before) > 0;
    if (is_object) victims.push_back(static_cast<ObjectEntry*>(next));
  }
  spare_outside(ExtentAllocator::aligned(first->offset, size_bytes), size_bytes, victims);
  return Room::kThere;
}

// Two holes are never neighbours, and a hole at an end costs nothing to take again.
void Clearing::pause(Extent& first, Extent& last, Victims& victims) {
  ExtentAllocator& extents = inventory_.extents();
  const auto ref_of = [this](Extent* extent) {
    const uint32_t slot = inventory_.slot_of(*static_cast<ObjectEntry*>(extent));
    return ObjectRef{slot, inventory_.table().generation(slot)};
  };
  ends_ = {.lowest = ref_of(first.is_free ? extents.after(first) : &first),
           .highest = ref_of(last.is_free ? extents.before(last) : &last)};
  add_to_long_stretch(victims);
}

void Clearing::add_to_long_stretch(Victims& victims) {
  for (const ObjectEntry* const entry : victims) long_stretch_.add(inventory_, *entry);
  victims.clear();
}

// A stretch grows until there is a place of the right alignment in it. What lies beside that place
// may stay after all. A clean seed goes anyway, or each later search would start there again, and
// evict its neighbours however warm they are.
void Clearing::spare_outside(uint64_t start, uint64_t size_bytes, Victims& victims) {
  const uint64_t end = start + ExtentAllocator::extent_bytes(size_bytes);
  if (!long_stretch_.is_empty()) {
    long_stretch_.start = start;
    long_stretch_.end = end;
    return add_to_long_stretch(victims);
  }
  const auto is_outside = [=](const ObjectEntry* entry) {
    return entry->end() <= start || entry->offset >= end;
  };
  const auto may_stay = [&](const ObjectEntry* entry) {
    return is_outside(entry) &&
           (worth_ != Worth::kClean || inventory_.slot_of(*entry) != seed_slot_);
  };
  // If all are, the place itself is being evicted already; the caller still counts on a victim.
  if (!std::ranges::all_of(victims, is_outside)) std::erase_if(victims, may_stay);
}

}  // namespace obj
