// SPDX-License-Identifier: Apache-2.0
// tests/fuzz/fuzz_s3.cc -- what a bucket and its server may say: documents, names, packs, marks.
//
// The first byte chooses. What is believed must lead back to the same bytes, or lie inside the
// pack.
#include <cstring>
#include <span>
#include <string_view>
#include <vector>

#include "base/check.hh"
#include "spill/s3/aws_settings.hh"
#include "spill/s3/documents.hh"
#include "spill/s3/key_name.hh"
#include "spill/s3/pack_format.hh"

namespace {

using namespace obj;

constexpr SegmentNumber kNumber = 5;

void read_document(std::string_view xml) {
  (void)s3::decode_upload_listing(xml);
  (void)s3::decode_created_upload(xml);
  (void)s3::decode_completed_key(xml);
  (void)s3::decode_error(xml);
  const auto listing = s3::decode_key_listing(xml);
  if (!listing) return;
  for (const s3::ListedKey& each : listing->keys) OBJ_CHECK(!each.key.empty());
}

void read_name(std::string_view text) {
  (void)s3::parse_aws_file(text);
  const auto described = decode_attributes(std::as_bytes(std::span(text)));
  if (described) {
    SpillCopy copy;
    copy.attributes = *described;
    const s3::KeyName large = s3::name_for_large(kNumber, copy);
    OBJ_CHECK(s3::parse_key_name(s3::to_text(large)) == large);
  }
  const auto name = s3::parse_key_name(text);
  if (name) OBJ_CHECK(s3::to_text(*name) == text);
}

// Entries get right checksums, so that what follows them is reached.
void read_pack(std::span<const std::byte> input) {
  constexpr uint64_t kPackBytes = 1 << 20;
  const auto records = static_cast<uint32_t>(input.size() / sizeof(IndexEntry));
  if (records == 0 || records > s3::kPackRecordsMax) return;
  std::vector<s3::PackedPayload> nothing(records);
  std::vector<SpillPlace> places;
  std::vector<std::byte> pack = s3::encode_pack(kNumber, nothing, places);
  for (uint32_t slot = 0; slot < records; slot++) {
    IndexEntry entry;
    std::memcpy(&entry, input.data() + slot * sizeof entry, sizeof entry);
    seal(entry, kNumber, slot);
    std::memcpy(pack.data() + s3::index_end(slot), &entry, sizeof entry);
  }
  const auto entries = s3::decode_pack_index(pack, kNumber, kPackBytes, 1);
  if (!entries) return;
  for (const FoundRecord& each : *entries) {
    OBJ_CHECK(each.place.offset + each.place.size <= kPackBytes);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size_bytes) {
  if (size_bytes == 0) return 0;
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size_bytes - 1);
  const auto bytes = std::as_bytes(std::span(text));
  switch (data[0] % 5) {
    case 0: read_document(text); break;
    case 1: read_name(text); break;
    case 2: read_pack(bytes); break;
    case 3: (void)s3::decode_pack_index(bytes, kNumber, size_bytes, 1); break;
    default: (void)s3::decode_gone(bytes, kNumber); break;
  }
  return 0;
}
