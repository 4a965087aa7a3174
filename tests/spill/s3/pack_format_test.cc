// SPDX-License-Identifier: Apache-2.0
// tests/spill/s3/pack_format_test.cc -- names and bytes of keys, and that damage is noticed.
#include "spill/s3/pack_format.hh"

#include <gtest/gtest.h>

#include "spill/s3/key_name.hh"
#include "spill/s3/stored_keys.hh"
#include "tests/spill/tier_probe.hh"

namespace obj::s3 {
namespace {

constexpr SegmentNumber kNumber = uint64_t{42} << 32 | 7;

TEST(KeyName, leads_back_to_what_it_was_made_of) {
  for (const KeyName& name :
       {KeyName{KeyKind::kAlone, kNumber, {copy_of(4711, 0).id, 9, 5 << 20, 3}},
        KeyName{KeyKind::kLarge, kNumber, copy_of(4711, 5 << 20)},
        KeyName{KeyKind::kPack, kNumber, {}}, KeyName{KeyKind::kGone, UINT64_MAX, {}},
        KeyName{KeyKind::kGone, kNumber, {}, 7}}) {
    EXPECT_EQ(parse_key_name(to_text(name)), name) << to_text(name);
  }
  EXPECT_EQ(to_text({KeyKind::kPack, kNumber, {}}), "0000002a-00000007.pack");
}

TEST(KeyName, of_others_is_refused) {
  const std::string good = to_text({KeyKind::kAlone, kNumber, copy_of(1, 1 << 20)});
  for (const std::string& name :
       {std::string(), std::string("0000002A-00000007.pack"), std::string("0000002a00000007.pack"),
        std::string("0000002a-00000007"), good + "x", good.substr(1), good.substr(0, 60)}) {
    EXPECT_FALSE(parse_key_name(name).has_value()) << name;
  }
}

struct Sample {
  std::vector<std::vector<std::byte>> payloads;
  std::vector<SpillPlace> places;
  std::vector<std::byte> pack;
};

Sample make_sample() {
  Sample sample;
  std::vector<PackedPayload> packed;
  for (uint64_t number = 0; number < 3; number++) sample.payloads.emplace_back(number * 51);
  for (uint64_t number = 0; number < 3; number++) {
    fill_payload(number, sample.payloads[number]);
    packed.push_back({copy_of(number, number * 51), sample.payloads[number]});
  }
  sample.pack = encode_pack(kNumber, packed, sample.places);
  return sample;
}

TEST(Pack, has_an_index_of_its_records) {
  const Sample sample = make_sample();
  const auto entries = decode_pack_index(sample.pack, kNumber, sample.pack.size(), 0);
  ASSERT_TRUE(entries.has_value());
  ASSERT_EQ(entries->size(), 3U);
  for (uint64_t number = 0; number < 3; number++) {
    EXPECT_EQ((*entries)[number].copy, copy_of(number, number * 51));
    EXPECT_EQ((*entries)[number].place, sample.places[number]);
  }
}

TEST(Pack, with_any_flipped_bit_in_head_or_index_is_damaged) {
  Sample sample = make_sample();
  const uint64_t front_bytes = decode_pack_front_bytes(sample.pack, kNumber).value();
  ASSERT_GT(front_bytes, index_end(3));
  for (size_t bit = 0; bit < front_bytes * 8; bit++) {
    sample.pack[bit / 8] ^= std::byte(1 << bit % 8);
    EXPECT_FALSE(decode_pack_index(sample.pack, kNumber, sample.pack.size(), 0).has_value()) << bit;
    sample.pack[bit / 8] ^= std::byte(1 << bit % 8);
  }
  EXPECT_FALSE(decode_pack_index(sample.pack, kNumber + 1, sample.pack.size(), 0).has_value());
  EXPECT_FALSE(decode_pack_index(sample.pack, kNumber, sample.pack.size() - 1, 0).has_value());
  const auto cut = std::span(sample.pack).first(front_bytes - 1);
  EXPECT_FALSE(decode_pack_index(cut, kNumber, sample.pack.size(), 0).has_value());
}

TEST(Gone, marks_come_back_and_damage_is_noticed) {
  std::vector<bool> is_gone(11);
  is_gone[0] = is_gone[9] = true;
  std::string bytes = encode_gone(kNumber, is_gone);
  const auto as_bytes_of = [](const std::string& text) { return std::as_bytes(std::span(text)); };
  EXPECT_EQ(*decode_gone(as_bytes_of(bytes), kNumber), is_gone);
  bytes.back() ^= 1;
  EXPECT_FALSE(decode_gone(as_bytes_of(bytes), kNumber).has_value());
}

TEST(StoredKeys, say_what_follows_from_a_removal) {
  using After = StoredKeys::After;
  const Sample sample = make_sample();
  StoredKeys keys;
  keys.add_pack(kNumber, sample.places);
  keys.add_alone({KeyKind::kAlone, kNumber + 1, copy_of(1, 1 << 20)}, {0, kNumber + 1, 0, 1000});
  EXPECT_EQ(keys.ledger().records, 4U);
  EXPECT_EQ(keys.remove(kNumber, sample.places[1].offset), After::kMarkGone);
  EXPECT_EQ(keys.gone_of(kNumber), std::vector<bool>({false, true, false}));
  EXPECT_EQ(keys.ledger().dead_bytes, sample.places[1].size);
  EXPECT_EQ(keys.remove(kNumber, sample.places[1].offset), After::kNothing);
  EXPECT_EQ(keys.remove(kNumber, 1), After::kNothing);
  EXPECT_EQ(keys.remove(kNumber + 2, 0), After::kNothing);
  EXPECT_EQ(keys.remove(kNumber, sample.places[0].offset), After::kMarkGone);
  EXPECT_EQ(keys.remove(kNumber, sample.places[2].offset), After::kDeleteKey);
  EXPECT_EQ(keys.remove(kNumber + 1, 0), After::kDeleteKey);
  EXPECT_EQ(keys.size(), 0U);
  EXPECT_EQ(keys.ledger().live_bytes + keys.ledger().dead_bytes + keys.ledger().records, 0U);
}

}  // namespace
}  // namespace obj::s3
