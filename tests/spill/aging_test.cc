// SPDX-License-Identifier: Apache-2.0
// Goal: old, full storage takes each record that fits into its free and cache bytes, evicts only
// what helps, and stays within its capacity and a bounded number of files.
// Method: a disk in memory that counts holes. The test evicts and repeats as a node does.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/seed.hh"
#include "tests/spill/fake_tier.hh"

namespace obj::aging_test {
namespace {

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kMiB = kKiB * kKiB;
constexpr uint64_t kSegments = 8;
constexpr uint64_t kCapacity = kSegments * kMiB;  // of each directory

struct Disks {
  std::vector<std::string> paths{"/a"};
  uint32_t copies = 1;
  bool has_holes = true;
  bool is_limited_by_guard = false;  // of the file system, in place of a capacity
};

enum class Kind : uint8_t { kKept, kCache };
enum class End : uint8_t { kStop, kKill, kPowerLoss };

class OldStorage {
 public:
  struct Held {
    uint64_t bytes = 0;
    Kind kind = Kind::kKept;
    SpillPlace place;
  };

  explicit OldStorage(Disks disks = {}) : disks_(std::move(disks)) {
    if (disks_.is_limited_by_guard) storage_.total_bytes = 2 * kCapacity;
    open();
  }

  // Returns false if one of them was refused.
  bool put(Kind kind, uint64_t bytes, uint64_t count = 1) {
    while (count > 0) {
      std::vector<WriteOrder> orders;
      while (orders.size() < count) {
        orders.push_back(tier().probe().write_order(next_number_++, bytes));
      }
      tier()->write(orders);
      tier().run();
      for (const WriteOrder& each : orders) {
        const Result<SpillPlace>& place = *tier().probe().written(each.cookie);
        EXPECT_TRUE(place || place.error().code == ErrorCode::kLimit);
        if (!place) continue;
        held_[number_of(each.copy.id)] = {bytes, kind, *place};
        count--;
      }
      if (count > 0 && !evict_for(bytes)) return false;
    }
    return true;
  }

  template <class Predicate>
  void remove_if(Predicate is_removed) {
    std::erase_if(held_, [&](const auto& each) {
      if (!is_removed(each.second)) return false;
      tier()->remove(each.second.place);
      return true;
    });
  }
  void remove_cache() {
    remove_if([](const Held& each) { return each.kind == Kind::kCache; });
  }

  void make_cache_of_every(uint64_t nth) {
    for (auto& [number, held] : held_) held.kind = number % nth == 0 ? Kind::kCache : Kind::kKept;
  }

  // Of every `period` records the first is kept, and the others are cache.
  void fill(uint64_t bytes, uint64_t period) {
    while (evicted_bytes_ == 0) {
      ASSERT_TRUE(put(Kind::kKept, bytes));
      ASSERT_TRUE(put(Kind::kCache, bytes, period - 1));
    }
    evicted_bytes_ = 0;
  }

  void run(uint64_t turns) {
    for (; turns > 0; turns--) {
      tier().step();
      tier().disk().progress(1);
    }
  }
  void rest() {
    for (int second = 0; second < 8; second++) {
      tier().let_pass(1'000'000'000);
      tier().step();
      tier().settle();
    }
  }

  void restart(End end) {
    if (end == End::kPowerLoss) tier().disk().lose_power();
    end == End::kStop ? tier().end_life() : tier().kill();
    open();
    std::set<uint64_t> found;
    for (const FoundRecord& each : tier()->take_found()) {
      const auto held = held_.find(number_of(each.copy.id));
      if (held != held_.end() && found.insert(held->first).second) {
        held->second.place = each.place;
      } else {
        tier()->remove(each.place);
      }
    }
    ASSERT_EQ(found.size(), held_.size());
  }

  void expect_intact() {
    for (const auto& [number, held] : held_) {
      ASSERT_TRUE(tier().restore(number, held.bytes, held.place).has_value()) << number;
    }
    tier()->check_invariants();
    expect_within_capacity();
  }

  // The blocks that records of this kind touch, in bytes.
  [[nodiscard]] uint64_t bytes_of(Kind kind) const {
    std::set<std::pair<uint64_t, uint64_t>> blocks;
    for (const auto& [number, held] : held_) {
      const SpillPlace& place = held.place;
      for (uint64_t block = place.offset / kSpillBlock;
           held.kind == kind && block * kSpillBlock < place.offset + place.size; block++) {
        blocks.emplace(place.segment << 16 | place.store, block);
      }
    }
    return blocks.size() * kSpillBlock;
  }
  // All but the kept records, the indexes, and a new segment's own. REQUIRES: one directory.
  uint64_t obtainable_bytes() {
    return kCapacity - bytes_of(Kind::kKept) - status().ledger.overhead_bytes - 64 * kKiB;
  }
  SpillDirectoryStatus status(size_t store = 0) { return tier()->status().directories[store]; }
  uint64_t take_evicted_bytes() { return std::exchange(evicted_bytes_, 0); }
  FakeTier& tier() { return *tier_; }

 private:
  void open() {
    LocalSpillOptions options = FakeTier::options(disks_.paths);
    options.writer.copies = disks_.copies;
    for (SpillDirectoryOptions& each : options.directories) {
      if (disks_.is_limited_by_guard) {
        each.capacity_threshold = 0.5;
      } else {
        each.capacity_bytes = kCapacity;
      }
    }
    tier_ = std::make_unique<FakeTier>(storage_, options);
    tier().disk().fault = [this](const DiskOrder& order, const std::string&) {
      expect_within_capacity();
      const bool is_refused = order.kind == DiskOrder::Kind::kPunch && !disks_.has_holes;
      return FakeDisk::Fate{is_refused ? EOPNOTSUPP : 0, {}};
    };
    tier().probe().when_moved = [this](uint64_t number, const SpillPlace&, const SpillPlace& to) {
      if (held_.contains(number)) held_.at(number).place = to;
    };
  }

  void expect_within_capacity() {
    if (testing::Test::HasFailure()) return;
    for (const std::string& path : disks_.paths) EXPECT_LE(storage_.used_bytes(path), kCapacity);
  }

  bool evict_for(uint64_t bytes) {
    std::vector<uint64_t> shown;
    const auto victims = tier()->choose_victims(bytes, [&](const auto& wants_more) {
      for (const auto& [number, held] : held_) {
        if (held.kind != Kind::kCache) continue;
        shown.push_back(number);
        if (!wants_more(held.place)) return;
      }
    });
    for (const size_t position : victims) {
      const SpillPlace place = held_.extract(shown[position]).mapped().place;
      evicted_bytes_ += place.size;
      tier()->remove(place);
    }
    tier()->sync_removals();
    while (!tier()->are_removals_synced()) run(1);
    return !victims.empty();
  }

  Disks disks_;
  FakeStorage storage_;
  std::map<uint64_t, Held> held_;  // by number, so the coldest comes first
  uint64_t next_number_ = 1;
  uint64_t evicted_bytes_ = 0;
  std::unique_ptr<FakeTier> tier_;  // the last, because it settles at its end
};

TEST(SpillAging, takes_a_large_record_between_scattered_small_ones) {
  for (const uint64_t bytes : {4 * kKiB, 20 * kKiB, 64 * kKiB, 200 * kKiB}) {
    SCOPED_TRACE(bytes);
    OldStorage storage;
    storage.fill(bytes, 4);
    storage.remove_cache();
    EXPECT_TRUE(storage.put(Kind::kKept, storage.obtainable_bytes()));
    storage.expect_intact();
  }
}

TEST(SpillAging, evicts_about_as_much_as_a_record_needs) {
  for (const uint64_t bytes : {1 * kKiB, 64 * kKiB}) {
    SCOPED_TRACE(bytes);
    OldStorage storage;
    storage.fill(bytes, 4);
    EXPECT_TRUE(storage.put(Kind::kKept, kMiB));
    EXPECT_LT(storage.take_evicted_bytes(), 2 * kMiB);
  }
}

TEST(SpillAging, evicts_in_one_directory_for_each_copy) {
  OldStorage storage({.paths = {"/a", "/b", "/c"}});
  storage.fill(64 * kKiB, 8);
  EXPECT_TRUE(storage.put(Kind::kKept, 3 * kMiB));
  EXPECT_LT(storage.take_evicted_bytes(), 3 * kMiB + 200 * kKiB);

  OldStorage twice({.paths = {"/a", "/b", "/c"}, .copies = 2});
  twice.fill(64 * kKiB, 8);
  twice.rest();
  EXPECT_TRUE(twice.put(Kind::kKept, 3 * kMiB));
  twice.remove_cache();
  uint64_t live_bytes = 0;
  for (size_t store = 0; store < 3; store++) live_bytes += twice.status(store).ledger.live_bytes;
  EXPECT_GT(live_bytes, twice.bytes_of(Kind::kKept) + 3 * kMiB + kMiB / 2) << "one copy only";
}

TEST(SpillAging, evicts_nothing_for_a_record_that_no_directory_could_take) {
  OldStorage storage({.paths = {"/a", "/b"}});
  storage.fill(64 * kKiB, 4);
  ASSERT_GT(storage.bytes_of(Kind::kCache), kCapacity);
  EXPECT_FALSE(storage.put(Kind::kKept, kCapacity - kMiB / 2));
  EXPECT_EQ(storage.take_evicted_bytes(), 0U);
}

TEST(SpillAging, evicts_no_record_whose_blocks_kept_ones_would_still_hold) {
  OldStorage storage;
  while (storage.put(Kind::kKept, kKiB, 500)) {
  }
  storage.make_cache_of_every(8);
  EXPECT_FALSE(storage.put(Kind::kKept, kMiB / 2));
  EXPECT_EQ(storage.take_evicted_bytes(), 0U);
  storage.make_cache_of_every(2);
  EXPECT_TRUE(storage.put(Kind::kKept, kMiB / 2)) << "the cleaner moves the rest together";
  EXPECT_LT(storage.take_evicted_bytes(), storage.bytes_of(Kind::kCache) / 4);
}

TEST(SpillAging, without_holes_evicts_one_run_or_nothing) {
  OldStorage storage({.has_holes = false});
  storage.fill(64 * kKiB, 8);
  storage.remove_if([&, removed = 0](const OldStorage::Held& each) mutable {
    return each.kind == Kind::kCache && removed++ < 20;
  });
  storage.rest();  // it learns that there are no holes
  ASSERT_TRUE(storage.put(Kind::kCache, 64 * kKiB, 20));
  storage.take_evicted_bytes();
  EXPECT_FALSE(storage.put(Kind::kKept, 2 * kMiB));
  EXPECT_EQ(storage.take_evicted_bytes(), 0U);
  EXPECT_TRUE(storage.put(Kind::kKept, 400 * kKiB));
  EXPECT_LT(storage.take_evicted_bytes(), 500 * kKiB);
  storage.expect_intact();
}

TEST(SpillAging, waits_for_removals_that_are_enough_after_some_that_were_not) {
  OldStorage storage;
  while (storage.put(Kind::kKept, 64 * kKiB)) continue;
  const auto remove = [&](int count) {
    storage.remove_if([&](const OldStorage::Held&) { return count-- > 0; });
  };
  for (int vain = 0; vain < 3; vain++) {
    remove(1);
    ASSERT_FALSE(storage.put(Kind::kKept, 2 * kMiB));
  }
  remove(40);
  EXPECT_TRUE(storage.put(Kind::kKept, 2 * kMiB));
  storage.expect_intact();
}

TEST(SpillAging, without_holes_empties_whole_segments_for_a_large_record) {
  OldStorage storage({.has_holes = false});
  storage.fill(64 * kKiB, 60);
  EXPECT_TRUE(storage.put(Kind::kKept, 2 * kMiB));
  storage.expect_intact();
}

TEST(SpillAging, does_not_fill_the_holes_that_a_start_finds_beyond_its_limit) {
  for (const bool is_limited_by_guard : {false, true}) {
    OldStorage storage({.is_limited_by_guard = is_limited_by_guard});
    storage.fill(64 * kKiB, 8);
    ASSERT_TRUE(storage.put(Kind::kKept, 5 * kMiB));
    storage.restart(End::kKill);
    EXPECT_TRUE(storage.put(Kind::kCache, 64 * kKiB, 100));
    storage.expect_intact();
  }
}

// A small record that went into the run of the last checkpoint would keep that segment for ever.
TEST(SpillAging, keeps_few_segments_while_checkpoints_come_and_go) {
  OldStorage storage;
  storage.fill(64 * kKiB, 12);
  storage.remove_cache();
  for (int round = 0; round < 40; round++) {
    ASSERT_TRUE(storage.put(Kind::kKept, 3 * kMiB));
    ASSERT_TRUE(storage.put(Kind::kKept, 3 * kMiB / 4));
    if (round % 2 == 0) storage.rest();
    storage.remove_if([](const OldStorage::Held& each) { return each.bytes > 64 * kKiB; });
    storage.run(200);
    ASSERT_TRUE(storage.put(Kind::kKept, 64 * kKiB));
  }
  EXPECT_LE(storage.status().segments, kSegments + 3);
}

// Kept records take up to a third of one directory. The checks of the capacity run at each call of
// the disk.
void age(const Disks& disks, uint64_t seed) {
  std::mt19937_64 random(seed);
  OldStorage storage(disks);
  const auto remove_some = [&](uint64_t percent) {
    storage.remove_if([&](const OldStorage::Held&) { return random() % 100 < percent; });
  };
  const auto put_some = [&](Kind kind, uint64_t total_bytes) {
    const uint64_t least = uint64_t{256} << random() % 12;
    const uint64_t bytes = least + random() % least;
    const uint64_t count = std::clamp<uint64_t>(total_bytes / bytes, 1, 100);
    EXPECT_TRUE(storage.put(kind, bytes, count) || !disks.has_holes) << bytes;
  };
  for (int round = 1; round <= 150 && !testing::Test::HasFailure(); round++) {
    put_some(Kind::kCache, kMiB / 2);
    if (storage.bytes_of(Kind::kKept) < kCapacity / 3) put_some(Kind::kKept, 16 * kKiB);
    if (random() % 8 == 0) remove_some(random() % 50);
    storage.run(random() % 200);
    if (random() % 16 == 0) storage.rest();
    if (random() % 16 == 0) storage.restart(static_cast<End>(random() % 3));
    if (round % 25 != 0 || !disks.has_holes) continue;
    storage.tier().settle();  // the cleaner changes which blocks the kept records touch
    const uint64_t bytes = disks.paths.size() == 1 ? storage.obtainable_bytes() : kCapacity / 3;
    EXPECT_TRUE(storage.put(Kind::kKept, bytes)) << bytes << " bytes in round " << round;
    if (random() % 2 == 0) storage.restart(End::kKill);
    if (random() % 2 == 0) (void)storage.put(Kind::kCache, 70 * kKiB, 20);
    storage.remove_if([&](const OldStorage::Held& each) { return each.bytes == bytes; });
    EXPECT_LE(storage.status().segments, 4 * kSegments);
  }
  storage.expect_intact();
}

TEST(SpillAging, one_directory_takes_whatever_fits) { age({}, test_seed()); }
TEST(SpillAging, a_full_file_system_takes_whatever_fits) {
  age({.is_limited_by_guard = true}, test_seed() + 1);
}
TEST(SpillAging, two_directories_take_whatever_fits) {
  age({.paths = {"/a", "/b"}}, test_seed() + 2);
}
TEST(SpillAging, two_copies_take_whatever_fits) {
  age({.paths = {"/a", "/b"}, .copies = 2}, test_seed() + 3);
}
TEST(SpillAging, stays_within_its_capacity_without_holes) {
  age({.has_holes = false}, test_seed() + 4);
}

}  // namespace
}  // namespace obj::aging_test
