// SPDX-License-Identifier: Apache-2.0
#include "spill/segment_format.hh"

#include <algorithm>
#include <cstring>

#include "base/check.hh"
#include "spill/checksum.hh"

namespace obj {
namespace {

// Of everything before the checksum that ends the struct.
template <class T>
uint64_t sum_before_checksum(const T& value) {
  return spill_checksum(std::as_bytes(std::span(&value, 1)).first(offsetof(T, checksum)));
}

uint32_t entry_sum(const IndexEntry& entry, uint64_t segment, uint32_t slot) {
  const auto bytes = std::as_bytes(std::span(&entry, 1)).subspan(sizeof entry.checksum);
  return static_cast<uint32_t>(spill_checksum(bytes, (segment << 24) + slot));
}

bool is_known(SpillCodec codec) { return codec <= SpillCodec::kZstd; }
bool is_known(RecordLayout layout) {
  return layout == RecordLayout::kPacked || layout == RecordLayout::kInPlace;
}

}  // namespace

void IndexEntry::describe(const SpillCopy& object, uint64_t payload_size) {
  const uint64_t padding = payload_size - object.data_bytes - object.metadata_bytes;
  OBJ_CHECK(padding <= kPaddingMax);
  flags = static_cast<uint8_t>(kFormat2 | padding);
  if (object.attributes) flags |= kHasAttributes;
  id = object.id;
  origin = object.origin;
  metadata_bytes = object.metadata_bytes;
  data_bytes = object.data_bytes;
  version_or_payload_bytes = object.version;
}

std::vector<IndexEntry> split_attributes(const AttributesRef& attributes, uint64_t sequence) {
  ByteWriter encoded;
  encode_attributes(attributes, encoded);
  std::vector<IndexEntry> parts;
  for (auto rest = encoded.bytes(); !rest.empty();) {
    AttributeEntry part{};
    part.part = static_cast<uint8_t>(parts.size());
    part.kind = AttributeEntry::kKind;
    part.total_bytes = static_cast<uint16_t>(encoded.size());
    part.sequence = sequence;
    const size_t size = std::min(rest.size(), AttributeEntry::kBytes);
    std::memcpy(part.bytes, rest.data(), size);
    rest = rest.subspan(size);
    parts.push_back(std::bit_cast<IndexEntry>(part));
  }
  return parts;
}

std::optional<AttributesRef> join_attributes(std::span<const IndexEntry> parts) {
  if (parts.empty()) return std::nullopt;
  const size_t total_bytes = std::bit_cast<AttributeEntry>(parts.front()).total_bytes;
  if (parts.size() != AttributeEntry::parts_for(total_bytes)) return std::nullopt;
  ByteWriter encoded;
  for (size_t i = 0; i < parts.size(); i++) {
    const auto part = std::bit_cast<AttributeEntry>(parts[i]);
    if (part.part != i || part.total_bytes != total_bytes) return std::nullopt;
    encoded.raw(part.bytes);
  }
  return decode_attributes(encoded.bytes().first(total_bytes));
}

void seal(SegmentHeader& header) { header.checksum = sum_before_checksum(header); }
void seal(IndexPageHead& head) { head.checksum = sum_before_checksum(head); }
void seal(RecordHeader& header) { header.checksum = sum_before_checksum(header); }
void seal(IndexEntry& entry, uint64_t segment, uint32_t slot) {
  entry.checksum = entry_sum(entry, segment, slot);
}

bool is_sound(const SegmentHeader& header, uint64_t number) {
  return std::ranges::equal(header.magic, SegmentHeader::kMagic) && header.version >= 1 &&
         header.version <= SegmentHeader::kExtendedVersion &&
         header.checksum == sum_before_checksum(header) && header.number == number;
}

bool is_sound(const IndexPageHead& head, uint64_t segment, uint32_t page) {
  const bool has_magic = std::ranges::equal(head.magic, IndexPageHead::kMagic) ||
                         std::ranges::equal(head.magic, IndexPageHead::kMagic1);
  return has_magic && head.segment == segment && head.page == page &&
         head.checksum == sum_before_checksum(head);
}

bool is_sound(const IndexEntry& entry, uint64_t segment, uint32_t slot) {
  const bool is_record = is_known(entry.codec) && is_known(entry.layout) && entry.copy <= 1 &&
                         (entry.is_format_1() || (entry.flags & IndexEntry::kFormat2) != 0);
  return (is_record || is_attribute_entry(entry)) &&
         entry.checksum == entry_sum(entry, segment, slot);
}

bool is_sound(const RecordHeader& header, uint64_t segment, uint64_t offset) {
  return std::ranges::equal(header.magic, RecordHeader::kMagic) &&
         header.version == RecordHeader::kVersion && is_known(header.codec) &&
         is_known(header.layout) && header.checksum == sum_before_checksum(header) &&
         header.segment == segment && header.offset == offset;
}

bool is_zero(std::span<const std::byte> bytes) {
  // Each byte is the one before it: a start reads 130 MiB of index a segment of small objects,
  // mostly zeros, and memcmp() is some ten times as fast as a loop.
  return bytes.empty() || (bytes.front() == std::byte{} &&
                           std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

bool belongs(const RecordHeader& header, const SpillCopy& what, uint64_t payload_bytes,
             uint64_t record_bytes) {
  const RecordShape shape = shape_of(payload_bytes, record_bytes);
  const bool is_raw = is_raw_size(payload_bytes, record_bytes);
  if (!is_same_put(header.what(), what) || header.payload_bytes != payload_bytes) return false;
  if (header.layout != shape.layout || is_raw != (header.codec == SpillCodec::kNone)) return false;
  if (is_raw) return header.stored_bytes == payload_bytes;
  return header.stored_bytes < payload_bytes && packed_bytes(header.stored_bytes) == record_bytes;
}

ExpectedRecord expected(uint64_t segment, const IndexEntry& entry) {
  return {segment, entry.offset(), entry.size_bytes(), entry.what(), entry.payload_bytes()};
}

Result<RecordHeader> check_header(std::span<const std::byte> bytes, const ExpectedRecord& record) {
  RecordHeader header;
  if (bytes.size() < sizeof header) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "spilled record: cut off"});
  }
  std::memcpy(&header, bytes.data(), sizeof header);
  if (!is_sound(header, record.segment, record.offset)) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "spilled record: header damaged"});
  }
  if (!belongs(header, record.copy, record.payload_bytes, record.size_bytes)) {
    return std::unexpected(Error{ErrorCode::kNotFound, 0, "spilled record: of another object"});
  }
  return header;
}

Result<PackedRecord> check_packed(std::span<const std::byte> bytes, const ExpectedRecord& record) {
  OBJ_TRY(const RecordHeader header, check_header(bytes, record));
  const auto rest = bytes.subspan(sizeof header);
  if (header.stored_bytes > rest.size()) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "spilled record: cut off"});
  }
  const auto stored = rest.first(header.stored_bytes);
  if (single_piece_total(stored) != header.payload_checksum) {
    return std::unexpected(damaged_payload());
  }
  return PackedRecord{header, stored};
}

}  // namespace obj
