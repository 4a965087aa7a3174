// SPDX-License-Identifier: Apache-2.0
// tests/node/request_table_test.cc -- values of requests, by session and tag.
#include "node/base/request_table.hh"

#include <gtest/gtest.h>

#include <vector>

namespace obj {
namespace {

TEST(RequestTable, keeps_the_same_tag_of_two_sessions_apart) {
  RequestTable<int> table;
  table.of(1).add(5, 15);
  table.of(2).add(5, 25);
  table.erase(1, 5);
  EXPECT_EQ(table.find(1, 5), nullptr);
  EXPECT_EQ(table.size(1), 0u);
  EXPECT_EQ(*table.find(2, 5), 25);
  EXPECT_EQ(table.size(2), 1u);
}

// The tag that a client cancels is not checked by its session.
TEST(RequestTable, finds_nothing_under_any_other_tag) {
  RequestTable<int> table;
  table.of(1).add(5, 15);
  for (const uint32_t tag : {0u, 4u, 6u, UINT32_MAX}) EXPECT_EQ(table.find(1, tag), nullptr);
  EXPECT_EQ(table.find(2, 5), nullptr);
}

TEST(RequestTable, gives_what_is_left_of_a_session_once) {
  RequestTable<int> table;
  for (const int tag : {900, 3, 70}) table.of(1).add(static_cast<uint32_t>(tag), tag);
  table.erase(1, 70);
  EXPECT_EQ(table.take_session(1), (std::vector{3, 900}));
  EXPECT_EQ(table.size(1), 0u);
  EXPECT_TRUE(table.take_session(1).empty());
}

}  // namespace
}  // namespace obj
