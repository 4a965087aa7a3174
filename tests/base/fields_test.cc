// SPDX-License-Identifier: Apache-2.0
// tests/base/fields_test.cc -- the codec of messages: its bytes, how it grows, and what it refuses.
#include "base/fields.hh"

#include <gtest/gtest.h>

#include <array>
#include <random>

#include "tests/hex.hh"
#include "tests/seed.hh"

namespace obj::fields_test {
namespace {

enum class Colour : uint8_t { kRed, kGreen, kLast = kGreen };

struct Point {
  uint16_t x = 0;
  static auto fields(auto& m) { return std::tie(m.x); }
  bool is_valid() const { return x != 666; }
  friend bool operator==(const Point&, const Point&) = default;
};

struct Everything {
  int32_t number = 0;
  bool flag = false;
  Colour colour = Colour::kRed;
  ObjectId id{};
  std::string text{};
  std::array<uint8_t, 2> pair{};
  std::optional<uint8_t> some{};
  std::optional<uint8_t> none{};
  std::vector<Point> points{};
  static auto fields(auto& m) {
    return std::tie(m.number, m.flag, m.colour, m.id, m.text, m.pair, m.some, m.none, m.points);
  }
  friend bool operator==(const Everything&, const Everything&) = default;
};

Everything sample() {
  Everything value{-2, true, Colour::kGreen, {}, "hi", {8, 9}, 7, std::nullopt, {{1}, {0x302}}};
  value.id.bytes[0] = 0xaa;
  return value;
}

// One struct and one variant, as two releases know them.
struct Path {
  std::vector<Point> points{};
  uint8_t width = 0;
  static auto fields(auto& m) { return std::tie(m.points, m.width); }
};
struct LaterPoint {
  uint16_t x = 0;
  uint16_t y = 77;
  static auto fields(auto& m) { return std::tie(m.x, m.y); }
};
struct LaterPath {
  std::vector<LaterPoint> points{};
  uint8_t width = 0;
  std::string label = "none";
  static auto fields(auto& m) { return std::tie(m.points, m.width, m.label); }
};
struct Hint {
  std::string text{};
  static auto fields(auto& m) { return std::tie(m.text); }
};
struct Order {
  static auto fields(auto&) { return std::tie(); }
};
using Message = std::variant<Point, Path>;
using LaterMessage = std::variant<LaterPoint, LaterPath, Hint, Order>;

TEST(Fields, golden_bytes_of_each_kind_of_field) {
  const auto golden = from_hex(
      "2900 feffffff 01 01 aa000000000000000000000000000000 0200 6869 0809 0107 00 "
      "0200 02000100 02000203");
  EXPECT_EQ(to_hex(encode_record(sample()).bytes()), to_hex(golden));
  EXPECT_EQ(decode_record<Everything>(golden), sample());
  EXPECT_EQ(to_hex(encode_message(LaterMessage(Order{})).bytes()), "030000");
}

TEST(Fields, an_earlier_reader_skips_appended_fields_at_each_depth) {
  const auto path = decode_record<Path>(encode_record(LaterPath{{{1, 2}, {3, 4}}, 5, "x"}).bytes());
  ASSERT_TRUE(path.has_value());
  EXPECT_EQ(path->points, (std::vector<Point>{{1}, {3}}));
  EXPECT_EQ(path->width, 5);
}

TEST(Fields, a_later_reader_gives_missing_fields_their_defaults) {
  const auto path = decode_record<LaterPath>(encode_record(Path{{{1}}, 5}).bytes());
  ASSERT_TRUE(path.has_value());
  EXPECT_EQ(path->points.at(0).x, 1);
  EXPECT_EQ(path->points.at(0).y, 77);
  EXPECT_EQ(path->width, 5);
  EXPECT_EQ(path->label, "none");
}

TEST(Fields, a_batch_with_an_unknown_message_is_refused) {
  ByteWriter batch;
  write_message(batch, LaterMessage(LaterPoint{4, 5}));
  EXPECT_EQ(std::get<Point>(decode_batch<Message>(batch.bytes()).value().at(0)).x, 4);
  write_message(batch, LaterMessage(Hint{"unknown"}));
  EXPECT_FALSE(decode_batch<Message>(batch.bytes()).has_value());
  EXPECT_EQ(decode_batch<LaterMessage>(batch.bytes()).value().size(), 2u);
}

TEST(Fields, a_record_that_is_cut_short_or_followed_by_bytes_is_refused) {
  ByteWriter whole = encode_record(sample());
  for (size_t size = 0; size < whole.size(); size++) {
    EXPECT_FALSE(decode_record<Everything>(whole.bytes().first(size))) << size;
  }
  EXPECT_FALSE(decode_record<Everything>(whole.u8(0).bytes()));
}

TEST(Fields, malformed_fields_are_refused) {
  EXPECT_TRUE(decode_record<Everything>(from_hex("0600 00000000 01 01")));
  EXPECT_FALSE(decode_record<Everything>(from_hex("0300 000000"))) << "a part of an integer";
  EXPECT_FALSE(decode_record<Everything>(from_hex("0500 00000000 02"))) << "a flag of 2";
  EXPECT_FALSE(decode_record<Everything>(from_hex("0600 00000000 01 02"))) << "beyond kLast";
  EXPECT_FALSE(decode_record<Hint>(from_hex("0300 0200 61"))) << "a text beyond its struct";
  EXPECT_FALSE(decode_record<Path>(from_hex("0600 ffff 02000100"))) << "too few elements";
  EXPECT_FALSE(decode_record<Path>(encode_record(Path{{{666}}, 0}).bytes())) << "an inner rule";
  EXPECT_FALSE(decode_batch<Message>(from_hex("00"))) << "an index without a struct";
}

TEST(Fields, whatever_is_accepted_of_noise_can_be_written_and_read_again) {
  std::mt19937_64 random(test_seed());
  const ByteWriter good = encode_record(sample());
  int accepted = 0;
  for (int i = 0; i < 5'000; i++) {
    std::vector<std::byte> bytes(good.bytes().begin(), good.bytes().end());
    bytes[random() % bytes.size()] = static_cast<std::byte>(random());
    const auto value = decode_record<Everything>(bytes);
    if (!value) continue;
    accepted++;
    ASSERT_EQ(decode_record<Everything>(encode_record(*value).bytes()), value);
  }
  EXPECT_GT(accepted, 0);
}

}  // namespace
}  // namespace obj::fields_test
