// SPDX-License-Identifier: Apache-2.0
// When a directory reuses room, when it grows, and what it reads at a start: on a disk in memory, a
// step at a time.
#include "spill/disk/spill_directory.hh"

#include <gtest/gtest.h>

#include <vector>

#include "tests/spill/fake_tier.hh"

namespace obj {
namespace {

TEST(SpillDirectory, grows_though_records_are_removed_all_the_time) {
  constexpr uint64_t kRecords = 110;  // most of a segment
  FakeStorage storage;
  FakeTier tier(storage);
  std::vector<SpillPlace> places;
  for (uint64_t number = 0; number < kRecords; number++) {
    const auto place = tier.write(number, 4096);
    ASSERT_TRUE(place.has_value());
    places.push_back(*place);
  }
  ASSERT_EQ(tier->status().directories[0].segments, 1U);

  const WriteOrder large = tier.probe().write_order(kRecords, 500'000);
  tier->write({&large, 1});
  // No two neighbours: never so much room in one piece.
  size_t next = 0;
  while (tier.probe().written(large.cookie) == nullptr) {
    ASSERT_LT(next, kRecords) << "it waited until nothing was left to remove";
    tier->remove(places[next]);
    next += 2;
    tier.step();
    tier.disk().progress(1);
  }
  EXPECT_TRUE(tier.probe().written(large.cookie)->has_value());
}

// A start takes seconds whatever the disks hold.
TEST(SpillDirectory, reads_no_payloads_at_a_start) {
  constexpr uint64_t kRecords = 40;
  constexpr uint64_t kPayloadBytes = 400'000;
  FakeStorage storage;
  std::vector<SpillPlace> places;
  {
    FakeTier tier(storage);
    for (uint64_t number = 0; number < kRecords; number++) {
      const auto place = tier.write(number, kPayloadBytes);
      ASSERT_TRUE(place.has_value());
      places.push_back(*place);
    }
  }
  FakeTier tier(storage);
  EXPECT_EQ(tier->findings().records.size(), kRecords);
  EXPECT_LT(tier.disk().read_bytes(), kPayloadBytes * kRecords / 20) << "more than the indexes";
  EXPECT_TRUE(tier.restore(7, kPayloadBytes, places[7]).has_value());
}

}  // namespace
}  // namespace obj
