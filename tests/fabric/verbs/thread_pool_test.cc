// SPDX-License-Identifier: Apache-2.0
// Calls that end when the test says so, in place of a card or a kernel that takes its time.
#include "fabric/verbs/thread_pool.hh"

#include <gtest/gtest.h>

#include <atomic>
#include <latch>

namespace obj::verbs::thread_pool_test {

TEST(ThreadPool, runs_as_many_calls_at_once_as_it_may_and_the_rest_afterwards) {
  std::latch begun(3);
  std::latch may_end(1);
  std::atomic<int> calls = 0;
  ThreadPool pool(3);
  for (int i = 0; i < 10; i++) {
    ASSERT_TRUE(pool.run([&] {
      if (++calls <= 3) begun.count_down();
      may_end.wait();
    }));
  }
  begun.wait();
  EXPECT_EQ(calls, 3);
  may_end.count_down();
  pool.wait();
  EXPECT_EQ(calls, 10);
}

TEST(ThreadPool, waits_for_a_call_that_the_end_of_another_adds) {
  std::atomic<bool> has_run = false;
  ThreadPool pool(1);
  std::shared_ptr<void> held(nullptr,
                             [&](void*) { EXPECT_TRUE(pool.run([&] { has_run = true; })); });
  ASSERT_TRUE(pool.run([held = std::move(held)] {}));
  pool.wait();
  EXPECT_TRUE(has_run);
}

}  // namespace obj::verbs::thread_pool_test
