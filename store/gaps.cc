// SPDX-License-Identifier: Apache-2.0
#include "store/gaps.hh"

#include <algorithm>
#include <functional>
#include <iterator>
#include <numeric>
#include <set>

namespace obj {

void Gaps::learn(bool after_spills) {
  collect_fixed(after_spills);
  steps_ += fixed_.size();
  fixed_clean_ = {};
  fixed_evictable_ = {};
  gaps_.clear();
  gap_bytes_ = 0;
  largest_ = {};
  ObjectEntry* before = nullptr;
  for (const auto& [start, entry] : fixed_) {
    const auto count_in = [entry](Holding& holding) {
      holding.objects++;
      holding.bytes += entry->size_bytes;
    };
    if (is_going(*entry, Going::kClean)) count_in(fixed_clean_);
    if (is_going(*entry, Going::kAll)) count_in(fixed_evictable_);
    add_gap(before, start);
    before = entry;
  }
  add_gap(before, inventory_.extents().capacity_bytes());
}

void Gaps::collect_fixed(bool after_spills) {
  fixed_.clear();
  const auto add = [this](uint32_t slot) {
    ObjectEntry& entry = inventory_.entry(slot);
    if (!entry.is_apart()) fixed_.push_back({entry.offset, &entry});
  };
  const auto add_all = [&](const PlaceList& entries) {
    for (const ObjectEntry& entry : entries) add(inventory_.slot_of(entry));
  };
  for (const auto& [session, creator] : inventory_.unsealed().creators()) add_all(creator.entries);
  add_all(inventory_.withdrawn());
  if (!after_spills || !inventory_.keeps_only_copies()) add_all(inventory_.withheld());
  pins_.for_each([&](SessionId, uint32_t slot) { add(slot); });
  leases_.learn();
  leases_.for_each_resting(add);
  const PlaceList& being_spilled = inventory_.recency().entries(Worth::kBeingSpilled);
  if (!after_spills) add_all(being_spilled);
  if (!after_spills && inventory_.ledger().being_spilled.objects > being_spilled.size()) {
    for (const ObjectEntry& entry : inventory_.owner_pinned()) {
      if (entry.safety == Safety::kBeingSpilled) add(inventory_.slot_of(entry));
    }
  }
  std::ranges::sort(fixed_, {}, &Fixed::start);
  fixed_.erase(std::ranges::unique(fixed_, {}, &Fixed::start).begin(), fixed_.end());
}

void Gaps::add_gap(ObjectEntry* before, uint64_t end) {
  ExtentAllocator& extents = inventory_.extents();
  const uint64_t start = before != nullptr ? before->end() : 0;
  if (start == end) return;
  gaps_.push_back({start, end, before != nullptr ? extents.after(*before) : extents.first()});
  gap_bytes_ += end - start;
  if (end - start > largest_bytes()) largest_ = gaps_.back();
}

Holding Gaps::going(Going going) const {
  const Recency& recency = inventory_.recency();
  Holding all{recency.size(Worth::kClean), recency.bytes(Worth::kClean)};
  if (going == Going::kAll) {
    all.objects += recency.size(Worth::kOnlyCopy) + recency.size(Worth::kBeingSpilled);
    all.bytes += recency.bytes(Worth::kOnlyCopy) + recency.bytes(Worth::kBeingSpilled);
  }
  const Holding& fixed = going == Going::kAll ? fixed_evictable_ : fixed_clean_;
  return {all.objects - fixed.objects, all.bytes - fixed.bytes};
}

bool Gaps::has_one_for(uint64_t extent_bytes) const {
  return std::ranges::any_of(gaps_, [extent_bytes](const Gap& gap) {
    return ExtentAllocator::fits_between(gap.start, gap.end, extent_bytes);
  });
}

Gaps::Gap Gaps::around(const Extent& hole) const {
  return *std::prev(std::ranges::upper_bound(gaps_, hole.offset, {}, &Gap::start));
}

// What the movable objects that stay take in all gaps together, with their padding.
uint64_t Gaps::staying_bytes_max(Going going) const {
  const ExtentAllocator& extents = inventory_.extents();
  const uint64_t bytes = gap_bytes_ - extents.free_bytes() - this->going(going).bytes;
  return bytes + std::min(bytes, extents.footprint().padding_bytes());
}

bool Gaps::can_make_room(uint64_t extent_bytes, Going going) {
  if (inventory_.extents().free_bytes() + this->going(going).bytes < extent_bytes) return false;
  if (!has_one_for(extent_bytes)) return false;
  // Some gap has at least the average room.
  const uint64_t room_bytes = gap_bytes_ - std::min(staying_bytes_max(going), gap_bytes_);
  if (room_bytes / gaps_.size() >= extent_bytes + Footprint::kPageBytes) return true;
  return choose(extent_bytes, going).gap.has_value();
}

Gaps::Choice Gaps::choose(uint64_t extent_bytes, Going going) {
  const uint64_t sure_bytes = largest_bytes() - std::min(staying_bytes_max(going), largest_bytes());
  if (ExtentAllocator::fits_between(largest_.start, largest_.start + sure_bytes, extent_bytes)) {
    return {largest_, sure_bytes};
  }
  measure_loads(going);
  std::vector<size_t> candidates(gaps_.size());
  std::iota(candidates.begin(), candidates.end(), size_t{0});
  std::erase_if(candidates, [&](size_t gap) {
    return !ExtentAllocator::fits_between(gaps_[gap].start, gaps_[gap].end, extent_bytes);
  });
  std::ranges::sort(candidates, std::greater(),
                    [&](size_t gap) { return room_in(gap, extent_bytes); });
  candidates.resize(std::min(candidates.size(), kCandidatesMax));
  uint64_t best_bytes = 0;
  for (const size_t gap : candidates) {
    const uint64_t room_bytes = room_after_moves(gap, extent_bytes);
    if (room_bytes >= extent_bytes) return {gaps_[gap], room_bytes};
    best_bytes = std::max(best_bytes, room_bytes);
  }
  return {std::nullopt, best_bytes};
}

void Gaps::measure_loads(Going going) {
  loads_.clear();
  staying_.clear();
  for (const Gap& gap : gaps_) {
    Load load{.footprint = {}, .first = staying_.size(), .count = 0};
    for (Extent* at = gap.first; at != nullptr && at->offset < gap.end;
         at = inventory_.extents().after(*at)) {
      steps_++;
      if (at->is_free || is_going(static_cast<ObjectEntry&>(*at), going)) continue;
      load.footprint.add(at->size_bytes);
      load.count++;
      staying_.push_back(at->size_bytes);
    }
    loads_.push_back(load);
  }
}

uint64_t Gaps::room_in(size_t gap, uint64_t extent_bytes) const {
  return loads_[gap].footprint.room_in(gaps_[gap].start, gaps_[gap].end, extent_bytes);
}

// Plans moves from this gap to the others, the largest object first and by best fit, until the
// extent fits.
uint64_t Gaps::room_after_moves(size_t gap, uint64_t extent_bytes) {
  Footprint footprint = loads_[gap].footprint;
  const auto room = [&] {
    return footprint.room_in(gaps_[gap].start, gaps_[gap].end, extent_bytes);
  };
  if (room() >= extent_bytes || gaps_.size() == 1) return room();
  std::multiset<uint64_t> holes;
  for (size_t other = 0; other < gaps_.size(); other++) {
    const uint64_t hole_bytes = room_in(other, ExtentAllocator::kAlign);
    if (other != gap && hole_bytes > 0) holes.insert(hole_bytes);
  }
  const auto sizes = std::span(staying_).subspan(loads_[gap].first, loads_[gap].count);
  std::ranges::sort(sizes, std::greater());
  for (const uint64_t size_bytes : sizes) {
    const auto hole = holes.lower_bound(size_bytes);
    if (hole == holes.end()) continue;
    auto rest = holes.extract(hole);
    rest.value() -= std::min(Footprint::padded(size_bytes), rest.value());
    holes.insert(std::move(rest));
    footprint.remove(size_bytes);
    if (room() >= extent_bytes) break;
  }
  return room();
}

}  // namespace obj
