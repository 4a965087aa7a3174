// SPDX-License-Identifier: Apache-2.0
// Goal: no call's work grows with the store, and work in slices ends as it would have in one go,
// also if the store changes between them. Method: stores of several slices, and the work counters.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <numeric>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "store/reaper.hh"
#include "store/room/admission.hh"
#include "store/room/work_budget.hh"
#include "tests/seed.hh"
#include "tests/store/test_store.hh"

namespace obj::slices_test {
namespace {

constexpr uint64_t kKiB = 1024;
constexpr uint32_t kObjects = 40'000;
constexpr uint32_t kWork = Admission::kEvictionsMax;
constexpr uint64_t kLooksMax = WorkBudget::kLooksMax * 3 / 2;
constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kNew = 1'000'000;

class NoneTaken : public TakenIds {
  bool is_taken(const ObjectId&) const override { return false; }
};

// Full of objects of 1 KiB, whose numbers are their places.
struct LargeStore : TestStore {
  enum Kind : uint8_t { kCache, kCopies, kKept, kForStorage };

  explicit LargeStore(Kind kind = kCache) : TestStore(kObjects + 1000, kObjects * kKiB) {
    const CopyRole role = kind == kCopies ? CopyRole::kSecondary : CopyRole::kPrimary;
    if (kind == kCache) attributes = cache_attributes();
    if (kind == kForStorage) store.keep_only_copies(none);
    for (uint32_t number = 0; number < kObjects; number++) refs.push_back(put(number, kKiB, role));
  }
  void shuffle_uses() {
    std::vector<uint32_t> numbers(kObjects);
    std::iota(numbers.begin(), numbers.end(), 0U);
    std::ranges::shuffle(numbers, std::mt19937_64(test_seed()));
    for (const uint32_t number : numbers) store.find_sealed(numbered_id(number));
  }
  // Views leave gaps of 1,099 KiB, each with an object of 128 KiB that fits into no other. So 1 MiB
  // fits nowhere, which only a walk over all objects shows.
  void split_by_views() {
    for (uint32_t number = 1; number + 200 < kObjects; number += 1100) {
      readers.pin(1, refs[number]);
      for (uint32_t next = 1; next <= 132; next++) store.withdraw(numbered_id(number + next));
      put(kNew / 2 + number, 128 * kKiB);
    }
    for (uint32_t number = 0; number < kObjects; number += 20) store.withdraw(numbered_id(number));
    store.reaper().reap();
  }
  // Calls `slice` until it returns true, and returns how often.
  int in_slices(const std::function<bool()>& slice) {
    for (int calls = 1; calls < 10'000; calls++) {
      const StoreCounters before = store.counters();
      const bool is_over = slice();
      const StoreCounters& after = store.counters();
      EXPECT_LE(after.looks - before.looks, kLooksMax);
      EXPECT_LE(after.evicted.objects - before.evicted.objects, kWork);
      EXPECT_LE(after.moved.objects - before.moved.objects, kWork);
      if (is_over) return calls;
      if (between) between(calls);
    }
    ADD_FAILURE() << "it does not end";
    return 0;
  }
  // Negative if it fails.
  int create_in_slices(uint64_t bytes) {
    bool is_created = false;
    const int calls = in_slices([&] {
      is_created = store.create({numbered_id(kNew), bytes, 0, 1}, kWork).has_value();
      return !store.room().is_clearing();
    });
    return is_created ? calls : -calls;
  }
  std::vector<bool> present() {
    std::vector<bool> all(kObjects);
    for (uint32_t number = 0; number < kObjects; number++) all[number] = has(number);
    return all;
  }
  uint64_t disturbed() { return store.counters().evicted.objects + store.counters().moved.objects; }

  std::vector<ObjectRef> refs;
  NoneTaken none;
  std::function<void(int)> between;
};

TEST(Slices, a_long_clean_range_is_the_one_that_a_single_call_chooses) {
  LargeStore whole(LargeStore::kCopies);
  LargeStore sliced(LargeStore::kCopies);
  whole.shuffle_uses();
  sliced.shuffle_uses();
  ASSERT_TRUE(whole.create(kNew, 20'000 * kKiB));
  // The first slice shows that the range is long, and the search begins again with the pins known.
  sliced.between = [&](int call) { EXPECT_EQ(sliced.disturbed() == 0, call < 6) << call; };
  EXPECT_GT(sliced.create_in_slices(20'000 * kKiB), 8);
  EXPECT_EQ(sliced.present(), whole.present());
  EXPECT_TRUE(sliced.is_consistent());
}

TEST(Slices, a_range_is_found_although_its_ends_are_deleted_during_the_search) {
  LargeStore test(LargeStore::kCopies);
  test.between = [&](int call) {
    if (call > 2) return;
    for (uint32_t number = 4000; number < 4200; number++) test.store.withdraw(numbered_id(number));
  };
  EXPECT_GT(test.create_in_slices(20'000 * kKiB), 0);
  EXPECT_EQ(test.store.counters().evicted.objects, 20'000U - 200);
  EXPECT_TRUE(test.is_consistent());
}

TEST(Slices, a_hopeless_create_disturbs_nothing_and_is_explained) {
  LargeStore test(LargeStore::kKept);
  test.split_by_views();
  const uint64_t disturbed = test.disturbed();
  EXPECT_LT(test.create_in_slices(1024 * kKiB), -2);
  EXPECT_EQ(test.disturbed(), disturbed);
  EXPECT_EQ(test.store.room().fragmentation().largest_gap_bytes, 1099 * kKiB);
}

TEST(Slices, many_views_are_sorted_in_slices_and_not_again_while_nothing_changes) {
  LargeStore test;
  for (uint32_t number = 0; number < kObjects; number += 4) test.readers.pin(1, test.refs[number]);
  EXPECT_LT(test.create_in_slices(8 * kKiB), -4);
  const Fragmentation found = test.store.room().fragmentation();
  EXPECT_EQ(found.largest_gap_bytes, 3 * kKiB);
  EXPECT_EQ(found.unheld_bytes, kObjects / 4 * 3 * kKiB);
  const CreateSpec spec{numbered_id(kNew), 8 * kKiB, 0, 1};
  EXPECT_FALSE(test.store.create(spec, kWork, Search::kQuick));
  EXPECT_FALSE(test.store.room().is_clearing());
  // The ledger does not show a release.
  for (const uint32_t number : {30'000U, 30'004U}) test.readers.release(1, test.refs[number]);
  bool is_created = false;
  test.in_slices([&] {
    is_created = test.store.create(spec, kWork, Search::kQuick).has_value();
    return !test.store.room().is_clearing();
  });
  EXPECT_TRUE(is_created);
}

// Each bit of `pattern` says whether one scan of the pins finds a view in the middle of the arena.
TEST(Slices, a_create_that_lost_a_race_with_a_view_does_not_fail_the_next) {
  for (const bool is_cache : {false, true}) {
    int races_lost = 0;
    for (uint32_t pattern = 0; pattern < 4096; pattern++) {
      TestStore test(64, 16 * kKiB);
      if (is_cache) test.attributes = cache_attributes();
      for (uint32_t number = 0; number < 16; number++) test.put(number, kKiB);
      for (uint32_t number = 0; number < 16; number++) {
        if (number % 4 != 3) test.store.withdraw(numbered_id(number));
      }
      test.store.reaper().reap();
      uint32_t bits = pattern;
      test.readers.on_scan = [&] {
        test.readers.release_all(1);
        const auto slot = test.table.find(numbered_id(7));
        if (slot && (bits & 1U) != 0) test.readers.pin(1, {*slot, test.table.generation(*slot)});
        bits >>= 1U;
      };
      const CreateSpec spec{numbered_id(kNew), (is_cache ? 16 : 12) * kKiB, 0, 1};
      if (test.store.create(spec, UINT32_MAX, Search::kQuick)) continue;
      races_lost++;
      bits = 0;
      ASSERT_TRUE(test.store.create(spec, UINT32_MAX, Search::kQuick)) << "pattern " << pattern;
    }
    EXPECT_GT(races_lost, 0);
  }
}

TEST(Slices, many_unsealed_objects_divide_the_arena_too) {
  CacheStore test(kObjects, kObjects * kKiB);
  for (uint32_t number = 0; number < kObjects; number++) {
    const ObjectRef ref = test.create(number, kKiB).value().ref;
    if (number % 8 != 0) test.store.seal(ref, 1).value();
  }
  int calls = 0;
  do {
    ASSERT_FALSE(test.store.create({numbered_id(kNew), 8 * kKiB, 0, 1}, kWork));
    calls++;
  } while (test.store.room().is_clearing());
  EXPECT_GT(calls, 2);
  EXPECT_EQ(test.store.room().fragmentation().largest_gap_bytes, 7 * kKiB);
  EXPECT_EQ(test.store.counters().evicted.objects, 0U);
}

TEST(Slices, the_walk_past_cold_objects_that_must_stay_misses_no_other) {
  LargeStore test;
  for (uint32_t number = 0; number < kObjects; number++) {
    if (number != 30'000) test.readers.pin(1, test.refs[number]);
  }
  std::mt19937_64 random(test_seed());
  test.between = [&](int) {
    for (int i = 0; i < 5000; i++) {
      const uint64_t number = random() % kObjects;
      if (number != 30'000) test.store.find_sealed(numbered_id(number));
    }
  };
  EXPECT_GT(test.create_in_slices(kKiB), 4);
  EXPECT_FALSE(test.has(30'000));
}

TEST(Slices, room_is_made_while_the_store_changes_at_random) {
  std::mt19937_64 random(test_seed());
  for (const auto kind : {LargeStore::kCache, LargeStore::kCopies}) {
    LargeStore test(kind);
    test.shuffle_uses();
    // One gap of 12,000 KiB, and thousands of short ones.
    for (uint32_t number = 12'000; number < kObjects; number += 5) {
      test.readers.pin(1, test.refs[number]);
    }
    test.between = [&](int) {
      for (int i = 0; i < 20; i++) {
        test.store.withdraw(numbered_id(random() % kObjects));
        test.store.find_sealed(numbered_id(random() % kObjects));
        test.readers.release(1, test.refs[random() % kObjects]);
      }
    };
    EXPECT_GT(test.create_in_slices(11'000 * kKiB), 4);
    EXPECT_TRUE(test.is_consistent());
  }
}

TEST(Slices, spills_for_a_large_create_are_chosen_as_in_a_single_call) {
  for (const bool is_hemmed_in : {false, true}) {
    LargeStore test(LargeStore::kForStorage);
    for (uint32_t number = 0; is_hemmed_in && number < 20'000; number += 4) {
      test.store.pin(numbered_id(number), "job").value();
    }
    std::vector<Placement> whole;
    std::vector<Placement> sliced;
    ASSERT_TRUE(test.store.choose_unsafe(15'000 * kKiB, UINT64_MAX, 500, whole));
    const auto slice = [&] {
      return test.store.choose_unsafe(15'000 * kKiB, UINT64_MAX, 500, sliced, kWork);
    };
    EXPECT_GT(test.in_slices(slice), 3);
    EXPECT_EQ(whole.size(), 500U);
    EXPECT_TRUE(std::ranges::equal(whole, sliced, {}, &Placement::id, &Placement::id));
  }
}

struct Queued : LargeStore {
  Queued() : LargeStore(kForStorage) { split_by_views(); }
  void submit(uint64_t tag, uint64_t bytes, uint64_t deadline_ns, SessionId creator = 1) {
    const CreateSpec spec{numbered_id(kNew + tag), bytes, 0, creator};
    const auto outcome = admission.submit(spec, {nullptr, tag}, now_ns, deadline_ns);
    if (outcome) has_room[tag] = outcome->result.has_value();
  }
  // As long as the queue asks for turns.
  void settle() {
    for (int turns = 0; turns == 0 || admission.needs_turn() || admission.next_deadline_ns() == 0;
         turns++) {
      ASSERT_LT(turns, 1000);
      std::vector<CreateOutcome> outcomes;
      const uint64_t looks = store.counters().looks;
      admission.retry(now_ns += turn_ns, outcomes);
      EXPECT_LE(store.counters().looks - looks, 3 * kLooksMax);
      for (const CreateOutcome& each : outcomes) {
        has_room[each.ticket.tag] = each.result.has_value();
      }
    }
  }
  using Answers = std::map<uint64_t, bool>;

  Admission admission{store};
  uint64_t now_ns = kMs;
  uint64_t turn_ns = 1;
  Answers has_room;
};

TEST(Slices, a_create_without_time_and_a_load_find_room_behind_a_hopeless_search) {
  Queued test;
  test.submit(1, 1024 * kKiB, test.now_ns);
  test.submit(2, 9 * kKiB, test.now_ns);
  test.submit(3, kKiB, kForeverNs, kPullSession);
  EXPECT_EQ(test.has_room, Queued::Answers{});
  test.settle();
  EXPECT_EQ(test.has_room, (Queued::Answers{{1, false}, {2, true}, {3, true}}));
}

TEST(Slices, a_create_without_time_has_the_last_resort_after_a_long_search) {
  Queued test;
  test.admission.set_last_resort([&] { return !std::exchange(test.readers.pins, {}).empty(); });
  test.submit(1, 1024 * kKiB, test.now_ns);
  test.settle();
  EXPECT_EQ(test.has_room, (Queued::Answers{{1, true}}));
}

TEST(Slices, a_create_that_passes_a_stuck_one_gets_all_the_turns_that_it_needs) {
  Queued test;
  test.admission.set_can_spill(false);
  test.submit(1, 1024 * kKiB, kForeverNs);
  test.settle();
  test.now_ns += 500 * kMs;
  test.submit(2, 512 * kKiB, test.now_ns);
  EXPECT_EQ(test.has_room, Queued::Answers{});
  test.settle();
  EXPECT_EQ(test.has_room, (Queued::Answers{{2, true}}));
}

TEST(Slices, a_stuck_load_does_not_void_the_search_of_the_create_behind_it) {
  Queued test;
  test.submit(1, 1200 * kKiB, kForeverNs, kSpillSession);
  test.submit(2, 512 * kKiB, kForeverNs);
  test.settle();
  EXPECT_EQ(test.has_room, (Queued::Answers{{2, true}}));
}

TEST(Slices, a_search_that_takes_longer_than_its_period_is_not_repeated_at_once) {
  Queued test;
  test.turn_ns = 2000 * kMs;
  test.submit(1, 1024 * kKiB, kForeverNs);
  test.settle();
  test.settle();
  EXPECT_EQ(test.admission.waiting(), 1U);
}

TEST(Slices, the_search_of_a_cancelled_create_does_not_fail_the_next) {
  Queued test;
  test.submit(1, 1024 * kKiB, kForeverNs);
  ASSERT_TRUE(test.admission.cancel({nullptr, 1}));
  test.readers.pins.clear();
  test.submit(2, 1024 * kKiB, ++test.now_ns);
  test.settle();
  EXPECT_EQ(test.has_room, (Queued::Answers{{2, true}}));
}

TEST(Slices, deleted_objects_are_freed_in_slices_and_before_any_other_is_dropped) {
  LargeStore test;
  for (uint32_t number = 10'000; number < 30'000; number++) {
    if (number < 15'000) test.readers.pin(1, test.refs[number]);
    test.store.withdraw(numbered_id(number));
  }
  uint64_t withdrawn = 20'000;
  test.between = [&](int) {
    const uint64_t before = std::exchange(withdrawn, test.store.ledger().withdrawn.objects);
    EXPECT_LE(before - withdrawn, Reaper::kFreedMax);
  };
  EXPECT_GT(test.create_in_slices(15'000 * kKiB), 7);
  EXPECT_EQ(test.disturbed(), 0U);
}

TEST(Slices, what_a_dead_client_left_unsealed_goes_in_slices_and_blocks_no_id) {
  constexpr uint32_t kUnsealed = 3 * Reaper::kFreedMax;
  TestStore test(2 * kUnsealed, 2 * kUnsealed * kKiB);
  for (uint32_t number = 0; number < kUnsealed; number++) ASSERT_TRUE(test.create(number, kKiB, 7));
  EXPECT_EQ(test.store.reaper().end_session(7), kUnsealed);
  EXPECT_EQ(test.store.ledger().unsealed.objects, kUnsealed - Reaper::kFreedMax);
  test.put(kUnsealed - 1, kKiB);
  while (test.store.reaper().has_work()) ASSERT_EQ(test.store.reaper().reap(), Reaper::kFreedMax);
  EXPECT_EQ(test.store.ledger().unsealed.objects, 0U);
  EXPECT_TRUE(test.has(kUnsealed - 1));
  EXPECT_TRUE(test.is_consistent());
}

TEST(Slices, withheld_objects_are_dropped_in_slices) {
  LargeStore test;
  for (uint32_t number = 0; number < 20'000; number++)
    test.store.withheld().add(numbered_id(number));
  EXPECT_GT(test.create_in_slices(20'000 * kKiB), 4);
  EXPECT_EQ(test.disturbed(), 0U);
}

TEST(Slices, cache_objects_are_given_up_behind_many_others) {
  TestStore test(kObjects + 1, kObjects * kKiB);
  const NoneTaken none;
  test.store.keep_only_copies(none);
  test.store.room().set_storage_failing(true);
  Attributes cache;
  cache.retention = Retention::kCache;
  for (uint32_t number = 0; number < kObjects; number++) {
    CreateSpec spec{numbered_id(number), kKiB, 0, 1};
    if (number >= 30'000) spec.attributes = AttributesRef(cache);
    test.store.seal(test.store.create(spec).value().ref, 1).value();
  }
  int calls = 1;
  for (; !test.store.create({numbered_id(kNew), kKiB, 0, 1}, kWork); calls++) {
    ASSERT_TRUE(test.store.room().is_clearing());
    ASSERT_LT(calls, 20);
  }
  EXPECT_GT(calls, 7);
  EXPECT_FALSE(test.has(30'000));
}

TEST(Slices, a_recount_follows_what_happens_between_its_slices) {
  LargeStore test;
  std::mt19937_64 random(test_seed());
  for (uint64_t round = 0; round < 3; round++) {
    ASSERT_FALSE(test.store.recount_slice());
    for (uint64_t i = 0; i < 500; i++) {
      const uint64_t number = random() % kObjects;
      const ObjectRef ref = test.refs[number];
      switch (random() % 7) {
        case 0: test.store.withdraw(numbered_id(number)); break;
        case 1: test.store.hold(ref); break;
        case 2: test.store.release_hold(test.refs[number - number % 2]); break;
        case 3: test.store.promote(ref); break;
        case 4: test.store.demote(ref); break;
        case 5: ASSERT_TRUE(test.create(kNew + 500 * round + i, 64)); break;
        default: test.put(kNew + 500 * round + i, 2 * kKiB);
      }
      if (i % 50 == 0 && test.store.hold(test.refs[i])) test.store.release_hold(test.refs[i]);
    }
    EXPECT_EQ(test.store.recount_slice(), test.store.inventory().recount());
  }
  EXPECT_TRUE(test.is_consistent());
}

}  // namespace
}  // namespace obj::slices_test
