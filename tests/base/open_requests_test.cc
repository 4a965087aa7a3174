// SPDX-License-Identifier: Apache-2.0
// tests/base/open_requests_test.cc -- when requests are due, and which answers still find theirs.
#include "base/loop/open_requests.hh"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace obj::open_requests_test {
namespace {

class OpenRequestsTest : public ::testing::Test {
 protected:
  // Takes the requests that are due. A late one is followed by "!".
  std::string take_due(uint64_t now_ns) {
    timers.run(now_ns);
    return std::exchange(taken, {});
  }

  TimerQueue timers;
  std::string taken;
  OpenRequests<char> table{timers, [this](uint64_t tag, bool is_late) {
                             taken += table.take(tag);
                             if (is_late) taken += '!';
                           }};
};

TEST_F(OpenRequestsTest, a_request_is_due_at_its_time_and_at_its_deadline_at_the_latest) {
  table.add('a', 30);
  table.add('b', 50, 10);
  table.set_due(table.add('c', 20, 5), 99);
  EXPECT_EQ(take_due(9), "");
  EXPECT_EQ(timers.next_ns(), 10u);
  EXPECT_EQ(take_due(20), "bc!");
  EXPECT_EQ(take_due(30), "a!");
  EXPECT_EQ(timers.next_ns(), kForeverNs);
}

TEST_F(OpenRequestsTest, a_new_connection_resends_only_what_waits_for_an_answer) {
  table.add('a', 50);
  table.add('b', 50, 10);
  table.add('c', 40);
  table.resend_all();
  EXPECT_EQ(take_due(1), "ac");
}

TEST_F(OpenRequestsTest, an_answer_to_an_earlier_send_finds_nothing) {
  const uint64_t first = table.add('a', 50, 10);
  const uint64_t second = table.retag(first);
  EXPECT_EQ(table.find(first), nullptr);
  EXPECT_EQ(table.first_from(first), second);
  EXPECT_EQ(take_due(10), "");
  EXPECT_EQ(timers.next_ns(), 50u);
  EXPECT_EQ(table.take(second), 'a');
  table.add('b', 50);
  EXPECT_EQ(table.find(second), nullptr);
}

TEST_F(OpenRequestsTest, many_requests_that_are_due_together_take_several_runs) {
  constexpr size_t kDueMax = OpenRequests<char>::kDueMax;
  for (size_t i = 0; i <= kDueMax; i++) table.add('a', 50, 10);
  EXPECT_EQ(take_due(10).size(), kDueMax);
  EXPECT_LE(timers.next_ns(), 10u);
  EXPECT_EQ(take_due(10), "a");
}

}  // namespace
}  // namespace obj::open_requests_test
