// SPDX-License-Identifier: Apache-2.0
// The encoding of a put's options, which is stored on disks, and the byte codec beneath it.
#include "base/attributes.hh"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

namespace obj::attributes_test {
namespace {

AttributesRef sample() {
  return AttributesRef(
      {.replicas = 3, .scope = 0x0807060504030201, .ttl_ms = 0x0a09, .name = "ab"});
}

std::vector<std::byte> bytes_of(const AttributesRef& attributes) {
  ByteWriter out;
  encode_attributes(attributes, out);
  return {out.bytes().begin(), out.bytes().end()};
}

TEST(Attributes, are_encoded_as_the_header_says) {
  const std::vector<uint8_t> expected{0, 0, 3,  0, 1, 2, 3, 4, 5, 6,   7,
                                      8, 9, 10, 0, 0, 0, 0, 0, 0, 'a', 'b'};
  EXPECT_TRUE(std::ranges::equal(bytes_of(sample()), std::as_bytes(std::span(expected))));
  EXPECT_EQ(encoded_bytes(sample()), expected.size());
  EXPECT_EQ(decode_attributes(bytes_of(sample())), sample());
}

TEST(Attributes, of_a_plain_put_take_no_memory_and_no_bytes) {
  const AttributesRef plain{Attributes{}};
  EXPECT_FALSE(plain);
  EXPECT_EQ(plain->replicas, 1);
  EXPECT_TRUE(plain.is_kept());
  EXPECT_TRUE(bytes_of(plain).empty());
  EXPECT_NE(plain, sample());
}

// Earlier releases wrote 1 into the first byte for keep, and into the second for exclusive.
TEST(Attributes, of_earlier_releases_are_kept_and_encoded_as_they_were) {
  for (const auto& [retention, exclusive] : {std::pair{0, 0}, {1, 0}, {0, 1}, {1, 1}}) {
    auto bytes = bytes_of(AttributesRef({.name = "ab"}));
    bytes[0] = static_cast<std::byte>(retention);
    bytes[1] = static_cast<std::byte>(exclusive);
    const auto decoded = decode_attributes(bytes);
    ASSERT_TRUE(decoded);
    EXPECT_TRUE(decoded->is_kept());
    EXPECT_EQ(bytes_of(*decoded), bytes);
  }
}

TEST(Attributes, of_a_cache_object_begin_with_2) {
  const auto bytes = bytes_of(AttributesRef({.retention = Retention::kCache}));
  EXPECT_EQ(bytes.at(0), std::byte{2});
  EXPECT_TRUE(decode_attributes(bytes).value_or(AttributesRef{}).is_cache());
}

TEST(Attributes, that_no_put_can_have_are_refused) {
  // {offset, value}
  const std::vector<std::pair<size_t, uint8_t>> faults{{0, 3},  {0, 2}, {1, 2}, {2, 0},
                                                       {2, 17}, {3, 1}, {19, 1}};
  for (const auto& [offset, value] : faults) {
    auto bytes = bytes_of(sample());
    bytes[offset] = std::byte{value};
    EXPECT_FALSE(decode_attributes(bytes)) << offset;
  }
  auto bytes = bytes_of(sample());
  EXPECT_FALSE(decode_attributes(std::span(bytes).first(kAttributesFixedBytes - 1)));
  bytes.resize(kAttributesFixedBytes + kNameBytesMax);
  EXPECT_TRUE(decode_attributes(bytes));
  bytes.push_back({});
  EXPECT_FALSE(decode_attributes(bytes));
}

// The sample with these bytes as its extensions.
std::vector<std::byte> extended(const std::vector<uint8_t>& extensions) {
  auto bytes = bytes_of(sample());
  const auto added = std::as_bytes(std::span(extensions));
  bytes[3] = static_cast<std::byte>(added.size());
  bytes.insert(bytes.begin() + kAttributesFixedBytes, added.begin(), added.end());
  return bytes;
}

TEST(Attributes, carry_durability_and_unknown_extensions_unchanged) {
  const auto bytes = extended({0x81, 0, 5, 2, 'x', 'y', 9, 0});
  const AttributesRef decoded = decode_attributes(bytes).value_or(AttributesRef{});
  EXPECT_TRUE(decoded.is_durable());
  EXPECT_EQ(decoded->name, "ab");
  EXPECT_EQ(bytes_of(decoded), bytes);
  EXPECT_EQ(encoded_bytes(decoded), bytes.size());
}

TEST(Attributes, golden_bytes_of_a_replacing_put) {
  Attributes attributes = *sample();
  attributes.is_replacing = true;
  const AttributesRef replacing(attributes);
  EXPECT_EQ(bytes_of(replacing), extended({3, 0}));
  EXPECT_EQ(decode_attributes(extended({3, 0})), replacing);
  EXPECT_FALSE(decode_attributes(extended({3, 1, 0})));
}

TEST(Attributes, with_a_required_unknown_or_malformed_extension_are_refused) {
  std::vector<uint8_t> too_long(kExtensionsBytesMax + 1);
  too_long[0] = 5;
  too_long[1] = kExtensionsBytesMax - 1;
  const std::vector<std::vector<uint8_t>> faults{{0x85, 0},    {1, 0}, {0x81, 1, 0}, {5, 0, 5, 0},
                                                 {6, 0, 5, 0}, {0, 0}, {5, 1},       too_long};
  for (const auto& extensions : faults) {
    EXPECT_FALSE(decode_attributes(extended(extensions))) << testing::PrintToString(extensions);
  }
  EXPECT_FALSE((Attributes{.retention = Retention::kCache, .is_durable = true}.is_valid()));
}

TEST(ByteReader, fails_on_every_message_that_is_cut_short) {
  ByteWriter out;
  write_attributes(sample(), out.u32(7).text("name").flag(true));
  for (size_t length = 0; length <= out.size(); length++) {
    ByteReader in(out.bytes().first(length));
    const bool is_same =
        in.u32() == 7 && in.text() == "name" && in.flag() && read_attributes(in) == sample();
    EXPECT_EQ(is_same, length == out.size());
    EXPECT_EQ(in.is_complete(), length == out.size());
  }
}

}  // namespace
}  // namespace obj::attributes_test
