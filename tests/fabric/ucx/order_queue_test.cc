// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/read_answerer.hh"

#include <gtest/gtest.h>

namespace obj::ucx {
namespace {

OrderRecord order(uint32_t number) {
  OrderRecord record{};
  record.number = number;
  return record;
}

TEST(OrderQueue, orders_leave_in_their_order_without_those_that_were_called_off) {
  OrderQueue queue;
  for (const uint32_t number : {9u, 2u, 7u, 5u}) EXPECT_TRUE(queue.push(order(number)));
  EXPECT_TRUE(queue.remove(2));
  EXPECT_FALSE(queue.remove(2));
  EXPECT_EQ(queue.size(), 3u);
  for (const uint32_t number : {9u, 7u, 5u}) EXPECT_EQ(queue.pop().number, number);
  EXPECT_TRUE(queue.empty());
}

TEST(OrderQueue, a_number_can_wait_once_at_a_time) {
  OrderQueue queue;
  EXPECT_TRUE(queue.push(order(1)));
  EXPECT_FALSE(queue.push(order(1)));
  queue.pop();
  EXPECT_TRUE(queue.push(order(1)));
}

// Were the queue searched, this would take a minute, and the test its time limit.
TEST(OrderQueue, calling_off_what_does_not_wait_costs_next_to_nothing) {
  OrderQueue queue;
  constexpr uint32_t kWaiting = 65'536;
  for (uint32_t number = 0; number < kWaiting; number++) queue.push(order(number));
  for (uint32_t i = 0; i < 2'000'000; i++) EXPECT_FALSE(queue.remove(kWaiting + i));
  EXPECT_EQ(queue.size(), kWaiting);
}

}  // namespace
}  // namespace obj::ucx
