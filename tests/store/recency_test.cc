// SPDX-License-Identifier: Apache-2.0
// Goal: objects leave in the order of their ages, however they got them, and copies rank as "The
// order of eviction" in docs/internals/memory.md says. Method: small full stores, and a fake time.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <random>
#include <vector>

#include "store/shared/pin_cell.hh"
#include "store/shared/put_touch.hh"
#include "tests/seed.hh"
#include "tests/store/test_store.hh"

namespace obj::recency_test {
namespace {

constexpr uint64_t kBytes = 4096;
constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kRemote = 1000;  // the first number of other nodes' objects
constexpr uint64_t kFresh = 1'000'000;

// Each put and pull takes a millisecond.
struct Node : TestStore {
  explicit Node(uint32_t room) : TestStore(2 * room, room * kBytes) {}

  ObjectRef add(uint64_t number, CopyRole role, Retention retention) {
    store.uses().set_time(now_ns += kMs);
    const SessionId creator = role == CopyRole::kPrimary ? 1 : kPullSession;
    const auto created = store.create({.id = numbered_id(number),
                                       .data_bytes = kBytes,
                                       .metadata_bytes = 0,
                                       .creator = creator,
                                       .role = role,
                                       .attributes = AttributesRef({.retention = retention})});
    return store.seal(created.value().ref, creator).value().ref;
  }
  ObjectRef own(uint64_t number, Retention retention = Retention::kCache) {
    return add(number, CopyRole::kPrimary, retention);
  }
  std::vector<ObjectRef> fill(uint64_t count, Retention retention = Retention::kCache) {
    std::vector<ObjectRef> refs;
    refs.reserve(count);
    for (uint64_t number = 0; number < count; number++) refs.push_back(own(number, retention));
    return refs;
  }
  ObjectRef get(uint64_t number, Retention retention = Retention::kKeep) {
    if (const auto found = store.find_sealed(numbered_id(number))) return found->ref;
    pulls++;
    return add(number, CopyRole::kSecondary, retention);
  }
  uint64_t count_below(uint64_t end) {
    uint64_t count = 0;
    for (uint64_t number = 0; number < end; number++) count += has(number) ? 1U : 0U;
    return count;
  }

  uint64_t now_ns = 0;
  uint64_t pulls = 0;
  uint64_t fresh = kFresh;
};

TEST(Recency, tells_the_time_since_the_last_use) {
  Node node(8);
  const ObjectRef ref = node.own(0);
  node.store.uses().set_time(node.now_ns + 50 * kMs);
  EXPECT_EQ((node.store.uses().age_ns(ref).value() + 100) / kMs, 50U);
  node.store.uses().refresh(ref);
  EXPECT_EQ(node.store.uses().age_ns(ref), 0U);
  node.store.remove(numbered_id(0));
  EXPECT_FALSE(node.store.uses().age_ns(ref));
}

TEST(Recency, evicts_by_the_ages_that_objects_were_given) {
  constexpr uint32_t kCount = 2000;
  Node node(kCount);
  const std::vector<ObjectRef> refs = node.fill(kCount);
  std::vector<uint64_t> oldest_first(kCount);
  std::iota(oldest_first.begin(), oldest_first.end(), 0);
  std::ranges::shuffle(oldest_first, std::mt19937_64(test_seed()));
  for (uint64_t number = 0; number < kCount; number++) {
    const auto place = std::ranges::find(oldest_first, number) - oldest_first.begin();
    // Most are older than the store.
    node.store.uses().set_age(refs[number], (kCount - static_cast<uint64_t>(place)) * 10 * kMs);
  }
  ASSERT_TRUE(node.is_consistent());
  for (uint64_t i = 0; i < kCount / 2; i++) node.own(node.fresh++);
  EXPECT_TRUE(std::ranges::is_partitioned(oldest_first, [&](uint64_t n) { return !node.has(n); }));
  EXPECT_GT(node.count_below(kCount), kCount / 3);
  EXPECT_TRUE(node.is_consistent());
}

TEST(Recency, is_kept_by_a_promotion) {
  Node node(3);
  const ObjectRef copy = node.get(kRemote, Retention::kCache);
  node.fill(2);
  ASSERT_TRUE(node.store.promote(copy));
  node.own(node.fresh++);
  EXPECT_FALSE(node.has(kRemote));
}

TEST(Recency, is_kept_by_a_spill) {
  struct : TakenIds {
    bool is_taken(const ObjectId&) const override { return false; }
  } none;
  Node node(3);
  node.store.keep_only_copies(none);
  const ObjectRef stale = node.own(0, Retention::kKeep);
  node.get(kRemote);
  node.own(1, Retention::kKeep);
  node.store.set_safety(stale, Safety::kBeingSpilled);
  node.store.set_safety(stale, Safety::kSpilled);
  node.own(node.fresh++);
  EXPECT_FALSE(node.has(0));
  EXPECT_TRUE(node.has(kRemote));
}

TEST(Recency, counts_a_repeated_put) {
  Node node(4);
  node.fill(4);
  EXPECT_EQ(node.create(0, kBytes).error().code, ErrorCode::kExists);
  node.own(node.fresh++);
  EXPECT_TRUE(node.has(0));
  EXPECT_FALSE(node.has(1));
}

TEST(Recency, does_not_count_an_old_read_as_later_than_new_puts) {
  Node node(32);
  node.readers.touches.push_back(node.own(kFresh - 1).slot);
  node.fill(32);
  for (int i = 0; i < 3; i++) node.own(node.fresh++);
  EXPECT_FALSE(node.has(kFresh - 1));
}

TEST(Recency, does_not_count_the_touches_of_a_put_batch_as_later_than_other_uses) {
  Node node(4);
  const std::vector<ObjectRef> refs = node.fill(4);
  const auto end_put_batch = [&] {
    for (const size_t i : {3U, 2U, 1U, 0U}) {
      node.readers.touches.push_back(refs[i].slot | kTouchIsRefresh | kTouchIsPut);
    }
  };
  end_put_batch();
  node.store.uses().refresh(refs[3]);  // another node reads it
  node.own(node.fresh++);
  EXPECT_FALSE(node.has(2));
  node.readers.touches.push_back(refs[3].slot);  // of a session whose log is read first
  end_put_batch();
  node.own(node.fresh++);
  node.own(node.fresh++);
  EXPECT_TRUE(node.has(3));
}

TEST(Recency, does_not_take_a_lookup_for_the_read_of_a_prefetched_object) {
  Node node(3);
  node.get(kRemote);
  const ObjectRef prefetched = node.get(kRemote + 1);
  node.store.uses().expect_reader(prefetched);
  node.get(kRemote + 2);
  node.readers.touches.push_back(prefetched.slot | kTouchIsRefresh);
  node.get(kRemote + 3);
  EXPECT_TRUE(node.store.uses().is_unread(prefetched));
}

TEST(NewCopies, displace_each_other_and_not_the_cache_objects_of_the_node) {
  Node node(32);
  node.fill(24);
  for (uint64_t i = 0; i < 100; i++) node.get(kRemote + i);
  EXPECT_EQ(node.count_below(24), 24U);
  EXPECT_TRUE(node.is_consistent());
}

TEST(NewCopies, that_are_viewed_cost_only_their_own_room) {
  Node node(32);
  node.fill(32);
  for (uint64_t i = 0; i < 100; i++) {
    const ObjectRef copy = node.get(kRemote + i);
    node.readers.release_all(1);
    node.readers.pin(1, copy);
  }
  EXPECT_EQ(node.count_below(32), 30U);
  EXPECT_TRUE(node.has(2));
  EXPECT_TRUE(node.is_consistent());
}

TEST(NewCopies, that_are_read_at_every_step_stay_among_cache_objects) {
  Node node(32);
  node.fill(32);
  for (int step = 0; step < 200; step++) {
    node.get(kRemote);
    node.own(node.fresh++);
  }
  EXPECT_EQ(node.pulls, 2U);
}

TEST(NewCopies, of_a_loop_over_more_than_the_arena_stay_new) {
  Node node(32);
  node.fill(24);
  for (uint64_t i = 0; i < 300; i++) node.get(kRemote + i % 64);
  EXPECT_EQ(node.count_below(24), 24U);
}

}  // namespace
}  // namespace obj::recency_test
