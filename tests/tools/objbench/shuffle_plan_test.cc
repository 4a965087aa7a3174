// SPDX-License-Identifier: Apache-2.0
// Goal: reducers ask for exactly what mappers put, in calls that fit, and see any wrong byte.
#include "tools/objbench/load/shuffle_plan.hh"

#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <span>
#include <tuple>
#include <vector>

namespace objbench::shuffle_plan_test {
namespace {

TEST(ShufflePlan, reducers_get_each_partition_once_in_calls_that_fit) {
  const ShuffleSpec spec{.nodes = 2, .clients = 2, .memory_bytes = 8 << 20, .ratio = 10};
  std::set<std::tuple<uint32_t, uint32_t, uint64_t, uint64_t>> waiting;
  std::set<uint64_t> sizes;
  uint64_t total_bytes = 0;
  for (uint32_t mapper = 0; mapper < spec.workers(); mapper++) {
    for (const Partition& each : partitions_of_mapper(spec, mapper)) {
      ASSERT_TRUE(waiting.emplace(each.mapper, each.reducer, each.number, each.size_bytes).second);
      total_bytes += each.size_bytes;
      sizes.insert(each.size_bytes);
    }
  }
  EXPECT_EQ(total_bytes, 160u << 20);
  EXPECT_LT(*sizes.begin(), 64u);
  EXPECT_GT(*sizes.rbegin(), 1u << 20);
  for (uint32_t reducer = 0; reducer < spec.workers(); reducer++) {
    for (const auto& call : calls_of_reducer(spec, reducer)) {
      uint64_t bytes = 0;
      for (const Partition& each : call) {
        ASSERT_EQ(waiting.erase({each.mapper, reducer, each.number, each.size_bytes}), 1u);
        bytes += each.size_bytes;
      }
      EXPECT_LE(bytes, spec.call_bytes_max());
    }
  }
  EXPECT_TRUE(waiting.empty());
}

TEST(ShufflePlan, finds_a_wrong_byte_anywhere) {
  const Partition partition{.mapper = 1, .reducer = 2, .number = 3, .size_bytes = 29};
  std::vector<std::byte> data(29);
  fill_partition(partition, data);
  EXPECT_EQ(first_wrong_byte(partition, data), std::nullopt);
  for (size_t offset = 0; offset < data.size(); offset++) {
    data[offset] ^= std::byte{0x10};
    EXPECT_EQ(first_wrong_byte(partition, data), offset);
    data[offset] ^= std::byte{0x10};
  }
  EXPECT_EQ(first_wrong_byte(partition, std::span(data).first(24)), 24u);
  EXPECT_NE(first_wrong_byte({.mapper = 2, .reducer = 1, .number = 3, .size_bytes = 29}, data),
            std::nullopt);
}

}  // namespace
}  // namespace objbench::shuffle_plan_test
