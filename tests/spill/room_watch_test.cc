// SPDX-License-Identifier: Apache-2.0
// A file system that does not answer keeps nobody waiting: its answers are a test's.
#include "spill/io/room_watch.hh"

#include <gtest/gtest.h>

#include <chrono>
#include <latch>
#include <thread>

#include "base/clock.hh"

namespace obj {
namespace {

// Answers 1, 2, ... bytes; the second answer comes when `is_back` is counted down.
struct Server {
  std::latch is_asked{1};
  std::latch is_back{1};
  uint64_t answers = 0;

  DiskRoom answer() {
    if (++answers == 2) {
      is_asked.count_down();
      is_back.wait();
    }
    return {.total_bytes = 100, .available_bytes = answers};
  }
};

TEST(RoomWatch, tells_the_last_answer_while_the_next_does_not_come) {
  const auto server = std::make_shared<Server>();
  RoomWatch watch([server] { return server->answer(); });
  EXPECT_EQ(watch.last()->available_bytes, 1U);
  server->is_asked.wait();
  EXPECT_EQ(watch.last()->available_bytes, 1U);
  server->is_back.count_down();
  const uint64_t deadline_ns = monotonic_ns() + 60'000'000'000;
  while (watch.last()->available_bytes < 2 && monotonic_ns() < deadline_ns) {
    std::this_thread::yield();
  }
  EXPECT_GE(watch.last()->available_bytes, 2U);
}

TEST(RoomWatch, ends_while_an_answer_does_not_come) {
  const auto server = std::make_shared<Server>();
  {
    RoomWatch watch([server] { return server->answer(); });
    EXPECT_TRUE(watch.last().has_value());
    server->is_asked.wait();
  }
  server->is_back.count_down();
}

}  // namespace
}  // namespace obj
