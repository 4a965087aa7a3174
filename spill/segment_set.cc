// SPDX-License-Identifier: Apache-2.0
#include "spill/segment_set.hh"

#include <algorithm>
#include <bit>
#include <chrono>
#include <utility>

#include "base/check.hh"

namespace obj {
namespace {

uint64_t bytes_a_slot(const Segment& segment) {
  return segment.shape().segment_bytes / segment.shape().slot_count();
}

RecordLayout meant_for(const Segment& segment) {
  return bytes_a_slot(segment) < kInPlaceMin / 2 ? RecordLayout::kPacked : RecordLayout::kInPlace;
}

uint64_t wall_clock_ns() {
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::nanoseconds>(since_epoch).count());
}

}  // namespace

uint64_t SegmentSet::bytes_a_record(RecordLayout layout, uint64_t slot_bytes) {
  if (layout == RecordLayout::kInPlace && slot_bytes >= kSparseBytesARecord)
    return kSparseBytesARecord;
  static_assert(SegmentShape::kBytesARecord.front() == kDensestBytesARecord);
  static_assert(SegmentShape::kBytesARecord.back() == kSparseBytesARecord);
  return std::clamp(std::bit_floor(slot_bytes), kDensestBytesARecord, kDenseBytesARecord);
}

Segment& SegmentSet::add(Segment segment) {
  const uint64_t number = segment.number();
  const auto [at, is_new] = segments_.emplace(number, std::move(segment));
  OBJ_CHECK(is_new);
  places_ = {};  // it may be the best place for all
  return at->second;
}

Segment* SegmentSet::find(uint64_t number) {
  const auto at = segments_.find(number);
  return at == segments_.end() ? nullptr : &at->second;
}

const Segment* SegmentSet::find(uint64_t number) const {
  const auto at = segments_.find(number);
  return at == segments_.end() ? nullptr : &at->second;
}

std::optional<SpillExtent> SegmentSet::reserve(RecordLayout layout, uint64_t least_bytes,
                                               uint64_t most_bytes, uint32_t slots) {
  const size_t kind = layout == RecordLayout::kPacked ? 0 : 1;
  Place& place = places_[kind][static_cast<size_t>(std::bit_width(least_bytes))];
  if (place.uses_left > 0) {
    place.uses_left--;
    if (auto extent = reserve_from(place, layout, least_bytes, most_bytes, slots)) return extent;
  }
  place = {.uses_left = kReservesASearch};
  auto extent = reserve_from(place, layout, least_bytes, most_bytes, slots);
  if (!extent) place = {};
  return extent;
}

std::optional<SpillExtent> SegmentSet::reserve_from(Place& place, RecordLayout layout,
                                                    uint64_t least_bytes, uint64_t most_bytes,
                                                    uint32_t slots) {
  while (true) {
    for (auto at = segments_.lower_bound(place.number); at != segments_.end(); ++at) {
      Segment& segment = at->second;
      if ((meant_for(segment) == layout) != place.is_meant) continue;
      const auto run = segment.reserve(least_bytes, most_bytes, slots);
      if (!run) continue;
      place.number = segment.number();
      return SpillExtent{segment.number(), *run};
    }
    if (!place.is_meant) return std::nullopt;
    place.is_meant = false;
    place.number = 0;
  }
}

std::optional<SpillExtent> SegmentSet::reserve_allocated(uint64_t least_bytes, uint64_t most_bytes,
                                                         uint32_t slots) {
  for (auto& [number, segment] : segments_) {
    const auto run = segment.reserve_allocated(least_bytes, most_bytes, slots);
    if (run) return SpillExtent{number, *run};
  }
  return std::nullopt;
}

SpillLedger SegmentSet::ledger() const {
  SpillLedger sum;
  for (const auto& [number, segment] : segments_) sum += segment.ledger();
  return sum;
}

uint64_t SegmentSet::usable_bytes() const {
  uint64_t sum = 0;
  for (const auto& [number, segment] : segments_) {
    sum += std::min(segment.free_bytes(), segment.free_slots() * bytes_a_slot(segment));
  }
  return sum;
}

void SegmentSet::check_invariants() const {
  for (const auto& [number, segment] : segments_) segment.check_invariants();
}

uint64_t SequenceLine::open() {
  last_ = std::max(last_ + 1, wall_clock_ns());
  unsettled_.push_back({last_, true});
  return last_;
}

void SequenceLine::close(uint64_t sequence) {
  const auto number = std::ranges::lower_bound(unsettled_, sequence, {}, &Number::sequence);
  OBJ_CHECK(number != unsettled_.end() && number->sequence == sequence);
  OBJ_CHECK(number->is_open);
  number->is_open = false;
  while (!unsettled_.empty() && !unsettled_.front().is_open) unsettled_.pop_front();
}

}  // namespace obj
