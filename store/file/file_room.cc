// SPDX-License-Identifier: Apache-2.0
#include "store/file/file_room.hh"

#include <algorithm>
#include <iterator>

#include "base/check.hh"

namespace obj {

FileRoom::FileRoom(uint64_t capacity_bytes)
    : capacity_bytes_(capacity_bytes & ~(kGranuleBytes - 1)), free_bytes_(capacity_bytes_) {
  if (capacity_bytes_ > 0) free_.emplace(0, capacity_bytes_);
}

uint64_t FileRoom::range_bytes(uint64_t size_bytes) {
  return std::max((size_bytes + kGranuleBytes - 1) & ~(kGranuleBytes - 1), kGranuleBytes);
}

std::optional<FileRange> FileRoom::allocate(uint64_t size_bytes, uint64_t end) {
  const uint64_t wanted_bytes = range_bytes(size_bytes);
  const auto fits = [&](const auto& range) { return bytes_before(end, range) >= wanted_bytes; };
  const auto found = std::ranges::find_if(free_, fits);
  if (found == free_.end()) return std::nullopt;
  const auto [offset, found_bytes] = *found;
  free_.erase(found);
  if (found_bytes > wanted_bytes) free_.emplace(offset + wanted_bytes, found_bytes - wanted_bytes);
  free_bytes_ -= wanted_bytes;
  return FileRange{offset, wanted_bytes};
}

bool FileRoom::allocate_at(const FileRange& range) {
  const auto after = free_.upper_bound(range.offset);
  if (after == free_.begin() || range.offset % kGranuleBytes != 0) return false;
  const auto [offset, size_bytes] = *std::prev(after);
  const uint64_t lead_bytes = range.offset - offset;
  if (lead_bytes > size_bytes || range.size_bytes > size_bytes - lead_bytes) return false;
  free_.erase(offset);
  if (lead_bytes > 0) free_.emplace(offset, lead_bytes);
  const uint64_t rest_bytes = size_bytes - lead_bytes - range.size_bytes;
  if (rest_bytes > 0) free_.emplace(range.offset + range.size_bytes, rest_bytes);
  free_bytes_ -= range.size_bytes;
  return true;
}

void FileRoom::soil() {
  for (const auto& [offset, size_bytes] : free_) give_back({offset, size_bytes});
  free_.clear();
  free_bytes_ = 0;
}

void FileRoom::give_back(const FileRange& range) {
  add(dirty_, range);
  dirty_bytes_ += range.size_bytes;
}

std::optional<FileRange> FileRoom::next_dirty(uint64_t bytes_max) const {
  if (dirty_.empty()) return std::nullopt;
  const auto& [offset, size_bytes] = *dirty_.begin();
  return FileRange{offset, std::min(size_bytes, bytes_max)};
}

void FileRoom::cleaned(const FileRange& range) {
  // Its neighbours may have become dirty while it was zeroed.
  const auto after = dirty_.upper_bound(range.offset);
  OBJ_CHECK(after != dirty_.begin());
  const auto [offset, size_bytes] = *std::prev(after);
  const uint64_t end = range.offset + range.size_bytes;
  OBJ_CHECK(end <= offset + size_bytes);
  dirty_.erase(offset);
  if (offset < range.offset) dirty_.emplace(offset, range.offset - offset);
  if (end < offset + size_bytes) dirty_.emplace(end, offset + size_bytes - end);
  dirty_bytes_ -= range.size_bytes;
  free_bytes_ += range.size_bytes;
  add(free_, range);
}

void FileRoom::add(Ranges& ranges, FileRange range) {
  const auto after = ranges.lower_bound(range.offset);
  if (after != ranges.end()) {
    OBJ_CHECK(after->first >= range.offset + range.size_bytes);
    if (after->first == range.offset + range.size_bytes) range.size_bytes += after->second;
  }
  if (after != ranges.begin()) {
    const auto before = std::prev(after);
    OBJ_CHECK(before->first + before->second <= range.offset);
    if (before->first + before->second == range.offset) {
      range = {before->first, before->second + range.size_bytes};
    }
  }
  // Whatever it swallowed goes.
  ranges.erase(ranges.lower_bound(range.offset),
               ranges.lower_bound(range.offset + range.size_bytes));
  ranges.emplace(range.offset, range.size_bytes);
}

std::optional<FileRange> FileRoom::allocatable_with(uint64_t size_bytes,
                                                    std::span<const FileRange> more,
                                                    uint64_t end) const {
  Ranges ranges = free_;
  for (const FileRange& each : more) {
    add(ranges, each);
    const auto room = *std::prev(ranges.upper_bound(each.offset));
    const uint64_t room_bytes = bytes_before(end, room);
    if (room_bytes >= range_bytes(size_bytes)) return FileRange{room.first, room_bytes};
  }
  return std::nullopt;
}

void FileRoom::check_invariants() const {
  uint64_t free_bytes = 0;
  uint64_t dirty_bytes = 0;
  for (const auto& [ranges, sum] : {std::pair{&free_, &free_bytes}, {&dirty_, &dirty_bytes}}) {
    std::optional<uint64_t> end;
    for (const auto& [offset, size_bytes] : *ranges) {
      OBJ_CHECK(size_bytes > 0 && offset % kGranuleBytes == 0 && size_bytes % kGranuleBytes == 0);
      OBJ_CHECK(!end || *end < offset);
      end = offset + size_bytes;
      OBJ_CHECK(*end <= capacity_bytes_);
      *sum += size_bytes;
    }
  }
  OBJ_CHECK(free_bytes == free_bytes_);
  OBJ_CHECK(dirty_bytes == dirty_bytes_);
}

}  // namespace obj
