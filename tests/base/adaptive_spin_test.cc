// SPDX-License-Identifier: Apache-2.0
// When AdaptiveSpin polls and when it gives up. No clock: times are given.
#include "base/loop/adaptive_spin.hh"

#include <gtest/gtest.h>

namespace obj {
namespace {

constexpr uint64_t kMaxNs = 50'000;
constexpr uint64_t kLongNs = 10 * kMaxNs;

// Sleeps at `now_ns` and is woken by an event `slept_ns` later. Returns the time then.
uint64_t sleep_for(AdaptiveSpin& spin, uint64_t now_ns, uint64_t slept_ns) {
  spin.on_wake(now_ns + slept_ns);
  return now_ns + slept_ns;
}

TEST(AdaptiveSpin, polls_for_the_whole_time_after_an_event) {
  AdaptiveSpin spin(kMaxNs);
  spin.on_activity(1000);
  EXPECT_TRUE(spin.should_spin(1000 + kMaxNs - 1));
  EXPECT_FALSE(spin.should_spin(1000 + kMaxNs));
}

TEST(AdaptiveSpin, never_polls_when_told_not_to) {
  AdaptiveSpin spin(0);
  spin.on_activity(1000);
  EXPECT_FALSE(spin.should_spin(1000));
  sleep_for(spin, 1000, 1);
  EXPECT_EQ(spin.budget_ns(), 0u);
}

TEST(AdaptiveSpin, polls_less_and_less_when_events_are_sparse) {
  AdaptiveSpin spin(kMaxNs);
  uint64_t now_ns = 0;
  uint64_t budget_ns = spin.budget_ns();
  for (int i = 0; i < 4; i++) {
    now_ns = sleep_for(spin, now_ns, kLongNs);
    EXPECT_LT(spin.budget_ns(), budget_ns);
    budget_ns = spin.budget_ns();
  }
}

TEST(AdaptiveSpin, sleeps_at_once_when_events_stay_sparse) {
  AdaptiveSpin spin(kMaxNs);
  uint64_t now_ns = 0;
  for (int i = 0; i < 20; i++) now_ns = sleep_for(spin, now_ns, kLongNs);
  EXPECT_FALSE(spin.should_spin(now_ns));
}

TEST(AdaptiveSpin, polls_fully_again_when_polling_would_have_paid) {
  AdaptiveSpin spin(kMaxNs);
  uint64_t now_ns = 0;
  for (int i = 0; i < 10; i++) now_ns = sleep_for(spin, now_ns, kLongNs);
  sleep_for(spin, now_ns, kMaxNs);
  EXPECT_EQ(spin.budget_ns(), kMaxNs);
}

TEST(AdaptiveSpin, a_short_sleep_after_a_poll_in_vain_is_no_reason_to_poll) {
  AdaptiveSpin spin(kMaxNs);
  spin.on_activity(0);
  sleep_for(spin, kMaxNs, kMaxNs / 2);
  EXPECT_LT(spin.budget_ns(), kMaxNs);
}

class SpinBesideOthers : public testing::Test {
 protected:
  static constexpr uint64_t kMs = 1'000'000;
  static constexpr uint64_t kSliceNs = 3 * kMs;

  // Offers the CPU, and finds an event when it is back.
  void be_away(uint64_t away_ns) {
    spin_.on_yield(now_ns_, now_ns_ + away_ns);
    now_ns_ += away_ns;
    spin_.on_activity(now_ns_);
  }
  // With an event each millisecond.
  uint64_t ms_until_it_polls() {
    uint64_t ms = 0;
    for (; ms < 10'000 && !spin_.should_spin(now_ns_ + AdaptiveSpin::kSelfishNs); ms++) {
      spin_.on_activity(now_ns_ += kMs);
    }
    return ms;
  }

  AdaptiveSpin spin_{kMaxNs};
  uint64_t now_ns_ = 0;
};

TEST_F(SpinBesideOthers, offers_the_cpu_at_once_for_as_long_as_somebody_takes_it) {
  be_away(10'000);
  EXPECT_TRUE(spin_.should_yield(now_ns_));
  be_away(500);
  EXPECT_FALSE(spin_.should_yield(now_ns_));
  EXPECT_TRUE(spin_.should_yield(now_ns_ + AdaptiveSpin::kSelfishNs));
}

TEST_F(SpinBesideOthers, tries_more_and_more_seldom_beside_one_who_keeps_the_cpu) {
  for (const uint64_t ms : {1u, 4u, 16u, 64u, 256u, 256u}) {
    be_away(kSliceNs);
    EXPECT_EQ(ms_until_it_polls(), ms);
  }
}

TEST_F(SpinBesideOthers, still_looks_for_a_moment_without_offering) {
  be_away(kSliceNs);
  EXPECT_TRUE(spin_.should_spin(now_ns_));
  EXPECT_FALSE(spin_.should_yield(now_ns_));
}

TEST_F(SpinBesideOthers, one_long_wait_among_many_short_ones_changes_nothing) {
  for (int i = 0; i < 100; i++) be_away(500);
  be_away(kSliceNs);
  EXPECT_EQ(ms_until_it_polls(), 0u);
}

}  // namespace
}  // namespace obj
