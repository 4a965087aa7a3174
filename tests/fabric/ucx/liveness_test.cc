// SPDX-License-Identifier: Apache-2.0
// When a peer is given up, in ticks of half a heartbeat period.
#include "fabric/ucx/liveness.hh"

#include <gtest/gtest.h>

namespace obj::ucx {
namespace {

using Verdict = Liveness::Verdict;

TEST(Liveness, a_silent_peer_is_dead_after_its_misses) {
  Liveness liveness(3);
  EXPECT_NE(liveness.tick(), Verdict::kDead);
  for (int tick = 0; tick < 6; tick++) EXPECT_NE(liveness.tick(), Verdict::kDead) << tick;
  EXPECT_EQ(liveness.tick(), Verdict::kDead);
}

TEST(Liveness, one_word_starts_the_count_anew) {
  Liveness liveness(1);
  for (int round = 0; round < 10; round++) {
    liveness.on_heard();
    EXPECT_NE(liveness.tick(), Verdict::kDead);
    EXPECT_NE(liveness.tick(), Verdict::kDead);
  }
}

TEST(Liveness, patience_puts_the_end_off_and_no_further) {
  Liveness liveness(1);
  for (int tick = 0; tick < 13; tick++) EXPECT_NE(liveness.tick(2, 10), Verdict::kDead) << tick;
  EXPECT_EQ(liveness.tick(2, 10), Verdict::kDead);
}

TEST(Liveness, a_peer_that_promised_less_has_longer) {
  Liveness liveness(3);
  liveness.on_peer_beat({10});
  for (int tick = 0; tick < 31; tick++) EXPECT_NE(liveness.tick(), Verdict::kDead) << tick;
  EXPECT_EQ(liveness.tick(), Verdict::kDead);
}

TEST(Liveness, a_promise_is_kept_until_the_next_one_is_made) {
  Liveness liveness(100);
  liveness.tick(6);
  EXPECT_EQ(liveness.tick(6), Verdict::kBeat) << "two ticks were promised";
  liveness.on_sent();
  liveness.beat(6);
  for (int tick = 0; tick < 5; tick++) EXPECT_EQ(liveness.tick(6), Verdict::kFine) << tick;
  EXPECT_EQ(liveness.tick(6), Verdict::kBeat);
  liveness.on_sent();
  EXPECT_EQ(liveness.tick(2), Verdict::kFine);
  EXPECT_EQ(liveness.tick(2), Verdict::kBeat) << "more often again, at once";
}

TEST(Liveness, beats_only_when_nothing_else_was_sent) {
  Liveness liveness(100);
  EXPECT_EQ(liveness.tick(), Verdict::kFine);
  EXPECT_EQ(liveness.tick(), Verdict::kBeat);
  liveness.on_sent();
  EXPECT_EQ(liveness.tick(), Verdict::kFine);
  EXPECT_EQ(liveness.tick(), Verdict::kBeat);
}

// Two ends whose heartbeats arrive at once.
class Rest : public testing::Test {
 protected:
  static constexpr uint32_t kMisses = 4;
  static constexpr uint32_t kAfter = 50;
  static constexpr uint32_t kLong = 300;
  static constexpr uint32_t kShortDeadline = (kMisses * Liveness::kPeriodTicks) + 1;

  struct End {
    Liveness liveness{kMisses};
    bool works = false;
    bool is_frozen = false;
    bool has_given_up = false;
    uint32_t beats = 0;
  };

  Rest() {
    near.liveness.allow_rest(kAfter, kLong);
    far.liveness.allow_rest(kAfter, kLong);
  }
  static void beat(End& from, End& to) {
    const Liveness::Beat said = from.liveness.beat(Liveness::kPeriodTicks);
    from.liveness.on_sent();
    from.beats++;
    if (to.is_frozen) return;
    to.liveness.on_heard();
    if (to.liveness.on_peer_beat(said)) beat(to, from);
  }
  static void tick(End& own, End& other) {
    if (own.is_frozen) return;
    if (own.works) own.liveness.on_work();
    const Verdict verdict = own.liveness.tick();
    own.has_given_up |= verdict == Verdict::kDead;
    if (verdict == Verdict::kBeat) beat(own, other);
  }
  void run(uint32_t ticks) {
    for (uint32_t i = 0; i < ticks; i++) {
      tick(near, far);
      tick(far, near);
    }
  }
  void fall_silent() {
    run(kAfter + 2);
    ASSERT_TRUE(near.liveness.is_silent() && far.liveness.is_silent());
    near.beats = far.beats = 0;
  }

  End near;
  End far;
};

TEST_F(Rest, costs_one_heartbeat_in_each_long_silence) {
  run(kAfter - 1);
  EXPECT_FALSE(near.liveness.is_silent());
  fall_silent();
  run((10 * kLong) + 5);
  EXPECT_EQ(near.beats, 10U);
  EXPECT_EQ(far.beats, 10U);
  EXPECT_FALSE(near.has_given_up || far.has_given_up);
}

TEST_F(Rest, ends_with_a_heartbeat_that_is_answered_at_once) {
  fall_silent();
  run(kLong / 2);
  near.works = true;
  tick(near, far);
  EXPECT_EQ(near.beats, 1U);
  EXPECT_EQ(far.beats, 1U);
  EXPECT_FALSE(near.liveness.is_silent() || far.liveness.is_silent());
  run(2 * kLong);
  EXPECT_FALSE(near.has_given_up || far.has_given_up);
  near.works = false;
  fall_silent();
}

TEST_F(Rest, gives_a_dead_peer_the_short_deadline_from_the_start_of_the_work) {
  fall_silent();
  far.is_frozen = true;
  run(kLong);
  near.works = true;
  run(kShortDeadline - 1);
  EXPECT_FALSE(near.has_given_up);
  run(1);
  EXPECT_TRUE(near.has_given_up);
}

TEST_F(Rest, leaves_both_the_short_deadline_while_either_has_work) {
  far.works = true;
  run(2 * kLong);
  ASSERT_FALSE(near.has_given_up || far.has_given_up);
  EXPECT_LE(near.beats, kLong + 2) << "one in a period";
  EXPECT_GE(near.beats, kLong - 2);
  EXPECT_FALSE(near.liveness.beat(Liveness::kPeriodTicks).is_long);
  far.is_frozen = true;
  run(kShortDeadline + 1);
  EXPECT_TRUE(near.has_given_up);
}

TEST_F(Rest, gives_a_dead_peer_up_in_the_end) {
  fall_silent();
  far.is_frozen = true;
  run((kMisses * kLong) + 2);
  EXPECT_TRUE(near.has_given_up);
}

TEST_F(Rest, does_not_begin_before_a_last_message_has_had_its_deadline) {
  near.liveness.allow_rest(2, kLong);
  fall_silent();
  far.is_frozen = true;
  near.liveness.on_work();
  run(kShortDeadline);
  EXPECT_TRUE(near.has_given_up);
}

}  // namespace
}  // namespace obj::ucx
