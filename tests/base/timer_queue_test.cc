// SPDX-License-Identifier: Apache-2.0
// The order in which timers fire, against a plain list of deadlines.
#include "base/loop/timer_queue.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "tests/seed.hh"

namespace obj::timer_queue_test {

TEST(TimerQueue, fires_what_is_due_by_time_and_then_by_age) {
  constexpr size_t kTimers = 40;
  std::mt19937_64 random(test_seed());
  TimerQueue queue;
  std::vector<size_t> fired;
  std::deque<Timer> timers;
  for (size_t i = 0; i < kTimers; i++) {
    timers.emplace_back(queue, [&fired, i](uint64_t) { fired.push_back(i); });
  }
  std::vector<uint64_t> due(kTimers, kForeverNs);
  for (uint64_t now_ns = 0; now_ns < 20'000; now_ns += random() % 8) {
    for (int change = 0; change < 6; change++) {
      const size_t i = random() % kTimers;
      const uint64_t at_ns = random() % 5 == 0 ? kForeverNs : now_ns + random() % 50;
      if (random() % 3 == 0) {
        timers[i].fire_at(due[i] = at_ns);
        continue;
      }
      at_ns == kForeverNs ? timers[i].cancel() : timers[i].fire_by(at_ns);
      due[i] = at_ns == kForeverNs ? at_ns : std::min(due[i], at_ns);
    }
    ASSERT_EQ(queue.next_ns(), std::ranges::min(due));
    std::vector<size_t> expected;
    for (size_t i = 0; i < kTimers; i++) {
      if (due[i] <= now_ns) expected.push_back(i);
    }
    std::ranges::sort(expected, {}, [&](size_t i) { return std::pair(due[i], i); });
    for (const size_t i : expected) due[i] = kForeverNs;
    queue.run(now_ns);
    ASSERT_EQ(std::exchange(fired, {}), expected);
  }
}

TEST(TimerQueue, a_woken_timer_fires_in_the_same_run_but_only_once) {
  TimerQueue queue;
  std::vector<int> fired;
  std::optional<Timer> first;
  Timer second(queue, [&](uint64_t) {
    fired.push_back(2);
    first->wake();
  });
  first.emplace(queue, [&](uint64_t) {
    fired.push_back(1);
    second.wake();
  });
  first->wake();
  queue.run(5);
  EXPECT_THAT(fired, testing::ElementsAre(1, 2));
  EXPECT_EQ(queue.next_ns(), 0U);
  first.reset();
  EXPECT_EQ(queue.next_ns(), kForeverNs);
}

TEST(TimerQueue, a_watching_timer_fires_after_the_due_ones_and_keeps_no_loop_awake) {
  TimerQueue queue;
  std::vector<int> fired;
  Timer woken(queue, [&](uint64_t) { fired.push_back(3); });
  std::optional<Timer> watcher;
  watcher.emplace(queue, [&](uint64_t) {
    fired.push_back(2);
    woken.wake();
    watcher->watch();
  });
  Timer due(queue, [&](uint64_t) { fired.push_back(1); });
  watcher->watch();
  EXPECT_EQ(queue.next_ns(), kForeverNs);
  due.fire_by(5);
  queue.run(5);
  EXPECT_THAT(std::exchange(fired, {}), testing::ElementsAre(1, 2, 3));
  EXPECT_EQ(queue.next_ns(), kForeverNs);
  queue.run(6);
  EXPECT_THAT(std::exchange(fired, {}), testing::ElementsAre(2, 3));
  watcher.reset();
  queue.run(7);
  EXPECT_THAT(fired, testing::IsEmpty());
  EXPECT_EQ(queue.now_ns(), 7U);
}

}  // namespace obj::timer_queue_test
