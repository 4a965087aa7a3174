// SPDX-License-Identifier: Apache-2.0
// The handshake alone, frame by frame: who passes, who is refused, and what the refused one reads.
// A change of the golden bytes needs a higher kProtocol.
#include "fabric/ucx/handshake.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/protocol.hh"
#include "tests/hex.hh"

namespace obj::ucx {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using Outcome = HandshakeStep::Outcome;

struct Pair {
  Handshake dialler = Handshake::of_dialler({1, 10}, kFeatureLanes, Service::kReads);
  Handshake listener = Handshake::of_listener({2, 20}, kFeatureLanes, 0b01111);

  // Runs until one side refuses or both have passed. Returns each side's last step.
  std::pair<HandshakeStep, HandshakeStep> shake() {
    HandshakeStep dialled{.reply = dialler.hello()};
    HandshakeStep listened;
    while (dialled.reply) {
      listened = listener.on_frame(dialled.reply->kind, dialled.reply->payload);
      if (!listened.reply) break;
      dialled = dialler.on_frame(listened.reply->kind, listened.reply->payload);
    }
    return {dialled, listened};
  }
};

TEST(Handshake, tells_each_side_who_the_other_is) {
  Pair pair;
  const auto [dialled, listened] = pair.shake();
  EXPECT_EQ(dialled.outcome, Outcome::kPassed);
  EXPECT_EQ(listened.outcome, Outcome::kPassed);
  EXPECT_EQ(pair.dialler.peer(), (SourceNode{2, 20}));
  EXPECT_EQ(pair.listener.peer(), (SourceNode{1, 10}));
  EXPECT_EQ(pair.listener.service(), Service::kReads);
  EXPECT_EQ(pair.listener.common_features(), kFeatureLanes);
}

// Until then UCX may lose the listener's larger messages.
TEST(Handshake, the_listener_waits_until_its_hello_has_arrived) {
  Pair pair;
  const auto answered = pair.listener.on_frame(FrameKind::kHello, pair.dialler.hello().payload);
  EXPECT_EQ(answered.outcome, Outcome::kWaits);
}

TEST(Handshake, lanes_need_both_sides) {
  Pair pair{.listener = Handshake::of_listener({2, 20}, 0, 0b11111)};
  EXPECT_EQ(pair.shake().second.outcome, Outcome::kPassed);
  EXPECT_EQ(pair.dialler.common_features(), 0);
  EXPECT_EQ(pair.listener.common_features(), 0);
}

TEST(Handshake, a_later_release_is_named_whatever_its_hello_looks_like) {
  for (const size_t size : {8u, 23u, 24u, 80u}) {
    std::vector<std::byte> hello = from_hex("4f4a46421127ffff");  // protocol 10,001
    hello.resize(size, std::byte{0xff});
    const auto refusal = Pair().listener.on_frame(FrameKind::kHello, hello);
    const auto refused = Pair().dialler.on_frame(FrameKind::kRefusal, hello);
    for (const HandshakeStep& step : {refusal, refused}) {
      EXPECT_EQ(step.outcome, Outcome::kRefused);
      EXPECT_THAT(step.why.where,
                  AllOf(HasSubstr("1.0 (revision 1)"), HasSubstr(release_of(kProtocol))));
    }
  }
}

// The hello and the refusal that it reads were written by release 0.5.
TEST(Handshake, golden_frames_of_release_0_5_are_refused_with_both_releases_and_the_remedy) {
  Pair pair;
  const auto refusal = pair.listener.on_frame(
      FrameKind::kHello, from_hex("4f4a46420600020001000000060000000a000000000000000000000000000000"
                                  "00000000000000000000000000000000"));
  ASSERT_TRUE(refusal.outcome == Outcome::kRefused && refusal.reply);
  EXPECT_EQ(static_cast<int>(refusal.reply->kind), 5);
  EXPECT_EQ(to_hex(refusal.reply->payload), "4f4a46425b020100");
  const auto refused = pair.dialler.on_frame(FrameKind{5}, from_hex("4f4a464206000100"));
  for (const Error& why : {refusal.why, refused.why}) {
    EXPECT_EQ(why.code, ErrorCode::kVersion);
    EXPECT_THAT(why.where, AllOf(HasSubstr("0.5"), HasSubstr("0.6"), HasSubstr("upgrade")));
  }
}

TEST(Handshake, golden_hellos) {
  Pair pair;
  pair.shake();
  EXPECT_EQ(static_cast<int>(pair.dialler.hello().kind), 1);
  EXPECT_EQ(to_hex(pair.dialler.hello().payload),
            "4f4a46425b02020101000000000000000a00000000000000");
  EXPECT_EQ(to_hex(pair.listener.hello().payload),
            "4f4a46425b02020102000000000000001400000000000000");
}

TEST(Handshake, a_service_that_is_not_offered_is_refused) {
  Pair pair{.listener = Handshake::of_listener({2, 20}, 0, 0b00011)};
  const auto [dialled, listened] = pair.shake();
  EXPECT_EQ(listened.outcome, Outcome::kRefused);
  EXPECT_THAT(dialled.why.where, HasSubstr("does not offer this service"));
  std::vector<std::byte> unheard_of = pair.dialler.hello().payload;
  unheard_of[offsetof(Preface, subject)] = std::byte{200};
  EXPECT_EQ(Pair().listener.on_frame(FrameKind::kHello, unheard_of).outcome, Outcome::kRefused);
}

TEST(Handshake, short_frames_and_those_out_of_turn_are_refused) {
  const std::vector<std::byte> hello = Pair().dialler.hello().payload;
  for (uint8_t kind = 1; kind <= 8; kind++) {
    for (size_t size = 0; size < hello.size() + (kind == 1 ? 0 : 1); size++) {
      Pair pair;
      for (Handshake* const side : {&pair.dialler, &pair.listener}) {
        EXPECT_EQ(side->on_frame(FrameKind{kind}, std::span(hello).first(size)).outcome,
                  Outcome::kRefused);
        EXPECT_EQ(side->on_frame(FrameKind::kHello, hello).outcome, Outcome::kRefused);
      }
    }
  }
}

TEST(Frame, headers_are_checked) {
  const auto decode = [](std::initializer_list<int> values) {
    std::vector<std::byte> bytes;
    for (const int value : values) bytes.push_back(static_cast<std::byte>(value));
    return decode_frame_header(bytes);
  };
  EXPECT_EQ(decode({1, 2, 0, 0, 7, 0, 0, 0})->sequence, 0x201u);
  EXPECT_FALSE(decode({}));
  EXPECT_FALSE(decode({0, 0, 0, 0, 7, 0, 0}));
  EXPECT_FALSE(decode({0, 0, 0, 0, 7, 0, 0, 0, 0}));
  EXPECT_FALSE(decode({0, 0, 0, 0, 0, 0, 0, 0}));
  EXPECT_FALSE(decode({0, 0, 0, 0, 8, 0, 0, 0}));
  EXPECT_FALSE(decode({0, 0, 0, 0, 7, 0, 0, 1}));
}

}  // namespace
}  // namespace obj::ucx
