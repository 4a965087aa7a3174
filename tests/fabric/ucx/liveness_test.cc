// SPDX-License-Identifier: Apache-2.0
// When a peer is given up, in ticks of half a heartbeat period.
#include "fabric/ucx/connection.hh"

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
  liveness.on_peer_promise(10);
  for (int tick = 0; tick < 31; tick++) EXPECT_NE(liveness.tick(), Verdict::kDead) << tick;
  EXPECT_EQ(liveness.tick(), Verdict::kDead);
}

TEST(Liveness, a_promise_is_kept_until_the_next_one_is_made) {
  Liveness liveness(100);
  liveness.tick(6);
  EXPECT_EQ(liveness.tick(6), Verdict::kBeat) << "two ticks were promised";
  liveness.on_sent();
  liveness.on_own_promise(6);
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

}  // namespace
}  // namespace obj::ucx
