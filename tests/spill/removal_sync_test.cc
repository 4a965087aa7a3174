// SPDX-License-Identifier: Apache-2.0
// A record whose removal was synced does not return after a power loss.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/spill/fake_tier.hh"

namespace obj::removal_sync_test {
namespace {

// False: it did not end within `turns_max` milliseconds.
bool sync(FakeTier& tier, int turns_max = 90) {
  tier->sync_removals();
  for (int turns = 0; turns < turns_max && !tier->are_removals_synced(); turns++) {
    tier.step();
    tier.disk().progress(1);
  }
  return tier->are_removals_synced();
}

std::set<uint64_t> survivors(FakeTier& tier, FakeStorage& storage,
                             const LocalSpillOptions& options) {
  tier.disk().lose_power();
  tier.kill();
  FakeTier next(storage, options);
  std::set<uint64_t> numbers;
  for (const FoundRecord& each : next->take_found()) numbers.insert(number_of(each.copy.id));
  return numbers;
}

TEST(DiskRemovalSync, needs_no_commit_when_nothing_was_removed) {
  FakeStorage storage;
  FakeTier tier(storage);
  ASSERT_TRUE(tier.write(1, 1000).has_value());
  EXPECT_TRUE(sync(tier, 0));
}

TEST(DiskRemovalSync, covers_both_copies_without_the_batching_delay) {
  FakeStorage storage;
  LocalSpillOptions options = FakeTier::options({"/a", "/b"});
  options.writer.copies = 2;
  FakeTier tier(storage, options);
  const SpillPlace place = *tier.write(1, 1000);
  ASSERT_TRUE(tier.write(2, 1000).has_value());
  tier->remove(place);
  EXPECT_FALSE(sync(tier, 0));
  EXPECT_EQ(tier->due_ns(), 0U);
  EXPECT_TRUE(sync(tier));
  EXPECT_EQ(survivors(tier, storage, options), std::set<uint64_t>{2});
}

TEST(DiskRemovalSync, does_not_end_while_the_disk_fails) {
  FakeStorage storage;
  FakeTier tier(storage);
  tier->remove(*tier.write(1, 1000));
  tier.disk().fault = [](const DiskOrder& order, const std::string&) {
    return FakeDisk::Fate{order.kind == DiskOrder::Kind::kSync ? EIO : 0, {}};
  };
  EXPECT_FALSE(sync(tier, 2000));
  tier.disk().fault = nullptr;
  EXPECT_TRUE(sync(tier, 10'000));
  EXPECT_TRUE(survivors(tier, storage, FakeTier::options({"/spill"})).empty());
}

auto bad_first_page(DiskOrder::Kind kind) {
  return [kind](const DiskOrder& order, const std::string&) {
    const bool is_hit = order.kind == kind && order.offset <= kSpillBlock &&
                        kSpillBlock < order.offset + order.size_bytes;
    return FakeDisk::Fate{is_hit ? EIO : 0, {}};
  };
}

TEST(DiskRemovalSync, tells_that_a_record_on_an_unwritable_page_may_return) {
  FakeStorage storage;
  FakeTier tier(storage);
  const SpillPlace place = *tier.write(1, 1000);
  EXPECT_FALSE(tier->may_removed_return());
  tier.disk().fault = bad_first_page(DiskOrder::Kind::kWrite);
  tier->remove(place);
  ASSERT_TRUE(sync(tier, 10'000));
  EXPECT_TRUE(tier->may_removed_return());
  EXPECT_EQ(survivors(tier, storage, FakeTier::options({"/spill"})), std::set<uint64_t>{1});
}

TEST(DiskRemovalSync, tells_that_the_records_on_an_unreadable_page_may_return) {
  FakeStorage storage;
  ASSERT_TRUE(FakeTier(storage).write(1, 1000).has_value());
  FakeTier tier(storage, FakeTier::options({"/spill"}), bad_first_page(DiskOrder::Kind::kRead));
  EXPECT_TRUE(tier->take_found().empty());
  EXPECT_TRUE(tier->may_removed_return());
  EXPECT_FALSE(tier->are_all_open());
  EXPECT_EQ(survivors(tier, storage, FakeTier::options({"/spill"})), std::set<uint64_t>{1});
}

TEST(DiskRemovalSync, a_directory_is_not_open_while_a_segment_is_skipped) {
  FakeStorage storage;
  ASSERT_TRUE(FakeTier(storage).write(1, 1000).has_value());
  {
    FakeTier tier(storage, FakeTier::options({"/spill"}),
                  [](const DiskOrder& order, const std::string&) {
                    return FakeDisk::Fate{order.kind == DiskOrder::Kind::kRead ? EIO : 0, {}};
                  });
    ASSERT_EQ(tier->findings().damaged_segments, 1U);
    EXPECT_FALSE(tier->are_all_open());
    EXPECT_TRUE(tier->status().directories[0].failure.starts_with("unreadable segments: 1;"));
    EXPECT_TRUE(tier.write(2, 1000).has_value());
  }
  FakeTier tier(storage);
  EXPECT_TRUE(tier->are_all_open());
  EXPECT_EQ(tier->take_found().size(), 2U);
}

// The removal comes at each moment of the cleaner's first move.
TEST(DiskRemovalSync, covers_a_record_that_the_cleaner_is_moving) {
  uint64_t moves = 0;
  for (int delay = 0; delay < 12; delay++) {
    FakeStorage storage;
    FakeTier tier(storage);
    std::vector<WriteOrder> orders;
    orders.reserve(300);
    for (uint64_t i = 0; i < 300; i++) orders.push_back(tier.probe().write_order(i, 1000));
    tier->write(orders);
    tier.run();
    const auto place_of = [&](uint64_t i) { return **tier.probe().written(orders[i].cookie); };
    for (uint64_t i = 0; i < 300; i++) {
      if (i % 4 != 0) tier->remove(place_of(i));
    }
    bool is_reading = false;
    tier.disk().fault = [&](const DiskOrder& order, const std::string&) {
      is_reading |= order.kind == DiskOrder::Kind::kRead;
      return FakeDisk::Fate{};
    };
    for (int turns = 0, left = delay; !is_reading || left-- > 0; turns++) {
      ASSERT_LT(turns, 1000);
      tier.step();
      tier.disk().progress(1);
    }
    tier->remove(place_of(4));
    ASSERT_TRUE(sync(tier));
    moves += tier.probe().moves;
    const auto left = survivors(tier, storage, FakeTier::options({"/spill"}));
    EXPECT_FALSE(left.contains(4)) << delay;
    EXPECT_EQ(left.size(), 74U) << delay;
  }
  EXPECT_GT(moves, 0U);
}

}  // namespace
}  // namespace obj::removal_sync_test
