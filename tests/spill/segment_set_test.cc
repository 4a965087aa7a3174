// SPDX-License-Identifier: Apache-2.0
// Room is found wherever it is, the lowest first, without a look at each full segment before it.
#include "spill/segment_set.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace obj::segment_set_test {
namespace {

constexpr uint64_t kMiB = 1 << 20;
constexpr uint64_t kRecord = 8 * kMiB;

class SegmentSetTest : public testing::Test {
 protected:
  void add(uint64_t number, uint64_t bytes_a_record = SegmentSet::kSparseBytesARecord) {
    segments_.add(Segment(number, SegmentShape::with(64 * kMiB, bytes_a_record)));
  }
  // The segment that it is in; 0: there is no room.
  uint64_t reserve(uint64_t size_bytes, RecordLayout layout = RecordLayout::kInPlace) {
    const auto extent = segments_.reserve(layout, size_bytes, size_bytes, 1);
    if (!extent) return 0;
    taken_.push_back(*extent);
    return extent->segment;
  }
  uint64_t fill() {
    uint64_t count = 0;
    while (reserve(kRecord) != 0) count++;
    return count;
  }
  void free_one_in(uint64_t number) {
    const auto at = std::ranges::find(taken_, number, &SpillExtent::segment);
    ASSERT_NE(at, taken_.end());
    segments_.find(number)->finish(at->run, 1);
    taken_.erase(at);
  }

  SegmentSet segments_;
  std::vector<SpillExtent> taken_;
};

TEST_F(SegmentSetTest, takes_the_lowest_that_has_room) {
  for (const uint64_t number : {3u, 1u, 2u}) add(number);
  EXPECT_EQ(reserve(48 * kMiB), 1u);
  EXPECT_EQ(reserve(48 * kMiB), 2u);
  EXPECT_EQ(reserve(kRecord), 1u) << "a smaller one begins at the lowest";
}

TEST_F(SegmentSetTest, finds_the_only_room_below_the_last_place) {
  for (const uint64_t number : {1u, 2u, 3u}) add(number);
  ASSERT_GT(fill(), 0u);
  EXPECT_EQ(reserve(kRecord), 0u);
  free_one_in(3);
  EXPECT_EQ(reserve(kRecord), 3u);
  free_one_in(1);
  EXPECT_EQ(reserve(kRecord), 1u);
  EXPECT_EQ(reserve(kRecord), 0u);
}

TEST_F(SegmentSetTest, comes_back_to_lower_room_soon) {
  for (uint64_t number = 1; number <= 40; number++) add(number);
  while (reserve(kRecord) < 20) {
  }
  free_one_in(1);
  uint32_t tries = 1;
  while (reserve(kRecord) != 1) ASSERT_LE(++tries, SegmentSet::kReservesASearch + 1);
}

TEST_F(SegmentSetTest, prefers_what_is_meant_for_the_layout_also_when_it_is_new) {
  add(1, SegmentSet::kDenseBytesARecord);
  EXPECT_EQ(reserve(kRecord), 1u) << "rather than nowhere";
  add(2);
  EXPECT_EQ(reserve(kRecord), 2u);
  EXPECT_EQ(reserve(kRecord, RecordLayout::kPacked), 1u);
}

}  // namespace
}  // namespace obj::segment_set_test
