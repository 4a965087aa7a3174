// SPDX-License-Identifier: Apache-2.0
// Goal: the space of removed records returns to the file system, and no live record suffers.
// Method: a disk in memory with segments of 1 MiB.
#include <gtest/gtest.h>

#include <map>
#include <memory>

#include "tests/spill/fake_tier.hh"

namespace obj::space_reclaimer_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uint64_t kBytes = 200'000;  // five fit into a segment

using Places = std::map<uint64_t, SpillPlace>;

Places write_many(FakeTier& tier, uint64_t count, uint64_t first = 0) {
  Places places;
  for (uint64_t i = first; i < first + count; i++) places[i] = tier.write(i, kBytes).value();
  return places;
}

// Keeps every `nth` record; 0 keeps none.
void remove_but_every(uint64_t nth, FakeTier& tier, Places& places) {
  std::erase_if(places, [&](const auto& each) {
    if (nth > 0 && each.first % nth == 0) return false;
    tier->remove(each.second);
    return true;
  });
}

// Only the tier's own deadlines wake it.
void idle(FakeTier& tier) {
  tier.step();
  for (int turns = 0; tier.disk().progress(1) > 0 ? (tier.step(), true) : tier.sleep(); turns++) {
    ASSERT_LT(turns, 100'000);
  }
}

void expect_intact(FakeTier& tier, const Places& places) {
  for (const auto& [number, place] : places) {
    EXPECT_TRUE(tier.restore(number, kBytes, place).has_value()) << number;
  }
  tier->check_invariants();
}

TEST(SpaceReclaimer, unlinks_all_empty_segments_but_one_after_a_delay) {
  FakeStorage storage;
  FakeTier tier(storage);
  tier.disk().may_block = false;
  Places places = write_many(tier, 100);
  remove_but_every(0, tier, places);
  tier.settle();
  EXPECT_EQ(storage.used_bytes(), 20 * kMiB);
  idle(tier);
  EXPECT_EQ(storage.used_bytes(), kMiB);
  expect_intact(tier, write_many(tier, 20));
}

TEST(SpaceReclaimer, punches_holes_around_live_records_and_reuses_them) {
  FakeStorage storage;
  LocalSpillOptions options = FakeTier::options({"/spill"});
  options.directories[0].capacity_bytes = 10 * kMiB;
  FakeTier tier(storage, options);
  Places places = write_many(tier, 50);
  remove_but_every(5, tier, places);
  idle(tier);
  EXPECT_LE(storage.used_bytes(), 10 * (kBytes + 4 * kSpillBlock) + kMiB);
  EXPECT_GE(tier->room_bytes(), 40 * kBytes);
  places.merge(write_many(tier, 40, 100));
  EXPECT_EQ(storage.used_bytes(), 10 * kMiB);
  expect_intact(tier, places);
}

TEST(SpaceReclaimer, unlinks_segments_where_holes_are_not_supported) {
  FakeStorage storage;
  FakeTier tier(storage);
  tier.disk().fault = [](const DiskOrder& order, const std::string&) {
    return FakeDisk::Fate{order.kind == DiskOrder::Kind::kPunch ? EOPNOTSUPP : 0, {}};
  };
  Places places = write_many(tier, 50);
  remove_but_every(5, tier, places);
  idle(tier);
  expect_intact(tier, places);
  remove_but_every(0, tier, places);
  idle(tier);
  EXPECT_EQ(storage.used_bytes(), kMiB);
}

TEST(SpaceReclaimer, keeps_a_segment_while_it_is_read) {
  FakeStorage storage;
  FakeTier tier(storage);
  Places places = write_many(tier, 20);
  tier.disk().is_held = [](const DiskOrder& order) { return order.kind == DiskOrder::Kind::kRead; };
  const RestoreOrder order = tier.probe().restore_order(0, kBytes, places[0]);
  tier->restore({&order, 1});
  tier.step();
  remove_but_every(0, tier, places);
  for (int turn = 0; turn < 8000; turn++) {
    tier.step();
    tier.disk().progress(1);
  }
  EXPECT_EQ(tier->status().directories[0].segments, 2U);
  tier.disk().is_held = nullptr;
  tier.run();
  EXPECT_TRUE(tier.probe().restored(order.cookie)->has_value());
}

// That is how a node deletes the records of a dead one.
TEST(SpaceReclaimer, unlinks_empty_segments_when_the_tier_closes) {
  FakeStorage storage;
  FakeTier tier(storage);
  Places places = write_many(tier, 20);
  remove_but_every(0, tier, places);
  EXPECT_TRUE(tier->close(monotonic_ns() + 60 * kSecondNs));
  EXPECT_EQ(storage.used_bytes(), kMiB);
  tier.kill();
}

TEST(SpaceReclaimer, loses_nothing_to_a_power_failure_and_resumes_after_it) {
  bool is_complete = false;
  for (uint64_t events = 0; !is_complete && !HasFailure(); events++) {
    FakeStorage storage;
    Places places;
    {
      FakeTier tier(storage);
      places = write_many(tier, 20);
      remove_but_every(10, tier, places);
      for (uint64_t done = 0; done < events && !is_complete;) {
        tier.step();
        const uint32_t completed = tier.disk().progress(1);
        done += completed;
        is_complete = completed == 0 && !tier.sleep();
      }
      tier.disk().lose_power();
      tier.kill();
    }
    FakeTier next(storage);
    EXPECT_EQ(next->findings().damaged_segments + next->findings().lost_records, 0U);
    for (const FoundRecord& each : next->findings().records) {
      const uint64_t number = number_of(each.copy.id);
      EXPECT_TRUE(next.restore(number, kBytes, each.place).has_value()) << "event " << events;
      if (!places.contains(number)) next->remove(each.place);
    }
    idle(next);
    expect_intact(next, places);
    EXPECT_LE(storage.used_bytes(), 2 * (kBytes + 4 * kSpillBlock) + kMiB) << events;
  }
}

TEST(SpaceReclaimer, frees_shared_segments_that_others_read_and_never_reuses_a_number) {
  FakeStorage storage;
  FakeTier reader(storage, FakeTier::shared_options(2));
  SpillPlace last;
  {
    FakeTier writer(storage, FakeTier::shared_options(1));
    Places places = write_many(writer, 20);
    last = places[19];
    const SpillPlace first = places[0];
    expect_intact(reader, places);
    const std::weak_ptr file =
        storage.directories["/shared"]->files.at(segment_name(first.segment));
    remove_but_every(0, writer, places);
    idle(writer);
    EXPECT_FALSE(file.expired()) << "the reader has it open";
    idle(reader);
    EXPECT_TRUE(file.expired());
    EXPECT_EQ(reader.restore(0, kBytes, first).error().code, ErrorCode::kNotFound);
  }
  FakeTier writer(storage, FakeTier::shared_options(1));
  const Places places = write_many(writer, 20, 100);
  for (const auto& [number, place] : places) EXPECT_GE(place.segment, last.segment);
  expect_intact(reader, places);
}

}  // namespace
}  // namespace obj::space_reclaimer_test
