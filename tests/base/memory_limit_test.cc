// SPDX-License-Identifier: Apache-2.0
// Headroom against a model of a table, whose allocator keeps what is freed.
#include "base/memory_limit.hh"

#include <gtest/gtest.h>

#include <cstdint>
#include <deque>

#include "tests/base/fake_gauge.hh"

namespace obj::memory_limit_test {
namespace {

constexpr uint64_t kMiB = 1 << 20;

class HeadroomTest : public testing::Test {
 protected:
  HeadroomTest() {
    gauge_.live_bytes = [this] { return live_bytes_; };
  }
  Pressure pressure() {
    now_ns_ += 1000;
    if (headroom_.is_due(sizes_.size(), now_ns_)) headroom_.measure(sizes_.size(), now_ns_);
    return headroom_.pressure(sizes_.size());
  }
  void add(uint64_t bytes) {
    sizes_.push_back(bytes);
    live_bytes_ += bytes;
    (void)gauge_.private_bytes();
  }
  void drop() {
    live_bytes_ -= sizes_.front();
    sizes_.pop_front();
  }
  void cache(uint64_t count, uint64_t bytes) {
    for (; count > 0; count--) {
      while (pressure() != Pressure::kNone && !sizes_.empty()) drop();
      add(bytes);
    }
  }

  FakeGauge gauge_;
  MemoryLimit limit_{gauge_, 164 * kMiB, 100 * kMiB};
  Headroom headroom_{&limit_};
  std::deque<uint64_t> sizes_;
  uint64_t live_bytes_ = 0;
  uint64_t now_ns_ = 0;
};

TEST_F(HeadroomTest, a_cache_keeps_what_fits_below_the_mark) {
  cache(500'000, 400);
  EXPECT_LT(limit_.used_bytes(), limit_.mark_bytes() + kMiB);
  EXPECT_GT(live_bytes_, 46 * kMiB);
}

TEST_F(HeadroomTest, larger_objects_take_the_place_of_small_ones_within_the_limit) {
  cache(400'000, 200);
  cache(200'000, 2000);
  EXPECT_LT(limit_.used_bytes(), limit_.ceiling_bytes());
  EXPECT_GT(live_bytes_, 40 * kMiB);
}

TEST_F(HeadroomTest, a_full_table_takes_objects_again_although_the_gauge_stays) {
  while (pressure() != Pressure::kFull) add(400);
  EXPECT_LT(limit_.used_bytes(), limit_.ceiling_bytes());
  EXPECT_FALSE(headroom_.is_at_ceiling());
  now_ns_ += 10'000'000;
  EXPECT_EQ(pressure(), Pressure::kFull);
  drop();
  live_bytes_ += kMiB;
  now_ns_ += 10'000'000;
  EXPECT_EQ(pressure(), Pressure::kHigh);
}

TEST_F(HeadroomTest, other_memory_and_the_reserve_count_until_they_are_given_back) {
  cache(10'000, 400);
  limit_.set_reserved(30 * kMiB);
  live_bytes_ += 30 * kMiB;
  now_ns_ += 1'000'000'000;
  EXPECT_EQ(pressure(), Pressure::kFull);
  EXPECT_TRUE(headroom_.is_at_ceiling());
  live_bytes_ -= 30 * kMiB;
  gauge_.can_trim = true;
  now_ns_ += 10'000'000;
  EXPECT_EQ(pressure(), Pressure::kFull) << "it trims once a second";
  now_ns_ += 1'000'000'000;
  EXPECT_EQ(pressure(), Pressure::kNone);
  EXPECT_EQ(gauge_.trims, 2U);
}

}  // namespace
}  // namespace obj::memory_limit_test
