// SPDX-License-Identifier: Apache-2.0
#include "store/room/spill_choice.hh"

#include <algorithm>

namespace obj {

std::optional<bool> SpillOutlook::could_fit(uint64_t extent_bytes, WorkBudget& budget) {
  if (extent_bytes != extent_bytes_) {
    extent_bytes_ = extent_bytes;
    looks_ = 0;
    gaps_.forget_all();
  }
  std::optional<bool> fits;
  if (gaps_.learn(budget, Gaps::Fixed::kAfterSpills)) {
    fits = choice_.can_make_room(extent_bytes, budget);
  }
  looks_ += budget.looks();
  if (fits) stop();
  return fits;
}

SpillChoice::SpillChoice(Inventory& inventory, PinScan& pins, LeasedMoves& leases)
    : inventory_(inventory),
      pins_(pins),
      held_(inventory, Going::kAll),
      held_cold_(inventory, Going::kAll),
      clearing_(inventory, held_),
      gaps_(inventory, pins, leases),
      outlook_(inventory, pins, leases) {}

void SpillChoice::take_coldest(Batch batch) {
  held_cold_.learn(pins_);
  Recency& recency = inventory_.recency();
  ObjectEntry* entry = recency.coldest(Worth::kOnlyCopy);
  for (; entry != nullptr; entry = recency.next_warmer(*entry)) {
    if (!held_cold_.contains(*entry) && !take(*entry, batch)) return;
  }
}

Room SpillChoice::take_for(uint64_t size_bytes, Batch batch, WorkBudget& budget) {
  if (size_bytes != size_bytes_) {
    size_bytes_ = size_bytes;
    stage_ = Stage::kNearColdest;
    next_gap_ = 0;
    held_.learn(pins_);
    clearing_.restart(Worth::kOnlyCopy);
    gaps_.forget_all();
    outlook_.stop();
  }
  stretch_.clear();
  const Room room = search(batch, budget);
  if (room != Room::kUnfinished) stop();
  return room;
}

Room SpillChoice::search(Batch& batch, WorkBudget& budget) {
  if (stage_ == Stage::kNearColdest) {
    const Room room = clearing_.near_coldest(size_bytes_, stretch_, budget);
    if (room == Room::kUnfinished) return room;
    stage_ = room == Room::kThere ? Stage::kTaking : Stage::kAnywhere;
  }
  if (stage_ == Stage::kAnywhere) {
    const Room room = anywhere(budget);
    if (room == Room::kUnfinished) return room;
    stage_ = room == Room::kThere ? Stage::kTaking : Stage::kOutlook;
  }
  if (stage_ == Stage::kTaking) return take_stretch(batch, budget);
  const auto fits = outlook_.could_fit(ExtentAllocator::extent_bytes(size_bytes_), budget);
  if (!fits) return Room::kUnfinished;
  if (!*fits) return Room::kNone;
  // Pinned objects cut every range short, but they can move once the coldest have left.
  batch.bytes_max = std::min(size_bytes_, batch.bytes_max);
  take_coldest(batch);
  return Room::kThere;
}

// kNone only if nothing fits anywhere, whatever is evicted of whichever worth.
Room SpillChoice::anywhere(WorkBudget& budget) {
  if (clearing_.is_growing()) return clearing_.go_on(size_bytes_, stretch_, budget);
  if (!gaps_.learn(budget, Gaps::Fixed::kUnspillable)) return Room::kUnfinished;
  if (!gaps_.has_one_for(ExtentAllocator::extent_bytes(size_bytes_))) return Room::kNone;
  ObjectEntry* seed = cold_seed_in_gaps(Worth::kClean);
  if (seed == nullptr) seed = cold_seed_in_gaps(Worth::kOnlyCopy);
  if (seed == nullptr) seed = any_seed_in_gaps(budget);
  if (seed != nullptr) return clearing_.around(*seed, size_bytes_, stretch_, budget);
  return next_gap_ < gaps_.all().size() ? Room::kUnfinished : Room::kNone;
}

bool SpillChoice::is_long_enough(const Gaps::Gap* gap) const {
  return gap != nullptr && ExtentAllocator::fits_between(gap->start, gap->end, size_bytes_);
}

ObjectEntry* SpillChoice::cold_seed_in_gaps(Worth worth) {
  Recency& recency = inventory_.recency();
  ObjectEntry* seed = recency.coldest(worth);
  for (uint32_t i = 0; i < kColdestMax && seed != nullptr; i++) {
    if (is_long_enough(gaps_.around(seed->offset)) && !clearing_.must_stay(*seed)) return seed;
    seed = recency.next_warmer(*seed);
  }
  return nullptr;
}

ObjectEntry* SpillChoice::any_seed_in_gaps(WorkBudget& budget) {
  for (; next_gap_ < gaps_.all().size() && budget.look(); next_gap_++) {
    const Gaps::Gap& gap = gaps_.all()[next_gap_];
    Extent* at = is_long_enough(&gap) ? gaps_.first_in(gap) : nullptr;
    // Neighbours are never both free, so a gap that is not free as a whole has an object here.
    if (at != nullptr && at->is_free) at = inventory_.extents().after(*at);
    if (at == nullptr || at->offset >= gap.end) continue;
    auto* const seed = static_cast<ObjectEntry*>(at);
    if (!clearing_.must_stay(*seed)) return seed;
  }
  return nullptr;
}

Room SpillChoice::take_stretch(Batch& batch, WorkBudget& budget) {
  const size_t listed_before = batch.out.size();
  const auto goes_on_after = [&](ObjectEntry& entry) {
    if (entry.place != Place::kEvictable || entry.worth() != Worth::kOnlyCopy) return true;
    if (!take(entry, batch)) return false;
    entry.is_in_the_way = true;
    return true;
  };
  for (ObjectEntry* const entry : stretch_) {
    if (!goes_on_after(*entry)) return Room::kThere;
  }
  // What earlier batches have taken is clean by now, and may be most of a long stretch.
  Plan& plan = clearing_.long_stretch();
  while (ObjectEntry* const entry = plan.pop(inventory_, budget)) {
    const size_t listed = batch.out.size();
    if (!goes_on_after(*entry)) break;
    if (batch.out.size() == listed && !budget.look()) break;
  }
  const bool is_over = plan.is_empty() || !budget.is_cut() || batch.out.size() > listed_before;
  return is_over ? Room::kThere : Room::kUnfinished;
}

// Returns false if the batch is full.
bool SpillChoice::take(const ObjectEntry& entry, Batch& batch) {
  const bool is_full = batch.bytes > 0 && entry.size_bytes > batch.bytes_max - batch.bytes;
  if (batch.count_max == 0 || is_full) return false;
  batch.out.push_back(inventory_.placement(inventory_.slot_of(entry)));
  batch.bytes += std::min(entry.size_bytes, batch.bytes_max);
  batch.count_max--;
  return true;
}

}  // namespace obj
