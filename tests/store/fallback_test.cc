// SPDX-License-Identifier: Apache-2.0
// tests/store/fallback_test.cc -- objects in the fallback file, as the store keeps them.
//
// Goal: they are counted apart and exactly; a create gets there only after its grace period, and in
// order; they leave it for the arena when that has room, under a new generation, and never while
// somebody reads them. Method: scripted stores, and a random one that is recounted.
#include <gtest/gtest.h>

#include <random>
#include <vector>

#include "store/room/admission.hh"
#include "tests/seed.hh"
#include "tests/store/test_store.hh"

namespace obj::fallback_test {
namespace {

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kGranule = FileRoom::kGranuleBytes;
constexpr uint64_t kArena = 4 * kKiB;

class NothingTaken : public TakenIds {
 public:
  bool is_taken(const ObjectId&) const override { return false; }
};

struct FallbackStore : TestStore {
  explicit FallbackStore(uint64_t file_bytes = 4 * kGranule, uint64_t arena_bytes = kArena)
      : TestStore(64, arena_bytes) {
    store.file().set_capacity(file_bytes);
  }
  void clean() {
    while (const auto range = store.file().next_dirty(kGranule)) store.file().cleaned(*range);
  }
  // Sealed, in the file.
  ObjectRef put_in_file(uint64_t number, uint64_t data_bytes) {
    CreateSpec spec{numbered_id(number), data_bytes, 0, 1};
    spec.attributes = attributes;
    return store.seal(store.create_in_file(spec).value().ref, 1).value().ref;
  }
  uint64_t offset_of(uint64_t number) {
    return store.find_sealed(numbered_id(number)).value().offset;
  }
  bool move(ObjectRef from) {
    const auto copy = store.file().begin_move(from);
    return copy && store.file().end_move(from, copy->ref);
  }
  Holding in_file() const { return store.ledger().fallback; }
};

TEST(Fallback, objects_lie_beyond_the_arena_and_are_counted_apart) {
  FallbackStore test;
  test.put(1, kKiB);
  const Ledger before = test.store.ledger();
  const auto created = test.store.create_in_file({numbered_id(2), kKiB, 7, 1});
  EXPECT_EQ(created->offset, kArena);
  EXPECT_EQ(test.in_file(), (Holding{1, kGranule}));
  test.store.seal(created->ref, 1).value();
  EXPECT_EQ(test.in_file(), (Holding{1, kGranule}));
  ASSERT_TRUE(test.store.pin(numbered_id(2), "owner"));
  EXPECT_TRUE(test.is_consistent());
  Ledger now = test.store.ledger();
  now.fallback = {};
  EXPECT_EQ(now, before);

  test.readers.pin(5, created->ref);
  test.store.remove(numbered_id(2));  // withdrawn, since it is read
  EXPECT_EQ(test.in_file(), (Holding{1, kGranule}));
  EXPECT_TRUE(test.is_consistent());
  test.readers.release_all(5);
  EXPECT_EQ(test.store.reaper().reap(), 1u);
  EXPECT_EQ(test.in_file(), Holding{});
  EXPECT_EQ(test.store.file().next_dirty(UINT64_MAX & ~(kGranule - 1)), (FileRange{0, kGranule}));
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, room_that_was_left_is_given_to_nobody_before_it_is_clean) {
  FallbackStore test(kGranule);
  const auto first = test.store.create_in_file({numbered_id(1), 10, 0, 1});
  ASSERT_TRUE(test.store.abort(first->ref, 1));
  EXPECT_FALSE(test.store.create_in_file({numbered_id(2), 10, 0, 1}));
  test.clean();
  EXPECT_TRUE(test.store.create_in_file({numbered_id(2), 10, 0, 1}));
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, the_oldest_make_room_in_the_file_but_not_those_that_somebody_holds) {
  FallbackStore test(3 * kGranule);
  test.attributes = cache_attributes();
  const ObjectRef viewed = test.put_in_file(1, 10);
  test.put_in_file(2, 10);
  test.put_in_file(3, 10);
  ASSERT_TRUE(test.store.pin(numbered_id(2), "owner"));
  test.readers.pin(5, viewed);
  EXPECT_FALSE(test.store.create_in_file({numbered_id(4), 10, 0, 1}));
  test.clean();
  EXPECT_TRUE(test.store.create_in_file({numbered_id(4), 10, 0, 1}));
  EXPECT_TRUE(test.has(1));
  EXPECT_TRUE(test.has(2));
  EXPECT_FALSE(test.has(3));
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, only_copies_in_the_file_stay_until_storage_has_them) {
  FallbackStore test(kGranule);
  const NothingTaken taken;
  test.store.keep_only_copies(taken);
  const ObjectRef first = test.put_in_file(1, 10);
  EXPECT_FALSE(test.store.create_in_file({numbered_id(2), 10, 0, 1}));
  EXPECT_TRUE(test.has(1));
  // It is what a create that waits needs to have written, since the arena has nothing.
  std::vector<Placement> chosen;
  test.store.choose_unsafe(10, UINT64_MAX, 100, chosen);
  ASSERT_EQ(chosen.size(), 1u);
  EXPECT_EQ(chosen[0].ref, first);
  ASSERT_TRUE(test.store.set_safety(first, Safety::kSpilled));
  EXPECT_FALSE(test.store.create_in_file({numbered_id(2), 10, 0, 1}));
  EXPECT_FALSE(test.has(1));
  test.clean();
  EXPECT_TRUE(test.store.create_in_file({numbered_id(2), 10, 0, 1}));
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, nothing_leaves_the_file_for_what_cannot_fit_beside_an_owners_object) {
  FallbackStore test(8 * kGranule, 8 * kGranule);
  test.attributes = cache_attributes();
  for (uint64_t number = 0; number < 8; number++) test.put_in_file(number, kGranule);
  ASSERT_TRUE(test.store.pin(numbered_id(4), "owner"));
  for (int i = 0; i < 10; i++) {
    EXPECT_FALSE(test.store.create_in_file({numbered_id(100), 5 * kGranule, 0, 1}));
    test.clean();
  }
  EXPECT_EQ(test.in_file().objects, 8u);
  // Where there is a stretch, nobody else goes.
  EXPECT_FALSE(test.store.create_in_file({numbered_id(100), 3 * kGranule, 0, 1}));
  test.clean();
  EXPECT_TRUE(test.store.create_in_file({numbered_id(100), 3 * kGranule, 0, 1}));
  EXPECT_EQ(test.in_file().objects, 6u);
  EXPECT_TRUE(test.is_consistent());
}

// ---- into the arena -----------------------------------------------------------------------------

TEST(Fallback, a_moved_object_is_found_at_every_moment_and_has_a_new_generation) {
  FallbackStore test;
  const ObjectRef from = test.put_in_file(1, kKiB);
  test.store.mover().set_origin_of([](const Placement&) { return 77; });
  ASSERT_TRUE(test.store.pin(numbered_id(1), "owner"));
  const auto copy = test.store.file().begin_move(from);
  ASSERT_TRUE(copy);
  EXPECT_LT(copy->offset, kArena);
  EXPECT_EQ(test.store.find_sealed(numbered_id(1))->ref, from);
  EXPECT_TRUE(test.is_consistent());
  ASSERT_TRUE(test.store.file().end_move(from, copy->ref));
  const auto now = test.store.find_sealed(numbered_id(1));
  EXPECT_EQ(now->ref, (ObjectRef{from.slot, from.generation + 1}));
  EXPECT_EQ(now->offset, copy->offset);
  EXPECT_EQ(now->origin, 77u);
  EXPECT_FALSE(test.store.look(from));
  EXPECT_EQ(test.in_file(), Holding{});
  EXPECT_EQ(test.store.ledger().owner_pinned, (Holding{1, kKiB}));
  EXPECT_TRUE(test.is_consistent());
  EXPECT_TRUE(test.store.unpin(numbered_id(1), "owner"));
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, an_object_stays_in_the_file_while_somebody_reads_it) {
  FallbackStore test;
  const ObjectRef from = test.put_in_file(1, kKiB);
  const auto copy = test.store.file().begin_move(from);
  test.readers.pin(5, from);
  EXPECT_FALSE(test.store.file().end_move(from, copy->ref));
  EXPECT_EQ(test.store.find_sealed(numbered_id(1))->ref, from);
  EXPECT_TRUE(test.store.file().list_movable(10).empty());
  EXPECT_EQ(test.store.ledger().free_bytes, kArena);
  EXPECT_TRUE(test.is_consistent());
  test.readers.release_all(5);
  EXPECT_TRUE(test.move(from));
}

TEST(Fallback, a_copy_of_what_was_removed_meanwhile_is_dropped) {
  FallbackStore test;
  const ObjectRef from = test.put_in_file(1, kKiB);
  const auto copy = test.store.file().begin_move(from);
  test.store.remove(numbered_id(1));
  const ObjectRef other = test.put(1, kKiB);  // the id is free at once
  EXPECT_FALSE(test.store.file().end_move(from, copy->ref));
  EXPECT_EQ(test.store.find_sealed(numbered_id(1))->ref, other);
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, what_storage_has_leaves_the_file_when_memory_could_take_it_back) {
  FallbackStore test;
  const NothingTaken taken;
  test.store.keep_only_copies(taken);
  const ObjectRef from = test.put_in_file(1, kKiB);
  ASSERT_TRUE(test.store.set_safety(from, Safety::kSpilled));
  const ObjectRef filler = test.put(2, kArena);
  EXPECT_FALSE(test.move(from));
  EXPECT_TRUE(test.has(1));
  test.store.remove(numbered_id(2));
  EXPECT_FALSE(test.store.look(filler));
  EXPECT_FALSE(test.move(from));
  EXPECT_FALSE(test.has(1));
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, nothing_in_the_arena_is_lost_for_an_object_that_is_safe_in_the_file) {
  FallbackStore test;
  for (uint64_t number = 10; number < 14; number++) test.put(number, kKiB);
  const ObjectRef from = test.put_in_file(1, kKiB);
  EXPECT_FALSE(test.move(from));
  for (uint64_t number = 10; number < 14; number++) EXPECT_TRUE(test.has(number));
  test.store.remove(numbered_id(10));
  test.put(20, kKiB, CopyRole::kSecondary);  // another node has it too
  EXPECT_TRUE(test.move(from));
  EXPECT_FALSE(test.has(20));
  EXPECT_TRUE(test.is_consistent());
}

// ---- order of relief ----------------------------------------------------------------------------

struct Queue : FallbackStore {
  using FallbackStore::FallbackStore;

  bool submit(uint32_t tag, uint64_t bytes, uint64_t now_ns, SessionId session = 1) {
    return admission
        .submit({numbered_id(tag), bytes, 0, session}, {nullptr, tag}, now_ns, kForeverNs)
        .has_value();
  }
  std::vector<uint32_t> use_fallback(uint64_t since_ns) {
    outcomes.clear();
    admission.use_fallback(since_ns, outcomes);
    std::vector<uint32_t> tags;
    for (const CreateOutcome& outcome : outcomes)
      tags.push_back(static_cast<uint32_t>(outcome.ticket.tag));
    return tags;
  }

  Admission admission{store};
  std::vector<CreateOutcome> outcomes;
};
using Tags = std::vector<uint32_t>;

TEST(Fallback, creates_go_there_in_order_once_they_have_waited_for_long_enough) {
  Queue test(3 * kGranule);
  ASSERT_TRUE(test.submit(1, kArena, 0));  // unsealed: the arena is full
  EXPECT_FALSE(test.submit(2, 10, 100));
  EXPECT_FALSE(test.submit(3, 10, 200, kPullSession));
  EXPECT_FALSE(test.submit(4, 10, 200));
  EXPECT_FALSE(test.submit(5, 10, 300));
  EXPECT_EQ(test.use_fallback(99), Tags{});
  EXPECT_EQ(test.use_fallback(100), Tags{2});
  // What is pulled must lie in the arena, and is passed.
  EXPECT_EQ(test.use_fallback(299), Tags{4});
  EXPECT_EQ(test.admission.waiting(), 2u);
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, a_create_that_is_larger_than_the_file_does_not_hold_up_the_others) {
  TestStore test(64, 4 * kGranule);
  test.store.file().set_capacity(kGranule);
  Admission admission(test.store);
  const auto submit = [&](uint32_t tag, uint64_t bytes) {
    return admission.submit({numbered_id(tag), bytes, 0, 1}, {nullptr, tag}, 0, kForeverNs)
        .has_value();
  };
  ASSERT_TRUE(submit(1, 4 * kGranule));
  EXPECT_FALSE(submit(2, 2 * kGranule));
  EXPECT_FALSE(submit(3, 10));
  std::vector<CreateOutcome> outcomes;
  admission.use_fallback(0, outcomes);
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_EQ(outcomes[0].ticket.tag, 3u);
  EXPECT_TRUE(outcomes[0].result);
  EXPECT_EQ(admission.waiting(), 1u);
}

TEST(Fallback, a_create_that_does_not_fit_there_is_not_passed) {
  Queue test(2 * kGranule);
  ASSERT_TRUE(test.submit(1, kArena, 0));
  ASSERT_TRUE(test.store.create_in_file({numbered_id(100), 10, 0, 1}));
  EXPECT_FALSE(test.submit(2, kGranule, 0));
  EXPECT_FALSE(test.submit(3, kGranule, 0));
  EXPECT_EQ(test.use_fallback(0), Tags{2});
  EXPECT_EQ(test.use_fallback(0), Tags{});
  EXPECT_EQ(test.admission.waiting(), 1u);
}

// ---- any mix ------------------------------------------------------------------------------------

TEST(Fallback, what_no_reserve_could_take_comes_back_there_at_once_if_nothing_can_be_spilled) {
  FallbackStore test;
  const NothingTaken taken;
  test.store.keep_only_copies(taken);
  Admission admission(test.store);
  test.put(1, kArena);
  CreateSpec spec{numbered_id(2), kKiB, 0, kSpillSession};
  spec.safety = Safety::kSpilled;
  std::vector<CreateOutcome> outcomes;
  ASSERT_FALSE(admission.submit(spec, {nullptr, 102}, 100, kForeverNs));
  CreateSpec foreign = spec;
  foreign.id = numbered_id(3);
  foreign.role = CopyRole::kSecondary;
  ASSERT_FALSE(admission.submit(foreign, {nullptr, 103}, 100, kForeverNs));
  const auto try_again = [&](uint64_t since_ns) {
    admission.retry(101, outcomes);
    admission.use_fallback(since_ns, outcomes);
  };
  try_again(99);
  EXPECT_TRUE(outcomes.empty()) << "memory may have room for it yet";
  admission.set_can_spill(false);
  try_again(99);
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_EQ(outcomes[0].ticket.tag, 102u);
  EXPECT_EQ(outcomes[0].result->offset, kArena);
  try_again(101);
  EXPECT_EQ(outcomes.size(), 1u) << "a copy without a record here would stay in the file";
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, creates_leave_room_for_the_largest_object_that_may_have_to_come_back) {
  FallbackStore test(8 * kGranule, 16 * kGranule);
  const auto create = [&](uint64_t number, uint64_t data_bytes, SessionId session) {
    const auto created = test.store.create_in_file({numbered_id(number), data_bytes, 0, session});
    if (created) test.store.seal(created->ref, session).value();
    return created ? ErrorCode{} : created.error().code;
  };
  const NothingTaken taken;
  test.store.keep_only_copies(taken);
  test.store.file().keep_room(3 * kGranule);
  EXPECT_EQ(create(1, 6 * kGranule, 1), ErrorCode::kTooLarge);
  EXPECT_EQ(create(2, 5 * kGranule, 1), ErrorCode{});
  EXPECT_EQ(create(3, kGranule, 1), ErrorCode::kOutOfMemory);
  EXPECT_EQ(create(4, 3 * kGranule, kSpillSession), ErrorCode{});
  ASSERT_TRUE(test.store.set_safety(test.store.find_sealed(numbered_id(4))->ref, Safety::kSpilled));
  EXPECT_EQ(create(3, kGranule, 1), ErrorCode::kOutOfMemory);
  EXPECT_TRUE(test.has(4)) << "its room is of no use to the create";
  EXPECT_EQ(create(5, 2 * kGranule, kSpillSession), ErrorCode::kOutOfMemory);
  test.clean();
  EXPECT_EQ(create(5, 2 * kGranule, kSpillSession), ErrorCode{});
  EXPECT_TRUE(test.has(2) && !test.has(4));
  // Never more than half of the file.
  test.store.remove(numbered_id(2));
  test.store.remove(numbered_id(5));
  test.clean();
  test.store.file().keep_room(7 * kGranule);
  EXPECT_EQ(create(6, 4 * kGranule, 1), ErrorCode{});
  EXPECT_EQ(create(7, kGranule, 1), ErrorCode::kOutOfMemory);
  EXPECT_TRUE(test.is_consistent());
}

TEST(Fallback, the_ledger_equals_a_recount_after_any_mix) {
  std::mt19937_64 random(test_seed());
  FallbackStore test(16 * kGranule);
  constexpr uint64_t kNumbers = 24;
  const auto any = [&] { return numbered_id(random() % kNumbers); };
  for (int step = 0; step < 30'000; step++) {
    const ObjectId id = any();
    const auto known = test.store.describe(id);
    CreateSpec spec{id, random() % (2 * kGranule), 0, 1};
    if (random() % 2 == 0) spec.attributes = cache_attributes();
    switch (random() % 9) {
      case 0: (void)test.store.create_in_file(spec); break;
      case 1:
        spec.data_bytes %= 2 * kKiB;
        (void)test.store.create(spec);
        break;
      case 2:
        if (known && !known->sealed) (void)test.store.seal(known->placement.ref, 1);
        break;
      case 3: test.store.remove(id); break;
      case 4: (void)test.store.pin(id, "owner"); break;
      case 5: (void)test.store.unpin(id, "owner"); break;
      case 6:
        if (known && known->sealed) test.readers.pin(5, known->placement.ref);
        if (random() % 4 == 0) test.readers.release_all(5);
        test.store.reaper().reap();
        break;
      case 7: test.clean(); break;
      case 8: {
        const auto movable = test.store.file().list_movable(3);
        if (movable.empty()) break;
        const auto copy = test.store.file().begin_move(movable.back().ref);
        if (!copy) break;
        if (random() % 3 == 0) test.store.remove(movable.back().id);
        (void)test.store.file().end_move(movable.back().ref, copy->ref);
        break;
      }
    }
    if (step % 16 == 0) {
      ASSERT_TRUE(test.is_consistent()) << step;
    }
  }
  test.store.reaper().end_session(1);
  test.readers.release_all(5);
  for (uint64_t number = 0; number < kNumbers; number++) test.store.remove(numbered_id(number));
  test.store.reaper().reap();
  test.clean();
  EXPECT_EQ(test.in_file(), Holding{});
  EXPECT_EQ(test.store.ledger().free_bytes, kArena);
  EXPECT_TRUE(test.is_consistent());
}

}  // namespace
}  // namespace obj::fallback_test
