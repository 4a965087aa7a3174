// SPDX-License-Identifier: Apache-2.0
// A lost port is closed and tried again by jobs, in that order.
#include "fabric/verbs/reopening.hh"

#include <gtest/gtest.h>

#include <atomic>

#include "tests/base/shared_workers.hh"

namespace obj::verbs {
namespace {

constexpr uint64_t kSecond = 1'000'000'000;

TEST(Reopening, waits_for_the_slow_end_of_the_lost_port_and_the_reactor_does_not) {
  std::atomic<bool> may_close = false;
  std::atomic<bool> has_closed = false;
  std::atomic<uint32_t> attempts = 0;
  const auto open = [&]() -> OpenedAdapter {
    EXPECT_TRUE(has_closed);
    attempts++;
    return std::unexpected("test");
  };
  Reopening reopening(shared_workers(), 1);
  reopening.on_lost(0, [&] {
    may_close.wait(false);
    has_closed = true;
  });
  uint64_t now_ns = 0;
  for (; now_ns < 60 * kSecond; now_ns += kSecond) reopening.step(now_ns, open);
  EXPECT_EQ(attempts, 0u);
  may_close = true;
  may_close.notify_all();
  const uint64_t until_ns = monotonic_ns() + 20 * kSecond;
  while (attempts == 0) {
    reopening.step(now_ns += kSecond, open);
    ASSERT_LT(monotonic_ns(), until_ns);
  }
}

}  // namespace
}  // namespace obj::verbs
