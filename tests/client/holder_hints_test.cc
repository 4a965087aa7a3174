// SPDX-License-Identifier: Apache-2.0
// Where a client expects objects, and which results of direct reads it accepts.
#include "client/direct/holder_hints.hh"

#include <gtest/gtest.h>

#include <memory>

#include "client/direct/transfers.hh"
#include "tests/store/test_segment.hh"

namespace obj::client::holder_hints_test {

TEST(HolderHints, guess_while_three_of_the_last_four_ids_were_on_one_node) {
  HolderHints hints;
  for (const uint32_t node : {5U, 7U, 7U}) hints.on_read(node);
  EXPECT_EQ(hints.guess(), 0U);
  hints.on_read(7);
  EXPECT_EQ(hints.guess(), 7U);
  hints.on_read(0);
  EXPECT_EQ(hints.guess(), 0U);
}

TEST(Pace, ends_a_read_that_trickles_and_keeps_half_of_a_short_timeout) {
  constexpr uint64_t kMs = 1'000'000;
  Pace limits(0, 10'000 * kMs, 0);
  limits.on_received(1 << 20);
  EXPECT_GT(limits.wait_ns(200 * kMs), 0U);
  limits.on_received(1000);
  EXPECT_GT(limits.wait_ns(399 * kMs), 0U);
  EXPECT_EQ(limits.wait_ns(400 * kMs), 0U);
  EXPECT_EQ(Pace(0, 20 * kMs, 0).wait_ns(kMs), 9 * kMs);
}

}  // namespace obj::client::holder_hints_test
