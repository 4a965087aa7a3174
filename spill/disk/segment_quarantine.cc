// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/segment_quarantine.hh"

#include <utility>

namespace obj {
namespace {

// A quarantine ends because the whole disk may only have been away for a while.
constexpr uint64_t kQuarantineNs = 3600'000'000'000;
constexpr uint32_t kSegmentFailuresMax = 2;
// If writes still fail after so many segments were closed, the disk is at fault.
constexpr uint32_t kClosedInARowMax = 4;

}  // namespace

void SegmentQuarantine::on_write_failed(SegmentNumber segment) {
  Suspect& suspect = suspects_[segment];
  suspect.until_ns = now_ns_ + kQuarantineNs;
  if (++suspect.failures < kSegmentFailuresMax || suspect.is_closed) return;
  if (closed_in_a_row_ == kClosedInARowMax) return;
  closed_in_a_row_++;
  suspect.is_closed = true;
  segments_.find(segment)->close_room();
}

void SegmentQuarantine::lift() {
  for (auto& [number, suspect] : suspects_) {
    if (std::exchange(suspect.is_closed, false)) segments_.find(number)->open_room();
  }
}

void SegmentQuarantine::step(uint64_t now_ns) {
  now_ns_ = now_ns;
  std::erase_if(suspects_, [this](const auto& each) {
    const auto& [number, suspect] = each;
    if (now_ns_ < suspect.until_ns) return false;
    if (suspect.is_closed) segments_.find(number)->open_room();
    return true;
  });
}

}  // namespace obj
