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

PackHead make_head(const char (&magic)[8], uint32_t version, uint32_t records,
                   SegmentNumber number) {
  PackHead head{};
  std::ranges::copy(magic, head.magic);
  head.version = version;
  head.records = records;
  head.number = number;
  return head;
}

Result<PackHead> read_head(std::span<const std::byte> bytes, const char (&magic)[8],
                           SegmentNumber number) {
  PackHead head;
  if (bytes.size() < sizeof head) return damaged("S3: a key is cut off");
  std::memcpy(&head, bytes.data(), sizeof head);
  const bool is_whole = std::ranges::equal(head.magic, magic) && head.checksum == sum_of(head);
  if (is_whole && head.version > PackHead::kVersion) return damaged("S3: a key of a newer objd");
  const bool is_sound = is_whole && head.version > 0 && head.number == number && head.records > 0 &&
                        head.records <= kPackRecordsMax &&
                        head.attributes_bytes <= head.records * (2 + kAttributesBytesMax);
  if (!is_sound) return damaged("S3: the head of a key is damaged");
  return head;
}

IndexEntry entry_of(const PackedPayload& each, SegmentNumber number, uint32_t slot,
                    uint64_t offset) {
  IndexEntry entry{};
  entry.codec = SpillCodec::kNone;
  entry.layout = RecordLayout::kPacked;
  entry.describe(each.copy, each.payload.size());
  entry.offset_units = static_cast<uint32_t>(offset / kRecordAlign);
  entry.size_units = static_cast<uint32_t>(record_bytes_of(each.payload.size()) / kRecordAlign);
  seal(entry, number, slot);
  return entry;
}

// The index has only the lower bits of a large record's size.
uint64_t record_bytes_in(const IndexEntry& entry) {
  const uint64_t without_table = packed_bytes(entry.payload_bytes());
  const bool is_without = entry.size_units == static_cast<uint32_t>(without_table / kRecordAlign);
  return is_without ? without_table : record_bytes_of(entry.payload_bytes());
}

// A large record is the only one of its key. Without block sums, that ends without padding.
bool is_inside(const IndexEntry& entry, const PackHead& head, uint64_t pack_bytes) {
  const uint64_t payload_bytes = entry.payload_bytes();
  const bool is_large = payload_bytes >= kAloneMin;
  if (is_large && (head.version == 1 || head.records > 1)) return false;
  if (payload_bytes > pack_bytes || entry.offset() > pack_bytes) return false;
  const uint64_t size_bytes = record_bytes_in(entry);
  const bool is_cut = is_large && size_bytes == packed_bytes(payload_bytes);
  const uint64_t used = is_cut ? sizeof(RecordHeader) + payload_bytes : size_bytes;
  return entry.offset() >= index_end(head.records) + head.attributes_bytes &&
         used <= pack_bytes - entry.offset() &&
         entry.size_units == static_cast<uint32_t>(size_bytes / kRecordAlign) &&
         could_hold(payload_bytes, entry.what());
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

std::vector<std::byte> encode_pack_front(SegmentNumber number,
                                         std::span<const PackedPayload> payloads,
                                         std::vector<SpillPlace>& places) {
  OBJ_CHECK(!payloads.empty() && payloads.size() <= kPackRecordsMax);
  const auto records = static_cast<uint32_t>(payloads.size());
  ByteWriter attributes;
  for (const PackedPayload& each : payloads) {
    if (each.copy.attributes) write_attributes(each.copy.attributes, attributes);
  }
  std::vector<std::byte> front(round_up(index_end(records) + attributes.size(), kRecordAlign));
  std::ranges::copy(attributes.bytes(), front.data() + index_end(records));

  PackHead head = make_head(PackHead::kMagic, PackHead::kVersion, records, number);
  head.body_checksum = spill_checksum(attributes.bytes());
  head.attributes_bytes = attributes.size();
  head.checksum = sum_of(head);
  std::memcpy(front.data(), &head, sizeof head);
  uint64_t offset = front.size();
  places.clear();
  for (uint32_t slot = 0; slot < records; slot++) {
    const IndexEntry entry = entry_of(payloads[slot], number, slot, offset);
    std::memcpy(front.data() + index_end(slot), &entry, sizeof entry);
    places.push_back({0, number, offset, record_bytes_of(payloads[slot].payload.size())});
    offset += places.back().size;
  }
  return front;
}

uint64_t single_record_offset(const AttributesRef& attributes) {
  return round_up(index_end(1) + (attributes ? 2 + encoded_bytes(attributes) : 0), kRecordAlign);
}

std::vector<std::byte> encode_pack(SegmentNumber number, std::span<const PackedPayload> payloads,
                                   std::vector<SpillPlace>& places) {
  std::vector<std::byte> pack = encode_pack_front(number, payloads, places);
  pack.resize(places.back().offset + places.back().size);
  for (size_t slot = 0; slot < payloads.size(); slot++) {
    const PackedPayload& each = payloads[slot];
    const uint64_t offset = places[slot].offset;
    const RecordHeader header = record_header(each.copy, each.payload.size(), number, offset,
                                              single_piece_total(each.payload));
    std::memcpy(pack.data() + offset, &header, sizeof header);
    if (!each.payload.empty()) {
      std::memcpy(pack.data() + offset + sizeof header, each.payload.data(), each.payload.size());
    }
  }
  return pack;
}

Result<uint64_t> decode_pack_front_bytes(std::span<const std::byte> front, SegmentNumber number) {
  OBJ_TRY(const PackHead head, read_head(front, PackHead::kMagic, number));
  return index_end(head.records) + head.attributes_bytes;
}

Result<std::vector<FoundRecord>> decode_pack_index(std::span<const std::byte> front,
                                                   SegmentNumber number, uint64_t pack_bytes,
                                                   Version written) {
  OBJ_TRY(const PackHead head, read_head(front, PackHead::kMagic, number));
  if (front.size() < index_end(head.records) + head.attributes_bytes) {
    return damaged("S3: the index of a pack is cut off");
  }
  const auto body = front.subspan(index_end(head.records), head.attributes_bytes);
  ByteReader attributes(body);
  if (head.version > 1 && spill_checksum(body) != head.body_checksum) attributes.fail();
  std::vector<FoundRecord> records;
  for (uint32_t slot = 0; slot < head.records; slot++) {
    IndexEntry entry;
    std::memcpy(&entry, front.data() + index_end(slot), sizeof entry);
    if (!is_sound(entry, number, slot) || is_attribute_entry(entry) ||
        !is_inside(entry, head, pack_bytes)) {
      return damaged("S3: the index of a pack is damaged");
    }
    entry.sequence = written + slot;
    records.push_back(
        {entry.what(entry.has_attributes() ? read_attributes(attributes) : AttributesRef{}),
         {0, number, entry.offset(), record_bytes_in(entry)},
         entry.sequence});
  }
  if (!attributes.is_complete()) return damaged("S3: the attributes in a pack are damaged");
  return records;
}

std::string encode_gone(SegmentNumber number, const std::vector<bool>& is_gone) {
  std::string marks((is_gone.size() + 7) / 8, '\0');
  for (size_t slot = 0; slot < is_gone.size(); slot++) {
    if (is_gone[slot]) marks[slot / 8] = static_cast<char>(marks[slot / 8] | 1 << slot % 8);
  }
  PackHead head = make_head(PackHead::kGoneMagic, PackHead::kGoneVersion,
                            static_cast<uint32_t>(is_gone.size()), number);
  head.body_checksum = spill_checksum(std::as_bytes(std::span(marks)));
  head.checksum = sum_of(head);
  return std::string(reinterpret_cast<const char*>(&head), sizeof head) + marks;
}

Result<std::vector<bool>> decode_gone(std::span<const std::byte> bytes, SegmentNumber number) {
  OBJ_TRY(const PackHead head, read_head(bytes, PackHead::kGoneMagic, number));
  const auto marks = bytes.subspan(sizeof head);
  if (marks.size() != (head.records + 7) / 8 || spill_checksum(marks) != head.body_checksum) {
    return damaged("S3: the marks of what is gone are damaged");
  }
  std::vector<bool> is_gone(head.records);
  for (size_t slot = 0; slot < is_gone.size(); slot++) {
    is_gone[slot] = (std::to_integer<unsigned>(marks[slot / 8]) >> slot % 8 & 1) != 0;
  }
  return is_gone;
}

}  // namespace obj::s3
