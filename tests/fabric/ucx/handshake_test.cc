// SPDX-License-Identifier: Apache-2.0
// The handshake alone, frame by frame: who passes, who is refused, and what the refused one reads.
#include "fabric/ucx/handshake.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "tests/hex.hh"
#include "tests/seed.hh"

namespace obj::ucx {
namespace {

using testing::HasSubstr;
using Outcome = HandshakeStep::Outcome;
constexpr bool kAll[kServices] = {true, true, true, true};

struct Pair {
  explicit Pair(const std::string& ours = "secret", const std::string& theirs = "secret",
                std::span<const bool, kServices> offered = kAll)
      : dialler({1, 10}, Service::kReads, ours, random_nonce()),
        listener({2, 20}, offered, theirs, random_nonce()) {}

  DialHandshake dialler;
  ListenHandshake listener;
};

TEST(Handshake, passes_when_both_know_the_secret) {
  Pair pair;
  const HandshakeFrame hello = pair.dialler.hello();
  EXPECT_LE(hello.payload.size() + sizeof(FrameHeader), kHelloFrameBytesMax);
  const auto challenge = pair.listener.on_frame(hello.kind, hello.payload);
  ASSERT_TRUE(challenge.outcome == Outcome::kWaits && challenge.reply);
  const auto proof = pair.dialler.on_frame(challenge.reply->kind, challenge.reply->payload);
  ASSERT_TRUE(proof.outcome == Outcome::kWaits && proof.reply);
  const auto welcome = pair.listener.on_frame(proof.reply->kind, proof.reply->payload);
  ASSERT_TRUE(welcome.outcome == Outcome::kPassed && welcome.reply);
  EXPECT_EQ(pair.dialler.on_frame(welcome.reply->kind, welcome.reply->payload).outcome,
            Outcome::kPassed);
  EXPECT_EQ(pair.dialler.peer(), (SourceNode{2, 20}));
  EXPECT_EQ(pair.listener.peer(), (SourceNode{1, 10}));
  EXPECT_EQ(pair.listener.service(), Service::kReads);
}

TEST(Handshake, the_dialler_refuses_a_listener_without_the_secret) {
  Pair pair("ours", "theirs");
  const auto challenge = pair.listener.on_frame(FrameKind::kHello, pair.dialler.hello().payload);
  const auto refusal = pair.dialler.on_frame(challenge.reply->kind, challenge.reply->payload);
  EXPECT_EQ(refusal.outcome, Outcome::kRefused);
  EXPECT_NE(std::string(refusal.why.where).find("secret_file"), std::string::npos);
}

TEST(Handshake, the_listener_refuses_a_dialler_without_the_secret) {
  Pair pair;
  pair.listener.on_frame(FrameKind::kHello, pair.dialler.hello().payload);
  const Proof guess{};
  const auto refusal = pair.listener.on_frame(FrameKind::kProof, std::as_bytes(std::span(guess)));
  ASSERT_TRUE(refusal.outcome == Outcome::kRefused && refusal.reply);
  const auto heard = pair.dialler.on_frame(refusal.reply->kind, refusal.reply->payload);
  EXPECT_EQ(heard.outcome, Outcome::kRefused);
  EXPECT_NE(std::string(heard.why.where).find("secret_file"), std::string::npos);
}

// A proof that was overheard is worth nothing in another handshake, nor sent back.
TEST(Handshake, proofs_cannot_be_replayed_or_reflected) {
  Pair first, second;
  const auto challenge = first.listener.on_frame(FrameKind::kHello, first.dialler.hello().payload);
  const auto proof = first.dialler.on_frame(FrameKind::kChallenge, challenge.reply->payload);
  second.listener.on_frame(FrameKind::kHello, first.dialler.hello().payload);
  EXPECT_EQ(second.listener.on_frame(FrameKind::kProof, proof.reply->payload).outcome,
            Outcome::kRefused);
  Pair third;
  const auto theirs = third.listener.on_frame(FrameKind::kHello, third.dialler.hello().payload);
  const auto reflected = std::span(theirs.reply->payload).subspan(sizeof(ListenerFields));
  EXPECT_EQ(third.listener.on_frame(FrameKind::kProof, reflected).outcome, Outcome::kRefused);
}

TEST(Handshake, another_version_is_refused_whatever_its_hello_looks_like) {
  for (const size_t size : {8u, 39u, 40u, 41u, 80u}) {
    Pair pair;
    std::vector<std::byte> hello = pair.dialler.hello().payload;
    hello[offsetof(HelloFrame, newest)] = hello[offsetof(HelloFrame, oldest)] = std::byte{99};
    hello.resize(size);
    const auto refusal = pair.listener.on_frame(FrameKind::kHello, hello);
    ASSERT_TRUE(refusal.outcome == Outcome::kRefused && refusal.reply);
    const auto heard = pair.dialler.on_frame(FrameKind::kRefusal, refusal.reply->payload);
    EXPECT_EQ(heard.why.code, ErrorCode::kVersion) << size;
  }
}

// Runs the handshake until one side refuses or both have passed. Returns each side's last step.
std::pair<HandshakeStep, HandshakeStep> shake(DialHandshake& dialler, ListenHandshake& listener) {
  HandshakeStep dialled{.reply = dialler.hello()};
  HandshakeStep listened;
  while (dialled.reply) {
    listened = listener.on_frame(dialled.reply->kind, dialled.reply->payload);
    if (!listened.reply) break;
    dialled = dialler.on_frame(listened.reply->kind, listened.reply->payload);
  }
  return {dialled, listened};
}

TEST(Handshake, passes_if_each_side_accepts_what_the_other_proves) {
  const auto passes = [](const Secrets& dials, const Secrets& listens) {
    DialHandshake dialler({1, 10}, Service::kNode, dials, random_nonce());
    ListenHandshake listener({2, 20}, kAll, listens, random_nonce());
    const auto [dialled, listened] = shake(dialler, listener);
    EXPECT_EQ(dialled.outcome, listened.outcome);
    return listened.outcome == Outcome::kPassed;
  };
  const std::vector<Secrets> rounds{"old", Secrets("old", "new"), Secrets("new", "old"), "new"};
  for (size_t a = 0; a < rounds.size(); a++) {
    for (size_t b = 0; b < rounds.size(); b++) {
      EXPECT_EQ(passes(rounds[a], rounds[b]), a <= b + 1 && b <= a + 1) << a << " " << b;
    }
    EXPECT_FALSE(passes(Secrets("", rounds[a].own), rounds[a])) << a;
  }
}

TEST(Handshake, both_sides_use_the_versions_and_features_that_both_have) {
  DialHandshake dialler({1, 10}, Service::kNode, "s", random_nonce(), {6, 8, 0b0111});
  ListenHandshake listener({2, 20}, kAll, "s", random_nonce(), {7, 9, 0b1101});
  const auto [dialled, listened] = shake(dialler, listener);
  EXPECT_EQ(dialled.outcome, Outcome::kPassed);
  EXPECT_EQ(listened.outcome, Outcome::kPassed);
  EXPECT_EQ(dialler.protocol(), (Protocol{7, 8, 0b0101}));
  EXPECT_EQ(listener.protocol(), dialler.protocol());
}

TEST(Handshake, without_a_common_version_each_side_learns_which_must_be_upgraded) {
  const Protocol older{6, 7, 0};
  const Protocol newer{8, 9, 0};
  for (const bool newer_dials : {false, true}) {
    DialHandshake dialler({1, 10}, Service::kNode, "s", {}, newer_dials ? newer : older);
    ListenHandshake listener({2, 20}, kAll, "s", {}, newer_dials ? older : newer);
    const auto [dialled, listened] = shake(dialler, listener);
    EXPECT_THAT((newer_dials ? dialled : listened).why.where, HasSubstr("upgrade the peer"));
    EXPECT_THAT((newer_dials ? listened : dialled).why.where, HasSubstr("upgrade this machine"));
  }
}

TEST(Handshake, a_later_dialler_may_append_to_its_hello) {
  Pair pair;
  std::vector<std::byte> hello = pair.dialler.hello().payload;
  hello.resize(hello.size() + 9, std::byte{7});
  const auto challenge = pair.listener.on_frame(FrameKind::kHello, hello);
  ASSERT_EQ(challenge.outcome, Outcome::kWaits);
  const auto said = std::span(challenge.reply->payload).first(sizeof(ListenerFields));
  const Proof proof = make_proof("secret", "dialler", hello, said);
  EXPECT_EQ(pair.listener.on_frame(FrameKind::kProof, proof).outcome, Outcome::kPassed);
}

TEST(Handshake, a_later_listener_may_append_to_its_challenge) {
  Pair pair;
  const std::vector<std::byte> hello = pair.dialler.hello().payload;
  std::vector<std::byte> challenge =
      pair.listener.on_frame(FrameKind::kHello, hello).reply->payload;
  challenge.resize(sizeof(ListenerFields) + 9);
  const Proof proof = make_proof("secret", "listener", hello, challenge);
  challenge.insert(challenge.end(), proof.begin(), proof.end());
  EXPECT_EQ(pair.dialler.on_frame(FrameKind::kChallenge, challenge).outcome, Outcome::kWaits);
}

// Both frames were written by the code of release 0.1, which takes a refusal of exactly 8 bytes.
TEST(Handshake, golden_frames_of_the_first_release_are_refused_with_the_cause) {
  Pair pair;
  const auto refusal = pair.listener.on_frame(
      FrameKind::kHello, from_hex("4f4a46420500000001000000000000000a00000000000000a0a1a2a3a4a5a6a7"
                                  "a8a9aaabacadaeaf"));
  ASSERT_TRUE(refusal.outcome == Outcome::kRefused && refusal.reply);
  EXPECT_EQ(to_hex(refusal.reply->payload), "4f4a464206000100");
  const auto refused = pair.dialler.on_frame(FrameKind::kRefusal, from_hex("4f4a464205000100"));
  for (const Error& why : {refusal.why, refused.why}) {
    EXPECT_EQ(why.code, ErrorCode::kVersion);
    EXPECT_THAT(why.where, HasSubstr("objd 0.1"));
  }
}

TEST(Handshake, golden_frames_of_version_6) {
  DialHandshake dialler({1, 10}, Service::kReads, "secret", {}, {6, 6, 0});
  ListenHandshake listener({2, 20}, kAll, "secret", {}, {6, 6, 0});
  EXPECT_EQ(to_hex(dialler.hello().payload),
            "4f4a46420600020001000000060000000a000000000000000000000000000000"
            "00000000000000000000000000000000");
  const auto challenge = listener.on_frame(FrameKind::kHello, dialler.hello().payload);
  EXPECT_EQ(to_hex(challenge.reply->payload),
            "0200000006000600140000000000000000000000000000000000000000000000"
            "0000000000000000ee55635c187c7f4e71e268386792f8b94f085d180614c178"
            "2e81f96c25876cc3");
}

TEST(Handshake, a_service_that_is_not_offered_is_refused) {
  const bool offered[kServices] = {true, true, false, false};
  Pair pair("", "", offered);
  const auto refusal = pair.listener.on_frame(FrameKind::kHello, pair.dialler.hello().payload);
  EXPECT_EQ(refusal.outcome, Outcome::kRefused);
  std::vector<std::byte> unheard_of = pair.dialler.hello().payload;
  unheard_of[6] = std::byte{200};
  Pair other;
  EXPECT_EQ(other.listener.on_frame(FrameKind::kHello, unheard_of).outcome, Outcome::kRefused);
}

TEST(Handshake, frames_out_of_turn_are_refused) {
  for (uint8_t kind = 1; kind <= 8; kind++) {
    const auto frame = static_cast<FrameKind>(kind);
    Pair pair;
    if (frame != FrameKind::kHello) {
      EXPECT_EQ(pair.listener.on_frame(frame, {}).outcome, Outcome::kRefused);
    }
    EXPECT_EQ(pair.dialler.on_frame(frame, {}).outcome, Outcome::kRefused);
  }
}

// One bit of any frame is wrong: nobody passes, and nobody passes afterwards.
TEST(Handshake, no_flipped_bit_passes) {
  std::mt19937_64 random(test_seed());
  for (int round = 0; round < 3000; round++) {
    Pair pair;
    HandshakeFrame frame = pair.dialler.hello();
    const auto victim = random() % 3;
    bool listeners_turn = true;
    Outcome outcome = Outcome::kWaits;
    for (uint64_t i = 0; outcome == Outcome::kWaits; i++, listeners_turn = !listeners_turn) {
      if (i == victim) {
        const uint64_t bit = random() % (frame.payload.size() * 8);
        frame.payload[bit / 8] ^= std::byte{1} << (bit % 8);
      }
      HandshakeStep step = listeners_turn ? pair.listener.on_frame(frame.kind, frame.payload)
                                          : pair.dialler.on_frame(frame.kind, frame.payload);
      outcome = step.outcome;
      if (step.reply) frame = *std::move(step.reply);
    }
    ASSERT_EQ(outcome, Outcome::kRefused) << "frame " << victim;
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
  EXPECT_FALSE(decode({0, 0, 0, 0, 10, 0, 0, 0}));
  EXPECT_FALSE(decode({0, 0, 0, 0, 7, 0, 0, 1}));
}

}  // namespace
}  // namespace obj::ucx
