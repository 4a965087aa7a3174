// SPDX-License-Identifier: Apache-2.0
// Goal: on a file system without preallocation, a full quota refuses only the records that do not
// fit. Removals become durable, their space is used again, and the journal keeps some room.
// Method: a disk in memory with a quota that room() does not show, as each kind of file server.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <span>
#include <vector>

#include "spill/disk/ballast.hh"
#include "spill/disk/segment_recovery.hh"
#include "tests/seed.hh"
#include "tests/spill/fake_tier.hh"

namespace obj::quota_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kQuotaBytes = Ballast::kBytes + 6 * kMiB;  // ends within the second segment
constexpr uint64_t kLarge = 100'000;
constexpr uint64_t kSmall = 20'001;  // odd sizes have attributes, which fill the index

struct Server {
  const char* name;
  FakeStorage::Abilities abilities;
};
void PrintTo(const Server& server, std::ostream* out) { *out << server.name; }

class FullQuota : public testing::TestWithParam<Server> {
 protected:
  struct Stored {
    SpillPlace place;
    uint64_t bytes = 0;
  };

  FullQuota() {
    storage.abilities = GetParam().abilities;
    storage.quota_bytes = kQuotaBytes;
    start();
  }

  void start() {
    LocalSpillOptions options = FakeTier::options({"/spill"});
    options.directories[0].segment_bytes = 4 * kMiB;
    tier = std::make_unique<FakeTier>(storage, options);
    tier->disk().may_block = false;
    tier->probe().when_moved = [this](uint64_t number, const SpillPlace&, const SpillPlace& to) {
      stored.at(number).place = to;
    };
  }

  // Returns how many of the records were stored. They are all in flight at once.
  uint64_t write(uint64_t count, uint64_t bytes) {
    std::vector<WriteOrder> orders;
    orders.reserve(count);
    for (uint64_t i = 0; i < count; i++) orders.push_back(tier->probe().write_order(next++, bytes));
    (*tier)->write(orders);
    tier->run();
    const size_t before = stored.size();
    for (const WriteOrder& order : orders) {
      const Result<SpillPlace>& place = *tier->probe().written(order.cookie);
      if (place) stored[number_of(order.copy.id)] = {*place, bytes};
    }
    return stored.size() - before;
  }

  // Longer than a pause of the directory's growth, or its first suspensions.
  void wait() {
    for (int i = 0; i < 5; i++) {
      tier->let_pass(kSecondNs);
      tier->step();
      while (tier->disk().progress(1) > 0) tier->step();
    }
  }

  void fill(uint64_t bytes) {
    for (const uint64_t at_once : {8U, 1U}) {
      while (write(at_once, bytes) == at_once) ASSERT_LT(next, 10'000U);
      wait();
    }
  }

  void remove_oldest(size_t count) {
    for (; count > 0; count--) (*tier)->remove(stored.extract(stored.begin()).mapped().place);
    (*tier)->sync_removals();
    wait();
    ASSERT_TRUE((*tier)->are_removals_synced());
  }

  // A start after a kill finds the stored records, and no other.
  void restart_and_compare() {
    (*tier)->check_invariants();
    tier->kill();
    start();
    std::set<uint64_t> found;
    for (const FoundRecord& each : (*tier)->take_found()) found.insert(number_of(each.copy.id));
    EXPECT_EQ(found.size(), stored.size());
    for (const auto& [number, each] : stored) {
      EXPECT_TRUE(found.contains(number)) << number;
      EXPECT_TRUE(tier->restore(number, each.bytes, each.place).has_value()) << number;
    }
  }

  // As release 0.5 leaves a directory: what was never needed of an index is a hole.
  void make_holes_of_unused_pages() {
    auto& files = storage.directories.at("/spill")->files;
    files.erase(ballast_name(0));
    for (const auto& [name, file] : files) {
      const auto shape = read_segment_header(segment_number(name).value(), file->now).value();
      for (uint64_t at = kSpillBlock; at < shape.records_begin(); at += kSpillBlock) {
        if (!is_zero(
                std::span(file->now).subspan(at, kSpillBlock).subspan(sizeof(IndexPageHead)))) {
          continue;
        }
        make_hole(*file, at);
      }
    }
  }
  static void make_hole(FakeStorage::File& file, uint64_t offset) {
    std::ranges::fill(std::span(file.now).subspan(offset, kSpillBlock), std::byte{});
    file.durable = file.now;
    file.holes.insert(offset / kSpillBlock);
  }

  FakeStorage storage;
  std::unique_ptr<FakeTier> tier;
  std::map<uint64_t, Stored> stored;
  uint64_t next = 0;
};

TEST_P(FullQuota, stores_as_many_records_as_were_removed_again_and_again) {
  fill(kLarge);
  EXPECT_GE(stored.size() * kLarge, 5 * kMiB);
  for (int round = 0; round < 12; round++) {
    remove_oldest(8);
    ASSERT_EQ(write(8, kLarge), 8U) << round;
    fill(kLarge);
  }
  restart_and_compare();
}

TEST_P(FullQuota, leaves_room_for_the_journal) {
  for (const uint64_t bytes : {kLarge, kSmall, kLarge}) {
    fill(bytes);
    EXPECT_LE(storage.used_bytes(), kQuotaBytes - Ballast::kBytes);
    EXPECT_GE(storage.used_bytes(), kQuotaBytes - Ballast::kBytes - kMiB);
  }
  restart_and_compare();
  fill(kSmall);
  // A start takes the gaps that refused writes have left between records for written.
  EXPECT_LE(storage.used_bytes(), kQuotaBytes - Ballast::kBytes + 8 * kLarge);
}

TEST_P(FullQuota, puts_small_records_where_a_large_one_was_though_theirs_has_free_blocks) {
  ASSERT_EQ(write(1, kSmall), 1U);
  ASSERT_EQ(write(1, 5 * kMiB), 1U);
  fill(kSmall);
  const auto large = std::next(stored.begin());
  (*tier)->remove(stored.extract(large).mapped().place);
  remove_oldest(0);
  EXPECT_EQ(write(8, kSmall), 8U);
  restart_and_compare();
}

TEST_P(FullQuota, grows_again_when_the_quota_is_raised) {
  fill(kLarge);
  storage.quota_bytes = 2 * kQuotaBytes;
  EXPECT_EQ(write(80, kLarge), 80U);
  restart_and_compare();
}

TEST_P(FullQuota, loses_no_record_to_a_power_failure_while_it_makes_a_segment) {
  std::mt19937_64 random(test_seed());
  storage.quota_bytes.reset();
  for (uint64_t events = 1; events < 25; events++) {
    const WriteOrder order = tier->probe().write_order(next++, 3 * kMiB);
    (*tier)->write({&order, 1});
    const uint64_t last = tier->disk().events() + events;
    while (tier->disk().events() < last && tier->probe().written(order.cookie) == nullptr) {
      tier->step();
      tier->disk().progress(1);
    }
    const bool is_stored = tier->probe().written(order.cookie) != nullptr;
    tier->kill();
    storage.lose_power(random);
    start();
    EXPECT_EQ((*tier)->status().directories[0].failure, "") << events;
    const auto found = (*tier)->take_found();
    EXPECT_TRUE(!is_stored || !found.empty()) << events;
    tier.reset();
    storage.directories.clear();
    start();
  }
}

INSTANTIATE_TEST_SUITE_P(
    Servers, FullQuota,
    testing::Values(Server{"plain", {.preallocates = false, .punches = false}},
                    Server{"with_holes", {.preallocates = false}},
                    Server{"copy_on_write", {.preallocates = false, .overwrites = false}},
                    Server{"cached",
                           {.preallocates = false, .punches = false, .refuses_at_once = false}}),
    [](const auto& each) { return each.param.name; });

using HolesInTheIndex = FullQuota;

TEST_P(HolesInTheIndex, keep_no_removal_from_becoming_durable_when_the_quota_is_full) {
  ASSERT_EQ(write(60, kSmall), 60U);
  tier->end_life();
  make_holes_of_unused_pages();
  make_hole(*storage.directories.at("/spill")->files.begin()->second, 0);  // the header too
  storage.quota_bytes = storage.used_bytes();
  start();
  for (int round = 0; round < 12; round++) {
    remove_oldest(20);
    ASSERT_GE(write(20, kSmall - 1), 18U) << round;
  }
  restart_and_compare();
}

TEST_P(HolesInTheIndex, get_their_space_at_a_start_that_finds_some) {
  ASSERT_EQ(write(1, kSmall), 1U);
  tier->end_life();
  const uint64_t whole_bytes = storage.used_bytes() - Ballast::kBytes;
  make_holes_of_unused_pages();
  ASSERT_LT(storage.used_bytes(), whole_bytes);
  start();
  EXPECT_EQ(storage.used_bytes(), whole_bytes);
}

INSTANTIATE_TEST_SUITE_P(
    Servers, HolesInTheIndex,
    testing::Values(Server{"plain", {.preallocates = false, .punches = false}},
                    Server{"cached",
                           {.preallocates = false, .punches = false, .refuses_at_once = false}}),
    [](const auto& each) { return each.param.name; });

}  // namespace
}  // namespace obj::quota_test
