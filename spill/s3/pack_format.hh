// SPDX-License-Identifier: Apache-2.0
// spill/s3/pack_format.hh -- the bytes of keys: docs/internals/spill_format.md describes them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <type_traits>
#include <vector>

#include "base/result.hh"
#include "spill/block_sums.hh"
#include "spill/segment_format.hh"
#include "spill/segment_name.hh"

namespace obj::s3 {

// Payloads of this size and more have a key of their own. Part of the format: a node that reads
// what another one wrote tells by it what the key is called.
inline constexpr uint64_t kAloneMin = uint64_t{1} << 20;
inline constexpr uint32_t kPackRecordsMax = 4096;

// What follows the padding of a new large record: its block sums, and zeros.
constexpr uint64_t table_bytes_of(uint64_t payload_bytes) {
  if (payload_bytes < kAloneMin) return 0;
  return round_up(BlockSums::entry_at(round_up(payload_bytes, kSpillBlock)), kRecordAlign);
}
// Of a new record. A large one of format 1 or 2 is smaller by its table.
constexpr uint64_t record_bytes_of(uint64_t payload_bytes) {
  return packed_bytes(payload_bytes) + table_bytes_of(payload_bytes);
}
constexpr bool is_record_size(uint64_t size_bytes, uint64_t payload_bytes) {
  return size_bytes == packed_bytes(payload_bytes) || size_bytes == record_bytes_of(payload_bytes);
}
constexpr bool has_table(const SpillPlace& place, uint64_t payload_bytes) {
  return payload_bytes >= kAloneMin && place.size == record_bytes_of(payload_bytes);
}

struct PackHead {
  static constexpr char kMagic[8] = {'O', 'B', 'J', 'P', 'A', 'C', 'K', '1'};
  static constexpr char kGoneMagic[8] = {'O', 'B', 'J', 'G', 'O', 'N', 'E', '1'};
  static constexpr uint32_t kVersion = 2;  // of packs; 1 is read too
  static constexpr uint32_t kGoneVersion = 1;

  char magic[8];
  uint32_t version;
  uint32_t records;
  uint64_t number;
  uint64_t body_checksum;     // of the marks, or of a pack's attributes
  uint64_t attributes_bytes;  // behind a pack's index
  uint64_t reserved[2];
  uint64_t checksum;
};
static_assert(sizeof(PackHead) == 64 && offsetof(PackHead, checksum) == 56);
static_assert(std::is_trivially_copyable_v<PackHead>);

// Of the record of a payload, wherever it lies.
RecordHeader record_header(const SpillCopy& copy, uint64_t payload_bytes, SegmentNumber number,
                           uint64_t offset, uint64_t payload_checksum);
// kInvalid: damaged; kNotFound: of another object.
Result<void> check_record(const RecordHeader& header, const SpillCopy& copy, uint64_t payload_bytes,
                          SegmentNumber number, uint64_t offset, uint64_t payload_checksum);

struct PackedPayload {
  SpillCopy copy;
  std::span<const std::byte> payload;
};
// What precedes the first record: head, index and attributes. `places`: of each record.
std::vector<std::byte> encode_pack_front(SegmentNumber number,
                                         std::span<const PackedPayload> payloads,
                                         std::vector<SpillPlace>& places);
// Its size in a key with one record.
uint64_t single_record_offset(const AttributesRef& attributes);
// The front and the records. `places`: of each record, in their order.
// REQUIRES: 1 to kPackRecordsMax payloads, each below kAloneMin.
std::vector<std::byte> encode_pack(SegmentNumber number, std::span<const PackedPayload> payloads,
                                   std::vector<SpillPlace>& places);

// What is enough of a pack to know how long its index is, and mostly all of it.
inline constexpr uint64_t kPackFrontBytes = 8192;
// Head and index, from the first bytes of a pack.
constexpr uint64_t index_end(uint32_t records) {
  return sizeof(PackHead) + uint64_t{records} * sizeof(IndexEntry);
}
// The size of head, index and attributes. kInvalid: no sound head.
Result<uint64_t> decode_pack_front_bytes(std::span<const std::byte> front, SegmentNumber number);
// The records in the order of the index. Their sequences count up from `written`, and are their
// versions in a pack of format 1.
// kInvalid: `front` is too short, an entry is damaged, or lies outside of the pack.
Result<std::vector<FoundRecord>> decode_pack_index(std::span<const std::byte> front,
                                                   SegmentNumber number, uint64_t pack_bytes,
                                                   Version written);

// Which records of a pack are gone.
std::string encode_gone(SegmentNumber number, const std::vector<bool>& is_gone);
Result<std::vector<bool>> decode_gone(std::span<const std::byte> bytes, SegmentNumber number);

}  // namespace obj::s3
