// SPDX-License-Identifier: Apache-2.0
#include "spill/disk/segment_recovery.hh"

#include <algorithm>
#include <bit>
#include <cstring>
#include <tuple>
#include <ranges>
#include <utility>

#include "base/check.hh"

namespace obj {
namespace {

// Whether a record of these sizes can lie there: nothing that follows needs to doubt it.
bool is_possible(const IndexEntry& entry, const SegmentShape& shape) {
  if (entry.offset() < shape.records_begin() || entry.size_bytes() == 0) return false;
  if (entry.offset() >= shape.segment_bytes) return false;
  if (entry.size_bytes() > shape.segment_bytes - entry.offset()) return false;
  if (entry.payload_bytes() > shape.segment_bytes) {
    // Compressed payloads are never larger than a run, and others lie in the segment.
    return false;
  }
  if (!could_hold(entry.payload_bytes(), entry.what())) return false;
  const uint64_t padding = entry.payload_bytes() - entry.data_bytes - entry.metadata_bytes;
  if (padding > IndexEntry::kPaddingMax) return false;
  const RecordShape raw = plain_shape(entry.payload_bytes());
  if (entry.layout != shape_of(entry.payload_bytes(), entry.size_bytes()).layout) return false;
  if (entry.layout == RecordLayout::kInPlace && entry.offset() % kSpillBlock != 0) return false;
  const bool is_raw = is_raw_size(entry.payload_bytes(), entry.size_bytes());
  if (is_raw != (entry.codec == SpillCodec::kNone)) return false;
  return is_raw ||
         (entry.size_bytes() < raw.size_bytes() && entry.size_bytes() > sizeof(RecordHeader) &&
          entry.size_bytes() <= kFusedBytesMax);
}

// It is as it was written, whatever it says.
bool is_whole(std::span<const std::byte> block) {
  SegmentHeader header;
  if (block.size() < sizeof header) return false;
  std::memcpy(&header, block.data(), sizeof header);
  SegmentHeader sealed = header;
  seal(sealed);
  return sealed.checksum == header.checksum;
}

bool is_same(const IndexEntry& one, const IndexEntry& other) {
  return one.offset_units == other.offset_units && one.sequence == other.sequence;
}

}  // namespace

IndexReading::IndexReading(uint64_t number, const SegmentShape& shape, uint64_t file_bytes)
    : found_{.segment = Segment(number, shape)}, shape_(shape), file_bytes_(file_bytes) {
  OBJ_CHECK(shape.is_sound());
  found_.is_page_blank.assign(shape.page_count(), true);
}

void IndexReading::read(uint32_t first, std::span<const std::byte> pages) {
  OBJ_CHECK(pages.size() % kSpillBlock == 0 &&
            first + pages.size() / kSpillBlock <= shape_.page_count());
  for (uint64_t at = 0; at < pages.size(); at += kSpillBlock) {
    const auto page = pages.subspan(at, kSpillBlock);
    if (!is_zero(page)) read_page(first + static_cast<uint32_t>(at / kSpillBlock), page);
  }
}

RecoveredSegment IndexReading::finish(bool has_unread_pages) {
  drop_overlaps();
  drop_repeated_parts();
  for (Candidate& each : candidates_) each.is_used = take_attributes(each.entry);
  std::vector<const Candidate*> slots;
  for (const auto* const list : {&candidates_, &parts_}) {
    for (const Candidate& each : *list) {
      // The rest of an incomplete record may be in a page that a later start can read. Otherwise a
      // crash tore its write or its removal.
      if (each.is_used || has_unread_pages) {
        slots.push_back(&each);
      } else {
        found_.segment.touch_page(each.slot / IndexPage::kEntries);
      }
    }
  }
  std::ranges::sort(slots, {}, &Candidate::slot);
  for (const Candidate* const each : slots) found_.segment.restore_slot(each->slot, each->entry);
  for (const Candidate& each : candidates_) {
    if (!each.is_used) continue;
    std::vector<uint32_t> attribute_slots;
    for (const Candidate& part : parts_of(each.entry)) attribute_slots.push_back(part.slot);
    found_.segment.restore_record(each.slot, attribute_slots);
  }
  return std::move(found_);
}

// Sorts them. A part has two entries if it left a page that could not be written.
void IndexReading::drop_repeated_parts() {
  const auto name_of = [](const Candidate& each) {
    return std::pair(each.entry.sequence, std::bit_cast<AttributeEntry>(each.entry).part);
  };
  std::ranges::sort(parts_, {},
                    [&](const Candidate& each) { return std::tuple(name_of(each), each.slot); });
  std::vector<Candidate> kept;
  for (const Candidate& each : parts_) {
    if (!kept.empty() && name_of(kept.back()) == name_of(each)) {
      found_.segment.touch_page(kept.back().slot / IndexPage::kEntries);
      kept.pop_back();
    }
    kept.push_back(each);
  }
  parts_ = std::move(kept);
}

std::span<IndexReading::Candidate> IndexReading::parts_of(const IndexEntry& record) {
  if (!record.has_attributes()) return {};
  const auto sequence_of = [](const Candidate& each) { return each.entry.sequence; };
  const auto parts = std::ranges::equal_range(parts_, record.sequence, {}, sequence_of);
  return {parts.begin(), parts.end()};
}

// False: the record lacks a part of its attributes.
bool IndexReading::take_attributes(const IndexEntry& record) {
  if (!record.has_attributes()) return true;
  const std::span<Candidate> parts = parts_of(record);
  std::vector<IndexEntry> entries;
  for (const Candidate& each : parts) entries.push_back(each.entry);
  const auto attributes = join_attributes(entries);
  if (!attributes || parts.front().is_used) return false;
  found_.segment.upgrade(record, *attributes);
  for (Candidate& each : parts) each.is_used = true;
  return true;
}

void IndexReading::read_page(uint32_t number, std::span<const std::byte> bytes) {
  found_.is_page_blank[number] = false;
  IndexPage page;
  std::memcpy(&page, bytes.data(), sizeof page);
  if (is_sound(page.head, found_.segment.number(), number)) {
    found_.durable_sequence = std::max(found_.durable_sequence, page.head.durable_sequence);
  } else if (!is_zero(bytes.first(sizeof page.head))) {
    found_.damaged_pages++;
    found_.segment.touch_page(number);
  }
  for (uint32_t i = 0; i < IndexPage::kEntries; i++) {
    if (is_zero(std::as_bytes(std::span(&page.entries[i], 1)))) continue;
    read_entry(number * IndexPage::kEntries + i, page.entries[i]);
  }
}

bool IndexReading::is_valid(const IndexEntry& entry, uint32_t slot) const {
  return is_sound(entry, found_.segment.number(), slot) &&
         (is_attribute_entry(entry) || is_possible(entry, shape_));
}

// Tries each value of each byte against the checksum. A wrong match has odds of 2^-18, and a
// restore still compares the entry with its record.
bool IndexReading::repair(IndexEntry& entry, uint32_t slot) {
  // A failed search takes a third of a millisecond, and a whole index may be garbage.
  constexpr uint64_t kFailuresMax = 2 * IndexPage::kEntries;
  if (found_.damaged_entries >= kFailuresMax) return false;
  for (std::byte& byte : std::as_writable_bytes(std::span(&entry, 1))) {
    const std::byte original = byte;
    for (unsigned value = 0; value <= UINT8_MAX; value++) {
      byte = static_cast<std::byte>(value);
      if (is_valid(entry, slot)) return true;
    }
    byte = original;
  }
  return false;
}

void IndexReading::read_entry(uint32_t slot, IndexEntry entry) {
  if (!is_valid(entry, slot)) {
    found_.segment.touch_page(slot / IndexPage::kEntries);
    if (!repair(entry, slot)) return void(found_.damaged_entries++);
    found_.repaired_entries++;
  }
  const bool is_part = is_attribute_entry(entry);
  found_.last_sequence = std::max(found_.last_sequence, entry.sequence);
  if (is_part || !entry.is_format_1()) found_.segment.upgrade(entry);
  if (is_part) return parts_.push_back({slot, entry});
  if (entry.offset() + entry.size_bytes() > file_bytes_) return lose(slot);
  candidates_.push_back({slot, entry});
}

void IndexReading::lose(uint32_t slot) {
  found_.lost_records++;
  found_.segment.touch_page(slot / IndexPage::kEntries);
}

// Two records never share bytes. Where an index says so, the later one was written over the
// earlier.
void IndexReading::drop_overlaps() {
  std::ranges::sort(candidates_, {}, [](const Candidate& each) {
    return std::pair(each.entry.offset_units, each.slot);
  });
  std::vector<Candidate> kept;
  for (const Candidate& each : candidates_) {
    bool is_kept = true;
    while (is_kept && !kept.empty() && end_of(kept.back()) > each.entry.offset()) {
      if (is_same(kept.back().entry, each.entry)) {
        // An entry that left a page which could not be written, mostly for a later one.
        found_.segment.touch_page(kept.back().slot / IndexPage::kEntries);
        kept.pop_back();
      } else if (kept.back().entry.sequence > each.entry.sequence) {
        lose(each.slot);
        is_kept = false;
      } else {
        lose(kept.back().slot);
        kept.pop_back();
      }
    }
    if (is_kept) kept.push_back(each);
  }
  candidates_ = std::move(kept);
}

uint64_t IndexReading::end_of(const Candidate& each) {
  return each.entry.offset() + each.entry.size_bytes();
}

Result<SegmentShape> read_segment_header(uint64_t number, std::span<const std::byte> block) {
  SegmentHeader header;
  if (block.size() < sizeof header) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "segment header: file too short"});
  }
  std::memcpy(&header, block.data(), sizeof header);
  if (!is_sound(header, number)) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "segment header: damaged"});
  }
  const SegmentShape shape{header.segment_bytes, header.index_bytes, header.version};
  if (!shape.is_sound()) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "segment header: impossible sizes"});
  }
  return shape;
}

uint32_t index_pages_max(uint64_t file_bytes) {
  return SegmentShape::with(file_bytes, SegmentShape::kBytesARecord.front()).page_count();
}

bool is_index_page(uint64_t number, uint32_t page, std::span<const std::byte> bytes) {
  IndexPageHead head;
  std::memcpy(&head, bytes.data(), sizeof head);
  return is_sound(head, number, page);
}

// Entries lie where they do whatever the shape, and records behind the true index: so the smallest
// shape that has room for all pages that were written is as good as the true one.
Result<SegmentShape> rebuild_shape(uint64_t file_bytes, std::span<const std::byte> header,
                                   uint32_t written_pages) {
  if (is_whole(header)) {
    return std::unexpected(
        Error{ErrorCode::kInvalid, 0, "segment header: of another segment, or of a newer objd"});
  }
  for (const uint64_t bytes_a_record : SegmentShape::kBytesARecord | std::views::reverse) {
    const SegmentShape shape = SegmentShape::with(file_bytes, bytes_a_record);
    if (written_pages > 0 && shape.is_sound() && shape.page_count() >= written_pages) return shape;
  }
  return std::unexpected(Error{ErrorCode::kInvalid, 0, "segment header: damaged"});
}

}  // namespace obj
