// SPDX-License-Identifier: Apache-2.0
#include "store/room/gaps.hh"

#include <algorithm>
#include <functional>
#include <iterator>

namespace obj {

void Gaps::forget() { stage_ = Stage::kForgotten; }

void Gaps::forget_all() {
  forget();
  may_keep_ = false;
}

bool Gaps::learn(WorkBudget& budget, Fixed fixed) {
  if (stage_ == Stage::kForgotten) begin(fixed, budget);
  if (stage_ == Stage::kPins && add_pinned(budget)) stage_ = Stage::kSlots;
  if (stage_ == Stage::kSlots && add_by_slot(budget)) stage_ = Stage::kOrder;
  if (stage_ == Stage::kOrder && order(budget)) stage_ = Stage::kComplete;
  return stage_ == Stage::kComplete;
}

void Gaps::begin(Fixed fixed, WorkBudget& budget) {
  number_++;
  read_pins(fixed);
  if (may_keep_ && fixed == fixed_ && ledger_ == inventory_.ledger() &&
      allocated_bytes_ == inventory_.allocated_bytes() && new_words_ == words_) {
    stage_ = Stage::kComplete;
    return;
  }
  stage_ = Stage::kPins;
  may_keep_ = false;
  fixed_ = fixed;
  words_.swap(new_words_);
  ledger_ = inventory_.ledger();
  allocated_bytes_ = inventory_.allocated_bytes();
  free_bytes_ = inventory_.extents().free_bytes();
  padding_bytes_ = inventory_.extents().footprint().padding_bytes();
  const Recency& recency = inventory_.recency();
  clean_ = evictable_ = {recency.size(Worth::kClean), recency.bytes(Worth::kClean)};
  for (const Worth worth : {Worth::kOnlyCopy, Worth::kBeingSpilled}) {
    evictable_.objects += recency.size(worth);
    evictable_.bytes += recency.bytes(worth);
  }
  next_word_ = next_slot_ = 0;
  next_gap_ = largest_ = {};
  fixed_clean_ = fixed_evictable_ = {};
  fixed_objects_ = gap_bytes_ = largest_paged_bytes_ = 0;

  const std::vector<const PlaceList*> listed = lists();
  size_t count = 0;
  for (const PlaceList* list : listed) count += list->size();
  // A vector that grew later would be copied in one slice.
  heap_.clear();
  heap_.reserve(count + words_.size());
  gaps_.clear();
  gaps_.reserve(count + words_.size() + 1);
  const bool is_short = count <= kListedMax;
  slots_end_ = is_short ? 0 : inventory_.table().first_unused();
  if (!is_short) return;
  budget.look(count);
  for (const PlaceList* list : listed) {
    for (const ObjectEntry& entry : *list) {
      if (is_fixed(entry)) add(inventory_.slot_of(entry));
    }
  }
}

void Gaps::read_pins(Fixed fixed) {
  new_words_.clear();
  pins_.append_words(new_words_);
  if (fixed == Fixed::kUnspillable) return;
  leases_.learn();
  leases_.for_each_resting([this](uint32_t slot) {
    new_words_.push_back(make_pin(slot, inventory_.table().generation(slot)));
  });
}

// They have all objects of which is_fixed() is true.
std::vector<const PlaceList*> Gaps::lists() const {
  std::vector<const PlaceList*> lists{&inventory_.lists().withdrawn, &inventory_.lists().withheld};
  for (const auto& [session, creator] : inventory_.lists().unsealed.creators()) {
    lists.push_back(&creator.entries);
  }
  if (fixed_ == Fixed::kUnspillable) {
    lists.push_back(&inventory_.lists().owner_pinned);
    lists.push_back(&inventory_.lists().kept);
  } else if (fixed_ == Fixed::kNow) {
    const PlaceList& being_spilled = inventory_.recency().entries(Tier::kBeingSpilled);
    lists.push_back(&being_spilled);
    if (ledger_.being_spilled.objects > being_spilled.size()) {
      lists.push_back(&inventory_.lists().owner_pinned);
    }
  }
  return lists;
}

// Whoever reads it or not.
bool Gaps::is_fixed(const ObjectEntry& entry) const {
  if (entry.place == Place::kUnsealed || entry.place == Place::kWithdrawn) return true;
  if (entry.place == Place::kWithheld) {
    return fixed_ != Fixed::kAfterSpills || !inventory_.has_storage();
  }
  if (fixed_ == Fixed::kUnspillable) return entry.place != Place::kEvictable;
  return fixed_ == Fixed::kNow && entry.safety == Safety::kBeingSpilled;
}

void Gaps::add(uint32_t slot) {
  const ObjectEntry& entry = inventory_.entry(slot);
  if (entry.is_apart()) return;
  heap_.push_back({.start = entry.offset,
                   .end = entry.end(),
                   .slot = slot,
                   .is_evictable = is_going(entry, Going::kAll),
                   .is_clean = is_going(entry, Going::kClean)});
  std::ranges::push_heap(heap_, std::greater(), &Object::start);
}

bool Gaps::add_pinned(WorkBudget& budget) {
  for (; next_word_ < words_.size(); next_word_++) {
    if (!budget.look()) return false;
    const uint64_t word = words_[next_word_];
    if (inventory_.table().is_pin_of(word, pin_slot(word))) add(pin_slot(word));
  }
  return true;
}

bool Gaps::add_by_slot(WorkBudget& budget) {
  for (; next_slot_ < slots_end_; next_slot_++) {
    if (next_slot_ % WorkBudget::kSlotsALook == 0 && !budget.look()) return false;
    if (inventory_.table().state(next_slot_) == SlotState::kFree) continue;
    if (!is_fixed(inventory_.entry(next_slot_))) continue;
    if (!budget.look()) return false;
    add(next_slot_);
  }
  return true;
}

bool Gaps::order(WorkBudget& budget) {
  while (!heap_.empty()) {
    // A large heap is deep, and does not fit into the cache.
    if (!budget.look(heap_.size() > WorkBudget::kLooksMax ? 2 : 1)) return false;
    std::ranges::pop_heap(heap_, std::greater(), &Object::start);
    const Object object = heap_.back();
    heap_.pop_back();
    if (object.end <= next_gap_.start) continue;  // it has several pins
    const auto count_in = [&object](Holding& holding) { holding.add(object.end - object.start); };
    fixed_objects_++;
    if (object.is_clean) count_in(fixed_clean_);
    if (object.is_evictable) count_in(fixed_evictable_);
    add_gap(object.start);
    next_gap_ = {.start = object.end, .end = 0, .slot_before = object.slot};
  }
  add_gap(inventory_.extents().capacity_bytes());
  may_keep_ = slots_end_ > 0 || words_.size() > kListedMax;
  return true;
}

void Gaps::add_gap(uint64_t end) {
  if (end <= next_gap_.start) return;
  next_gap_.end = end;
  gaps_.push_back(next_gap_);
  gap_bytes_ += end - next_gap_.start;
  if (end - next_gap_.start > largest_bytes()) largest_ = next_gap_;
  const uint64_t first_page = ExtentAllocator::aligned(next_gap_.start, Footprint::kPageBytes);
  largest_paged_bytes_ = std::max(largest_paged_bytes_, end - std::min(first_page, end));
}

// An object may have changed between the first slice and the one that found it.
Holding Gaps::going(Going going) const {
  const Holding& all = going == Going::kAll ? evictable_ : clean_;
  const Holding& fixed = going == Going::kAll ? fixed_evictable_ : fixed_clean_;
  return {all.objects - std::min(fixed.objects, all.objects),
          all.bytes - std::min(fixed.bytes, all.bytes)};
}

uint64_t Gaps::staying_bytes_max(Going going) const {
  const uint64_t bytes = gap_bytes_ - std::min(unheld_bytes(going), gap_bytes_);
  return bytes + std::min(bytes, padding_bytes_);
}

bool Gaps::has_one_for(uint64_t extent_bytes) const {
  const bool is_paged = extent_bytes >= Footprint::kPageBytes;
  return extent_bytes <= (is_paged ? largest_paged_bytes_ : largest_bytes());
}

const Gaps::Gap* Gaps::around(uint64_t offset) const {
  const auto after = std::ranges::upper_bound(gaps_, offset, {}, &Gap::start);
  if (after == gaps_.begin() || offset >= std::prev(after)->end) return nullptr;
  return &*std::prev(after);
}

Extent* Gaps::first_in(const Gap& gap) {
  if (gap.start == 0) return inventory_.extents().first();
  if (inventory_.table().state(gap.slot_before) == SlotState::kFree) return nullptr;
  ObjectEntry& before = inventory_.entry(gap.slot_before);
  return before.end() == gap.start ? inventory_.extents().after(before) : nullptr;
}

}  // namespace obj
