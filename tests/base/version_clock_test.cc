// SPDX-License-Identifier: Apache-2.0
// The hybrid logical clock: order despite skew, and no drift from its own messages.
#include "base/version_clock.hh"

#include <gtest/gtest.h>

namespace obj::version_clock_test {
namespace {

constexpr uint64_t kHourNs = 3'600'000'000'000;

TEST(VersionClock, stamps_after_what_it_observed_and_runs_on_from_there) {
  VersionClock slow(kHourNs, 0);
  const Version seen = VersionClock(5 * kHourNs, 0).stamp();
  slow.observe(seen);
  const Version first = slow.stamp();
  EXPECT_GT(first, seen);
  EXPECT_GT(slow.stamp(), first);
  slow.advance(1);
  slow.advance(2);
  slow.advance(2 + kHourNs);
  EXPECT_GE(slow.now(), seen + kHourNs);
}

TEST(VersionClock, two_that_observe_each_other_late_stay_with_the_wall_clock) {
  VersionClock left(kHourNs, 0);
  VersionClock right(kHourNs, 0);
  uint64_t now_ns = 1000;
  for (; now_ns < 1'000'000; now_ns += 1000) {
    // Each advances to a time that it read before the other's message was sent.
    left.observe(right.now());
    left.advance(now_ns - 900);
    left.advance(now_ns);
    right.observe(left.now());
    right.advance(now_ns - 400);
    right.advance(now_ns + 50);
  }
  EXPECT_LE(left.now(), kHourNs + now_ns);
}

TEST(VersionClock, ignores_a_version_that_would_overflow_it) {
  VersionClock clock(kHourNs, 0);
  clock.observe(UINT64_MAX);
  EXPECT_EQ(clock.stamp(), kHourNs + 1);
}

}  // namespace
}  // namespace obj::version_clock_test
