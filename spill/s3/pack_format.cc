// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/pack_format.hh"

#include <algorithm>
#include <cstring>

#include "base/check.hh"
#include "spill/checksum.hh"

namespace obj::s3 {
namespace {

std::unexpected<Error> damaged(const char* what) {
  return std::unexpected(Error{ErrorCode::kInvalid, 0, what});
}

uint64_t sum_of(const PackHead& head) {
  return spill_checksum(std::as_bytes(std::span(&head, 1)).first(offsetof(PackHead, checksum)));
}

PackHead make_head(const char (&magic)[8], uint32_t records, SegmentNumber number) {
  PackHead head{};
  std::ranges::copy(magic, head.magic);
  head.version = PackHead::kVersion;
  head.records = records;
  head.number = number;
  return head;
}

Result<PackHead> read_head(std::span<const std::byte> bytes, const char (&magic)[8],
                           SegmentNumber number) {
  PackHead head;
  if (bytes.size() < sizeof head) return damaged("S3: a key is cut off");
  std::memcpy(&head, bytes.data(), sizeof head);
  const bool is_sound = std::ranges::equal(head.magic, magic) &&
                        head.version == PackHead::kVersion && head.number == number &&
                        head.records > 0 && head.records <= kPackRecordsMax &&
                        head.checksum == sum_of(head);
  if (!is_sound) return damaged("S3: the head of a key is damaged");
  return head;
}

IndexEntry entry_of(const PackedPayload& each, SegmentNumber number, uint32_t slot,
                    uint64_t offset) {
  IndexEntry entry{};
  entry.codec = SpillCodec::kNone;
  entry.layout = RecordLayout::kPacked;
  entry.id = each.copy.id;
  entry.origin = each.copy.origin;
  entry.metadata_bytes = each.copy.metadata_bytes;
  entry.data_bytes = each.copy.data_bytes;
  entry.payload_bytes = each.payload.size();
  entry.offset_units = static_cast<uint32_t>(offset / kRecordAlign);
  entry.size_units = static_cast<uint32_t>(packed_bytes(each.payload.size()) / kRecordAlign);
  seal(entry, number, slot);
  return entry;
}

}  // namespace

RecordHeader record_header(const SpillCopy& copy, uint64_t payload_bytes, SegmentNumber number,
                           uint64_t offset, uint64_t payload_checksum) {
  RecordHeader header{};
  std::ranges::copy(RecordHeader::kMagic, header.magic);
  header.version = RecordHeader::kVersion;
  header.codec = SpillCodec::kNone;
  header.layout = RecordLayout::kPacked;
  header.id = copy.id;
  header.origin = copy.origin;
  header.metadata_bytes = copy.metadata_bytes;
  header.data_bytes = copy.data_bytes;
  header.payload_bytes = header.stored_bytes = payload_bytes;
  header.payload_checksum = payload_checksum;
  header.segment = number;
  header.offset = offset;
  seal(header);
  return header;
}

Result<void> check_record(const RecordHeader& header, const SpillCopy& copy, uint64_t payload_bytes,
                          SegmentNumber number, uint64_t offset, uint64_t payload_checksum) {
  if (!is_sound(header, number, offset)) return damaged("S3: the header of a record is damaged");
  if (!is_same_put(header.what(), copy) || header.stored_bytes != payload_bytes) {
    return std::unexpected(Error{ErrorCode::kNotFound, 0, "S3: the record is another object's"});
  }
  if (header.payload_checksum != payload_checksum) return damaged("S3: checksum differs");
  return {};
}

std::vector<std::byte> encode_pack(SegmentNumber number, std::span<const PackedPayload> payloads,
                                   std::vector<SpillPlace>& places) {
  OBJ_CHECK(!payloads.empty() && payloads.size() <= kPackRecordsMax);
  const auto records = static_cast<uint32_t>(payloads.size());
  uint64_t bytes = index_end(records);
  for (const PackedPayload& each : payloads) bytes += packed_bytes(each.payload.size());
  std::vector<std::byte> pack(bytes);

  PackHead head = make_head(PackHead::kMagic, records, number);
  head.checksum = sum_of(head);
  std::memcpy(pack.data(), &head, sizeof head);
  uint64_t offset = index_end(records);
  for (uint32_t slot = 0; slot < records; slot++) {
    const PackedPayload& each = payloads[slot];
    const IndexEntry entry = entry_of(each, number, slot, offset);
    std::memcpy(pack.data() + index_end(slot), &entry, sizeof entry);
    const RecordHeader header = record_header(each.copy, each.payload.size(), number, offset,
                                              single_piece_total(each.payload));
    std::memcpy(pack.data() + offset, &header, sizeof header);
    if (!each.payload.empty()) {
      std::memcpy(pack.data() + offset + sizeof header, each.payload.data(), each.payload.size());
    }
    places.push_back({0, number, offset, entry.size_bytes()});
    offset += entry.size_bytes();
  }
  return pack;
}

Result<uint32_t> decode_pack_count(std::span<const std::byte> front, SegmentNumber number) {
  OBJ_TRY(const PackHead head, read_head(front, PackHead::kMagic, number));
  return head.records;
}

Result<std::vector<IndexEntry>> decode_pack_index(std::span<const std::byte> front,
                                                  SegmentNumber number, uint64_t pack_bytes) {
  OBJ_TRY(const uint32_t records, decode_pack_count(front, number));
  if (front.size() < index_end(records)) return damaged("S3: the index of a pack is cut off");
  std::vector<IndexEntry> entries(records);
  for (uint32_t slot = 0; slot < records; slot++) {
    IndexEntry& entry = entries[slot];
    std::memcpy(&entry, front.data() + index_end(slot), sizeof entry);
    const bool is_inside = entry.offset() >= index_end(records) && entry.offset() <= pack_bytes &&
                           entry.size_bytes() <= pack_bytes - entry.offset() &&
                           entry.payload_bytes < kAloneMin &&
                           entry.size_bytes() == packed_bytes(entry.payload_bytes) &&
                           could_hold(entry.payload_bytes, entry.what());
    if (!is_sound(entry, number, slot) || !is_inside) {
      return damaged("S3: the index of a pack is damaged");
    }
  }
  return entries;
}

std::string encode_gone(SegmentNumber number, const std::vector<bool>& is_gone) {
  std::string marks((is_gone.size() + 7) / 8, '\0');
  for (size_t slot = 0; slot < is_gone.size(); slot++) {
    if (is_gone[slot]) marks[slot / 8] = static_cast<char>(marks[slot / 8] | 1 << slot % 8);
  }
  PackHead head = make_head(PackHead::kGoneMagic, static_cast<uint32_t>(is_gone.size()), number);
  head.marks_checksum = spill_checksum(std::as_bytes(std::span(marks)));
  head.checksum = sum_of(head);
  return std::string(reinterpret_cast<const char*>(&head), sizeof head) + marks;
}

Result<std::vector<bool>> decode_gone(std::span<const std::byte> bytes, SegmentNumber number) {
  OBJ_TRY(const PackHead head, read_head(bytes, PackHead::kGoneMagic, number));
  const auto marks = bytes.subspan(sizeof head);
  if (marks.size() != (head.records + 7) / 8 || spill_checksum(marks) != head.marks_checksum) {
    return damaged("S3: the marks of what is gone are damaged");
  }
  std::vector<bool> is_gone(head.records);
  for (size_t slot = 0; slot < is_gone.size(); slot++) {
    is_gone[slot] = (std::to_integer<unsigned>(marks[slot / 8]) >> slot % 8 & 1) != 0;
  }
  return is_gone;
}

}  // namespace obj::s3
