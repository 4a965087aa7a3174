// SPDX-License-Identifier: Apache-2.0
#include "store/eviction.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"

namespace obj {

Eviction::Eviction(Inventory& inventory, PinScan& pins, Readers& readers)
    : inventory_(inventory),
      pins_(pins),
      readers_(readers),
      known_pins_(inventory, Going::kClean),
      leased_(inventory, Going::kClean),
      all_pins_(inventory, Going::kAll),
      all_leased_(inventory, Going::kAll),
      clearing_(inventory, known_pins_),
      ahead_bytes_max_(inventory.extents().capacity_bytes() / kAheadShare),
      ahead_objects_max_(std::max(inventory.table().slot_count() / kAheadShare, 1u)) {}

Room Eviction::clear_range(uint64_t size_bytes, WorkBudget& budget) {
  drain_touches();
  known_pins_.forget();
  are_pins_known_ = false;
  was_stuck_ = was_stuck_ && planned_.empty();
  if (planned_for_bytes_ != size_bytes) forget_plan();
  planned_for_bytes_ = size_bytes;
  uint32_t vain_rounds = 0;
  while (!inventory_.has_room(size_bytes) && vain_rounds < kVainRoundsMax && may_fit(size_bytes)) {
    if (budget.left() == 0) return Room::kUnfinished;
    victims_max_ = budget.left();
    if (!take_planned() && !choose_victims(size_bytes)) break;
    if (!evict_victims()) forget_plan();  // a reader was faster, and is in the way now
    budget.spend(victims_.size());
    if (!victims_.empty()) continue;
    vain_rounds++;
    if (!are_pins_known_) learn_pins();  // so that what is held costs one round, not one each
  }
  forget_plan();
  was_stuck_ = !inventory_.has_room(size_bytes);
  return was_stuck_ ? Room::kNone : Room::kThere;
}

uint64_t Eviction::evict_coldest(Worth worth, const Coldest& wanted, WorkBudget& budget) {
  if (inventory_.recency().size(worth) == 0) return 0;
  drain_touches();
  all_pins_.forget();
  all_leased_.learn_leases(pins_);
  for (uint32_t round = 0; round < kVainRoundsMax; round++) {
    victims_.clear();
    victim_bytes_ = 0;
    for (const Spared spared : {Spared::kUnreadAndLeased, Spared::kLeased, Spared::kNothing}) {
      if (victims_.empty()) take_coldest(worth, wanted, spared, budget);
    }
    if (victims_.empty()) return 0;
    const uint64_t padding_before = inventory_.extents().footprint().padding_bytes();
    evict_victims();
    budget.spend(victims_.size());
    if (!victims_.empty()) {
      return victim_bytes_ + padding_before - inventory_.extents().footprint().padding_bytes();
    }
    all_pins_.learn(pins_);
  }
  return 0;
}

void Eviction::take_coldest(Worth worth, const Coldest& wanted, Spared spared, WorkBudget& budget) {
  const auto must_stay = [&](const ObjectEntry& entry) {
    return entry.offset < wanted.start || entry.offset >= wanted.end || all_pins_.contains(entry) ||
           (spared != Spared::kNothing && all_leased_.contains(entry)) ||
           (spared == Spared::kUnreadAndLeased && entry.is_unread);
  };
  Recency& recency = inventory_.recency();
  const Holding ahead = ahead_max();
  // A lease outlasts its reads, so in a fast stream only the objects that nobody has read yet lack
  // one. Leases must not make those the first only copies to be lost.
  const bool bounds_leases = worth == Worth::kOnlyCopy && spared != Spared::kNothing;
  size_t leased = 0;
  uint64_t bytes = 0;
  for (ObjectEntry* next = recency.coldest(worth); next != nullptr;) {
    ObjectEntry& entry = *std::exchange(next, recency.next_warmer(*next));
    if (bounds_leases && all_leased_.contains(entry) && ++leased > recency.size(worth) / 2) return;
    if (must_stay(entry)) continue;
    bytes += Footprint::padded(entry.size_bytes);
    const bool is_needed = bytes - Footprint::padded(entry.size_bytes) < wanted.bytes;
    const bool is_ahead = bytes <= ahead.bytes && victims_.size() < ahead.objects;
    const bool is_taken = (is_needed || is_ahead) && victims_.size() < budget.left();
    if (entry.size_bytes < wanted.object_bytes_min || !(victims_.empty() || is_taken)) return;
    take_in_hand(entry);
  }
}

Holding Eviction::ahead_max() const {
  const size_t steps = std::min(1 + pins_.pins_seen() / kPinsAStep, kStepsMax);
  return {std::min<uint64_t>(steps * kAheadObjects, ahead_objects_max_),
          std::min(steps * kAheadBytes, ahead_bytes_max_)};
}

// Clients claim these: a slot may be out of range, or name what has just been reused. Whatever
// object is there becomes warm, which is harmless.
void Eviction::drain_touches() {
  touches_.clear();
  readers_.collect_touches(touches_);
  const ObjectTable& table = inventory_.table();
  const size_t first = touches_.size() - std::min(touches_.size(), kTouchesMax);
  for (size_t i = first; i < touches_.size(); i++) {
    const uint32_t slot = touches_[i];
    if (slot >= table.first_unused() || table.state(slot) != SlotState::kSealed) continue;
    inventory_.use(inventory_.entry(slot));
  }
}

// Whether it would fit if all were gone that is not known to be held, and it all lay together.
bool Eviction::may_fit(uint64_t size_bytes) const {
  const Recency& recency = inventory_.recency();
  const uint64_t evictable_bytes = recency.bytes(Worth::kClean) - known_pins_.bytes();
  const bool is_evictable = recency.size(Worth::kClean) > known_pins_.slots().size();
  return is_evictable && size_bytes <= inventory_.extents().free_bytes() + evictable_bytes;
}

void Eviction::learn_pins() {
  known_pins_.learn(pins_);
  are_pins_known_ = true;
}

// Fills victims_. False if nothing that could be evicted would make room.
bool Eviction::choose_victims(uint64_t size_bytes) {
  // Where only a slot is missing, any object will do.
  const uint64_t stretch_bytes = inventory_.extents().fits(size_bytes) ? 0 : size_bytes;
  victims_.clear();
  victim_bytes_ = 0;
  leased_.learn_leases(pins_);
  if (!was_stuck_ && choose_from_cold_end(stretch_bytes)) return true;
  learn_pins();
  return may_fit(size_bytes) && choose_from_cold_end(stretch_bytes);
}

// Whether `choose` succeeds without what readers elsewhere are in the middle of; else, with it.
template <class Choose>
bool Eviction::sparing_leases(Choose choose) {
  clearing_.spare(&leased_);
  if (choose()) return true;
  if (leased_.slots().empty()) return false;
  clearing_.spare(nullptr);
  return choose();
}

bool Eviction::choose_from_cold_end(uint64_t stretch_bytes) {
  const auto choose = [&] {
    take_cold_ranges(stretch_bytes);
    return !victims_.empty();
  };
  const uint64_t unread_bytes = inventory_.unread_bytes();
  const bool has_others = inventory_.recency().bytes(Worth::kClean) > unread_bytes;
  if (unread_bytes > 0 && has_others) {
    clearing_.spare_unread(true);
    const bool is_chosen = sparing_leases(choose);
    clearing_.spare_unread(false);
    if (is_chosen) return true;
  }
  return sparing_leases(choose);
}

void Eviction::take_cold_ranges(uint64_t stretch_bytes) {
  clearing_.restart(Worth::kClean);
  const Holding ahead = ahead_max();
  const auto objects_max = std::min<uint64_t>(ahead.objects, victims_max_);
  while (victim_bytes_ < ahead.bytes && victims_.size() < objects_max) {
    stretch_.clear();
    if (!clearing_.near_coldest(stretch_bytes, stretch_)) return;
    if (stretch_.size() > 1 && !are_pins_known_) {
      // If one of several is held, the others would go in vain: choose again, with care.
      learn_pins();
      clearing_.restart(Worth::kClean);
    } else {
      take_in_hand(stretch_);
    }
  }
}

// From here on no reader can pin them. What is too much for this round is planned for later ones,
// and can still be pinned.
void Eviction::take_in_hand(const Clearing::Victims& stretch) {
  for (ObjectEntry* const entry : stretch) {
    if (victims_.size() < victims_max_) {
      take_in_hand(*entry);
    } else {
      const uint32_t slot = inventory_.slot_of(*entry);
      planned_.push_back({slot, inventory_.table().generation(slot)});
    }
  }
}

void Eviction::take_in_hand(ObjectEntry& entry) {
  inventory_.begin_eviction(entry);
  victims_.push_back(inventory_.slot_of(entry));
  victim_bytes_ += entry.size_bytes;
}

// Fills victims_ from the plan. False if there is none, or it came to nothing.
bool Eviction::take_planned() {
  victims_.clear();
  victim_bytes_ = 0;
  while (next_planned_ < planned_.size() && victims_.size() < victims_max_) {
    const ObjectRef ref = planned_[next_planned_++];
    if (!inventory_.holds(ref)) continue;  // gone by itself
    ObjectEntry& entry = inventory_.entry(ref.slot);
    if (known_pins_.may_go(entry)) {
      take_in_hand(entry);
    } else {
      forget_plan();  // it must stay now, so the stretch is not to be had
    }
  }
  if (next_planned_ == planned_.size()) forget_plan();
  return !victims_.empty();
}

void Eviction::forget_plan() {
  if (planned_.empty()) return;
  planned_ = {};  // it may be large
  next_planned_ = 0;
}

// False if a reader held one of them; it is given back.
bool Eviction::evict_victims() {
  pinned_.clear();
  pins_.split(victims_, pinned_);
  for (const uint32_t slot : pinned_) {
    inventory_.give_back(slot);
    known_pins_.add(slot);
    victim_bytes_ -= inventory_.entry(slot).size_bytes;
  }
  evicted_.objects += victims_.size();
  evicted_.bytes += victim_bytes_;
  inventory_.discard(victims_);
  return pinned_.empty();
}

}  // namespace obj
