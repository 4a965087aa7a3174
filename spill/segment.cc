// SPDX-License-Identifier: Apache-2.0
#include "spill/segment.hh"

#include <algorithm>
#include <cstring>
#include <ranges>

#include "base/check.hh"

namespace obj {
namespace {

// Slots fit the seed of an entry's checksum, offsets the entry's units.
constexpr uint64_t kSlotsMax = uint64_t{1} << 24;
constexpr uint64_t kSegmentBytesMax = kRecordAlign * UINT32_MAX / kSpillBlock * kSpillBlock;
// A segment reuses slots once so many are free, since fresh ones would take new pages of memory.
constexpr size_t kReturnedSlotsMax = 1024;

bool is_empty_slot(const IndexEntry& entry) { return entry.layout == RecordLayout{}; }

}  // namespace

bool SegmentShape::is_sound() const {
  return segment_bytes % kSpillBlock == 0 && segment_bytes <= kSegmentBytesMax &&
         index_bytes % kSpillBlock == 0 && index_bytes > 0 && index_bytes < segment_bytes &&
         segment_bytes - index_bytes > kSpillBlock &&
         index_bytes / kSpillBlock * IndexPage::kEntries <= kSlotsMax;
}

SegmentShape SegmentShape::with(uint64_t segment_bytes, uint64_t bytes_a_record) {
  const uint64_t whole = segment_bytes / kSpillBlock * kSpillBlock;
  const uint64_t slots = std::min(whole / bytes_a_record + 1, kSlotsMax - IndexPage::kEntries);
  return {whole, round_up(slots, IndexPage::kEntries) / IndexPage::kEntries * kSpillBlock};
}

SpillLedger& SpillLedger::operator+=(const SpillLedger& other) {
  size_bytes += other.size_bytes;
  overhead_bytes += other.overhead_bytes;
  live_bytes += other.live_bytes;
  writing_bytes += other.writing_bytes;
  free_bytes += other.free_bytes;
  dead_bytes += other.dead_bytes;
  records += other.records;
  return *this;
}

Segment::Segment(uint64_t number, const SegmentShape& shape)
    : number_(number),
      shape_(shape),
      room_(shape.records_begin(), shape.segment_bytes),
      pages_(shape.page_count()),
      first_in_block_((shape.segment_bytes - shape.records_begin()) / kSpillBlock, kNone),
      is_written_(first_in_block_.size()),
      free_slots_(shape.slot_count()),
      is_page_left_(shape.page_count()),
      is_page_dirty_(shape.page_count()) {
  OBJ_CHECK(shape.is_sound());
}

SegmentHeader Segment::header() const {
  SegmentHeader header{};
  std::ranges::copy(SegmentHeader::kMagic, header.magic);
  header.version = shape_.format;
  header.number = number_;
  header.segment_bytes = shape_.segment_bytes;
  header.index_bytes = shape_.index_bytes;
  seal(header);
  return header;
}

std::optional<SegmentRoom::Run> Segment::reserve(uint64_t least_bytes, uint64_t most_bytes,
                                                 uint32_t slots) {
  if (free_slots_ < slots) return std::nullopt;
  return count_reserved(room_.take(least_bytes, most_bytes), slots);
}

std::optional<SegmentRoom::Run> Segment::reserve_allocated(uint64_t least_bytes,
                                                           uint64_t most_bytes, uint32_t slots) {
  if (free_slots_ < slots) return std::nullopt;
  return count_reserved(room_.take_allocated(least_bytes, most_bytes), slots);
}

std::optional<SegmentRoom::Run> Segment::count_reserved(std::optional<SegmentRoom::Run> run,
                                                        uint32_t slots) {
  if (!run) return std::nullopt;
  free_slots_ -= slots;
  writing_bytes_ += run->size_bytes;
  return run;
}

void Segment::finish(const SegmentRoom::Run& run, uint32_t unused_slots) {
  OBJ_CHECK(writing_bytes_ >= run.size_bytes);
  writing_bytes_ -= run.size_bytes;
  free_slots_ += unused_slots;
  room_.drop(run.offset, run.size_bytes);
}

void Segment::begin_change(const SegmentRoom::Run& run, bool is_hole) {
  if (is_hole) room_.fill_hole(run);
  room_.hold(run.offset, run.size_bytes);
  writing_bytes_ += run.size_bytes;
}

void Segment::end_change(const SegmentRoom::Run& run, bool is_hole) {
  finish(run, 0);
  if (!is_hole) return;
  room_.add_hole(run);
  set_written(run.offset, run.size_bytes, false);
}

void Segment::set_written(uint64_t offset, uint64_t size_bytes, bool is_written) {
  const auto first = static_cast<ptrdiff_t>(block_of(offset));
  const auto end = static_cast<ptrdiff_t>(block_of(round_up(offset + size_bytes, kSpillBlock)));
  std::fill(is_written_.begin() + first, is_written_.begin() + end, is_written);
}

void Segment::assume_written() {
  uint64_t end = shape_.records_begin();
  for_each(
      [&](const IndexEntry& entry) { end = std::max(end, entry.offset() + entry.size_bytes()); });
  note_written(shape_.records_begin(), end - shape_.records_begin());
}

void Segment::note_refused(const SegmentRoom::Run& run) {
  for (uint64_t at = run.offset; at < run.offset + run.size_bytes; at += kSpillBlock) {
    if (!is_written_[block_of(at)]) return;
  }
  set_written(run.offset, run.size_bytes, false);
}

void Segment::make_unwritten_holes() {
  if (free_bytes() == 0) return;
  for (const SegmentRoom::Run& part : room_.parts(false, kSpillBlock)) {
    const uint64_t end = part.offset + part.size_bytes;
    for (uint64_t at = part.offset; at < end; at += kSpillBlock) {
      const uint64_t first = at;
      while (at < end && !is_written_[block_of(at)]) at += kSpillBlock;
      if (at > first) room_.add_hole({first, at - first});
    }
  }
}

void Segment::publish(const IndexEntry& entry, const AttributesRef& attributes) {
  const uint32_t slot = fill_slot(entry);
  std::vector<uint32_t> attribute_slots;
  if (attributes) {
    for (const IndexEntry& part : split_attributes(attributes, entry.sequence)) {
      attribute_slots.push_back(fill_slot(part));
    }
  }
  restore_record(slot, attribute_slots);
}

AttributesRef Segment::attributes_of(const IndexEntry& entry) const {
  if (!entry.has_attributes()) return {};
  std::vector<IndexEntry> parts;
  for (uint32_t at = links(slot_of(entry.offset())).first_attribute; at != kNone;
       at = links(at).next) {
    parts.push_back(entry_at(at));
  }
  const auto attributes = join_attributes(parts);
  OBJ_CHECK(attributes.has_value());
  return *attributes;
}

uint32_t Segment::slots_of(const IndexEntry& entry) const {
  uint32_t slots = 1;
  for (uint32_t at = links(slot_of(entry.offset())).first_attribute; at != kNone;
       at = links(at).next) {
    slots++;
  }
  return slots;
}

const IndexEntry* Segment::find(uint64_t offset) const {
  const uint32_t slot = slot_of(offset);
  return slot == kNone ? nullptr : &entry_at(slot);
}

std::vector<IndexEntry> Segment::records_in(uint64_t begin, uint64_t end) const {
  std::vector<IndexEntry> records;
  for (uint64_t block = block_of(begin); block < block_of(end); block++) {
    const auto first = static_cast<ptrdiff_t>(records.size());
    for (uint32_t slot = first_in_block_[block]; slot != kNone; slot = links(slot).next) {
      records.push_back(entry_at(slot));
    }
    std::ranges::sort(records.begin() + first, records.end(), {}, &IndexEntry::offset_units);
  }
  return records;
}

IndexEntry Segment::retract(uint64_t offset) {
  const uint32_t slot = slot_of(offset);
  OBJ_CHECK(slot != kNone);
  uint32_t* at = &first_in_block_[block_of(offset)];
  while (*at != slot) at = &links(*at).next;
  *at = links(slot).next;

  for (uint32_t part = links(slot).first_attribute; part != kNone; part = links(part).next)
    clear_slot(part);
  links(slot).first_attribute = kNone;
  const IndexEntry was = clear_slot(slot);
  live_bytes_ -= was.size_bytes();
  removed_bytes_ += was.size_bytes();
  records_--;
  return was;
}

void Segment::restore_slot(uint32_t slot, const IndexEntry& entry) {
  OBJ_CHECK(slot >= next_slot_ && slot < shape_.slot_count());
  while (next_slot_ < slot) returned_slots_.push_back(next_slot_++);
  next_slot_ = slot + 1;
  free_slots_--;
  entry_at(slot) = entry;
  links(slot).next = kUnlinked;
}

void Segment::restore_record(uint32_t slot, std::span<const uint32_t> attribute_slots) {
  const IndexEntry& entry = entry_at(slot);
  room_.hold(entry.offset(), entry.size_bytes());
  links(slot).next = std::exchange(first_in_block_[block_of(entry.offset())], slot);
  live_bytes_ += entry.size_bytes();
  records_++;
  for (const uint32_t part : attribute_slots | std::views::reverse) {
    links(part).next = std::exchange(links(slot).first_attribute, part);
  }
}

void Segment::touch_page(uint32_t page) {
  if (is_page_dirty_[page] || is_page_left_[page]) return;
  is_page_dirty_[page] = true;
  dirty_pages_.push_back(page);
}

bool Segment::leave_page(uint32_t page) {
  if (is_page_left_[page]) return true;
  const auto free_there = pages_[page] == nullptr
                              ? IndexPage::kEntries
                              : static_cast<uint32_t>(std::ranges::count_if(
                                    pages_[page]->index.entries, is_empty_slot));
  if (free_slots_ < free_there) return false;
  free_slots_ -= free_there;
  is_page_left_[page] = true;
  has_left_page_ = true;
  if (is_page_dirty_[page]) std::erase(dirty_pages_, page);
  is_page_dirty_[page] = false;
  std::erase_if(returned_slots_, [this](uint32_t slot) { return is_left(slot); });
  if (free_there == IndexPage::kEntries) return true;
  // A record's entries on other pages stay where they are: a crash could tear their move.
  for (uint32_t& first : first_in_block_) {
    for (uint32_t* record = &first; *record != kNone; record = &links(*record).next) {
      move_if_left(*record);
      for (uint32_t* part = &links(*record).first_attribute; *part != kNone;
           part = &links(*part).next) {
        move_if_left(*part);
      }
    }
  }
  return true;
}

void Segment::leave_blank_page(uint32_t page) {
  if (is_page_left_[page]) return;
  free_slots_ -= IndexPage::kEntries;
  is_page_left_[page] = true;
  if (page * IndexPage::kEntries >= next_slot_) return;
  std::erase_if(returned_slots_, [this](uint32_t slot) { return is_left(slot); });
}

// `link` names a slot, and afterwards the slot to which its entry went.
void Segment::move_if_left(uint32_t& link) {
  if (!is_left(link) || free_slots_ == 0) return;
  const uint32_t from = link;
  free_slots_--;
  link = fill_slot(clear_slot(from));
  links(link) = std::exchange(links(from), {});
}

std::vector<uint32_t> Segment::take_dirty_pages() {
  std::vector<uint32_t> pages = std::exchange(dirty_pages_, {});
  std::ranges::sort(pages);
  for (const uint32_t page : pages) {
    is_page_dirty_[page] = false;
    std::unique_ptr<Page>& held = pages_[page];
    if (held != nullptr && std::ranges::all_of(held->index.entries, is_empty_slot)) held.reset();
  }
  return pages;
}

void Segment::fill_pages(uint32_t page, uint64_t durable_sequence, std::span<std::byte> out) const {
  for (uint64_t at = 0; at < out.size(); at += kSpillBlock) {
    fill_page(page++, durable_sequence, out.subspan(at, kSpillBlock));
  }
}

void Segment::fill_page(uint32_t page, uint64_t durable_sequence, std::span<std::byte> out) const {
  OBJ_CHECK(out.size() == sizeof(IndexPage));
  if (pages_[page] != nullptr) {
    std::memcpy(out.data(), &pages_[page]->index, sizeof(IndexPage));
  } else {
    std::memset(out.data(), 0, sizeof(IndexPage));
  }
  IndexPageHead head{};
  std::ranges::copy(shape_.format == 1 ? IndexPageHead::kMagic1 : IndexPageHead::kMagic,
                    head.magic);
  head.segment = number_;
  head.page = page;
  head.durable_sequence = durable_sequence;
  seal(head);
  std::memcpy(out.data(), &head, sizeof head);
}

SpillLedger Segment::ledger() const {
  SpillLedger ledger;
  ledger.size_bytes = shape_.segment_bytes - room_.hole_bytes();
  ledger.overhead_bytes = shape_.records_begin();
  ledger.live_bytes = live_bytes_;
  ledger.writing_bytes = writing_bytes_;
  ledger.free_bytes = free_bytes();
  ledger.records = records_;
  ledger.dead_bytes = ledger.size_bytes - ledger.overhead_bytes - ledger.live_bytes -
                      ledger.writing_bytes - ledger.free_bytes;
  return ledger;
}

void Segment::check_invariants() const {
  room_.check_invariants();
  uint64_t live_bytes = 0;
  uint64_t records = 0;
  for_each([&](const IndexEntry& entry) {
    live_bytes += entry.size_bytes();
    records++;
    OBJ_CHECK(find(entry.offset()) == &entry);
  });
  OBJ_CHECK(live_bytes == live_bytes_);
  OBJ_CHECK(records == records_);
  const SpillLedger now = ledger();
  OBJ_CHECK(now.live_bytes + now.writing_bytes + now.free_bytes + now.overhead_bytes <=
            now.size_bytes);
}

IndexEntry& Segment::entry_at(uint32_t slot) {
  auto& page = pages_[slot / IndexPage::kEntries];
  if (page == nullptr) page = std::make_unique<Page>();
  return page->index.entries[slot % IndexPage::kEntries];
}

const IndexEntry& Segment::entry_at(uint32_t slot) const {
  return pages_[slot / IndexPage::kEntries]->index.entries[slot % IndexPage::kEntries];
}

uint32_t Segment::slot_of(uint64_t offset) const {
  if (offset < shape_.records_begin() || offset >= shape_.segment_bytes) return kNone;
  uint32_t slot = first_in_block_[block_of(offset)];
  while (slot != kNone && entry_at(slot).offset() != offset) slot = links(slot).next;
  return slot;
}

// REQUIRES: a slot is reserved for it.
uint32_t Segment::fill_slot(const IndexEntry& entry) {
  const uint32_t slot = free_slot();
  IndexEntry& here = entry_at(slot);
  here = entry;
  seal(here, number_, slot);
  touch_page(slot / IndexPage::kEntries);
  return slot;
}

IndexEntry Segment::clear_slot(uint32_t slot) {
  static_assert(RecordLayout{} == RecordLayout{0}, "an empty entry is all zero");
  if (!is_left(slot)) {
    returned_slots_.push_back(slot);
    free_slots_++;
  }
  touch_page(slot / IndexPage::kEntries);
  return std::exchange(entry_at(slot), IndexEntry{});
}

uint32_t Segment::free_slot() {
  while (next_slot_ < shape_.slot_count() && is_left(next_slot_)) next_slot_++;
  // Fresh ones first: entries of one batch then share pages.
  if (next_slot_ < shape_.slot_count() && returned_slots_.size() < kReturnedSlotsMax) {
    return next_slot_++;
  }
  OBJ_CHECK(!returned_slots_.empty());
  const uint32_t slot = returned_slots_.back();
  returned_slots_.pop_back();
  return slot;
}

}  // namespace obj
