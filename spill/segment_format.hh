// SPDX-License-Identifier: Apache-2.0
// spill/segment_format.hh -- the bytes of a segment file: docs/internals/spill_format.md.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <optional>
#include <span>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/object_id.hh"
#include "base/result.hh"
#include "spill/spill_tier.hh"

namespace obj {

static_assert(std::endian::native == std::endian::little, "the disk's integers are little-endian");

inline constexpr uint64_t kSpillBlock = 4096;
inline constexpr uint64_t kRecordAlign = 32;
// Payloads of this size and more are written from the arena itself, if not compressed. Part of the
// format: a restore tells by it where the body of a record begins.
inline constexpr uint64_t kInPlaceMin = uint64_t{64} << 10;
// Checksums and reads of bodies go by pieces of this size.
inline constexpr uint64_t kPieceBytes = uint64_t{1} << 20;
// A record in place with a payload of this size and more is written with a sum for each block.
inline constexpr uint64_t kBlockSumsMin = uint64_t{128} << 10;
inline constexpr uint64_t kBlockSumBytes = 8;
// Packed records are written in runs of at most this size; so none is larger.
inline constexpr uint64_t kFusedBytesMax = uint64_t{1} << 20;

constexpr uint64_t round_up(uint64_t value, uint64_t step) {
  return (value + step - 1) / step * step;
}

enum class SpillCodec : uint8_t { kNone = 0, kLz4 = 1, kZstd = 2 };
enum class RecordLayout : uint8_t { kPacked = 1, kInPlace = 2 };

struct SegmentHeader {
  static constexpr char kMagic[8] = {'O', 'B', 'J', 'S', 'P', 'I', 'L', '1'};
  static constexpr uint32_t kVersion = 2;  // 1 is read too
  // Of a segment with block sums, or an extension in attributes. Release 0.1 would drop the record.
  static constexpr uint32_t kExtendedVersion = 3;

  char magic[8];
  uint32_t version;
  uint32_t reserved0;
  uint64_t number;
  uint64_t segment_bytes;
  uint64_t index_bytes;
  uint64_t reserved1[2];
  uint64_t checksum;
};
static_assert(sizeof(SegmentHeader) == 64 && offsetof(SegmentHeader, checksum) == 56);
static_assert(std::is_trivially_copyable_v<SegmentHeader>);

// An entry tells its own format, so a segment can have entries of both.
struct IndexEntry {
  // Of `flags`, which are all zero in format 1.
  static constexpr uint8_t kFormat2 = 0x80;
  static constexpr uint8_t kHasAttributes = 0x40;
  static constexpr uint8_t kPaddingMax = 0x3f;  // the mask of the bytes between data and metadata

  uint32_t checksum;
  SpillCodec codec;
  RecordLayout layout;
  uint8_t copy;
  uint8_t flags;
  uint64_t sequence;
  ObjectId id;
  uint32_t origin;
  uint32_t metadata_bytes;
  uint64_t data_bytes;
  uint64_t version_or_payload_bytes;  // the latter in format 1
  uint32_t offset_units;
  uint32_t size_units;

  constexpr uint64_t offset() const { return offset_units * kRecordAlign; }
  uint64_t size_bytes() const { return size_units * kRecordAlign; }
  bool is_format_1() const { return flags == 0; }
  bool has_attributes() const { return (flags & kHasAttributes) != 0; }
  uint64_t payload_bytes() const {
    return is_format_1() ? version_or_payload_bytes
                         : data_bytes + metadata_bytes + (flags & kPaddingMax);
  }
  // In format 1 the time of the write stands in for the version.
  SpillCopy what(AttributesRef attributes = {}) const {
    const Version version = is_format_1() ? sequence : version_or_payload_bytes;
    return {id, origin, data_bytes, metadata_bytes, version, std::move(attributes)};
  }
  // Sets all that the entry says about the object, in format 2.
  // REQUIRES: the payload has data, metadata and at most kPaddingMax other bytes.
  void describe(const SpillCopy& object, uint64_t payload_size);
};
static_assert(sizeof(IndexEntry) == 64 && offsetof(IndexEntry, id) == 16);
static_assert(offsetof(IndexEntry, flags) == 7 && offsetof(IndexEntry, size_units) == 60);
static_assert(std::is_trivially_copyable_v<IndexEntry>);

// A part of a record's encoded attributes, in any slot of the same index. It is sealed and kept as
// an IndexEntry, from which `kind` tells it apart.
struct AttributeEntry {
  static constexpr uint8_t kKind = 3;
  static constexpr size_t kBytes = 48;

  uint32_t checksum;
  uint8_t part;  // from 0
  uint8_t kind;
  uint16_t total_bytes;  // of all parts
  uint64_t sequence;     // of the record
  std::byte bytes[kBytes];

  static constexpr uint32_t parts_for(size_t total_size) {
    return static_cast<uint32_t>((total_size + kBytes - 1) / kBytes);
  }
};
static_assert(sizeof(AttributeEntry) == sizeof(IndexEntry));
static_assert(offsetof(AttributeEntry, kind) == offsetof(IndexEntry, layout));

inline bool is_attribute_entry(const IndexEntry& entry) {
  return static_cast<uint8_t>(entry.layout) == AttributeEntry::kKind;
}
// The index slots that a record takes.
inline uint32_t slots_for(const AttributesRef& attributes) {
  return 1 + AttributeEntry::parts_for(encoded_bytes(attributes));
}
// Without their checksums.
std::vector<IndexEntry> split_attributes(const AttributesRef& attributes, uint64_t sequence);
// Nothing: these are not all parts of valid attributes, in their order.
std::optional<AttributesRef> join_attributes(std::span<const IndexEntry> parts);

struct IndexPageHead {
  static constexpr char kMagic[8] = {'O', 'B', 'J', 'I', 'N', 'D', 'X', '2'};
  static constexpr char kMagic1[8] = {'O', 'B', 'J', 'I', 'N', 'D', 'X', '1'};  // of format 1

  char magic[8];
  uint64_t segment;
  uint32_t page;
  uint32_t reserved0;
  uint64_t durable_sequence;
  uint64_t reserved1[3];
  uint64_t checksum;
};
static_assert(sizeof(IndexPageHead) == 64 && offsetof(IndexPageHead, checksum) == 56);

struct IndexPage {
  static constexpr uint32_t kEntries = 63;
  IndexPageHead head;
  IndexEntry entries[kEntries];
};
static_assert(sizeof(IndexPage) == kSpillBlock && std::is_trivially_copyable_v<IndexPage>);

struct RecordHeader {
  static constexpr char kMagic[4] = {'O', 'R', 'E', 'C'};
  static constexpr uint8_t kVersion = 1;

  char magic[4];
  uint8_t version;
  SpillCodec codec;
  RecordLayout layout;
  uint8_t copy;
  uint64_t sequence;
  ObjectId id;
  uint32_t origin;
  uint32_t metadata_bytes;
  uint64_t data_bytes;
  uint64_t payload_bytes;
  uint64_t stored_bytes;
  uint64_t payload_checksum;
  uint64_t segment;
  uint64_t offset;
  uint64_t checksum;

  SpillCopy what() const { return {id, origin, data_bytes, metadata_bytes}; }
};
static_assert(sizeof(RecordHeader) == 96 && offsetof(RecordHeader, id) == 16);
static_assert(offsetof(RecordHeader, segment) == 72 && offsetof(RecordHeader, checksum) == 88);
static_assert(std::is_trivially_copyable_v<RecordHeader>);

// How the bytes of a record lie, all of it known from two sizes.
struct RecordShape {
  RecordLayout layout = RecordLayout::kPacked;
  uint64_t head_bytes = 0;   // header and tail, in place: whole blocks; packed: the record
  uint64_t tail_bytes = 0;   // of the stored bytes, behind the header
  uint64_t body_bytes = 0;   // whole blocks at the record's end
  uint64_t table_bytes = 0;  // of block sums: whole blocks between head and body

  constexpr bool has_block_sums() const { return table_bytes > 0; }
  constexpr uint64_t body_offset() const { return head_bytes + table_bytes; }
  constexpr uint64_t size_bytes() const { return body_offset() + body_bytes; }
};

constexpr uint64_t packed_bytes(uint64_t stored_bytes) {
  return round_up(sizeof(RecordHeader) + stored_bytes, kRecordAlign);
}
// Of a payload that is not compressed, in a record without block sums.
constexpr RecordShape plain_shape(uint64_t payload_bytes) {
  if (payload_bytes < kInPlaceMin) {
    return {RecordLayout::kPacked, packed_bytes(payload_bytes), payload_bytes, 0};
  }
  const uint64_t tail_bytes = payload_bytes % kSpillBlock;
  return {RecordLayout::kInPlace, round_up(sizeof(RecordHeader) + tail_bytes, kSpillBlock),
          tail_bytes, payload_bytes - tail_bytes};
}
// Of a payload that is not compressed, as objd writes it.
constexpr RecordShape raw_shape(uint64_t payload_bytes) {
  RecordShape shape = plain_shape(payload_bytes);
  if (payload_bytes >= kBlockSumsMin) {
    const uint64_t blocks = round_up(payload_bytes, kSpillBlock) / kSpillBlock;
    shape.table_bytes = round_up(blocks * kBlockSumBytes, kSpillBlock);
  }
  return shape;
}
// A record of any other size is compressed; compressed records are kept only if they are smaller.
constexpr bool is_raw_size(uint64_t payload_bytes, uint64_t record_bytes) {
  return record_bytes == raw_shape(payload_bytes).size_bytes() ||
         record_bytes == plain_shape(payload_bytes).size_bytes();
}
// Of a record of `record_bytes` that holds a payload of `payload_bytes`.
constexpr RecordShape shape_of(uint64_t payload_bytes, uint64_t record_bytes) {
  for (const RecordShape& shape : {raw_shape(payload_bytes), plain_shape(payload_bytes)}) {
    if (record_bytes == shape.size_bytes()) return shape;
  }
  return {RecordLayout::kPacked, record_bytes, 0, 0};
}

void seal(SegmentHeader& header);
void seal(IndexPageHead& head);
void seal(IndexEntry& entry, uint64_t segment, uint32_t slot);
void seal(RecordHeader& header);

// Checks of bytes from a disk: magic, version, checksum, and that they belong where they were read.
// Sizes are checked against the segment by who uses them.
bool is_sound(const SegmentHeader& header, uint64_t number);
bool is_sound(const IndexPageHead& head, uint64_t segment, uint32_t page);
bool is_sound(const IndexEntry& entry, uint64_t segment, uint32_t slot);
bool is_sound(const RecordHeader& header, uint64_t segment, uint64_t offset);
bool is_zero(std::span<const std::byte> bytes);

// Whether the header is of the record that the index, or a place, speaks of.
bool belongs(const RecordHeader& header, const SpillCopy& what, uint64_t payload_bytes,
             uint64_t record_bytes);

// What is looked for, and where.
struct ExpectedRecord {
  uint64_t segment = 0;
  uint64_t offset = 0;
  uint64_t size_bytes = 0;  // of the record
  SpillCopy copy;
  uint64_t payload_bytes = 0;
};
ExpectedRecord expected(uint64_t segment, const IndexEntry& entry);

// kInvalid: no sound header. kNotFound: a sound one, of something else.
// `bytes`: from the record's beginning.
Result<RecordHeader> check_header(std::span<const std::byte> bytes, const ExpectedRecord& record);

// The stored bytes of a packed record, checked. kInvalid, kNotFound.
struct PackedRecord {
  RecordHeader header;
  std::span<const std::byte> stored;
};
Result<PackedRecord> check_packed(std::span<const std::byte> bytes, const ExpectedRecord& record);

inline Error damaged_payload() {
  return {ErrorCode::kInvalid, 0, "spilled bytes: checksum differs"};
}

}  // namespace obj
