// SPDX-License-Identifier: Apache-2.0
// tests/base/open_requests_test.cc -- when requests are due, and which answers still find theirs.
#include "base/open_requests.hh"

#include <gtest/gtest.h>

#include <string>

namespace obj::open_requests_test {
namespace {

// Takes the requests that are due. A late one is followed by "!".
std::string take_due(OpenRequests<char>& table, uint64_t now_ns) {
  std::string taken;
  while (const auto due = table.first_due(now_ns)) {
    taken += table.take(due->tag);
    if (due->is_late) taken += '!';
  }
  return taken;
}

TEST(OpenRequests, a_request_is_due_at_its_time_and_at_its_deadline_at_the_latest) {
  OpenRequests<char> table;
  table.add('a', 30);
  table.add('b', 50, 10);
  table.set_due(table.add('c', 20, 5), 99);
  EXPECT_EQ(table.next_due_ns(), 10u);
  EXPECT_EQ(take_due(table, 9), "");
  EXPECT_EQ(take_due(table, 20), "bc!");
  EXPECT_EQ(take_due(table, 30), "a!");
  EXPECT_EQ(table.next_due_ns(), kForeverNs);
}

TEST(OpenRequests, a_new_connection_resends_only_what_waits_for_an_answer) {
  OpenRequests<char> table;
  table.add('a', 50);
  table.add('b', 50, 10);
  table.add('c', 40);
  table.resend_all();
  EXPECT_EQ(take_due(table, 1), "ac");
}

TEST(OpenRequests, an_answer_to_an_earlier_send_finds_nothing) {
  OpenRequests<char> table;
  const uint64_t first = table.add('a', 50, 10);
  const uint64_t second = table.retag(first);
  EXPECT_EQ(table.find(first), nullptr);
  EXPECT_EQ(table.next_due_ns(), 50u);
  EXPECT_EQ(table.take(second), 'a');
  table.add('b', 50);
  EXPECT_EQ(table.find(second), nullptr);
}

}  // namespace
}  // namespace obj::open_requests_test
