// SPDX-License-Identifier: Apache-2.0
// tests/directory/send_timer_test.cc -- when a batch of reports is due.
#include "directory/client/send_timer.hh"

#include <gtest/gtest.h>

namespace obj::directory::send_timer_test {
namespace {

constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kStartNs = 1000 * kMs;

ObjectShape shape_of(uint64_t data_bytes) {
  ObjectShape shape{};
  shape.data_bytes = data_bytes;
  return shape;
}

void add_small_gets(SendTimer& timer, uint32_t count, uint64_t now_ns) {
  for (uint32_t i = 0; i < count; i++) timer.add_get(shape_of(64 << 10), now_ns);
}

TEST(SendTimer, a_large_get_waits_one_millisecond) {
  SendTimer timer;
  timer.add_get(shape_of((64 << 10) + 1), kStartNs);
  EXPECT_EQ(timer.due_ns(), kStartNs + kMs);
}

TEST(SendTimer, small_gets_wait_for_a_pause_and_no_longer_than_their_limit) {
  SendTimer timer;
  add_small_gets(timer, 1, kStartNs);
  EXPECT_EQ(timer.due_ns(), kStartNs + 5 * kMs);
  for (uint64_t ms = 4; ms <= 48; ms += 4) add_small_gets(timer, 1, kStartNs + ms * kMs);
  EXPECT_EQ(timer.due_ns(), kStartNs + 50 * kMs);
}

TEST(SendTimer, a_stream_waits_longer_and_its_limit_counts_from_its_first_get) {
  SendTimer timer;
  add_small_gets(timer, kStreamGets - 1, kStartNs);
  EXPECT_EQ(timer.due_ns(), kStartNs + 5 * kMs);
  add_small_gets(timer, 1, kStartNs + kMs);
  EXPECT_EQ(timer.due_ns(), kStartNs + 51 * kMs);
  for (uint64_t ms = 40; ms <= 480; ms += 40) add_small_gets(timer, 1, kStartNs + ms * kMs);
  EXPECT_EQ(timer.due_ns(), kStartNs + 500 * kMs);

  timer.reset();
  add_small_gets(timer, 1, kStartNs + 500 * kMs);
  EXPECT_EQ(timer.due_ns(), kStartNs + 505 * kMs);
}

TEST(SendTimer, a_stream_does_not_delay_an_urgent_item) {
  for (const uint32_t before : {0U, 1U, kStreamGets}) {
    SendTimer timer;
    add_small_gets(timer, before, kStartNs);
    timer.add(kShortDelay, kStartNs);
    add_small_gets(timer, kStreamGets, kStartNs + kMs / 2);
    EXPECT_EQ(timer.due_ns(), kStartNs + kMs) << before;
  }
}

TEST(SendTimer, an_expired_batch_stays_due) {
  SendTimer timer;
  add_small_gets(timer, 1, kStartNs);
  timer.expire();
  add_small_gets(timer, kStreamGets, kStartNs);
  EXPECT_EQ(timer.due_ns(), 0U);
}

}  // namespace
}  // namespace obj::directory::send_timer_test
