// SPDX-License-Identifier: Apache-2.0
#include "store/room/compaction.hh"

#include <algorithm>

namespace obj {

void Compaction::start(Extent* first, const Pass& pass) {
  pass_ = pass;
  batch_max_ = kFirstBatch;
  was_blocked_ = false;
  has_lost_its_place_ = false;
  resume_at(object_from(first));
}

Room Compaction::run(WorkBudget& budget) {
  if (!next_) return Room::kNone;
  has_lost_its_place_ = !inventory_.table().holds(*next_);
  if (has_lost_its_place_) return Room::kNone;
  leases_.learn();
  ObjectEntry* next = &inventory_.entry(next_->slot);
  while (next != nullptr && budget.left() > 0 && !is_paused()) {
    next = skip_stuck(next, budget);
    if (next != nullptr && budget.left() > 0) next = run_batch(*next, budget);
  }
  resume_at(next);
  if (inventory_.table().moving()) return Room::kUnfinished;
  if (inventory_.extents().fits(pass_.size_bytes)) return Room::kThere;
  return next_ ? Room::kUnfinished : Room::kNone;
}

bool Compaction::is_paused() {
  return inventory_.table().moving() || inventory_.extents().fits(pass_.size_bytes);
}

void Compaction::resume_at(const ObjectEntry* entry) {
  next_.reset();
  if (entry == nullptr) return;
  const uint32_t slot = inventory_.slot_of(*entry);
  next_ = {slot, inventory_.table().generation(slot)};
}

// Null at the end of the range. Two holes are never neighbours.
ObjectEntry* Compaction::object_from(Extent* extent) {
  if (extent != nullptr && extent->is_free) extent = inventory_.extents().after(*extent);
  if (extent == nullptr || extent->offset >= pass_.end) return nullptr;
  return static_cast<ObjectEntry*>(extent);
}

ObjectEntry* Compaction::object_after(Extent& extent) {
  return object_from(inventory_.extents().after(extent));
}

// Unless it has a pin, which only a scan shows.
bool Compaction::can_move(const ObjectEntry& entry) const {
  return entry.place != Place::kUnsealed && entry.is_indexed &&
         entry.safety != Safety::kBeingSpilled && !leases_.must_rest(inventory_.slot_of(entry));
}

bool Compaction::is_evicted(const ObjectEntry& entry) const {
  if (entry.place != Place::kEvictable || entry.worth() != Worth::kClean) return false;
  if (spares_cache_ && entry.safety == Safety::kExpendable) return false;
  return pass_.evicts_wanted || !(entry.is_unread || leases_.is_leased(inventory_.slot_of(entry)));
}

bool Compaction::can_make_way(ObjectEntry& entry) {
  ExtentAllocator& extents = inventory_.extents();
  return is_evicted(entry) || extents.can_slide_down(entry) ||
         (pass_.uses_other_holes && extents.fits(entry.size_bytes));
}

// Passes over objects that have nowhere to go, without disturbing their readers.
ObjectEntry* Compaction::skip_stuck(ObjectEntry* entry, WorkBudget& budget) {
  for (; entry != nullptr && budget.left() > 0; entry = object_after(*entry)) {
    if (!can_move(*entry)) {
      was_blocked_ = true;
    } else if (can_make_way(*entry)) {
      break;
    }
    budget.spend(1);
  }
  return entry;
}

// Returns the object at which the pass goes on.
ObjectEntry* Compaction::run_batch(ObjectEntry& first, WorkBudget& budget) {
  stop_readers(first, budget);
  ObjectEntry* next = &first;
  const auto skip_pinned = [&] {
    while (next != nullptr && std::ranges::binary_search(pinned_, inventory_.slot_of(*next))) {
      was_blocked_ = true;
      next = object_after(*next);
    }
  };
  for (const uint32_t slot : batch_) {
    skip_pinned();
    // An object that has moved to a hole within the batch ends the batch.
    if (next == &inventory_.entry(slot) && !is_paused()) {
      next = make_way(*next, budget);
    } else {
      inventory_.table().cancel_eviction(slot);
    }
  }
  skip_pinned();
  return next;
}

// Fills batch_ and pinned_ with a run of neighbours, and sorts pinned_.
void Compaction::stop_readers(ObjectEntry& first, WorkBudget& budget) {
  constexpr size_t kPinsAUnit = 16;
  batch_.clear();
  uint64_t units = 0;
  for (ObjectEntry* entry = &first; entry != nullptr && can_move(*entry);
       entry = object_after(*entry)) {
    batch_.push_back(inventory_.slot_of(*entry));
    inventory_.table().begin_eviction(batch_.back());
    units += 1 + (is_evicted(*entry) ? 0 : entry->size_bytes / WorkBudget::kUnitBytes);
    if (batch_.size() == batch_max_ || units >= budget.left()) break;
  }
  batch_max_ = std::min(2 * batch_max_, kBatchMax);
  pinned_.clear();
  pins_.split(batch_, pinned_);
  for (const uint32_t slot : pinned_) inventory_.table().cancel_eviction(slot);
  std::ranges::sort(pinned_);
  budget.spend(pinned_.size() + pins_.pins_seen() / kPinsAUnit);
}

// Returns the next object above the place that this one had.
ObjectEntry* Compaction::make_way(ObjectEntry& entry, WorkBudget& budget) {
  const uint32_t slot = inventory_.slot_of(entry);
  const ObjectRef ref{slot, inventory_.table().generation(slot)};
  ObjectEntry* const next = object_after(entry);
  budget.spend(1);
  if (is_evicted(entry)) {
    evicted_.add(entry.size_bytes);
    inventory_.discard(slot);
  } else if ((pass_.uses_other_holes && mover_.move_to_other_hole(entry, budget)) ||
             mover_.slide_down(entry, budget)) {
    leases_.on_moved(ref);
  } else {
    inventory_.table().cancel_eviction(slot);
  }
  return next;
}

}  // namespace obj
