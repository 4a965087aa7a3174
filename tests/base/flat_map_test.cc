// SPDX-License-Identifier: Apache-2.0
// What is ours of FlatMap: the hash of numbers, and extract().
#include "base/containers/flat_map.hh"

#include <gtest/gtest.h>

#include <memory>
#include <set>

namespace obj {
namespace {

TEST(FlatMap, spreads_numbers_that_differ_in_their_high_half_alone) {
  std::set<size_t> buckets;
  for (uint64_t high = 0; high < 1024; high++) buckets.insert(NumberHash{}(high << 32) % 2048);
  EXPECT_GT(buckets.size(), 700u);  // by chance 806
}

TEST(FlatMap, gives_each_value_once_while_its_neighbours_move) {
  FlatMap<uint64_t, std::unique_ptr<uint64_t>> map;
  for (uint64_t key = 0; key < 1000; key++) map[key] = std::make_unique<uint64_t>(key);
  for (uint64_t key = 0; key < 1000; key++) {
    EXPECT_EQ(*extract(map, key).value(), key);
    EXPECT_FALSE(extract(map, key).has_value());
  }
  EXPECT_TRUE(map.empty());
}

}  // namespace
}  // namespace obj
