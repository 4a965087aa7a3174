// SPDX-License-Identifier: Apache-2.0
// Small records in a full directory. Those that stay when their neighbours are removed are moved
// together, their user hears of it, and what they held in vain is room for large records.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "spill/disk/segment_recovery.hh"
#include "tests/spill/fake_tier.hh"

namespace obj::cleaner_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kSmall = 1000;

// Directories of one segment each, and no room for another.
class FullTier {
 public:
  using Placed = std::pair<const uint64_t, SpillPlace>;  // by number

  explicit FullTier(const std::vector<std::string>& paths = {"/spill"}, uint32_t copies = 1)
      : tier_(storage_, options(paths, copies)) {
    tier_.probe().when_moved = [this](uint64_t number, const SpillPlace& from,
                                      const SpillPlace& to) {
      EXPECT_EQ(places.at(number), from);
      places.at(number) = to;
    };
  }

  FakeTier& operator*() { return tier_; }
  FakeTier* operator->() { return &tier_; }

  // True: the batch was written.
  bool write_batch(uint64_t payload_bytes = kSmall) {
    std::vector<WriteOrder> orders;
    for (int i = 0; i < 1000; i++) {
      orders.push_back(tier_.probe().write_order(next_number_++, payload_bytes));
    }
    tier_->write(orders);
    tier_.run();
    bool are_all_written = true;
    for (const WriteOrder& each : orders) {
      const auto& place = *tier_.probe().written(each.cookie);
      if (place) places.emplace(number_of(each.copy.id), *place);
      are_all_written &= place.has_value();
    }
    return are_all_written;
  }
  void remove_all_but_each(uint64_t nth) {
    remove_all_but([&](const auto& each) { return each.first % nth == 0; });
  }
  void remove_all_but(const std::function<bool(const Placed&)>& is_kept) {
    std::erase_if(places, [&](const Placed& each) {
      if (is_kept(each)) return false;
      tier_->remove(each.second);
      return true;
    });
  }
  SpillLedger ledger() { return tier_->status().directories[0].ledger; }

  std::map<uint64_t, SpillPlace> places;  // by number

 private:
  static LocalSpillOptions options(const std::vector<std::string>& paths, uint32_t copies) {
    LocalSpillOptions options = FakeTier::options(paths);
    for (SpillDirectoryOptions& directory : options.directories) {
      directory.segment_bytes = 16 * kMiB;
      directory.capacity_bytes = 16 * kMiB;
    }
    options.writer.copies = copies;
    return options;
  }

  FakeStorage storage_;
  FakeTier tier_;
  uint64_t next_number_ = 1;
};

TEST(Cleaner, makes_room_for_large_records_among_small_ones) {
  FullTier tier;
  while (tier.write_batch()) {
  }
  ASSERT_GT(tier.places.size(), 5000U);
  tier.remove_all_but_each(4);
  tier->settle();

  const SpillLedger ledger = tier.ledger();
  EXPECT_GT(tier->probe().moves, 0U);
  EXPECT_LT(ledger.dead_bytes, ledger.live_bytes / 4);
  EXPECT_TRUE(tier->write(1'000'000, kMiB).has_value());
  for (const auto& [number, place] : tier.places) {
    EXPECT_TRUE(tier->restore(number, kSmall, place).has_value());
  }
  (*tier)->check_invariants();
}

TEST(Cleaner, keeps_who_wants_room_waiting_for_what_comes_of_it) {
  FullTier tier;
  while (tier.write_batch()) {
  }
  tier.remove_all_but_each(4);
  tier->let_pass(200'000'000);
  tier->step();
  EXPECT_TRUE(tier->write(1'000'000, kMiB).has_value());
}

// In most blocks that are left four records begin, and the last one reaches into the next: three
// fit into the one free block behind that, which wins nothing.
TEST(Cleaner, goes_on_where_only_single_blocks_are_free) {
  constexpr uint64_t kQuarter = 990;
  FullTier tier;
  while (tier.write_batch(kQuarter)) {
  }
  for (uint64_t number = 2'000'000; tier->write(number, kQuarter); number++) {
  }
  std::map<uint64_t, uint64_t> last_blocks;  // that records reach which begin in a block
  for (const auto& [number, place] : tier.places) {
    uint64_t& last = last_blocks[place.offset / kSpillBlock];
    last = std::max(last, (place.offset + place.size - 1) / kSpillBlock);
  }
  std::set<uint64_t> kept;
  uint64_t next = 0;
  for (const auto& [block, last] : last_blocks) {
    if (block < next) continue;
    kept.insert(block);
    next = last + 2;
  }
  tier.remove_all_but(
      [&](const auto& each) { return kept.contains(each.second.offset / kSpillBlock); });
  tier->let_pass(200'000'000);
  tier->step();
  EXPECT_TRUE(tier->write(1'000'000, kMiB).has_value());
  tier->settle();
}

TEST(Cleaner, goes_on_while_records_are_written_twice) {
  FullTier tier({"/a", "/b"}, 2);
  while (tier.write_batch()) {
  }
  tier.remove_all_but_each(4);
  tier->let_pass(200'000'000);
  tier->step();
  const auto too_large = tier->write(1'000'000, 16 * kMiB);
  ASSERT_FALSE(too_large.has_value());
  EXPECT_EQ(too_large.error().code, ErrorCode::kLimit);
  EXPECT_TRUE(tier->write(1'000'001, kMiB).has_value());
  tier->settle();
  for (const auto& [number, place] : tier.places) {
    EXPECT_TRUE(tier->restore(number, kSmall, place).has_value());
  }
}

TEST(SegmentIndex, has_entries_for_as_many_small_records_as_fit) {
  FullTier tier;
  while (tier.write_batch()) {
  }
  EXPECT_LT(tier.ledger().free_bytes, kMiB / 4);
}

TEST(SegmentIndex, bounds_the_room_that_is_told_of) {
  FullTier tier;
  // Holes would pay for a segment with another index.
  tier->disk().fault = [](const DiskOrder& order, const std::string&) {
    return FakeDisk::Fate{order.kind == DiskOrder::Kind::kPunch ? EOPNOTSUPP : 0, {}};
  };
  ASSERT_TRUE(tier.write_batch(4000));
  while (tier.write_batch(100)) {
  }
  EXPECT_GT(tier.ledger().free_bytes, kMiB);
  EXPECT_LT((*tier)->room_bytes(), kMiB / 4);
}

// Each move holds its names in memory, and each page of the index that was ever used takes 4 KiB.
TEST(Cleaner, takes_little_memory_for_records_with_long_names) {
  FakeStorage storage;
  LocalSpillOptions options = FakeTier::options({"/spill"});
  options.directories[0].segment_bytes = 32 * kMiB;
  FakeTier tier(storage, options);
  std::vector<WriteOrder> orders;
  for (uint64_t i = 0; i < 3000; i++) orders.push_back(tier.probe().write_order(4 * i + 2, 1));
  tier->write(orders);
  tier.run();
  const auto used_pages = [&] {
    const auto& [name, file] = *storage.directories["/spill"]->files.begin();
    uint32_t pages = 0;
    const auto bytes = std::span(file->now).subspan(kSpillBlock);
    while (is_index_page(*segment_number(name), pages, bytes.subspan(pages * kSpillBlock))) pages++;
    return pages;
  };
  const uint32_t pages_before = used_pages();
  ASSERT_GT(pages_before, 1000U);

  std::map<uint64_t, uint64_t> moves_by_commit;
  tier.probe().when_moved = [&](uint64_t, const SpillPlace&, const SpillPlace&) {
    moves_by_commit[tier->status().directories[0].counts.commits]++;
  };
  for (size_t i = 0; i < orders.size(); i += 2) {
    tier->remove(tier.probe().written(orders[i].cookie)->value());
  }
  tier.settle();
  EXPECT_GT(tier.probe().moves, 1000U);
  for (const auto& [commit, moves] : moves_by_commit) EXPECT_LT(moves * kNameBytesMax, kMiB / 2);
  EXPECT_EQ(used_pages(), pages_before);
}

TEST(Cleaner, rests_when_nothing_is_removed) {
  FullTier tier;
  for (int i = 0; i < 3; i++) ASSERT_TRUE(tier.write_batch());
  tier->settle();
  EXPECT_EQ(tier->probe().moves, 0U);
  EXPECT_EQ((*tier)->due_ns(), kForeverNs);
}

TEST(Cleaner, leaves_records_in_place_and_full_blocks_alone) {
  FullTier tier;
  std::vector<SpillPlace> places;
  for (uint64_t number = 1; number <= 40; number++) {
    places.push_back(tier->write(number, 100'000).value());
  }
  for (size_t i = 0; i < places.size(); i += 2) (*tier)->remove(places[i]);
  tier->settle();
  EXPECT_EQ(tier->probe().moves, 0U);
}

// Restores that were asked for by the old places.
TEST(Cleaner, takes_waiting_restores_along) {
  FullTier tier;
  for (int i = 0; i < 5; i++) ASSERT_TRUE(tier.write_batch());
  tier.remove_all_but_each(4);
  std::vector<RestoreOrder> orders;
  while (tier->probe().moves < tier.places.size() / 2) {
    for (const auto& [number, place] : tier.places) {
      if (number % 20 > 0) continue;
      orders.push_back(tier->probe().restore_order(number, kSmall, place));
      (*tier)->restore({&orders.back(), 1});
    }
    for (int turn = 0; turn < 40; turn++) {
      tier->step();
      tier->disk().progress(1);
    }
  }
  tier->run();
  for (const RestoreOrder& each : orders) {
    EXPECT_TRUE(tier->probe().restored(each.cookie)->has_value());
  }
}

TEST(Cleaner, forgets_what_is_removed_while_it_is_moved) {
  FullTier tier;
  for (int i = 0; i < 5; i++) ASSERT_TRUE(tier.write_batch());
  tier.remove_all_but_each(4);
  // All are removed just when the first moved ones are on their way to the disk.
  bool is_moving = false;
  tier->disk().fault = [&](const DiskOrder& order, const std::string&) -> FakeDisk::Fate {
    is_moving |= order.kind == DiskOrder::Kind::kRead;
    return {};
  };
  while (!is_moving) {
    tier->step();
    tier->disk().progress(1);
  }
  for (const auto& [number, place] : tier.places) (*tier)->remove(place);
  tier.places.clear();
  tier->settle();
  const SpillLedger ledger = tier.ledger();
  EXPECT_EQ(ledger.records, 0U);
  EXPECT_EQ(ledger.free_bytes + ledger.overhead_bytes, ledger.size_bytes);
}

}  // namespace
}  // namespace obj::cleaner_test
