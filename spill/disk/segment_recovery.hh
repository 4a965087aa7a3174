// SPDX-License-Identifier: Apache-2.0
// spill/disk/segment_recovery.hh -- what a start makes of the bytes of a segment: no I/O.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/result.hh"
#include "spill/segment.hh"

namespace obj {

struct RecoveredSegment {
  Segment segment;
  std::vector<bool> is_page_blank{};  // all zero, or not read
  uint64_t durable_sequence = 0;      // the greatest that a page of it tells
  uint64_t last_sequence = 0;         // the greatest of its records
  uint64_t damaged_entries = 0;       // not zero, and not sound: what they named is lost
  uint64_t repaired_entries = 0;      // had one wrong byte
  uint64_t damaged_pages = 0;         // whose head is not sound; their entries stand for themselves
  uint64_t lost_records = 0;  // sound, but beyond the end of the file, or over another record
};

// The shape that the header tells. kInvalid: no header of a segment of this number and version.
Result<SegmentShape> read_segment_header(uint64_t number, std::span<const std::byte> block);

// The same for a damaged header, from the size of the file and how many pages of the index were
// written: up to the last one that is_index_page(). kInvalid: the header is whole, and says that
// this is no segment of this number and version; or no page of an index was ever written.
Result<SegmentShape> rebuild_shape(uint64_t file_bytes, std::span<const std::byte> header,
                                   uint32_t written_pages);
bool is_index_page(uint64_t number, uint32_t page, std::span<const std::byte> bytes);
uint32_t index_pages_max(uint64_t file_bytes);

// Takes what is sound of the index, and marks the pages of the rest to be written anew.
class IndexReading {
 public:
  // REQUIRES: shape.is_sound().
  IndexReading(uint64_t number, const SegmentShape& shape, uint64_t file_bytes);

  // Whole pages, from `first` on. Those that it is not given are taken for zero: never written.
  // REQUIRES: each once, in any order.
  void read(uint32_t first, std::span<const std::byte> pages);
  // After which it is of no more use.
  RecoveredSegment finish(bool has_unread_pages);

 private:
  struct Candidate {
    uint32_t slot = 0;
    IndexEntry entry;
    bool is_used = false;
  };

  void read_page(uint32_t number, std::span<const std::byte> bytes);
  void read_entry(uint32_t slot, IndexEntry entry);
  bool is_valid(const IndexEntry& entry, uint32_t slot) const;
  bool repair(IndexEntry& entry, uint32_t slot);
  void lose(uint32_t slot);
  void drop_overlaps();
  void drop_repeated_parts();
  std::span<Candidate> parts_of(const IndexEntry& record);
  bool take_attributes(const IndexEntry& record);
  static uint64_t end_of(const Candidate& each);

  RecoveredSegment found_;
  SegmentShape shape_;
  uint64_t file_bytes_;
  std::vector<Candidate> candidates_;
  std::vector<Candidate> parts_;  // of attributes
};

}  // namespace obj
