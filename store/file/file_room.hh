// SPDX-License-Identifier: Apache-2.0
// store/file/file_room.hh -- which part of the fallback file belongs to an object, and which is
// clean.
//
//   free --allocate()--> held --give_back()--> dirty --cleaned()--> free
//
// Pure: whoever zeroes the file asks for what is dirty. See docs/internals/spill.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>

namespace obj {

struct FileRange {
  uint64_t offset = 0;
  uint64_t size_bytes = 0;

  friend bool operator==(const FileRange&, const FileRange&) = default;
};

// First fit, in whole granules: there are as many ranges as objects in the file, which are few.
class FileRoom {
 public:
  static constexpr uint64_t kGranuleBytes = 4096;  // what can be mapped by itself

  // What is beyond a multiple of kGranuleBytes is not used.
  explicit FileRoom(uint64_t capacity_bytes = 0);

  // What a request takes. REQUIRES: size_bytes <= 2^62.
  static uint64_t range_bytes(uint64_t size_bytes);

  // Clean room of range_bytes(size_bytes) that ends at `end` at the latest, or nothing.
  std::optional<FileRange> allocate(uint64_t size_bytes, uint64_t end = UINT64_MAX);
  // The same at this offset. False: that room is not free.
  bool allocate_at(const FileRange& range);
  // All free room is dirty from now on.
  void soil();
  // REQUIRES: allocated here, and not given back yet.
  void give_back(const FileRange& range);

  // The first room of range_bytes(size_bytes) or more before `end` that there would be if `more`
  // were given back and cleaned, one after the other; nothing if there would be none even then.
  std::optional<FileRange> allocatable_with(uint64_t size_bytes, std::span<const FileRange> more,
                                            uint64_t end = UINT64_MAX) const;

  // A dirty range of at most `bytes_max`; nothing if all is clean. REQUIRES: bytes_max is a
  // multiple of kGranuleBytes, and not 0.
  std::optional<FileRange> next_dirty(uint64_t bytes_max) const;
  // It holds zeros now. REQUIRES: the last answer of next_dirty().
  void cleaned(const FileRange& range);

  uint64_t capacity_bytes() const { return capacity_bytes_; }
  uint64_t free_bytes() const { return free_bytes_; }
  uint64_t dirty_bytes() const { return dirty_bytes_; }

  // Aborts if ranges overlap, touch without being one, or do not add up. For tests.
  void check_invariants() const;

 private:
  using Ranges = std::map<uint64_t, uint64_t>;  // offset to size; neighbours are merged

  static void add(Ranges& ranges, FileRange range);
  // How much of a range lies before `end`.
  static uint64_t bytes_before(uint64_t end, Ranges::value_type range) {
    return range.first < end ? std::min(range.second, end - range.first) : 0;
  }

  uint64_t capacity_bytes_;
  uint64_t free_bytes_ = 0;
  uint64_t dirty_bytes_ = 0;
  Ranges free_;
  Ranges dirty_;
};

}  // namespace obj
