// SPDX-License-Identifier: Apache-2.0
// Goal: workers move an object without harming it, in whatever order their jobs end, and others see
// only bytes that have arrived. Method: fake workers and every kind of overlap; then real threads.
#include "store/room/arena_mover.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <thread>
#include <utility>
#include <vector>

#include "base/loop/worker_pool.hh"
#include "store/room/admission.hh"
#include "tests/base/fake_workers.hh"
#include "tests/seed.hh"
#include "tests/store/test_arena.hh"
#include "tests/store/test_store.hh"

namespace obj::move_jobs_test {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kBytes = 13 * kMiB + 5;

// Object 1 lies `below_bytes` above the start, and a create needs it out of the way.
struct Sliding : TestStore {
  Sliding(Workers& workers, uint64_t below_bytes)
      : TestStore(8, 16 * kMiB + below_bytes), arena(store, 16 * kMiB + below_bytes) {
    store.mover().set_workers(workers, [this] { reports++; });
    put(0, below_bytes);
    const Placement object = create(1, kBytes).value();
    arena.fill(object);
    store.seal(object.ref, 1).value();
    store.remove(numbered_id(0));
    wanted = {numbered_id(2), store.ledger().free_bytes - 4096, 0, 1};
  }
  Sliding(const Sliding&) = delete;
  Sliding& operator=(const Sliding&) = delete;
  ~Sliding() { store.mover().advance(); }  // the bytes go before the store does

  bool step() { return store.create(wanted, Admission::kEvictionsMax).has_value(); }
  ObjectInfo sight() { return store.look_up(numbered_id(1)).value(); }
  bool is_ready_part_intact() {
    Placement part = sight().placement;
    part.data_bytes = std::min(sight().ready_bytes, kBytes);
    return arena.is_intact(part);
  }

  TestArena arena;
  CreateSpec wanted{};
  int reports = 0;
};

TEST(MoveJobs, keep_the_bytes_whatever_the_overlap_and_the_order_of_jobs) {
  uint64_t seed = test_seed();
  for (const uint64_t below_bytes : {uint64_t{8192}, 3 * kMiB, 4 * kMiB, 7 * kMiB, 14 * kMiB}) {
    for (int round = 0; round < 4; round++) {
      FakeWorkers workers(seed++, 3);
      Sliding test(workers, below_bytes);
      ASSERT_FALSE(test.step());
      while (test.store.mover().is_copying()) {
        ASSERT_FALSE(test.step());
        ASSERT_EQ(test.reports, 0);
        workers.step();
        ASSERT_TRUE(test.is_ready_part_intact()) << below_bytes;
        ASSERT_FALSE(test.view().find_sealed(numbered_id(1)));
      }
      EXPECT_EQ(test.reports, 1);
      ASSERT_TRUE(test.step());
      EXPECT_TRUE(test.arena.is_intact(test.sight().placement));
      EXPECT_LT(test.store.room().work_spent(), 10U) << "the core has copied";
      EXPECT_TRUE(test.is_consistent());
    }
  }
}

TEST(MoveJobs, run_side_by_side_only_where_they_do_not_overlap) {
  for (const auto& [below_bytes, jobs] :
       {std::pair{3 * kMiB, 1U}, {4 * kMiB, 2U}, {14 * kMiB, 6U}}) {
    FakeWorkers workers(1, 3);
    Sliding test(workers, below_bytes);
    ASSERT_FALSE(test.step());
    EXPECT_EQ(workers.posted(), jobs);
    EXPECT_EQ(test.sight().ready_bytes, 0U);
  }
}

TEST(MoveJobs, are_not_used_without_workers) {
  FakeWorkers workers(1, 0);
  Sliding test(workers, kMiB);
  ASSERT_FALSE(test.step());
  EXPECT_GT(test.sight().ready_bytes, 0U);
  while (!test.step()) ASSERT_TRUE(test.store.room().is_clearing());
  EXPECT_EQ(workers.posted(), 0U);
  EXPECT_TRUE(test.arena.is_intact(test.sight().placement));
}

TEST(MoveJobs, keep_the_memory_of_an_object_that_is_deleted_meanwhile) {
  FakeWorkers workers(test_seed());
  Sliding test(workers, kMiB);
  ASSERT_FALSE(test.step());
  test.store.remove(numbered_id(1));
  test.store.reaper().end_session(1);
  EXPECT_EQ(test.store.reaper().reap(), 0U);
  EXPECT_FALSE(test.store.create({numbered_id(3), 64, 0, 2}, Admission::kEvictionsMax));
  workers.finish();
  test.store.mover().advance(Admission::kEvictionsMax);
  EXPECT_EQ(test.store.reaper().reap(), 1U);
  EXPECT_TRUE(test.is_consistent());
}

// A spill and the daemon's stop both do that. A job may have worked and not be reported yet.
TEST(MoveJobs, hand_the_move_back_to_the_core_at_any_moment) {
  for (uint64_t steps = 0; steps < 24; steps++) {
    FakeWorkers workers(test_seed() + steps);
    Sliding test(workers, steps % 2 == 0 ? kMiB : 5 * kMiB);
    ASSERT_FALSE(test.step());
    for (uint64_t step = 0; step < steps / 3; step++) workers.step();
    ASSERT_TRUE(test.store.set_safety(test.sight().placement.ref, Safety::kBeingSpilled));
    EXPECT_TRUE(workers.is_idle());
    EXPECT_FALSE(test.store.table().moving());
    ASSERT_TRUE(test.arena.is_intact(test.sight().placement)) << steps;
  }
}

TEST(MoveJobs, work_on_real_threads_also_when_the_core_takes_over) {
  const auto pool = WorkerPool::create(3).value();
  for (const uint64_t taken_over_at : {UINT64_MAX, uint64_t{0}, 4 * kMiB}) {
    Sliding test(*pool, 7 * kMiB);
    ASSERT_FALSE(test.step());
    while (test.store.mover().is_copying() && test.sight().ready_bytes < taken_over_at) {
      if (pool->progress(16) == 0) std::this_thread::yield();
    }
    ASSERT_TRUE(test.is_ready_part_intact());
    test.store.mover().advance();
    EXPECT_TRUE(test.arena.is_intact(test.sight().placement));
    EXPECT_TRUE(test.step());
  }
}

}  // namespace
}  // namespace obj::move_jobs_test
