// SPDX-License-Identifier: Apache-2.0
#include "store/room/eviction.hh"

#include <algorithm>
#include <utility>

#include "base/check.hh"
#include "store/shared/pin_cell.hh"
#include "store/shared/put_touch.hh"

namespace obj {

Eviction::Eviction(Inventory& inventory, PinScan& pins, Readers& readers)
    : inventory_(inventory),
      pins_(pins),
      readers_(readers),
      known_pins_(inventory, Going::kClean),
      leased_(inventory, Going::kClean),
      walk_pins_(inventory, Going::kClean),
      walk_leased_(inventory, Going::kClean),
      clearing_(inventory, known_pins_),
      ahead_bytes_max_(inventory.extents().capacity_bytes() / kAheadShare),
      ahead_objects_max_(std::max(inventory.table().slot_count() / kAheadShare, 1u)) {}

Room Eviction::clear_range(uint64_t size_bytes, WorkBudget& budget) {
  drain_touches();
  was_stuck_ = was_stuck_ && planned_.is_empty();
  if (std::exchange(planned_for_bytes_, size_bytes) != size_bytes) {
    planned_.clear();
    search_.reset();
  }
  if (!search_ || search_->allocated_bytes != inventory_.allocated_bytes()) {
    search_.reset();
    known_pins_.forget();
    are_pins_known_ = false;
  }
  uint32_t vain_rounds = 0;
  while (!inventory_.has_room(size_bytes) && vain_rounds < kVainRoundsMax &&
         (search_ || may_fit(size_bytes))) {
    if (budget.left() == 0 || budget.is_cut()) return Room::kUnfinished;
    victims_max_ = budget.left();
    victims_.clear();
    victim_bytes_ = 0;
    if (planned_.is_empty() && !choose_victims(size_bytes, budget)) {
      if (search_) return Room::kUnfinished;
      break;
    }
    if (victims_.empty()) take_planned(budget);
    if (victims_.empty()) continue;          // that part of the plan has come to nothing
    if (!evict_victims()) planned_.clear();  // a reader was faster, and is in the way now
    budget.spend(victims_.size());
    if (!victims_.empty()) continue;
    vain_rounds++;
    if (!are_pins_known_) learn_pins();  // so that what is held costs one round, not one each
  }
  planned_.clear();
  search_.reset();
  was_stuck_ = !inventory_.has_room(size_bytes);
  return was_stuck_ ? Room::kNone : Room::kThere;
}

void Eviction::stop_searches() {
  search_.reset();
  end_walk();
}

std::optional<uint64_t> Eviction::evict_coldest(const Coldest& wanted, WorkBudget& budget) {
  if (inventory_.recency().size(Worth::kClean) == 0) return 0;
  drain_touches();
  const uint64_t allocated_bytes = inventory_.allocated_bytes();
  if (std::exchange(walk_allocated_bytes_, allocated_bytes) != allocated_bytes ||
      !walk_.is_paused()) {
    end_walk();
    walk_pins_.forget();
  }
  walk_leased_.learn_leases(pins_);
  for (uint32_t round = 0; round < kVainRoundsMax; round++) {
    const Room chosen = choose_coldest(wanted, budget);
    if (chosen == Room::kUnfinished) return std::nullopt;
    if (chosen == Room::kNone) return 0;
    const uint64_t padding_before = inventory_.extents().footprint().padding_bytes();
    evict_victims();
    budget.spend(victims_.size());
    if (!victims_.empty()) {
      return victim_bytes_ + padding_before - inventory_.extents().footprint().padding_bytes();
    }
    walk_pins_.learn(pins_);
  }
  return 0;
}

void Eviction::evict_chosen(std::span<const ObjectRef> victims) {
  victims_.clear();
  victim_bytes_ = 0;
  for (const ObjectRef& each : victims) {
    if (inventory_.table().moving_slot() != each.slot) take_in_hand(inventory_.entry(each.slot));
  }
  evict_victims();
}

// Fills victims_. A walk that pauses goes on for the next batch, also if this one has victims.
Room Eviction::choose_coldest(const Coldest& wanted, WorkBudget& budget) {
  victims_.clear();
  victim_bytes_ = 0;
  while (take_coldest(wanted, budget)) {
    const Spared tried = spared_;
    end_walk();
    if (!victims_.empty()) return Room::kThere;
    // Another walk is worth it only if it spares less.
    if (tried == Spared::kUnreadAndLeased && inventory_.recency().unread_bytes() > 0) {
      spared_ = Spared::kLeased;
    } else if (tried != Spared::kNothing && !walk_leased_.slots().empty()) {
      spared_ = Spared::kNothing;
    } else {
      return Room::kNone;
    }
  }
  return victims_.empty() ? Room::kUnfinished : Room::kThere;
}

void Eviction::end_walk() {
  walk_.end();
  spared_ = Spared::kUnreadAndLeased;
}

// False: the walk has paused.
bool Eviction::take_coldest(const Coldest& wanted, WorkBudget& budget) {
  const auto must_stay = [&](const ObjectEntry& entry) {
    return walk_pins_.contains(entry) ||
           (spared_ != Spared::kNothing && walk_leased_.contains(entry)) ||
           (spared_ == Spared::kUnreadAndLeased && entry.is_unread);
  };
  Recency& recency = inventory_.recency();
  const Holding ahead = ahead_max();
  uint64_t bytes = 0;
  for (ObjectEntry* next = walk_.resume(inventory_, Worth::kClean); next != nullptr;) {
    ObjectEntry& entry = *std::exchange(next, recency.next_warmer(*next));
    if (must_stay(entry)) {
      if (budget.look()) continue;
      walk_.pause_after(inventory_, entry);
      return false;
    }
    bytes += Footprint::padded(entry.size_bytes);
    const bool is_needed = bytes - Footprint::padded(entry.size_bytes) < wanted.bytes;
    const bool is_ahead = bytes <= ahead.bytes && victims_.size() < ahead.objects;
    const bool is_taken = (is_needed || is_ahead) && victims_.size() < budget.left();
    if (!victims_.empty() && !is_taken) break;
    if (wanted.ends_at_cache && entry.safety == Safety::kExpendable) break;
    take_in_hand(entry);
  }
  return true;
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
  const auto count = [&](uint32_t touch) {
    const uint32_t slot = touch & ~(kTouchIsRefresh | kTouchIsPut);
    if (slot >= table.first_unused() || table.state(slot) != SlotState::kSealed) return;
    ObjectEntry& entry = inventory_.entry(slot);
    slot == touch ? inventory_.use(entry) : inventory_.refresh(entry);
  };
  for (const uint32_t kind : {kTouchIsPut, uint32_t{0}}) {
    for (size_t i = first; i < touches_.size(); i++) {
      if ((touches_[i] & kTouchIsPut) == kind) count(touches_[i]);
    }
  }
}

// Whether it would fit if all were gone that is not known to be held, and it all lay together.
bool Eviction::may_fit(uint64_t size_bytes) const {
  const Recency& recency = inventory_.recency();
  const uint64_t clean_bytes = recency.bytes(Worth::kClean);
  const uint64_t evictable_bytes = clean_bytes - std::min(known_pins_.bytes(), clean_bytes);
  const bool is_evictable = recency.size(Worth::kClean) > known_pins_.slots().size();
  return is_evictable && size_bytes <= inventory_.extents().free_bytes() + evictable_bytes;
}

void Eviction::learn_pins() {
  known_pins_.learn(pins_);
  are_pins_known_ = true;
}

// Fills victims_ or planned_. False if nothing that could be evicted would make room, or if search_
// has paused.
bool Eviction::choose_victims(uint64_t size_bytes, WorkBudget& budget) {
  // Where only a slot is missing, any object will do.
  const uint64_t stretch_bytes = inventory_.extents().fits(size_bytes) ? 0 : size_bytes;
  if (!search_) {
    leased_.learn_leases(pins_);
    if (!begin_search(was_stuck_, size_bytes)) return false;
  }
  Room room = take_cold_ranges(stretch_bytes, budget);
  while (room == Room::kNone && spare_less(size_bytes)) {
    room = take_cold_ranges(stretch_bytes, budget);
  }
  if (room != Room::kUnfinished) search_.reset();
  return room == Room::kThere;
}

bool Eviction::begin_search(bool is_careful, uint64_t size_bytes) {
  if (is_careful) {
    learn_pins();
    if (!may_fit(size_bytes)) return false;
  }
  const uint64_t unread_bytes = inventory_.recency().unread_bytes();
  const bool has_others = inventory_.recency().bytes(Worth::kClean) > unread_bytes;
  search_ = {.is_careful = is_careful,
             .spares_unread = unread_bytes > 0 && has_others,
             .spares_leases = true,
             .allocated_bytes = inventory_.allocated_bytes()};
  restart_clearing();
  return true;
}

// False: every way was tried.
bool Eviction::spare_less(uint64_t size_bytes) {
  if (search_->spares_leases && !leased_.slots().empty()) {
    search_->spares_leases = false;
  } else if (search_->spares_unread) {
    search_->spares_unread = false;
    search_->spares_leases = true;
  } else {
    return !search_->is_careful && begin_search(true, size_bytes);
  }
  restart_clearing();
  return true;
}

void Eviction::restart_clearing() {
  clearing_.spare(search_->spares_leases ? &leased_ : nullptr);
  clearing_.spare_unread(search_->spares_unread);
  clearing_.restart(Worth::kClean);
}

Room Eviction::take_cold_ranges(uint64_t stretch_bytes, WorkBudget& budget) {
  const Holding ahead = ahead_max();
  const auto objects_max = std::min<uint64_t>(ahead.objects, victims_max_);
  Room room = Room::kNone;
  while (victim_bytes_ < ahead.bytes && victims_.size() < objects_max) {
    stretch_.clear();
    room = clearing_.near_coldest(stretch_bytes, stretch_, budget);
    if (room == Room::kNone || (room == Room::kUnfinished && !victims_.empty())) break;
    if (!are_pins_known_ && (stretch_.size() > 1 || clearing_.is_growing())) {
      // If one of several is held, the others would go in vain: choose again, with care.
      learn_pins();
      clearing_.restart(Worth::kClean);
    } else if (room == Room::kUnfinished) {
      return room;
    } else if (stretch_.empty()) {
      std::swap(planned_, clearing_.long_stretch());
      return Room::kThere;
    } else {
      take_in_hand(stretch_);
    }
  }
  return victims_.empty() ? Room::kNone : Room::kThere;
}

// From here on no reader can pin them. What is too much for this round is planned for later ones,
// and can still be pinned.
void Eviction::take_in_hand(const Clearing::Victims& stretch) {
  for (ObjectEntry* const entry : stretch) {
    if (victims_.size() < victims_max_) {
      take_in_hand(*entry);
    } else {
      planned_.add(inventory_, *entry);
    }
  }
}

void Eviction::take_in_hand(ObjectEntry& entry) {
  inventory_.begin_eviction(entry);
  victims_.push_back(inventory_.slot_of(entry));
  victim_bytes_ += entry.size_bytes;
}

// Fills victims_ from the plan.
void Eviction::take_planned(WorkBudget& budget) {
  while (victims_.size() < victims_max_) {
    ObjectEntry* const entry = planned_.pop(inventory_, budget);
    // If it must stay now, the stretch is not to be had.
    if (entry != nullptr && !known_pins_.may_go(*entry)) planned_.clear();
    if (entry == nullptr || !known_pins_.may_go(*entry)) break;
    take_in_hand(*entry);
  }
  if (planned_.is_empty()) planned_.clear();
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
