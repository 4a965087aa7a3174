// SPDX-License-Identifier: Apache-2.0
// Goal: free memory is usable memory. Objects move before a create fails, they
// keep their bytes and identity, and each call does a bounded amount of work.
#include <gtest/gtest.h>

#include <cstdint>
#include <utility>
#include <vector>

#include "store/room/admission.hh"
#include "store/room/arena_mover.hh"
#include "tests/store/test_arena.hh"
#include "tests/store/test_store.hh"

namespace obj::compaction_test {
namespace {

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kMiB = 1024 * kKiB;

class NoIdsTaken : public TakenIds {
  bool is_taken(const ObjectId&) const override { return false; }
};

struct FilledStore : TestStore, StoreListener {
  FilledStore(uint32_t slot_count, uint64_t arena_bytes)
      : TestStore(slot_count, arena_bytes), arena(store, arena_bytes) {
    store.listeners().add(*this);
  }

  void on_sealed(const Placement&) override {}
  void on_gone(const Placement&, Departure) override {}
  void on_relocated(const Placement& from, const Placement& to) override {
    moves.emplace_back(from, to);
  }

  ObjectRef fill(uint64_t number, uint64_t bytes, CopyRole role = CopyRole::kPrimary) {
    const Placement placement = create(number, bytes, 1, role).value();
    arena.fill(placement);
    return store.seal(placement.ref, 1).value().ref;
  }
  void remove(uint64_t number) { store.remove(numbered_id(number)); }
  Placement where(uint64_t number) { return store.look_up(numbered_id(number)).value().placement; }
  bool is_intact(uint64_t number) { return has(number) && arena.is_intact(where(number)); }
  Result<Placement> create_slice(uint64_t number, uint64_t bytes, uint32_t work_max = 256) {
    return store.create({numbered_id(number), bytes, 0, 1}, work_max);
  }
  // Leaves object 1 of `bytes` in the middle of the arena, and nothing else.
  ObjectRef put_in_the_middle(uint64_t bytes) {
    put(0, (store.ledger().capacity_bytes - bytes) / 2 / 4096 * 4096);
    const ObjectRef ref = fill(1, bytes);
    remove(0);
    return ref;
  }
  uint64_t evicted() { return store.counters().evicted.objects; }

  TestArena arena;
  NoIdsTaken none_taken;
  std::vector<std::pair<Placement, Placement>> moves;
};

TEST(Compaction, moves_a_small_object_out_of_the_way) {
  for (const bool is_pinned : {false, true}) {
    FilledStore test(8, kMiB);
    test.store.mover().set_origin_of(
        [](const Placement& placement) { return placement.origin != 0 ? placement.origin : 77; });
    const ObjectRef before = test.put_in_the_middle(100);
    if (is_pinned) test.store.pin(numbered_id(1), "job").value();
    ASSERT_TRUE(test.create(2, 600 * kKiB));
    EXPECT_TRUE(test.is_intact(1));
    EXPECT_EQ(test.where(1).ref, (ObjectRef{before.slot, before.generation + 1}));
    EXPECT_EQ(test.where(1).origin, 77u);
    EXPECT_EQ(test.store.describe(numbered_id(1))->owner_pins, is_pinned ? 1u : 0u);
    EXPECT_EQ(test.view().find_sealed(numbered_id(1)).value().offset, 0u);
    ASSERT_EQ(test.moves.size(), 1u);
    EXPECT_EQ(test.moves[0].first.ref, before);
    EXPECT_FALSE(test.moves[0].second.is_moving);
    EXPECT_TRUE(test.is_consistent());
  }
}

TEST(Compaction, a_hold_follows_its_object_through_a_move) {
  FilledStore test(8, kMiB);
  const ObjectRef before = test.put_in_the_middle(100);
  ASSERT_TRUE(test.store.hold(before));
  ASSERT_TRUE(test.create(2, 600 * kKiB));
  const Placement after = test.store.sealed(before).value();
  EXPECT_EQ(after.ref, (ObjectRef{before.slot, before.generation + 1}));
  EXPECT_EQ(after.offset, 0u);
  EXPECT_EQ(test.store.held().objects, 1u);
  test.store.release_hold(before);
  EXPECT_EQ(test.store.held(), Holding{});
  EXPECT_EQ(test.store.ledger().owner_pinned, Holding{});
  EXPECT_TRUE(test.is_consistent());
}

TEST(Compaction, slides_an_object_over_its_own_place_in_slices) {
  FilledStore test(8, 8 * kMiB);
  const ObjectRef before = test.put_in_the_middle(3 * kMiB + 5);
  int calls = 1;
  for (; !test.create_slice(2, 4 * kMiB + 900 * kKiB); calls++) {
    ASSERT_TRUE(test.store.room().is_clearing());
    ASSERT_TRUE(test.is_consistent());
    // The daemon finds it, and clients that look for themselves do not.
    ASSERT_TRUE(test.store.find_sealed(numbered_id(1)).value().is_moving);
    ASSERT_FALSE(test.view().find_sealed(numbered_id(1)));
    ASSERT_NE(test.table.generation(before.slot), before.generation);
    ASSERT_EQ(test.store.look_up(numbered_id(1))->ready_bytes, uint64_t(calls) * 256 * kKiB);
  }
  EXPECT_EQ(calls, 13);
  EXPECT_TRUE(test.is_intact(1));
  ASSERT_EQ(test.moves.size(), 2u);
  EXPECT_TRUE(test.moves[0].second.is_moving);
  EXPECT_FALSE(test.moves[1].second.is_moving);
}

TEST(Compaction, allocates_nothing_over_bytes_that_are_not_copied_yet) {
  FilledStore test(8, 8 * kMiB);
  test.put_in_the_middle(3 * kMiB);
  ASSERT_FALSE(test.create_slice(2, 4 * kMiB));
  test.fill(3, 2 * kMiB);
  EXPECT_TRUE(test.is_intact(1));
}

TEST(Compaction, finishes_the_move_of_a_deleted_object_for_who_has_pinned_it) {
  FilledStore test(8, 8 * kMiB);
  test.put_in_the_middle(3 * kMiB);
  ASSERT_FALSE(test.create_slice(2, 4 * kMiB));
  const Placement moving = test.where(1);
  test.readers.pin(1, moving.ref);
  test.remove(1);
  EXPECT_FALSE(test.has(1));
  EXPECT_TRUE(test.is_consistent());
  test.store.mover().advance();
  EXPECT_TRUE(test.arena.is_intact(moving));
  EXPECT_EQ(test.moves.size(), 1u);  // nobody hears of it after the delete
  test.readers.release_all(1);
  EXPECT_EQ(test.store.reaper().reap(), 1u);
  EXPECT_TRUE(test.is_consistent());
}

TEST(Compaction, finishes_a_move_before_storage_reads_the_object) {
  FilledStore test(8, 8 * kMiB);
  test.put_in_the_middle(3 * kMiB);
  ASSERT_FALSE(test.create_slice(2, 4 * kMiB));
  ASSERT_TRUE(test.store.set_safety(test.where(1).ref, Safety::kBeingSpilled));
  EXPECT_TRUE(test.is_intact(1));
}

TEST(Compaction, leaves_views_unsealed_objects_and_writes_where_they_are) {
  for (int kind = 0; kind < 3; kind++) {
    FilledStore test(8, kMiB);
    test.store.keep_only_copies(test.none_taken);
    const ObjectRef ref = test.put_in_the_middle(4 * kKiB);
    if (kind == 0) test.readers.pin(1, ref);
    if (kind == 1) test.store.set_safety(ref, Safety::kBeingSpilled);
    if (kind == 2) {
      test.put(0, 508 * kKiB);
      test.remove(1);
      ASSERT_TRUE(test.create(1, 4 * kKiB));
      test.remove(0);
    }
    EXPECT_FALSE(test.create(2, 600 * kKiB));
    EXPECT_FALSE(test.store.room().is_clearing());
    EXPECT_EQ(test.store.room().could_fit({numbered_id(2), 600 * kKiB, 0, 1}), kind == 1);
    EXPECT_EQ(test.store.room().fragmentation().largest_gap_bytes, 512 * kKiB);
    EXPECT_EQ(test.store.room().fragmentation().unheld_bytes, 1020 * kKiB);
    EXPECT_TRUE(test.moves.empty());
  }
}

TEST(Compaction, does_not_move_what_a_reader_pinned_at_the_last_moment) {
  FilledStore test(8, kMiB);
  const ObjectRef ref = test.put_in_the_middle(100);
  test.readers.on_scan = [&] {
    if (test.table.state(ref.slot) == SlotState::kEvicting) test.readers.pin(1, ref);
  };
  EXPECT_FALSE(test.create(2, 600 * kKiB));
  EXPECT_EQ(test.where(1).ref, ref);
  EXPECT_TRUE(test.is_consistent());
}

// Neither gap has enough free memory, and the holes of the smaller one are too short.
TEST(Compaction, joins_the_holes_of_one_gap_to_take_an_object_from_another) {
  FilledStore test(64, 256 * kKiB);
  for (uint64_t number = 0; number < 12; number++) test.fill(number, 8 * kKiB);
  test.readers.pin(1, test.fill(20, 4 * kKiB));
  test.fill(21, 40 * kKiB);
  for (uint64_t number = 0; number < 12; number += 2) test.remove(number);
  ASSERT_TRUE(test.create(30, 156 * kKiB));
  EXPECT_EQ(test.evicted(), 0u);
  for (const uint64_t number : {1u, 3u, 5u, 7u, 9u, 11u, 21u}) EXPECT_TRUE(test.is_intact(number));
}

TEST(Compaction, evicts_nothing_for_a_create_that_cannot_succeed) {
  FilledStore test(64, 256 * kKiB);
  test.attributes = cache_attributes();
  test.fill(1, 80 * kKiB);
  test.fill(2, 80 * kKiB);
  test.readers.pin(1, test.fill(3, 4 * kKiB));
  test.fill(4, 40 * kKiB);
  test.fill(5, 40 * kKiB);
  for (const uint64_t number : {1u, 4u}) test.store.pin(numbered_id(number), "job").value();
  // 132 KiB could be had, but object 1 cannot leave its gap.
  EXPECT_FALSE(test.create(6, 120 * kKiB));
  EXPECT_EQ(test.evicted(), 0u);
}

TEST(Compaction, moves_thousands_of_objects_with_bounded_work_and_a_full_table) {
  constexpr uint32_t kObjects = 4000;
  FilledStore test(kObjects, kObjects * kKiB);
  for (uint64_t number = 0; number < kObjects; number++) test.fill(number, kKiB);
  for (uint64_t number = 0; number < kObjects; number += 2) test.remove(number);
  for (uint64_t number = 0; number < kObjects - 2; number += 2) test.fill(number, 64);
  while (true) {
    const uint64_t moved = test.store.counters().moved.objects;
    const bool is_created = test.create_slice(9000, 1800 * kKiB).has_value();
    ASSERT_LE(test.store.counters().moved.objects - moved, 256u);
    if (is_created) break;
    ASSERT_TRUE(test.store.room().is_clearing());
  }
  EXPECT_TRUE(test.store.room().is_table_full());
  for (uint64_t number = 0; number < kObjects - 2; number++) ASSERT_TRUE(test.is_intact(number));
  EXPECT_LT(test.readers.scans, 2200);  // 2000 of them are the deletes'
  EXPECT_TRUE(test.is_consistent());
}

TEST(Compaction, keeps_the_order_of_use) {
  FilledStore test(16, 64 * kKiB);
  test.store.keep_only_copies(test.none_taken);
  for (uint64_t number = 0; number < 4; number++) test.fill(number, 16 * kKiB);
  test.remove(0);
  test.remove(2);
  test.fill(4, 32 * kKiB);
  ASSERT_EQ(test.moves.size(), 1u);
  std::vector<Placement> coldest;
  test.store.choose_unsafe(0, UINT64_MAX, 3, coldest);
  ASSERT_EQ(coldest.size(), 3u);
  EXPECT_EQ(coldest[0].id, numbered_id(1));
  EXPECT_EQ(coldest[1].id, numbered_id(3));
  EXPECT_TRUE(test.is_intact(3));
}

TEST(Compaction, evicts_scattered_clean_copies_and_moves_the_kept_objects_between_them) {
  FilledStore test(128, 64 * 8 * kKiB);
  for (uint64_t number = 0; number < 64; number++) {
    test.fill(number, 5000, number % 2 == 0 ? CopyRole::kPrimary : CopyRole::kSecondary);
  }
  ASSERT_TRUE(test.create(100, 32 * 8 * kKiB));
  for (uint64_t number = 0; number < 64; number += 2) EXPECT_TRUE(test.is_intact(number));
  EXPECT_FALSE(test.create(101, 8 * kKiB));
}

TEST(Compaction, waits_for_storage_where_moves_are_costly) {
  FilledStore test(256, 128 * 4 * kKiB);
  test.store.keep_only_copies(test.none_taken);
  test.store.room().expect_spills(true);
  for (uint64_t number = 0; number < 128; number++) test.fill(number, 4 * kKiB);
  for (const uint64_t number : {0u, 127u}) test.remove(number);
  CreateSpec spec{numbered_id(200), 8 * kKiB, 0, 1};
  EXPECT_FALSE(test.store.create(spec));
  spec.is_urgent = true;
  EXPECT_TRUE(test.store.create(spec));
  for (uint64_t number = 1; number < 127; number += 4) test.remove(number);
  EXPECT_TRUE(test.create(201, 16 * kKiB));
}

TEST(Compaction, spills_the_coldest_where_pinned_objects_cut_every_range_short) {
  FilledStore test(16, 64 * kKiB);
  test.store.keep_only_copies(test.none_taken);
  for (uint64_t number = 0; number < 8; number++) test.fill(number, 8 * kKiB);
  for (const uint64_t number : {2u, 5u}) test.store.pin(numbered_id(number), "job").value();
  std::vector<Placement> chosen;
  test.store.choose_unsafe(32 * kKiB, UINT64_MAX, 100, chosen);
  ASSERT_EQ(chosen.size(), 4u);
  for (const Placement& each : chosen) test.store.set_safety(each.ref, Safety::kSpilled);
  EXPECT_TRUE(test.create(10, 32 * kKiB));
  for (const uint64_t number : {2u, 5u, 6u, 7u}) EXPECT_TRUE(test.is_intact(number));
}

TEST(Compaction, lets_an_object_rest_that_has_moved_often_under_one_lease) {
  FilledStore test(16, kMiB);
  test.store.keep_only_copies(test.none_taken);
  for (uint64_t number = 10; number < 16; number++) test.fill(number, 4 * kKiB);
  test.readers.lease(test.fill(1, 512 * kKiB));
  // Each create needs the object to slide down by one page.
  const auto create_after_delete = [&](uint64_t number) {
    test.remove(number);
    const auto created = test.create(2, test.store.ledger().free_bytes);
    if (created) test.store.abort(created->ref, 1).value();
    return created.has_value();
  };
  for (uint32_t i = 0; i < LeasedMoves::kMovesMax; i++) ASSERT_TRUE(create_after_delete(15 - i));
  EXPECT_FALSE(create_after_delete(11));
  test.readers.leases.clear();
  EXPECT_TRUE(create_after_delete(10));
  EXPECT_TRUE(test.is_intact(1));
}

TEST(Compaction, serves_a_create_with_timeout_0_however_long_the_move_takes) {
  FilledStore test(8, 32 * kMiB);
  test.put_in_the_middle(15 * kMiB);
  Admission admission(test.store);
  ASSERT_FALSE(admission.submit({numbered_id(2), 16 * kMiB, 0, 1}, {nullptr, 1}, 5, 5));
  ASSERT_FALSE(admission.submit({numbered_id(3), 100, 0, 2}, {nullptr, 2}, 5, 5));
  std::vector<CreateOutcome> outcomes;
  for (uint64_t now_ns = 6; admission.needs_turn(); now_ns++) admission.retry(now_ns, outcomes);
  ASSERT_EQ(outcomes.size(), 2u);
  EXPECT_TRUE(outcomes[0].result && outcomes[1].result);
  EXPECT_TRUE(test.is_intact(1));
}

}  // namespace
}  // namespace obj::compaction_test
