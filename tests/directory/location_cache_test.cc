// SPDX-License-Identifier: Apache-2.0
// The cache of answers: bounded, most recently used kept, wrong copies taken out one by one.
#include "directory/client/location_cache.hh"

#include <gtest/gtest.h>

#include "tests/directory/test_directory.hh"

namespace obj::directory {
namespace {

constexpr uint64_t kNowNs = 1'000'000;

Located located(std::initializer_list<NodeId> nodes) {
  Located result{kShape, static_cast<uint32_t>(nodes.size()), {}};
  for (const NodeId node : nodes) result.copies.push_back({{node, 1}, copy_of(node, 1)});
  return result;
}

TEST(LocationCache, gives_back_the_last_answer) {
  LocationCache cache(10, 1);
  EXPECT_EQ(cache.find(id_of(1), kNowNs), nullptr);
  cache.put(id_of(1), located({1}), kNowNs);
  cache.put(id_of(1), located({2, 3}), kNowNs);
  ASSERT_NE(cache.find(id_of(1), kNowNs), nullptr);
  EXPECT_EQ(*cache.find(id_of(1), kNowNs), located({2, 3}));
  EXPECT_EQ(cache.size(), 1u);
}

TEST(LocationCache, the_least_recently_used_goes_first) {
  LocationCache cache(2, 1);
  cache.put(id_of(1), located({1}), kNowNs);
  cache.put(id_of(2), located({1}), kNowNs);
  cache.find(id_of(1), kNowNs);
  cache.put(id_of(3), located({1}), kNowNs);
  EXPECT_NE(cache.find(id_of(1), kNowNs), nullptr);
  EXPECT_EQ(cache.find(id_of(2), kNowNs), nullptr);
  EXPECT_NE(cache.find(id_of(3), kNowNs), nullptr);
}

TEST(LocationCache, invalid_copies_go_one_by_one_and_the_entry_with_the_last) {
  LocationCache cache(2, 1);
  cache.put(id_of(1), located({1, 2}), kNowNs);
  cache.invalidate(id_of(1), {1, 2});  // another incarnation
  cache.invalidate(id_of(2), {1, 1});
  EXPECT_EQ(cache.find(id_of(1), kNowNs)->copies.size(), 2u);
  cache.invalidate(id_of(1), {1, 1});
  ASSERT_EQ(cache.find(id_of(1), kNowNs)->copies.size(), 1u);
  EXPECT_EQ(cache.find(id_of(1), kNowNs)->copies[0].node.node, 2u);
  cache.invalidate(id_of(1), {2, 1});
  EXPECT_EQ(cache.find(id_of(1), kNowNs), nullptr);
  EXPECT_EQ(cache.size(), 0u);
}

// Nobody could tell by a generation that it is another object's by now.
TEST(LocationCache, records_in_storage_are_not_kept) {
  LocationCache cache(2, 1);
  Located both = located({1, 2});
  both.copies[0].copy.state = CopyState::kShared;
  cache.put(id_of(1), both, kNowNs);
  ASSERT_NE(cache.find(id_of(1), kNowNs), nullptr);
  EXPECT_EQ(cache.find(id_of(1), kNowNs)->copies.size(), 1u);
  both.copies[1].copy.state = CopyState::kSpilled;
  cache.put(id_of(1), both, kNowNs);
  EXPECT_EQ(cache.find(id_of(1), kNowNs), nullptr);
}

TEST(LocationCache, an_answer_is_forgotten_a_second_after_it_was_last_given) {
  LocationCache cache(2, 1);
  cache.put(id_of(1), located({1}), 0);
  cache.put(id_of(1), located({1}), kNowNs);
  EXPECT_NE(cache.find(id_of(1), kNowNs + LocationCache::kFreshNs - 1), nullptr);
  EXPECT_EQ(cache.find(id_of(1), kNowNs + LocationCache::kFreshNs), nullptr);
  EXPECT_EQ(cache.size(), 0u);
}

TEST(LocationCache, of_no_entries_keeps_nothing) {
  LocationCache cache(0, 1);
  cache.put(id_of(1), located({1}), kNowNs);
  EXPECT_EQ(cache.find(id_of(1), kNowNs), nullptr);
}

}  // namespace
}  // namespace obj::directory
