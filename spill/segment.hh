// SPDX-License-Identifier: Apache-2.0
// spill/segment.hh -- one segment file as its writer knows it: its room and its index.
#pragma once

#include <array>
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "spill/segment_format.hh"
#include "spill/disk/segment_room.hh"

namespace obj {

constexpr uint64_t bytes_above(uint64_t bytes, uint64_t limit) {
  return bytes - std::min(bytes, limit);
}

struct SegmentShape {
  uint64_t segment_bytes = 0;
  uint64_t index_bytes = 0;
  uint32_t format = SegmentHeader::kVersion;

  uint64_t records_begin() const { return kSpillBlock + index_bytes; }
  uint32_t page_count() const { return static_cast<uint32_t>(index_bytes / kSpillBlock); }
  uint32_t slot_count() const { return page_count() * IndexPage::kEntries; }
  // Whether a segment may have it: bytes of a disk say so.
  bool is_sound() const;

  // What indexes are made for; a damaged header is rebuilt by it.
  static constexpr std::array<uint64_t, 6> kBytesARecord{128, 256, 512, 1024, 2048, 65536};
  // With one index entry for each `bytes_a_record` of records, about.
  static SegmentShape with(uint64_t segment_bytes, uint64_t bytes_a_record);
};

// size_bytes == overhead + live + writing + free + dead, always.
struct SpillLedger {
  uint64_t size_bytes = 0;      // without holes
  uint64_t overhead_bytes = 0;  // headers and indexes
  uint64_t live_bytes = 0;      // records that are found after a crash, or soon will be
  uint64_t writing_bytes = 0;   // taken for writes in flight, or being punched or refilled
  uint64_t free_bytes = 0;
  uint64_t dead_bytes = 0;  // between live records, or of removed ones that a crash may bring back
  uint64_t records = 0;     // live

  SpillLedger& operator+=(const SpillLedger& other);
  friend bool operator==(const SpillLedger&, const SpillLedger&) = default;
};

// Pure: what is to be written where, and what the index says. Does no I/O.
//
// A record's life: reserve() room and a slot, write, publish(), write the dirty pages, sync,
// finish(). Its end: retract(), write dirty pages, sync, settle(): docs/internals/spill_format.md.
class Segment {
 public:
  // REQUIRES: shape.is_sound().
  Segment(uint64_t number, const SegmentShape& shape);
  Segment(Segment&&) = default;

  uint64_t number() const { return number_; }
  const SegmentShape& shape() const { return shape_; }
  SegmentHeader header() const;
  // Raises its format to what this entry, with these attributes, needs. True: it has risen, and the
  // header must be written.
  bool upgrade(const IndexEntry& entry, const AttributesRef& attributes = {}) {
    const bool has_block_sums =
        !is_attribute_entry(entry) &&
        shape_of(entry.payload_bytes(), entry.size_bytes()).has_block_sums();
    const uint32_t needed = has_block_sums || extensions_bytes(*attributes) > 0
                                ? SegmentHeader::kExtendedVersion
                                : SegmentHeader::kVersion;
    return std::exchange(shape_.format, std::max(shape_.format, needed)) < needed;
  }

  // Room of `least_bytes` to `most_bytes` and index slots (see slots_for()), or nothing.
  std::optional<SegmentRoom::Run> reserve(uint64_t least_bytes, uint64_t most_bytes,
                                          uint32_t slots);
  // The same, of room that is no hole.
  std::optional<SegmentRoom::Run> reserve_allocated(uint64_t least_bytes, uint64_t most_bytes,
                                                    uint32_t slots);
  // Of a reservation: so many slots are not used.
  void return_slots(uint32_t slots) { free_slots_ += slots; }
  // The reservation ends: its records were published and are durable, or nothing of it was.
  // `unused_slots` are given back.
  void finish(const SegmentRoom::Run& run, uint32_t unused_slots);

  // Reserves a part of room().parts() while it is punched or refilled. It counts as allocated until
  // end_change().
  void begin_change(const SegmentRoom::Run& run, bool is_hole);
  void end_change(const SegmentRoom::Run& run, bool is_hole);

  // For file systems without preallocation, where a block has space only after a write to it.
  void note_written(uint64_t offset, uint64_t size_bytes) { set_written(offset, size_bytes, true); }
  // What a start supposes, since writes take the first run that fits: all up to the last record.
  void assume_written();
  // A write found no space. If all its blocks counted as written, none does from now on.
  void note_refused(const SegmentRoom::Run& run);
  // The free blocks that were not written become holes.
  void make_unwritten_holes();

  // The record's entry is in the index from the next write of its page on. The checksum is set
  // here. REQUIRES: within a reservation, which has the slots left for it.
  void publish(const IndexEntry& entry, const AttributesRef& attributes);
  // The record that begins at `offset`, or null.
  const IndexEntry* find(uint64_t offset) const;
  // REQUIRES: the record is here.
  AttributesRef attributes_of(const IndexEntry& entry) const;
  // The same as slots_for() of those attributes, without a copy of them.
  uint32_t slots_of(const IndexEntry& entry) const;
  // Those that begin in [begin, end), ascending. REQUIRES: whole blocks of the records' part.
  std::vector<IndexEntry> records_in(uint64_t begin, uint64_t end) const;
  // Out of the index from the next write of its page on. Its blocks stay taken until settle().
  // REQUIRES: find(offset) != nullptr.
  IndexEntry retract(uint64_t offset);
  void settle(uint64_t offset, uint64_t size_bytes) { room_.drop(offset, size_bytes); }

  // Takes the slot for what was found there on disk. Unless restore_record() names it, it is only
  // written back unchanged. REQUIRES: ascending slots.
  void restore_slot(uint32_t slot, const IndexEntry& entry);
  // REQUIRES: restored slots, checked as segment_recovery.hh does.
  void restore_record(uint32_t slot, std::span<const uint32_t> attribute_slots);
  // The page is to be written, whatever it says.
  void touch_page(uint32_t page);
  // The page stays on disk as it is from now on. Its entries go to others as far as those have
  // room. False: it stays in use, for reservations may need its slots.
  bool leave_page(uint32_t page);
  // The same for a page that was never written. REQUIRES: no reservation, and no entry in it.
  void leave_blank_page(uint32_t page);
  // A page that leave_page() has left may name records that were removed, which a later start
  // finds.
  bool has_left_page() const { return has_left_page_; }
  // No room is given out until it is opened as often as it was closed.
  void close_room() { room_.hold(shape_.records_begin(), record_bytes()); }
  void open_room() { room_.drop(shape_.records_begin(), record_bytes()); }

  // For reads: the blocks stay as they are until unpin().
  void pin(uint64_t offset, uint64_t size_bytes) { room_.hold(offset, size_bytes); }
  void unpin(uint64_t offset, uint64_t size_bytes) { room_.drop(offset, size_bytes); }

  // Pages to be written, ascending; from now on they count as written.
  std::vector<uint32_t> take_dirty_pages();
  bool is_dirty() const { return !dirty_pages_.empty(); }
  // The bytes of the pages from `page` on. REQUIRES: `out` has whole blocks.
  void fill_pages(uint32_t page, uint64_t durable_sequence, std::span<std::byte> out) const;

  uint32_t free_slots() const { return free_slots_; }
  uint64_t largest_free_bytes_max() const { return room_.largest_free_bytes_max(); }
  const SegmentRoom& room() const { return room_; }
  // Without the holes. A closed room has holes, but no free bytes.
  uint64_t free_bytes() const { return bytes_above(room_.free_bytes(), room_.hole_bytes()); }
  // Of all records that were ever retracted.
  uint64_t removed_bytes() const { return removed_bytes_; }
  SpillLedger ledger() const;
  // Calls visit(const IndexEntry&) for each record.
  template <class Visit>
  void for_each(Visit visit) const;
  void check_invariants() const;

 private:
  static constexpr uint32_t kNone = UINT32_MAX;
  static constexpr uint32_t kUnlinked = kNone - 1;  // as `next`: restored, but part of no record

  struct Links {
    uint32_t next = kNone;  // the next record of its block, or the next part of its attributes
    uint32_t first_attribute = kNone;
  };
  struct Page {
    IndexPage index{};
    std::array<Links, IndexPage::kEntries> links{};
  };

  std::optional<SegmentRoom::Run> count_reserved(std::optional<SegmentRoom::Run> run,
                                                 uint32_t slots);
  void set_written(uint64_t offset, uint64_t size_bytes, bool is_written);
  void fill_page(uint32_t page, uint64_t durable_sequence, std::span<std::byte> out) const;
  IndexEntry& entry_at(uint32_t slot);
  const IndexEntry& entry_at(uint32_t slot) const;
  uint32_t slot_of(uint64_t offset) const;
  // REQUIRES: the slot has an entry, or had one since the last take_dirty_pages().
  Links& links(uint32_t slot) const {
    return pages_[slot / IndexPage::kEntries]->links[slot % IndexPage::kEntries];
  }
  uint32_t free_slot();
  uint32_t fill_slot(const IndexEntry& entry);
  IndexEntry clear_slot(uint32_t slot);
  void move_if_left(uint32_t& link);
  bool is_left(uint32_t slot) const { return is_page_left_[slot / IndexPage::kEntries]; }
  uint64_t record_bytes() const { return shape_.segment_bytes - shape_.records_begin(); }
  uint64_t block_of(uint64_t offset) const {
    return (offset - shape_.records_begin()) / kSpillBlock;
  }

  uint64_t number_;
  SegmentShape shape_;
  SegmentRoom room_;
  // Null: all zero. So the index takes memory for its entries, and not for its size.
  std::vector<std::unique_ptr<Page>> pages_;
  std::vector<uint32_t> first_in_block_;  // of each block: a slot whose record begins there
  std::vector<bool> is_written_;          // of each block; see note_written()
  std::vector<uint32_t> returned_slots_;  // free ones below next_slot_
  uint32_t next_slot_ = 0;
  uint32_t free_slots_ = 0;         // not reserved either
  std::vector<bool> is_page_left_;  // as leave_page() says
  bool has_left_page_ = false;
  std::vector<bool> is_page_dirty_;
  std::vector<uint32_t> dirty_pages_;
  uint64_t live_bytes_ = 0;
  uint64_t writing_bytes_ = 0;
  uint64_t records_ = 0;
  uint64_t removed_bytes_ = 0;
};

template <class Visit>
void Segment::for_each(Visit visit) const {
  for (size_t page = 0; page < pages_.size(); page++) {
    if (pages_[page] == nullptr) continue;
    for (size_t i = 0; i < IndexPage::kEntries; i++) {
      const IndexEntry& entry = pages_[page]->index.entries[i];
      const bool is_record = !is_attribute_entry(entry) && entry.size_units > 0;
      if (is_record && pages_[page]->links[i].next != kUnlinked) visit(entry);
    }
  }
}

}  // namespace obj
