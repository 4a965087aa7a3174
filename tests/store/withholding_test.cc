// SPDX-License-Identifier: Apache-2.0
// A withheld object is seen by nobody, keeps its memory, and returns as the put that it was.
#include <gtest/gtest.h>

#include <array>
#include <cstdint>

#include "tests/store/test_store.hh"

namespace obj::withholding_test {
namespace {

constexpr uint64_t kKiB = 1024;

class Withholding : public ::testing::Test, public CacheStore {
 protected:
  Withholding() : CacheStore(64, 8 * kKiB) {}
  void TearDown() override { EXPECT_TRUE(is_consistent()); }

  Placement put_kept(uint64_t number, uint64_t data_bytes = kKiB) {
    const auto created = store.create({numbered_id(number), data_bytes, 0, 1});
    return store.seal(created.value().ref, 1).value();
  }

  const ObjectId id = numbered_id(1);
};

TEST_F(Withholding, hides_the_object_and_releases_it_unchanged) {
  const Placement before = put_kept(1);
  ASSERT_TRUE(store.pin(id, "owner"));
  ASSERT_TRUE(store.hold(before.ref));
  const auto sighting = view().find_sealed(id).value();
  store.withheld().add(id);
  std::array<Placement, 4> listed{};
  uint32_t cursor = 0;
  EXPECT_FALSE(store.look_up(id) || store.look(before.ref) || view().find_sealed(id));
  EXPECT_FALSE(view().still(sighting.slot, sighting.control)) << "no new pin succeeds";
  EXPECT_EQ(store.list_sealed(cursor, listed), 0U);
  EXPECT_EQ(store.ledger().sealed, Holding{});
  EXPECT_EQ(store.ledger().withheld, (Holding{1, kKiB}));
  EXPECT_TRUE(is_consistent());

  const Placement after = store.withheld().release(id).value();
  EXPECT_EQ(after.ref, before.ref);
  EXPECT_EQ(after.version, before.version);
  EXPECT_EQ(after.attributes, before.attributes);
  EXPECT_TRUE(view().find_sealed(id));
  EXPECT_TRUE(store.look_up(id)->owner_pinned);
  EXPECT_EQ(store.withheld().size(), 0U);
}

TEST_F(Withholding, frees_the_id_and_is_not_released_over_a_new_put) {
  const Placement old = put_kept(1);
  store.withheld().add(id);
  const Placement newer = put_kept(1);
  EXPECT_FALSE(store.withheld().release(id));
  EXPECT_EQ(store.withheld().find(id)->version, old.version);
  store.withheld().add(id);
  store.reaper().reap();
  EXPECT_EQ(store.withheld().find(id)->version, newer.version);
  EXPECT_EQ(store.ledger().free_bytes, 7 * kKiB);
}

TEST_F(Withholding, a_removed_object_keeps_its_memory_while_it_is_viewed) {
  readers.pin(2, put_kept(1).ref);
  store.withheld().add(id);
  store.withheld().remove(id);
  EXPECT_EQ(store.reaper().reap(), 0U);
  EXPECT_EQ(store.ledger().withdrawn.objects, 1U);
  EXPECT_FALSE(store.withheld().release(id));
}

TEST_F(Withholding, a_create_drops_withheld_objects_first_but_no_kept_one) {
  put_kept(1, 2 * kKiB);
  put(2, 2 * kKiB);
  put(3, 2 * kKiB);
  put_kept(4, 2 * kKiB);
  for (const uint64_t number : {1U, 3U, 4U}) store.withheld().add(numbered_id(number));
  put_kept(5, 2 * kKiB);
  EXPECT_TRUE(has(2));
  EXPECT_FALSE(store.withheld().find(numbered_id(3)));
  put_kept(6, 2 * kKiB);
  EXPECT_EQ(create(7, kKiB).error().code, ErrorCode::kOutOfMemory);
  EXPECT_EQ(store.withheld().size(), 2U);
  EXPECT_EQ(store.room().blockers(2).back(),
            (Blocker{Blocker::Why::kWithheld, 0, "", {2, 4 * kKiB}}));
}

TEST_F(Withholding, compaction_moves_other_objects_around_it) {
  for (uint64_t number = 1; number <= 8; number++) put_kept(number, kKiB);
  const uint64_t offset = store.look_up(numbered_id(2))->placement.offset;
  store.withheld().add(numbered_id(2));
  for (const uint64_t number : {1U, 4U, 6U}) store.remove(numbered_id(number));
  put_kept(9, 2 * kKiB);
  EXPECT_GT(store.counters().moved.objects, 0U);
  EXPECT_EQ(store.withheld().release(numbered_id(2))->offset, offset);
}

TEST_F(Withholding, an_object_in_the_fallback_file_stays_there) {
  store.file().set_capacity(4 * FileRoom::kGranuleBytes);
  const ObjectRef ref = store.seal(store.create_in_file({id, kKiB, 0, 1})->ref, 1)->ref;
  const ObjectRef copy = store.file().begin_move(ref)->ref;
  store.withheld().add(id);
  EXPECT_FALSE(store.file().end_move(ref, copy));
  EXPECT_TRUE(store.file().list_movable(8).empty());
  EXPECT_TRUE(is_consistent());
  EXPECT_EQ(store.withheld().release(id)->ref, ref);
  EXPECT_EQ(store.file().list_movable(8).size(), 1U);
}

}  // namespace
}  // namespace obj::withholding_test
