// SPDX-License-Identifier: Apache-2.0
// Goal: where there is storage, a primary leaves memory only when it is safe elsewhere or removed;
// what must be made safe for a create is chosen so that the create then fits; and the ledger counts
// what is on its way and what is safe. Method: scripted stores, then random ones against a model.
#include <gtest/gtest.h>
#include <time.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <random>
#include <vector>

#include "store/room/admission.hh"
#include "tests/seed.hh"
#include "tests/store/test_store.hh"
#include "tests/counts.hh"

namespace obj::only_copies_test {
namespace {

constexpr uint64_t kKiB = 1024;

class FakeTaken : public TakenIds {
 public:
  bool is_taken(const ObjectId& id) const override { return id == taken; }
  ObjectId taken = numbered_id(UINT64_MAX);
};

struct KeepingStore : TestStore {
  KeepingStore(uint32_t slot_count, uint64_t arena_bytes) : TestStore(slot_count, arena_bytes) {
    store.keep_only_copies(taken);
  }
  std::vector<Placement> choose(uint64_t size_bytes, uint64_t bytes_max = UINT64_MAX,
                                size_t count_max = SIZE_MAX) {
    std::vector<Placement> chosen;
    store.choose_unsafe(size_bytes, bytes_max, count_max, chosen);
    return chosen;
  }
  ErrorCode code_of_create(uint64_t number, uint64_t data_bytes) {
    const auto created = create(number, data_bytes);
    return created ? ErrorCode::kSystem : created.error().code;
  }
  FakeTaken taken;
};

TEST(OnlyCopies, stay_though_a_create_lacks_memory) {
  KeepingStore test(64, 8 * kKiB);
  for (uint64_t number = 0; number < 8; number++) test.put(number, kKiB);
  EXPECT_EQ(test.code_of_create(100, kKiB), ErrorCode::kOutOfMemory);
  for (uint64_t number = 0; number < 8; number++) EXPECT_TRUE(test.has(number));
  EXPECT_TRUE(test.is_consistent());
}

TEST(OnlyCopies, go_once_they_are_safe_and_not_while_they_are_on_their_way) {
  KeepingStore test(64, 2 * kKiB);
  const ObjectRef first = test.put(1, kKiB);
  test.put(2, kKiB);
  ASSERT_TRUE(test.store.set_safety(first, Safety::kBeingSpilled));
  EXPECT_EQ(test.store.ledger().being_spilled, (Holding{1, kKiB}));
  EXPECT_EQ(test.code_of_create(3, kKiB), ErrorCode::kOutOfMemory);
  ASSERT_TRUE(test.store.set_safety(first, Safety::kSpilled));
  EXPECT_EQ(test.store.ledger().being_spilled, Holding{});
  EXPECT_EQ(test.store.ledger().spilled, (Holding{1, kKiB}));
  ASSERT_TRUE(test.create(3, kKiB).has_value());
  EXPECT_FALSE(test.has(1));
  EXPECT_TRUE(test.has(2));
  EXPECT_FALSE(test.store.set_safety(first, Safety::kOnlyCopy));
  EXPECT_TRUE(test.is_consistent());
}

TEST(OnlyCopies, secondary_copies_go_as_ever) {
  KeepingStore test(64, 2 * kKiB);
  test.put(1, kKiB);
  test.put(2, kKiB, CopyRole::kSecondary);
  ASSERT_TRUE(test.create(3, kKiB).has_value());
  EXPECT_TRUE(test.has(1));
  EXPECT_FALSE(test.has(2));
}

TEST(OnlyCopies, the_coldest_that_nobody_reads_are_chosen) {
  KeepingStore test(64, 8 * kKiB);
  std::vector<ObjectRef> refs;
  for (uint64_t number = 0; number < 4; number++) refs.push_back(test.put(number, kKiB));
  test.readers.pin(1, refs[0]);
  test.store.find_sealed(numbered_id(1));  // a use
  const auto chosen = test.choose(0, 2 * kKiB);
  ASSERT_EQ(chosen.size(), 2u);
  EXPECT_EQ(chosen[0].id, numbered_id(2));
  EXPECT_EQ(chosen[1].id, numbered_id(3));
  EXPECT_EQ(test.choose(0, 100).size(), 1u);  // at least one
  EXPECT_EQ(test.choose(0, UINT64_MAX, 1).size(), 1u);
  test.readers.release_all(1);
  EXPECT_EQ(test.choose(0).size(), 4u);
}

TEST(OnlyCopies, what_is_being_spilled_is_not_chosen_again) {
  KeepingStore test(64, 8 * kKiB);
  const ObjectRef ref = test.put(1, kKiB);
  test.put(2, kKiB);
  test.store.set_safety(ref, Safety::kBeingSpilled);
  ASSERT_EQ(test.choose(0).size(), 1u);
  EXPECT_EQ(test.choose(0)[0].id, numbered_id(2));
  test.store.set_safety(ref, Safety::kOnlyCopy);  // it failed
  EXPECT_EQ(test.choose(0).size(), 2u);
}

TEST(OnlyCopies, ids_in_storage_are_taken_but_for_those_who_bring_them_back) {
  KeepingStore test(64, 8 * kKiB);
  test.taken.taken = numbered_id(7);
  EXPECT_EQ(test.code_of_create(7, kKiB), ErrorCode::kExists);
  const auto restored = test.store.create(
      {numbered_id(7), kKiB, 0, kSpillSession, CopyRole::kPrimary, 5, Safety::kSpilled});
  ASSERT_TRUE(restored.has_value());
  ASSERT_TRUE(test.store.seal(restored->ref, kSpillSession).has_value());
  EXPECT_EQ(test.store.ledger().spilled, (Holding{1, kKiB}));
  EXPECT_TRUE(test.choose(0).empty());
}

TEST(OnlyCopies, restores_pass_creates_that_wait) {
  KeepingStore test(64, 4 * kKiB);
  Admission admission(test.store);
  const ObjectRef large = test.put(1, 3 * kKiB);
  EXPECT_FALSE(admission.submit({numbered_id(2), 4 * kKiB, 0, 1}, {nullptr, 1}, 0, 1000));
  const auto outcome = admission.submit(
      {numbered_id(3), kKiB, 0, kSpillSession, CopyRole::kPrimary, 5, Safety::kSpilled},
      {nullptr, 2}, 0, 1000);
  ASSERT_TRUE(outcome.has_value());
  EXPECT_TRUE(outcome->result.has_value());
  EXPECT_EQ(admission.front()->id, numbered_id(2));
  test.store.seal(outcome->result->ref, kSpillSession).value();
  test.store.set_safety(large, Safety::kSpilled);
  std::vector<CreateOutcome> outcomes;
  admission.retry(1, outcomes);
  ASSERT_EQ(outcomes.size(), 1u);
  EXPECT_TRUE(outcomes[0].result.has_value());
  EXPECT_EQ(admission.front(), nullptr);
}

// Whatever lies where: once what was chosen for a size is safe, an object of that size fits, and no
// only copy has gone.
TEST(OnlyCopies, what_is_chosen_for_a_create_makes_room_for_it) {
  std::mt19937_64 random(test_seed());
  for (int round = 0; round < 200; round++) {
    KeepingStore test(512, 64 * kKiB);
    std::map<uint64_t, ObjectRef> unsafe;
    uint64_t number = 0;
    const auto fill = [&] {
      while (true) {
        const auto created = test.create(++number, 64 + random() % (4 * kKiB));
        if (!created) return;
        test.store.seal(created->ref, 1).value();
        unsafe.emplace(number, created->ref);
      }
    };
    fill();
    for (int i = 0; i < 10; i++) {
      const auto gone = std::next(unsafe.begin(), static_cast<long>(random() % unsafe.size()));
      test.store.remove(numbered_id(gone->first));
      unsafe.erase(gone);
    }
    const uint64_t wanted_bytes = 1 + random() % (40 * kKiB);
    const bool fits = test.create(1'000'000, wanted_bytes).has_value();
    if (fits) continue;
    for (const Placement& chosen : test.choose(wanted_bytes)) {
      test.store.set_safety(chosen.ref, Safety::kSpilled);
      std::erase_if(unsafe, [&](const auto& each) { return numbered_id(each.first) == chosen.id; });
    }
    EXPECT_TRUE(test.create(1'000'000, wanted_bytes).has_value());
    for (const auto& [each, ref] : unsafe) EXPECT_TRUE(test.has(each));
    ASSERT_TRUE(test.is_consistent());
  }
}

uint64_t thread_cpu_ns() {
  timespec now;
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(now.tv_nsec);
}

// Full of small objects that have been used in any order, so that no large one fits near the
// coldest. Every twentieth may go, which is too few to make moves cheaper than spills.
class CrowdedStore : public KeepingStore {
 public:
  static constexpr uint32_t kObjects = 100'000;
  static constexpr uint64_t kLargeBytes = 1024 * kKiB;

  CrowdedStore() : KeepingStore(kObjects + 1000, uint64_t{kObjects} * kKiB) {
    for (uint32_t number = 0; number < kObjects; number++) {
      const ObjectRef ref = put(number, kKiB);
      if (number % 20 == 0) store.set_safety(ref, Safety::kSpilled);
    }
    std::vector<uint32_t> numbers(kObjects);
    std::iota(numbers.begin(), numbers.end(), 0u);
    std::ranges::shuffle(numbers, std::mt19937_64(test_seed()));
    for (const uint32_t number : numbers) store.find_sealed(numbered_id(number));
    store.room().expect_spills(true);
  }
  // Views leave gaps that are long enough for a large object. Each has an object that fits into
  // no other gap, which only a walk over all objects shows.
  void split_by_views() {
    store.room().expect_spills(false);
    for (uint32_t number = 1; number < kObjects; number += 1100) {
      readers.pin(1, store.look_up(numbered_id(number))->placement.ref);
      if (number + 200 > kObjects) break;
      for (uint32_t next = 1; next <= 132; next++) store.remove(numbered_id(number + next));
      put(500'000 + number, 128 * kKiB);
    }
  }
  // What a large create that waits has storage write.
  void spill_for_large() {
    for (const Placement& chosen : choose(kLargeBytes)) {
      store.set_safety(chosen.ref, Safety::kBeingSpilled);
      store.set_safety(chosen.ref, Safety::kSpilled);
    }
  }
};

TEST(OnlyCopies, large_creates_that_find_no_room_leave_time_for_others) {
  constexpr uint64_t kMs = 1'000'000;
  CrowdedStore test;
  test.split_by_views();
  Admission admission(test.store);
  admission.set_can_spill(false);  // so that those behind the first are tried too
  for (uint32_t tag = 0; tag < 17; tag++) {
    ASSERT_FALSE(admission.submit({numbered_id(1'000'000 + tag), test.kLargeBytes, 0, 1},
                                  {nullptr, tag}, tag, kForeverNs));
  }
  std::vector<CreateOutcome> outcomes;
  const uint64_t start_ns = thread_cpu_ns();
  for (uint64_t now_ns = 0; now_ns < 1000 * kMs; now_ns += 10 * kMs) {
    admission.retry(now_ns, outcomes);
  }
  EXPECT_TRUE(outcomes.empty());
  if (counts_are_checked()) {
    EXPECT_LT(thread_cpu_ns() - start_ns, 1000 * kMs);  // of a second
  }
}

TEST(OnlyCopies, what_was_spilled_for_a_create_is_found_without_a_long_search) {
  CrowdedStore test;
  for (uint64_t number = 1'000'000; number < 1'000'010; number++) {
    const CreateSpec large{numbered_id(number), test.kLargeBytes, 0, 1};
    EXPECT_FALSE(test.store.create(large, UINT32_MAX, Search::kQuick));
    test.spill_for_large();
    EXPECT_TRUE(test.store.create(large, UINT32_MAX, Search::kQuick));
  }
  EXPECT_TRUE(test.is_consistent());
}

TEST(OnlyCopies, objects_of_the_file_that_find_no_room_leave_time_for_others) {
  CrowdedStore test;
  test.split_by_views();
  test.store.file().set_capacity(64 * test.kLargeBytes);
  const CreateSpec large{numbered_id(1'000'000), test.kLargeBytes, 0, 1};
  const ObjectRef in_file = test.store.create_in_file(large).value().ref;
  test.store.seal(in_file, 1).value();
  const uint64_t start_ns = thread_cpu_ns();
  for (int i = 0; i < 1000; i++) EXPECT_FALSE(test.store.file().begin_move(in_file));
  if (counts_are_checked()) {
    EXPECT_LT(thread_cpu_ns() - start_ns, 1'000'000'000u);
  }
}

}  // namespace
}  // namespace obj::only_copies_test
