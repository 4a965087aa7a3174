// SPDX-License-Identifier: Apache-2.0
// The encoding of a put's options, which is stored on disks, and the byte codec beneath it.
#include "base/attributes.hh"

#include <gtest/gtest.h>

#include <vector>

namespace obj::attributes_test {
namespace {

AttributesRef sample() {
  return AttributesRef({.retention = Retention::kKeep,
                        .is_exclusive = true,
                        .replicas = 3,
                        .scope = 0x0807060504030201,
                        .ttl_ms = 0x0a09,
                        .name = "ab"});
}

std::vector<std::byte> bytes_of(const AttributesRef& attributes) {
  ByteWriter out;
  encode_attributes(attributes, out);
  return {out.bytes().begin(), out.bytes().end()};
}

TEST(Attributes, are_encoded_as_the_header_says) {
  const std::vector<uint8_t> expected{1, 1, 3,  0, 1, 2, 3, 4, 5, 6,   7,
                                      8, 9, 10, 0, 0, 0, 0, 0, 0, 'a', 'b'};
  EXPECT_TRUE(std::ranges::equal(bytes_of(sample()), std::as_bytes(std::span(expected))));
  EXPECT_EQ(encoded_bytes(sample()), expected.size());
  EXPECT_EQ(decode_attributes(bytes_of(sample())), sample());
}

TEST(Attributes, of_a_plain_put_take_no_memory_and_no_bytes) {
  const AttributesRef plain{Attributes{}};
  EXPECT_FALSE(plain);
  EXPECT_EQ(plain->replicas, 1);
  EXPECT_TRUE(bytes_of(plain).empty());
  EXPECT_NE(plain, sample());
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
  bytes.resize(kAttributesBytesMax);
  EXPECT_TRUE(decode_attributes(bytes));
  bytes.resize(kAttributesBytesMax + 1);
  EXPECT_FALSE(decode_attributes(bytes));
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
