// SPDX-License-Identifier: Apache-2.0
// What one daemon says the other one hears; whatever else comes is refused whole.
// A change of the golden bytes needs a higher kProtocol.
#include "fabric/verbs/exchange_wire.hh"

#include <gtest/gtest.h>

#include <cstring>
#include <random>

#include "tests/fabric/verbs/exchange_samples.hh"
#include "tests/hex.hh"
#include "tests/seed.hh"

namespace obj::verbs {
namespace {

template <class Message>
std::optional<Message> decoded(const std::vector<std::byte>& bytes) {
  const auto got = decode_exchange(bytes);
  const auto* const message = got ? std::get_if<Message>(&*got) : nullptr;
  return message != nullptr ? std::optional(*message) : std::nullopt;
}

TEST(ExchangeWire, carries_offers_answers_and_refusals_unchanged) {
  EXPECT_EQ(decoded<Offer>(encode(sample_offer())), sample_offer());
  EXPECT_EQ(decoded<Answer>(encode(sample_answer())), sample_answer());
  const Refusal refusal{7, "no RDMA device"};
  EXPECT_EQ(decoded<Refusal>(encode(refusal)), refusal);
  const Reading reading{{{7, 0x1'0000'0003}, {0, 1}}};
  EXPECT_EQ(decoded<Reading>(encode(reading)), reading);
}

TEST(ExchangeWire, makes_a_reason_printable_and_short) {
  const auto refusal = decoded<Refusal>(encode(Refusal{1, "a\nb" + std::string(600, 'x')}));
  ASSERT_TRUE(refusal.has_value());
  EXPECT_EQ(refusal->reason.size(), kReasonBytesMax);
  EXPECT_EQ(refusal->reason.substr(0, 4), "a?bx");
}

TEST(ExchangeWire, golden_messages) {
  EXPECT_EQ(decoded<Recall>(from_hex("0405000500010001")),
            (Recall{.lanes = 0x10005, .is_lost = true}));
  EXPECT_EQ(
      decoded<Offer>(from_hex("005a00030000000200280000200000000000"
                              "000000000000ffff0a63000102000011000000efcdab00001000001000000000"
                              "00280005200000000000000000000000ffff0a63000102000012000000efcdab"
                              "000010000010efbeadde07")),
      sample_offer());
  EXPECT_EQ(
      decoded<Answer>(from_hex("01ae00030000000c00e803000000"
                               "2000000000000002002500000000200000000000000000000000ffff0a630001"
                               "02000063000000efcdab00001000001025000501002000000000000000000000"
                               "0000000000000001000000000000000000000000000000010048002600000000"
                               "00007f00000000a00000000000000040000000000003000b0000000c0000000d"
                               "0000001e0000000000107f000000001000000000000000100000000000010015"
                               "000000")),
      sample_answer());
}

TEST(ExchangeWire, refuses_what_is_cut_short_or_too_long) {
  for (const auto& whole : {encode(sample_offer()), encode(sample_answer()),
                            encode(Refusal{7, "reason"}), encode(Reading{{{7, 3}}})}) {
    for (size_t size = 2; size < whole.size(); size++) {
      EXPECT_FALSE(decode_exchange(std::span(whole).first(size)).has_value()) << size;
    }
    std::vector<std::byte> longer = whole;
    longer.push_back(std::byte{0});
    EXPECT_FALSE(decode_exchange(longer).has_value());
  }
}

// An answer in which one thing is wrong.
bool is_refused(const Answer& answer) { return !decode_exchange(encode(answer)).has_value(); }

TEST(ExchangeWire, refuses_memory_that_cannot_be) {
  Answer answer = sample_answer();
  answer.memories[0].arena.keys.push_back(1);
  EXPECT_TRUE(is_refused(answer)) << "more keys than pieces";
  answer = sample_answer();
  answer.memories[0].arena.piece_bytes = 0;
  EXPECT_TRUE(is_refused(answer));
  answer = sample_answer();
  answer.memories[0].arena.address = UINT64_MAX - 10;
  EXPECT_TRUE(is_refused(answer)) << "addresses that wrap";
  answer = sample_answer();
  answer.table.slot_count = 1 << 20;
  EXPECT_TRUE(is_refused(answer)) << "slots beyond the segment";
  answer = sample_answer();
  answer.table.slots_offset = UINT64_MAX - 63;
  EXPECT_TRUE(is_refused(answer));
  answer = sample_answer();
  answer.table.slots_offset += 8;
  EXPECT_TRUE(is_refused(answer)) << "slots that share cache lines";
}

TEST(ExchangeWire, refuses_lanes_that_cannot_be) {
  Answer answer = sample_answer();
  answer.lanes[1].index = answer.lanes[0].index;
  EXPECT_TRUE(is_refused(answer)) << "one lane twice";
  answer = sample_answer();
  answer.lanes[0].index = kLanesMax;
  EXPECT_TRUE(is_refused(answer));
  answer = sample_answer();
  answer.lanes[0].memory = 1;
  EXPECT_TRUE(is_refused(answer)) << "a memory that was not told";
  answer = sample_answer();
  answer.lanes[0].owner.mtu_bytes = 1500;
  EXPECT_TRUE(is_refused(answer));
  answer = sample_answer();
  answer.lanes[0].owner.queue_number = 1 << 24;
  EXPECT_TRUE(is_refused(answer));
  answer = sample_answer();
  answer.lanes[0].owner.reads_max = 0;
  EXPECT_TRUE(is_refused(answer));
}

TEST(ExchangeWire, can_write_whatever_it_accepts_of_noise) {
  std::mt19937_64 random(test_seed());
  const auto good = encode(sample_answer());
  for (int i = 0; i < 50'000; i++) {
    std::vector<std::byte> bytes = good;
    for (uint64_t flips = 1 + random() % 4; flips > 0; flips--) {
      bytes[2 + random() % (bytes.size() - 2)] = static_cast<std::byte>(random());
    }
    const auto answer = decoded<Answer>(bytes);
    if (answer) {
      ASSERT_EQ(decoded<Answer>(encode(*answer)), answer);
    }
  }
}

}  // namespace
}  // namespace obj::verbs
