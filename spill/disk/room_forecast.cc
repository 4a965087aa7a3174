// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/room_forecast.hh"

#include <algorithm>

#include "spill/disk/cleaner.hh"

namespace obj {

bool RoomForecast::add(size_t position, const SpillPlace& place) {
  const Segment* const segment = directory_.segments().find(place.segment);
  if (segment == nullptr || segment->find(place.offset) == nullptr) return false;
  added_.emplace_back(position, place);
  Touched& touched = touched_[place.segment];
  touched.removed_bytes += place.size;
  for (uint64_t at = place.offset / kSpillBlock * kSpillBlock; at < place.offset + place.size;
       at += kSpillBlock) {
    const uint16_t users = segment->room().users_at(at);
    if (users > 1 && ++touched.users[at] < users) continue;
    touched.users.erase(at);
    touched.block_bytes += kSpillBlock;
  }
  gain_bytes_ -= std::exchange(touched.gain_bytes, gain_of(*segment, touched));
  gain_bytes_ += touched.gain_bytes;
  if (adds_up_) return gain_bytes_ >= shortfall_bytes_ || place.size >= record_bytes_;
  if (!touched.room) touched.room = segment->room();
  touched.room->drop(place.offset, place.size);
  const auto run = touched.room->take_allocated(record_bytes_, record_bytes_);
  if (run) run_ = SpillExtent{.segment = place.segment, .run = *run};
  return run || gain_bytes_ >= shortfall_bytes_;
}

uint64_t RoomForecast::gain_of(const Segment& segment, const Touched& touched) const {
  const SpillLedger ledger = segment.ledger();
  const uint64_t live_bytes = ledger.live_bytes - touched.removed_bytes;
  if (live_bytes == 0 && directory_.may_unlink(segment.number())) {
    return ledger.size_bytes - (directory_.can_punch() ? ledger.free_bytes : 0);
  }
  if (!adds_up_) return 0;
  const uint64_t dead_bytes = ledger.dead_bytes + touched.removed_bytes - touched.block_bytes;
  const bool is_swept = directory_.mark() == 0 && Cleaner::is_wasteful(dead_bytes, live_bytes);
  return touched.block_bytes + (is_swept ? std::min(dead_bytes, touched.removed_bytes) : 0);
}

std::vector<size_t> RoomForecast::victims() const {
  const auto helps = [this](const SpillPlace& place) {
    if (!run_) return adds_up_ || touched_.at(place.segment).gain_bytes > 0;
    return place.segment == run_->segment && place.offset + place.size > run_->run.offset &&
           place.offset < run_->run.offset + run_->run.size_bytes;
  };
  std::vector<size_t> positions;
  for (const auto& [position, place] : added_) {
    // The last one also frees index slots, if those were all that was missing.
    if (helps(place) || position == added_.back().first) positions.push_back(position);
  }
  return positions;
}

}  // namespace obj
