// SPDX-License-Identifier: Apache-2.0
// What a disk cannot write is left out, so that the rest of the directory goes on.
#include <algorithm>
#include <utility>

#include "spill/disk/spill_directory.hh"

namespace obj {
namespace {

// The disk may have been away for a while, and all of it is fine.
constexpr uint64_t kClosedNs = 3600'000'000'000;
constexpr uint32_t kFailuresMax = 2;
// If nothing could be written after so many were closed, it is the disk.
constexpr uint32_t kClosedInARowMax = 4;

}  // namespace

// The first free room that is large enough is the next one's, too, and where one block is bad
// others are. So a segment where writes fail gets no more of them.
void SpillDirectory::note_failed_write(SegmentNumber number) {
  BadRoom& room = bad_rooms_[number];
  room.until_ns = now_ns_ + kClosedNs;
  if (++room.failures < kFailuresMax || room.is_closed) return;
  if (closed_in_a_row_ == kClosedInARowMax) return;
  closed_in_a_row_++;
  room.is_closed = true;
  segments_.find(number)->close_room();
}

void SpillDirectory::open_bad_rooms() {
  for (auto& [number, room] : bad_rooms_) {
    if (std::exchange(room.is_closed, false)) segments_.find(number)->open_room();
  }
}

void SpillDirectory::forget_bad_rooms() {
  std::erase_if(bad_rooms_, [this](const auto& each) {
    const auto& [number, room] = each;
    if (now_ns_ < room.until_ns) return false;
    if (room.is_closed) segments_.find(number)->open_room();
    return true;
  });
}

// A block of an index is bad if it fails alone while others of the same commit are written. So
// after a failure each page is written by itself, together with the header of its segment.
void SpillDirectory::note_unwritten(const Commit& commit) {
  const bool was_careful = std::exchange(is_careful_, !commit.unwritten.empty());
  for (const uint64_t tag : commit.unwritten) {
    const IndexWrite& write = commit.staged[tag];
    const bool is_known = std::ranges::find(new_segments_, write.segment) != new_segments_.end();
    if (!is_known) new_segments_.push_back(write.segment);
    if (!was_careful || !commit.has_written) continue;
    if (write.offset == 0) {
      headless_.insert(write.segment);
    } else {
      // If writes under way need its entries, the next failure is in time.
      const uint64_t page = write.offset / kSpillBlock - 1;
      (void)segments_.find(write.segment)->leave_page(static_cast<uint32_t>(page));
    }
  }
}

}  // namespace obj
