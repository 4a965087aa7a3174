// SPDX-License-Identifier: Apache-2.0
// Goal: the arithmetic of the pull metrics at its edges. tests/tools/get_metrics_test.py checks the
// same metrics on real daemons.
#include "node/get/pull_metrics.hh"

#include <gtest/gtest.h>

namespace obj::pull_metrics_test {

constexpr uint64_t kSecondNs = 1'000'000'000;

TEST(DurationHistogram, bounds_are_inclusive_and_longer_durations_still_count) {
  DurationHistogram histogram;
  histogram.add(5, 4);
  histogram.add(0, 10'000);
  histogram.add(0, 10'001);
  histogram.add(0, 31 * kSecondNs);
  EXPECT_EQ(histogram.cumulative()[0], 2U);
  EXPECT_EQ(histogram.cumulative()[1], 3U);
  EXPECT_EQ(histogram.cumulative().back(), 3U);
  EXPECT_EQ(histogram.count(), 4U);
  EXPECT_NEAR(histogram.sum_s(), 31.00002, 1e-6);
}

TEST(PullTimeline, repeated_locations_do_not_move_the_end_of_a_phase) {
  PullTimeline timeline{.requested_ns = 10 * kSecondNs, .first_read_ns = 16 * kSecondNs};
  timeline.on_located(false, 11 * kSecondNs);
  timeline.on_located(false, 12 * kSecondNs);
  timeline.on_located(true, 13 * kSecondNs);
  timeline.on_located(true, 14 * kSecondNs);
  PullLatency latency;
  latency.add(timeline, 20 * kSecondNs);
  EXPECT_DOUBLE_EQ(latency.lookup.sum_s(), 1);
  EXPECT_DOUBLE_EQ(latency.queue.sum_s(), 5);
  EXPECT_DOUBLE_EQ(latency.transfer.sum_s(), 4);
  EXPECT_EQ(latency.restore.count(), 0U);
}

TEST(PullTimeline, a_transfer_out_of_storage_counts_as_a_restore) {
  PullTimeline timeline{.requested_ns = 10 * kSecondNs, .first_read_ns = 16 * kSecondNs};
  timeline.on_located(false, 11 * kSecondNs);
  timeline.on_located(true, 17 * kSecondNs);
  PullLatency latency;
  latency.add(timeline, 20 * kSecondNs);
  EXPECT_DOUBLE_EQ(latency.queue.sum_s(), 5);
  EXPECT_DOUBLE_EQ(latency.restore.sum_s(), 4);
  EXPECT_DOUBLE_EQ(latency.transfer.sum_s(), 0);
}

TEST(ReceivedBytes, holders_beyond_the_limit_share_one_entry) {
  ReceivedBytes received;
  for (uint32_t holder = 1; holder <= ReceivedBytes::kHoldersMax + 5; holder++) {
    received.add(ReadVia::kVerbs, holder, 10);
  }
  received.add(ReadVia::kVerbs, 1, 7);
  const ReceivedBytes::ByHolder& holders = received.by_holder(ReadVia::kVerbs);
  EXPECT_EQ(holders.size(), ReceivedBytes::kHoldersMax + 1);
  EXPECT_EQ(holders.at(1), 17U);
  EXPECT_EQ(holders.at(ReceivedBytes::kOtherHolders), 50U);
  EXPECT_TRUE(received.by_holder(ReadVia::kUcx).empty());
}

}  // namespace obj::pull_metrics_test
