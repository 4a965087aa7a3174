// SPDX-License-Identifier: Apache-2.0
// Goal: what clients name ahead of time comes in its order, and no client waits for another's
// epoch.
#include "node/get/prefetcher.hh"

#include <gtest/gtest.h>

#include "tests/store/test_segment.hh"

namespace obj {
namespace {

void add(PrefetchQueue& queue, SessionId session, uint64_t first, uint64_t count,
         uint64_t deadline_ns = 1) {
  for (uint64_t i = 0; i < count; i++) {
    ASSERT_TRUE(queue.add(session, numbered_id(first + i), deadline_ns));
  }
  queue.end_call(session);
}

TEST(PrefetchQueue, gives_the_ids_of_one_call_in_their_order_and_then_the_next) {
  PrefetchQueue queue;
  add(queue, 7, 0, 5, 100);
  add(queue, 7, 10, 1, 200);
  EXPECT_EQ(queue.take(3).ids, (std::vector{numbered_id(0), numbered_id(1), numbered_id(2)}));
  const PrefetchQueue::Slice rest = queue.take(3);
  EXPECT_EQ(rest.ids, (std::vector{numbered_id(3), numbered_id(4)}));
  EXPECT_EQ(rest.deadline_ns, 100u);
  EXPECT_EQ(queue.take(3).deadline_ns, 200u);
  EXPECT_TRUE(queue.is_empty());
}

TEST(PrefetchQueue, sessions_have_turns) {
  PrefetchQueue queue;
  add(queue, 1, 0, 4);
  add(queue, 2, 10, 4);
  EXPECT_EQ(queue.take(2).ids.front(), numbered_id(0));
  EXPECT_EQ(queue.take(2).ids.front(), numbered_id(10));
  EXPECT_EQ(queue.take(2).ids.front(), numbered_id(2));
  EXPECT_EQ(queue.take(2).ids.front(), numbered_id(12));
}

TEST(PrefetchQueue, refuses_what_is_too_much_and_forgets_what_is_for_nobody) {
  PrefetchQueue queue;
  add(queue, 1, 0, PrefetchQueue::kIdsMax - 1);
  add(queue, 2, 0, 1);
  EXPECT_FALSE(queue.add(2, numbered_id(1), 1));
  queue.end_session(1);
  EXPECT_FALSE(queue.add(2, numbered_id(1), 1)) << "somebody may read them still";
  queue.forget_ended();
  EXPECT_TRUE(queue.add(2, numbered_id(1), 1));
  EXPECT_EQ(queue.take(10).ids.size(), 1u);
  EXPECT_EQ(queue.take(10).ids.size(), 1u);
  EXPECT_TRUE(queue.is_empty());
}

}  // namespace
}  // namespace obj
