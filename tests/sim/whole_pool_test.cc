// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_pool_test.cc -- full nodes hand objects on, on whole nodes.
//
// The tests named Faults break a move at each of its steps. sim/whole_workload moves kept objects
// among all other calls and faults.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "base/log.hh"
#include "tests/seed.hh"
#include "tests/sim/pool_site.hh"

namespace obj::sim::pool_site::whole_pool_test {
namespace {

class Pool : public testing::Test, protected Site {};
class AnyRetention : public testing::TestWithParam<Retention>, protected Site {
 protected:
  const Attributes attributes_{.retention = GetParam()};
};
INSTANTIATE_TEST_SUITE_P(Pool, AnyRetention, testing::Values(Retention::kKeep, Retention::kCache));

TEST_F(Pool, a_second_put_of_an_id_that_has_moved_fails_until_the_first_is_deleted) {
  start({pooled(1), pooled()});
  ASSERT_EQ(fill(1, 0, 2, kKept), 2U);
  ASSERT_EQ(holders(0), Nodes{2});
  EXPECT_EQ(put(1, 0, kKept, kBytes / 2).completion.outcome, Outcome::kExists);
  EXPECT_EQ(holders(0), Nodes{2});
  EXPECT_EQ(node(1).store.ledger().unsealed.objects, 0U);
  ASSERT_EQ(await(2, node(2).ask(op::Delete{whole_id(0)})).completion.outcome, Outcome::kOk);
  EXPECT_EQ(put(1, 0, kKept).completion.outcome, Outcome::kOk);
  EXPECT_EQ(holders(0), Nodes{1});
}

TEST_F(Pool, a_new_leader_pools_although_a_member_is_dead) {
  start({pooled(), pooled(), pooled()});
  cluster.kill_node(3);
  cluster.start_directory(0, {.rebuild_grace_ms = 500});
  cluster.run_ms(3000);
  timeout_ms = 20'000;  // the first put waits for the dead member, which may hold its name
  EXPECT_EQ(fill(1, 0, kRoom + 4, kKept), kRoom + 4);
}

TEST_P(AnyRetention, one_node_fills_the_cluster_and_reads_it_back) {
  start({pooled(), pooled(128), pooled(128)});
  constexpr uint32_t kCount = 200;
  ASSERT_EQ(fill(1, 0, kCount, attributes_), kCount);
  for (uint32_t id = 0; id < kCount; id++) ASSERT_TRUE(reads(1, id)) << id;
  cluster.run_ms(500);
  for (uint32_t id = 0; id < kCount; id++) EXPECT_EQ(holders(id).size(), 1U) << id;
  EXPECT_EQ(given(1), guests(2) + guests(3));
  EXPECT_EQ(given(2) + given(3), 0U);
  EXPECT_EQ(node(2).store.ledger().kept.objects, attributes_ == kKept ? guests(2) : 0);
}

TEST_P(AnyRetention, a_batch_larger_than_the_arena_loses_nothing) {
  start({pooled(), pooled(128)});
  std::vector<uint32_t> tags;
  for (uint32_t id = 0; id < 2 * kRoom; id++) tags.push_back(begin_create(1, id, attributes_));
  cluster.run_ms(300);
  std::vector<uint32_t> seals;
  for (uint32_t id = 0; id < 2 * kRoom; id++) {
    const session::Completion at = node(1).await(tags[id]).completion;
    ASSERT_EQ(at.outcome, Outcome::kOk) << id;
    node(1).fill(at.offset, whole_content(id, at.data_bytes));
    seals.push_back(node(1).ask(op::Seal{{at.slot, at.generation}, timeout_ms}));
  }
  for (const uint32_t seal : seals) ASSERT_EQ(await(1, seal).completion.outcome, Outcome::kOk);
  EXPECT_EQ(present(0, 2 * kRoom), 2 * kRoom);
}

TEST_P(AnyRetention, objects_of_many_sizes_are_not_dropped_for_a_hole) {
  start({pooled(64), pooled(1024)});
  std::mt19937_64 random(test_seed());
  constexpr uint32_t kCount = 150;
  for (uint32_t id = 0; id < kCount; id++) {
    const size_t bytes = 1 + random() % (id % 5 == 0 ? 12 * kBytes : 2 * kBytes);
    ASSERT_EQ(put(1, id, attributes_, bytes).completion.outcome, Outcome::kOk) << id;
    ASSERT_TRUE(reads(1, id - static_cast<uint32_t>(random() % std::min(id + 1, 20U)))) << id;
  }
  EXPECT_EQ(present(0, kCount), kCount);
  node(1).store.check_invariants();
}

TEST_P(AnyRetention, a_full_table_counts_as_a_full_node) {
  WholeNodeOptions small = pooled(128);
  small.slots = kRoom;
  start({small, pooled(128)});
  ASSERT_EQ(fill(1, 0, 2 * kRoom, attributes_), 2 * kRoom);
  EXPECT_EQ(present(0, 2 * kRoom), 2 * kRoom);
}

TEST_F(Pool, only_cache_objects_move_ahead_of_need) {
  start({pooled(), pooled(), pooled(), pooled(128)});
  ASSERT_EQ(fill(1, 100, kRoom, kKept), kRoom);
  ASSERT_EQ(fill(2, 200, kRoom, kKept), kRoom);
  ASSERT_EQ(fill(3, 300, kRoom, kCache), kRoom);
  cluster.run_ms(1000);
  EXPECT_EQ(given(1) + given(2), 0U);
  EXPECT_EQ(given(3), 2U);
  EXPECT_EQ(holders(300), Nodes{4});
}

TEST_F(Pool, the_kept_object_that_was_used_least_recently_moves_and_no_other) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, kRoom, kKept), kRoom);
  ASSERT_TRUE(reads(1, 0));
  ASSERT_EQ(fill(1, kRoom, 1, kKept), 1U);
  cluster.run_ms(1000);
  EXPECT_EQ(holders(1), Nodes{2});
  EXPECT_EQ(given(1), 1U);
}

TEST_F(Pool, kept_objects_stay_while_others_can_leave_or_the_put_cannot_fit) {
  start({pooled(), pooled(128)});
  ASSERT_EQ(fill(1, 0, kRoom - 4, kKept), kRoom - 4);
  ASSERT_EQ(fill(1, 100, kRoom, kCache), kRoom);
  ASSERT_EQ(await(1, begin_create(1, 200, kKept, 2 * kBytes)).completion.outcome, Outcome::kOk);
  timeout_ms = 500;
  EXPECT_EQ(put(1, 201, kKept, (kRoom - 1) * kBytes).completion.outcome, Outcome::kOutOfMemory);
  EXPECT_EQ(node(1).store.ledger().kept.objects, kRoom - 4);
}

TEST_F(Pool, kept_guests_leave_a_quarter_and_the_put_that_fails_says_why) {
  start({pooled(), pooled()});
  timeout_ms = 500;
  EXPECT_EQ(fill(1, 0, 100, kKept), kRoom + kRoom * 3 / 4);
  EXPECT_PRED_FORMAT2(IsSubstring, "no other node has room", put(1, 100, kKept).detail);
  timeout_ms = 0;
  EXPECT_EQ(fill(2, 200, 100, kKept), kRoom / 4);
}

TEST_F(Pool, a_node_with_pool_off_neither_gives_nor_takes_and_one_with_give_takes_none) {
  start({pooled(kRoom, PoolMode::kOff), pooled(kRoom, PoolMode::kGive), pooled()});
  timeout_ms = 500;
  EXPECT_EQ(fill(3, 300, 100, kKept), kRoom);
  for (uint32_t id = 300; id < 300 + kRoom; id++) await(3, node(3).ask(op::Delete{whole_id(id)}));
  EXPECT_EQ(fill(1, 100, 100, kKept), kRoom);
  EXPECT_EQ(fill(2, 200, kRoom + 4, kKept), kRoom + 4);
  EXPECT_EQ(guests(3), 4U);
}

TEST_F(Pool, a_node_that_joins_adds_its_memory) {
  start({pooled()});
  ASSERT_EQ(fill(1, 0, 2 * kRoom, kCache), 2 * kRoom);
  EXPECT_EQ(present(0, 2 * kRoom), kRoom);
  start({pooled(128)});
  ASSERT_EQ(fill(1, 2 * kRoom, 2 * kRoom, kCache), 2 * kRoom);
  EXPECT_EQ(present(kRoom, 3 * kRoom), 3 * kRoom);
}

TEST_F(Pool, when_all_is_full_the_coldest_go_and_nothing_circles) {
  start({pooled(), pooled(), pooled()});
  constexpr uint32_t kCount = 10 * kRoom;
  ASSERT_EQ(fill(1, 0, kCount, kCache), kCount);
  cluster.run_ms(5000);
  EXPECT_EQ(present(0, kCount - 4 * kRoom), 0U);
  EXPECT_EQ(present(kCount - 2 * kRoom, 2 * kRoom), 2 * kRoom);
  EXPECT_LE(given(1), kCount);
  EXPECT_EQ(given(2) + given(3), 0U);
}

TEST_F(Pool, a_guest_displaces_nothing_that_is_warmer) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, kRoom - 2, kCache), kRoom - 2);
  cluster.run_ms(10'000);
  ASSERT_EQ(fill(2, 100, kRoom - 2, kCache), kRoom - 2);
  ASSERT_EQ(fill(1, 200, kRoom / 2, kCache), kRoom / 2);
  EXPECT_EQ(present(100, kRoom - 2), kRoom - 2);
  EXPECT_EQ(given(1), 0U);
}

TEST_F(Pool, a_cache_object_displaces_no_kept_one) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(2, 100, kRoom, kKept), kRoom);
  cluster.run_ms(10'000);
  ASSERT_EQ(fill(1, 0, 2 * kRoom, kCache), 2 * kRoom);
  EXPECT_EQ(present(100, kRoom), kRoom);
}

TEST_F(Pool, cache_objects_go_to_free_memory_before_the_disk_and_others_do_not) {
  WholeNodeOptions with_disk = pooled();
  with_disk.disk = &disk;
  start({with_disk, pooled(128)});
  ASSERT_EQ(fill(1, 0, 3 * kRoom, kCache), 3 * kRoom);
  EXPECT_EQ(present(0, 3 * kRoom), 3 * kRoom);
  EXPECT_TRUE(disk.records.empty());
  ASSERT_EQ(fill(1, 100, 3 * kRoom, kCache), 3 * kRoom);
  ASSERT_EQ(fill(1, 200, 2 * kRoom, kKept), 2 * kRoom);
  EXPECT_EQ(present(0, 3 * kRoom), 3 * kRoom);
  EXPECT_EQ(node(2).store.ledger().kept.objects, 0U);
  for (uint32_t id = 100; id < 100 + 3 * kRoom; id++) {
    EXPECT_TRUE(node(1).holds(whole_id(id)) || node(2).holds(whole_id(id))) << id;
  }
}

// The spiller runs before the cluster's part of a step, which therefore still has the last time.
TEST_F(Pool, a_create_is_not_hurried_by_a_time_before_its_own) {
  start({pooled(1)});
  ASSERT_EQ(fill(1, 0, 1, kKept), 1U);
  begin_create(1, 1, kKept);
  const Admission& admission = node(1).parts().admission;
  ASSERT_TRUE(cluster.run_until([&] { return admission.waiting() > 0; }));
  EXPECT_FALSE(admission.is_hurried(cluster.now_ns() - kMs));
  EXPECT_TRUE(admission.is_hurried(cluster.now_ns() + 2500 * kMs));
}

TEST_F(Pool, a_guest_keeps_its_ttl_its_scope_and_the_quota) {
  start({pooled(8), pooled(128)});
  const op::OpenScope open{.name = "job", .quota_bytes = 12 * kBytes};
  ASSERT_EQ(await(1, node(1).ask(open)).completion.outcome, Outcome::kOk);
  ASSERT_EQ(fill(1, 100, 1, {.retention = Retention::kKeep, .ttl_ms = 5000}), 1U);
  const Version version = node(1).store.look_up(whole_id(100)).value().placement.version;
  timeout_ms = 500;
  EXPECT_EQ(fill(1, 0, 100, {.retention = Retention::kKeep, .scope = scope_id_of("job")}), 8U + 12);
  EXPECT_EQ(node(2).store.look_up(whole_id(100)).value().placement.version, version);
  cluster.run_ms(5000);
  EXPECT_EQ(guests(2), 12U);
  await(1, node(1).ask(op::EndScope{scope_id_of("job")}));
  cluster.run_ms(100);
  EXPECT_EQ(node(2).store.ledger().sealed.objects, 0U);
}

TEST_F(Pool, a_replica_moves_only_to_a_node_and_a_domain_without_one) {
  const auto in = [](const char* domain, uint32_t objects) {
    WholeNodeOptions options = pooled(objects);
    options.failure_domain = domain;
    return options;
  };
  start({in("a", 4), in("b", 256)});
  ASSERT_EQ(fill(1, 0, 4, {.retention = Retention::kKeep, .replicas = 2}), 4U);
  start({in("b", 256)});
  timeout_ms = 500;
  EXPECT_EQ(fill(1, 100, 1, kKept), 0U);
  start({in("a", 16)});
  ASSERT_EQ(put(1, 100, kKept, 4 * kBytes).completion.outcome, Outcome::kOk);
  cluster.run_ms(1000);
  for (uint32_t id = 0; id < 4; id++) EXPECT_EQ(holders(id), (Nodes{2, 4})) << id;
}

TEST_F(Pool, a_put_without_time_drops_rather_than_waits_behind_others) {
  start({pooled(), pooled(128)});
  hang_pulls_from(1);
  ASSERT_EQ(fill(1, 0, kRoom, kCache), kRoom);
  const uint32_t patient = begin_create(1, 100, kCache);
  cluster.run_ms(10);
  ASSERT_EQ(node(1).answer(patient), nullptr);
  timeout_ms = 0;
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 101, 1, kCache), 1U); }), 5U);
}

TEST_F(Pool, a_host_that_hangs_delays_droppable_puts_once) {
  start({pooled(), pooled(128)});
  cluster.step_ns = 250'000;  // a put takes four steps
  hang_pulls_from(1);
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 0, 4 * kRoom, kCache), 4 * kRoom); }), 1000U);
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 500, 4 * kRoom, kCache), 4 * kRoom); }), 1000U);
  cluster.run_ms(PoolGiver::kStallNs / kMs);
  EXPECT_EQ(pool(1).giver().counters().stalls, 1U);
}

TEST_F(Pool, a_slow_host_gets_few_guests_while_a_fast_one_has_room) {
  start({pooled(), pooled(200), pooled(400)});
  cluster.fabric.slow_steps[3] = 100;
  EXPECT_EQ(fill(1, 0, 5 * kRoom, kKept), 5 * kRoom);
  EXPECT_EQ(present(0, 5 * kRoom), 5 * kRoom);
  EXPECT_LE(guests(3), 4U);
}

TEST_F(Pool, cache_puts_drop_objects_rather_than_run_at_the_rate_of_a_slow_host) {
  start({pooled(), pooled(400)});
  cluster.fabric.slow_steps[2] = 100;
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 0, 8 * kRoom, kCache), 8 * kRoom); }), 3000U);
  EXPECT_GE(guests(2), 5U);
  EXPECT_EQ(fill(1, 1000, 2 * kRoom, kKept), 2 * kRoom);
  EXPECT_EQ(present(1000, 2 * kRoom), 2 * kRoom) << "kept objects still wait for their moves";
}

TEST_F(Pool, a_put_waits_for_a_host_for_half_of_its_time) {
  start({pooled(), pooled(128)});
  node(2).freeze(true);
  ASSERT_EQ(fill(1, 0, kRoom, kCache), kRoom);
  timeout_ms = 400;
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 100, 1, kCache), 1U); }), 250U);
}

TEST_F(Pool, a_kept_put_fails_in_time_and_names_the_host_that_hangs) {
  start({pooled(), pooled(128)});
  ASSERT_EQ(fill(1, 0, kRoom, kKept), kRoom);
  hang_pulls_from(1);
  timeout_ms = 1500;
  FakeClients::Answer answer{};
  EXPECT_LE(ms_for([&] { answer = put(1, 100, kKept); }), 1520U);
  EXPECT_EQ(answer.completion.outcome, Outcome::kOutOfMemory);
  EXPECT_PRED_FORMAT2(IsSubstring, "kept objects", answer.detail);
  EXPECT_PRED_FORMAT2(IsSubstring, "does not fetch them", answer.detail);
  EXPECT_EQ(present(0, kRoom), kRoom);
}

// ---- faults -------------------------------------------------------------------------------------

// Node 1 has kept object 0 alone, and a create makes it move to node 2. Node 3 is the second
// choice. `fault` gets a new site for each step of that move.
void at_each_step(const std::function<void(Site&)>& fault) {
  bool has_moved = false;
  for (int steps = 0; !has_moved; steps++) {
    SCOPED_TRACE("after " + std::to_string(steps) + " steps");
    ASSERT_LT(steps, 100);
    Site site;
    site.start({pooled(1), pooled(64), pooled(32)});
    ASSERT_EQ(site.fill(1, 0, 1, kKept), 1U);
    site.cluster.run_ms(20);
    site.timeout_ms = 20'000;
    site.begin_create(1, 1, kKept);
    site.cluster.run_ms(static_cast<uint64_t>(steps));
    has_moved = site.holders(0) == Nodes{2};
    site.cluster.step_ns = 5 * kMs;
    fault(site);
  }
}

TEST(Faults, a_host_that_dies_before_it_has_the_object_costs_nothing) {
  at_each_step([](Site& site) {
    if (site.holders(0).contains(2)) return;
    site.cluster.kill_node(2);
    site.cluster.run_ms(3000);
    EXPECT_EQ(site.holders(0), Nodes{3});
    EXPECT_TRUE(site.reads(3, 0));
  });
}

TEST(Faults, a_giver_that_dies_leaves_the_object_with_the_host_or_lost) {
  at_each_step([](Site& site) {
    const bool has_arrived = site.holders(0).contains(2);
    site.cluster.kill_node(1);
    site.cluster.run_ms(6000);
    if (has_arrived || !site.holders(0).empty()) {
      EXPECT_TRUE(site.reads(3, 0));
      return;
    }
    const uint32_t tag = site.node(3).ask(op::Get{whole_id(0), 1000, 0, false});
    EXPECT_EQ(site.await(3, tag).completion.outcome, Outcome::kLost);
    EXPECT_EQ(site.node(2).store.ledger().unsealed.objects, 0U);
  });
}

TEST(Faults, a_giver_that_was_paused_keeps_the_object_if_its_host_has_died) {
  at_each_step([](Site& site) {
    if (!site.holders(0).contains(1)) return;
    site.node(1).freeze(true);
    site.cluster.run_ms(100);
    site.cluster.kill_node(2);
    site.cluster.network.burst_max = 1;  // it reads the release before its cancellation
    site.cluster.run_ms(1500);
    site.node(1).freeze(false);
    site.cluster.run_ms(3000);
    EXPECT_TRUE(site.reads(3, 0));
  });
}

TEST(Faults, a_giver_keeps_the_object_if_it_hears_of_the_death_with_the_release) {
  at_each_step([](Site& site) {
    if (!site.holders(0).contains(1)) return;
    site.node(1).freeze(true);
    site.cluster.run_ms(100);
    site.cluster.kill_node(2);
    site.cluster.run_ms(100);
    site.cluster.network.burst_max = 1'000'000;  // it reads all that waits
    site.node(1).freeze(false);
    site.cluster.run_ms(3000);
    EXPECT_TRUE(site.reads(3, 0));
  });
}

TEST(Faults, a_move_ends_also_after_the_leader_has_restarted) {
  at_each_step([](Site& site) {
    site.cluster.start_directory(0, {.rebuild_grace_ms = 500});
    site.cluster.run_ms(3000);
    EXPECT_FALSE(site.holders(0).contains(1));
    EXPECT_TRUE(site.reads(3, 0));
  });
}

TEST(Faults, a_delete_on_any_node_is_final) {
  for (const uint32_t deleter : {1U, 2U, 3U}) {
    at_each_step([deleter](Site& site) {
      const uint32_t tag = site.node(deleter).ask(op::Delete{whole_id(0)});
      ASSERT_EQ(site.await(deleter, tag).completion.outcome, Outcome::kOk);
      for (int step = 0; step < 60; step++) {
        for (const uint32_t each : {1U, 2U, 3U}) ASSERT_FALSE(site.node(each).holds(whole_id(0)));
        site.cluster.step();
      }
    });
  }
}

// ---- the hit rate -------------------------------------------------------------------------------

// The hits of four nodes over those of one LRU of their size. A hit counts as a use at its holder.
double share_of_ideal_hits(uint32_t writers) {
  constexpr uint32_t kEach = 64;
  constexpr int kRequests = 3000;
  Site site;
  site.start({pooled(kEach), pooled(kEach), pooled(kEach), pooled(kEach)});
  std::mt19937_64 random(test_seed());
  std::list<uint32_t> ideal;
  int ideal_hits = 0;
  int hits = 0;
  for (int request = 0; request < kRequests; request++) {
    const auto id = static_cast<uint32_t>(random() % (1 + random() % (16 * uint64_t{kEach})));
    ideal_hits += static_cast<int>(ideal.remove(id));
    ideal.push_front(id);
    if (ideal.size() > size_t{kNodesMax} * kEach) ideal.pop_back();
    const Nodes holders = site.holders(id);
    for (const uint32_t holder : holders) site.node(holder).store.find_sealed(whole_id(id));
    hits += holders.empty() ? 0 : 1;
    if (holders.empty()) site.fill(1 + static_cast<uint32_t>(random() % writers), id, 1, kCache);
  }
  return static_cast<double>(hits) / ideal_hits;
}

TEST(HitRate, one_writer_gets_nine_tenths_of_the_ideal) { EXPECT_GE(share_of_ideal_hits(1), 0.9); }
TEST(HitRate, four_writers_do_too) { EXPECT_GE(share_of_ideal_hits(4), 0.9); }

TEST_P(AnyRetention, a_node_that_stops_hands_on_its_guests_and_its_own_objects) {
  start({pooled(), pooled(128)});
  ASSERT_EQ(fill(1, 0, 2 * kRoom, attributes_), 2 * kRoom);
  ASSERT_EQ(fill(2, 1000, 8, attributes_), 8U);
  start({pooled(128)});
  EXPECT_TRUE(cluster.stop_node(2).empty());
  EXPECT_EQ(present(0, 2 * kRoom), 2 * kRoom);
  for (uint32_t id = 1000; id < 1008; id++) EXPECT_TRUE(reads(3, id)) << id;
}

// ---- guests give way ----------------------------------------------------------------------------

// Node 1's backlog fills its own arena, and three quarters of node 2's.
class Backlog : public testing::Test, protected Site {
 protected:
  static constexpr uint32_t kSteps = kRoom + (kRoom * 3 / 4);
  static constexpr uint32_t kPicture = 1000;

  void start_with(FallbackFile* used) {
    WholeNodeOptions consumer = pooled();
    consumer.file = used;
    start({pooled(), consumer});
    ASSERT_EQ(fill(1, 0, 100, kKept), kSteps);
  }
  FakeClients::Answer put_picture() { return put(2, kPicture, kKept, 12 * kBytes); }
  void erase(uint32_t id) { await(2, node(2).ask(op::Delete{whole_id(id)})); }
  uint64_t in_file() { return pool(2).host().guest_bytes_in_file() / kBytes; }
};

TEST_F(Backlog, goes_to_the_file_for_a_put_and_stays_readable) {
  start_with(&file);
  ASSERT_EQ(put_picture().completion.outcome, Outcome::kOk);
  EXPECT_EQ(in_file(), 4U);
  node(2).store.check_invariants();
  start({pooled(kRoom, PoolMode::kOff)});
  for (uint32_t id = 0; id < kSteps; id++) EXPECT_TRUE(reads(2, id) && reads(3, id)) << id;
}

TEST_F(Backlog, goes_to_the_file_for_a_get) {
  start_with(&file);
  start({pooled(kRoom, PoolMode::kOff)});
  ASSERT_EQ(put(3, kPicture, kKept, 12 * kBytes).completion.outcome, Outcome::kOk);
  EXPECT_TRUE(reads(2, kPicture));
  EXPECT_EQ(present(0, kSteps), kSteps);
}

TEST_F(Backlog, goes_to_a_node_with_room_rather_than_to_the_file) {
  start_with(&file);
  start({pooled()});
  ASSERT_EQ(put_picture().completion.outcome, Outcome::kOk);
  EXPECT_EQ(in_file(), 0U);
}

TEST_F(Backlog, grows_again_only_when_the_file_is_empty) {
  start_with(&file);
  ASSERT_EQ(put_picture().completion.outcome, Outcome::kOk);
  erase(kPicture);
  erase(20);
  EXPECT_EQ(fill(1, 100, 1, kKept), 0U);
  EXPECT_TRUE(cluster.run_until([&] { return !node(2).store.file().is_used(); }));
  EXPECT_EQ(fill(1, 100, 2, kKept), 1U);
  EXPECT_TRUE(reads(2, 0));
}

TEST_F(Backlog, in_the_file_is_handed_on_at_a_stop) {
  start_with(&file);
  ASSERT_EQ(put_picture().completion.outcome, Outcome::kOk);
  start({pooled(128)});
  EXPECT_TRUE(cluster.stop_node(2).empty());
  for (uint32_t id = 0; id < kSteps; id++) EXPECT_TRUE(reads(3, id)) << id;
}

TEST_F(Backlog, is_named_in_the_error_if_the_file_fails) {
  file = FallbackFile(UniqueFd(-1), UniqueFd(-1), 1 << 20, true);
  start_with(&file);
  const FakeClients::Answer failed = put_picture();
  EXPECT_EQ(failed.completion.outcome, Outcome::kOutOfMemory);
  for (const char* const part : {"96 KiB hold guests from node 1", "pool", "cannot be written"}) {
    EXPECT_PRED_FORMAT2(IsSubstring, part, failed.detail);
  }
  for (uint32_t id = 0; id < kSteps; id++) EXPECT_TRUE(reads(2, id)) << id;
}

TEST_F(Backlog, stays_in_memory_for_a_client_that_lacks_the_file) {
  start_with(&file);
  node(2).parts().has_client_without_file = [] { return true; };
  EXPECT_PRED_FORMAT2(IsSubstring, "before the last restart", put_picture().detail);
}

}  // namespace
}  // namespace obj::sim::pool_site::whole_pool_test
