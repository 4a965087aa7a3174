// SPDX-License-Identifier: Apache-2.0
// Where a client expects objects, and which results of direct reads it accepts.
#include "client/direct/holder_hints.hh"

#include <gtest/gtest.h>

#include "client/direct/transfers.hh"
#include "tests/store/test_segment.hh"

namespace obj::client::holder_hints_test {

TEST(HolderHints, guess_while_three_of_the_last_four_ids_were_on_one_node) {
  HolderHints hints;
  const ObjectId unknown = numbered_id(99);
  hints.on_read(numbered_id(1), 5, 10);
  hints.on_read(numbered_id(2), 7, 10);
  hints.on_hit(7);
  EXPECT_EQ(hints.holder_of(unknown), 0U);
  hints.on_hit(7);
  EXPECT_EQ(hints.holder_of(unknown), 7U);
  EXPECT_EQ(hints.holder_of(numbered_id(1)), 5U);
  hints.on_miss(numbered_id(1));
  EXPECT_EQ(hints.holder_of(numbered_id(1)), 0U);
}

TEST(HolderHints, refuse_the_put_before_a_replace_also_when_its_hint_is_displaced) {
  HolderHints hints;
  const ObjectId id = numbered_id(1);
  hints.on_looked_up(id, 5, 100);
  EXPECT_FALSE(hints.accepts(id, 99));
  for (uint64_t other = 2; hints.holder_of(id) != 0; other++) {
    hints.on_looked_up(numbered_id(other), 6, 0);
  }
  EXPECT_FALSE(hints.accepts(id, 99));
  EXPECT_TRUE(hints.accepts(id, 100));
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
