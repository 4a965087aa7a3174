// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_pool_test.cc -- full or stopping nodes hand objects on, on whole nodes.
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
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_pool_test {
namespace {

using Nodes = std::set<uint32_t>;
using session::Outcome;
using testing::IsSubstring;

constexpr size_t kBytes = 4096;
constexpr uint32_t kRoom = 32;  // objects in an arena, of which 2 are the headroom
constexpr uint32_t kNodesMax = 4;
constexpr uint64_t kMs = 1'000'000;
const Attributes kKept{.retention = Retention::kKeep};
const Attributes kCache{.retention = Retention::kCache};
const Attributes kPlain{};

WholeNodeOptions pooled(uint32_t objects = kRoom, PoolMode mode = PoolMode::kOn) {
  return {.arena_bytes = objects * kBytes, .slots = 1024, .pool = mode};
}

class Site {
 public:
  explicit Site(uint64_t seed = 1) : cluster(seed) {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = kMs;
    cluster.nodes_sleep = true;
    cluster.start_directory(0, {.rebuild_grace_ms = 0, .loss_timeout_ms = 3000});
  }

  void start(const std::vector<WholeNodeOptions>& nodes) {
    for (const WholeNodeOptions& options : nodes) cluster.start_node(++started_, options);
    EXPECT_TRUE(cluster.settle());
    cluster.run_ms(500);
  }
  WholeNode& node(uint32_t number) { return cluster.node(number); }
  Replication& pool(uint32_t number) { return node(number).objects.replication(); }
  uint64_t given(uint32_t number) { return pool(number).giver().counters().given.objects; }
  uint64_t guests(uint32_t number) { return pool(number).host().guests().objects; }

  void hang_pulls_from(uint32_t number) { node(number).freeze_reads(true); }

  uint32_t begin_create(uint32_t number, uint32_t id, const Attributes& attributes,
                        size_t bytes = kBytes) {
    return node(number).ask(op::Create{whole_id(id), bytes, 0, timeout_ms,
                                       AttributesRef(attributes),
                                       attributes.scope != kNoScope ? "job" : ""});
  }
  FakeClients::Answer end_put(uint32_t number, uint32_t id, uint32_t tag) {
    FakeClients::Answer created = await(number, tag);
    const session::Completion& at = created.completion;
    if (at.outcome != Outcome::kOk) return created;
    node(number).fill(at.offset, whole_content(id, at.data_bytes));
    return await(number, node(number).ask(op::Seal{{at.slot, at.generation}, timeout_ms}));
  }
  FakeClients::Answer put(uint32_t number, uint32_t id, const Attributes& attributes,
                          size_t bytes = kBytes) {
    return end_put(number, id, begin_create(number, id, attributes, bytes));
  }
  // Puts the ids from `first` on until one fails, and returns how many succeeded.
  uint32_t fill(uint32_t number, uint32_t first, uint32_t count, const Attributes& attributes) {
    for (uint32_t done = 0; done < count; done++) {
      if (put(number, first + done, attributes).completion.outcome != Outcome::kOk) return done;
      cluster.step();
    }
    return count;
  }
  bool reads(uint32_t number, uint32_t id) {
    const auto answer = await(number, node(number).ask(op::Get{whole_id(id), 10'000, 0, false}));
    const bool is_right = answer.completion.outcome == Outcome::kOk &&
                          std::ranges::equal(node(number).bytes(answer),
                                             whole_content(id, answer.completion.data_bytes));
    node(number).release(0);
    return is_right;
  }
  FakeClients::Answer await(uint32_t number, uint32_t tag) {
    if (cluster.run_until([&] { return node(number).answer(tag) != nullptr; })) {
      return *node(number).answer(tag);
    }
    ADD_FAILURE() << "a request never ended";
    FakeClients::Answer none{};
    none.completion.outcome = Outcome::kTimeout;
    return none;
  }

  // The nodes with a primary copy in memory.
  Nodes holders(uint32_t id) {
    Nodes nodes;
    for (uint32_t number = 1; number <= kNodesMax; number++) {
      const auto sight =
          cluster.has(number) ? node(number).store.look_up(whole_id(id)) : std::nullopt;
      if (sight && sight->sealed && sight->placement.role == CopyRole::kPrimary) {
        nodes.insert(number);
      }
    }
    return nodes;
  }
  uint32_t present(uint32_t first, uint32_t count) {
    uint32_t found = 0;
    for (uint32_t id = first; id < first + count; id++) found += holders(id).empty() ? 0U : 1U;
    return found;
  }
  // Of the ids below `count`.
  uint32_t on_node(uint32_t number, uint32_t count) {
    uint32_t found = 0;
    for (uint32_t id = 0; id < count; id++) found += holders(id).contains(number) ? 1U : 0U;
    return found;
  }
  uint64_t ms_for(const std::function<void()>& action) const {
    const uint64_t began_ns = cluster.now_ns();
    action();
    return (cluster.now_ns() - began_ns) / kMs;
  }

  FakeTierDisk disk;
  WholeCluster cluster;
  int32_t timeout_ms = 5000;

 private:
  uint32_t started_ = 0;
};

class Pool : public testing::Test, protected Site {};
class AnyRetention : public testing::TestWithParam<Retention>, protected Site {
 protected:
  const Attributes attributes_{.retention = GetParam()};
};
INSTANTIATE_TEST_SUITE_P(Pool, AnyRetention,
                         testing::Values(Retention::kKeep, Retention::kCache, Retention::kDefault));

TEST_F(Pool, plain_guests_give_way_to_a_drain_and_the_heirs_own_objects_do_not) {
  start({pooled(), pooled(2 * kRoom)});
  constexpr uint32_t kOwn = 1000;
  ASSERT_EQ(fill(2, kOwn, 8, kPlain), 8U);
  ASSERT_EQ(fill(1, 0, 2 * kRoom + 16, kPlain), 2 * kRoom + 16);
  cluster.run_ms(500);
  ASSERT_LT(node(2).store.room().room_for_copies(), kRoom * kBytes / 2);
  node(1).ask(op::Drain{session::DrainAction::kStart, 0});
  const uint32_t tag = node(1).ask(op::Drain{session::DrainAction::kWait, -1});
  ASSERT_EQ(await(1, tag).completion.outcome, Outcome::kOk);
  EXPECT_TRUE(holders(2 * kRoom + 15).contains(2));
  EXPECT_EQ(present(kOwn, 8), 8U);
  const uint64_t dropped = 2 * kRoom + 16 - on_node(2, 2 * kRoom + 16);
  EXPECT_GT(dropped, 0U);
  EXPECT_EQ(node(2).service.gets().evicted_primaries(), dropped);
  node(2).store.check_invariants();
}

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

TEST_F(Pool, a_second_put_succeeds_while_the_host_is_away_and_leaves_it_the_first) {
  start({pooled(1), pooled(), pooled(kRoom, PoolMode::kOff)});
  ASSERT_EQ(fill(1, 0, 2, kKept), 2U);
  await(1, node(1).ask(op::Delete{whole_id(1)}));
  node(2).cut_off(true);
  cluster.run_ms(1500);
  EXPECT_EQ(put(1, 0, kKept).completion.outcome, Outcome::kOk);
  node(2).cut_off(false);
  cluster.run_ms(3000);
  EXPECT_EQ(holders(0), (Nodes{1, 2}));
}

TEST_F(Pool, a_new_leader_pools_although_a_member_is_dead) {
  start({pooled(), pooled(), pooled()});
  cluster.kill_node(3);
  cluster.start_directory(0, {.rebuild_grace_ms = 500});
  cluster.run_ms(3000);
  EXPECT_EQ(fill(1, 0, kRoom + 4, kKept), kRoom + 4);
}

TEST_F(Pool, nothing_moves_while_a_member_lacks_the_feature) {
  WholeNodeOptions old = pooled();
  old.withheld_features = directory::wire::kFeaturePool;
  start({pooled(), pooled(), old});
  timeout_ms = 500;
  EXPECT_EQ(fill(1, 0, kRoom + 1, kKept), kRoom);
  EXPECT_PRED_FORMAT2(IsSubstring, "until all run this release", put(1, 100, kKept).detail);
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
  for (uint32_t id = 0; id < 2 * kRoom; id++) {
    ASSERT_EQ(end_put(1, id, tags[id]).completion.outcome, Outcome::kOk) << id;
  }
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
  ASSERT_EQ(fill(2, 200, kRoom, kPlain), kRoom);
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

TEST_F(Pool, a_cache_object_displaces_no_plain_one) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(2, 100, kRoom, kPlain), kRoom);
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
  ASSERT_EQ(fill(1, 0, kRoom, kPlain), kRoom);
  hang_pulls_from(1);
  const uint32_t patient = begin_create(1, 100, kPlain);
  cluster.run_ms(10);
  ASSERT_EQ(node(1).answer(patient), nullptr);
  timeout_ms = 0;
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 101, 1, kPlain), 1U); }), 5U);
}

TEST_F(Pool, a_host_that_hangs_delays_droppable_puts_once) {
  start({pooled(), pooled(128)});
  hang_pulls_from(1);
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 0, 4 * kRoom, kCache), 4 * kRoom); }), 1000U);
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 500, 4 * kRoom, kPlain), 4 * kRoom); }), 1000U);
  EXPECT_EQ(pool(1).giver().counters().stalls, 1U);
}

TEST_F(Pool, a_slow_host_gets_few_guests_while_a_fast_one_has_room) {
  start({pooled(), pooled(200), pooled(400)});
  cluster.fabric.slow_steps[3] = 100;
  EXPECT_EQ(fill(1, 0, 5 * kRoom, kPlain), 5 * kRoom);
  EXPECT_EQ(present(0, 5 * kRoom), 5 * kRoom);
  EXPECT_LE(guests(3), 4U);
}

TEST_F(Pool, cache_puts_drop_objects_rather_than_run_at_the_rate_of_a_slow_host) {
  start({pooled(), pooled(400)});
  cluster.fabric.slow_steps[2] = 100;
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 0, 8 * kRoom, kCache), 8 * kRoom); }), 3000U);
  EXPECT_GE(guests(2), 5U);
  EXPECT_EQ(fill(1, 1000, 2 * kRoom, kPlain), 2 * kRoom);
  EXPECT_EQ(present(1000, 2 * kRoom), 2 * kRoom) << "other objects still wait for their moves";
}

TEST_F(Pool, a_put_waits_for_a_host_for_half_of_its_time) {
  start({pooled(), pooled(128)});
  ASSERT_EQ(fill(1, 0, kRoom, kPlain), kRoom);
  node(2).freeze(true);
  timeout_ms = 400;
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 100, 1, kPlain), 1U); }), 250U);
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

TEST_F(Pool, puts_do_not_wait_without_a_leader) {
  start({pooled(), pooled(128)});
  cluster.kill_directory();
  cluster.run_ms(100);
  EXPECT_LE(ms_for([&] { EXPECT_EQ(fill(1, 0, 2 * kRoom, kCache), 2 * kRoom); }), 4 * kRoom);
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

// ---- a stop -------------------------------------------------------------------------------------

class Stop : public testing::Test, protected Site {
 protected:
  static constexpr uint64_t kAtOnceMs = 100;

  WholeNodeOptions with_disk(FakeTierDisk& used) const {
    WholeNodeOptions options = pooled();
    options.disk = &used;
    options.journal_disk = &used == &disk ? journal_.get() : nullptr;
    return options;
  }
  Outcome ask(uint32_t number, const Operation& operation) {
    return await(number, node(number).ask(operation)).completion.outcome;
  }
  Outcome drain(uint32_t number) {
    node(number).ask(op::Drain{session::DrainAction::kStart, 0});
    return ask(number, op::Drain{session::DrainAction::kWait, 10'000});
  }
  void restart(uint32_t number, const WholeNodeOptions& options) {
    cluster.start_node(number, options);
    EXPECT_TRUE(cluster.settle());
    cluster.run_ms(500);
  }
  bool is_member(uint32_t number) { return cluster.directory_state().members().is_member(number); }
  uint64_t ms_to_stop(uint32_t number) {
    return ms_for([&] { losses_ = cluster.stop_node(number).size(); });
  }
  // Node 1 has stored the objects 0 to 3, and has drained to node 2.
  void start_drained() {
    start({with_disk(disk), with_disk(other_disk_)});
    ASSERT_EQ(fill(1, 0, 4, {.retention = Retention::kKeep, .is_durable = true}), 4U);
    ASSERT_EQ(drain(1), Outcome::kOk);
  }
  void TearDown() override {
    for (uint32_t number = 1; number <= kNodesMax; number++) cluster.kill_node(number);
  }

  const Attributes twice_{.retention = Retention::kKeep, .replicas = 2};
  FakeTierDisk other_disk_;
  std::unique_ptr<FakeJournalDisk> journal_ = std::make_unique<FakeJournalDisk>();
  size_t losses_ = 0;
};

TEST_P(AnyRetention, a_node_that_stops_hands_on_its_guests_and_its_own_objects) {
  start({pooled(), pooled(128)});
  ASSERT_EQ(fill(1, 0, 2 * kRoom, attributes_), 2 * kRoom);
  ASSERT_EQ(fill(2, 1000, 8, attributes_), 8U);
  start({pooled(128)});
  EXPECT_TRUE(cluster.stop_node(2).empty());
  EXPECT_EQ(present(0, 2 * kRoom), 2 * kRoom);
  for (uint32_t id = 1000; id < 1008; id++) EXPECT_TRUE(reads(3, id)) << id;
}

TEST_F(Stop, kept_objects_go_first_and_others_displace_nothing) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(2, 200, 8, kCache), 8U);
  cluster.run_ms(5000);
  ASSERT_EQ(fill(1, 100, 16, kPlain), 16U);
  ASSERT_EQ(fill(1, 0, 16, kKept), 16U);
  EXPECT_LT(ms_to_stop(1), 500U);
  EXPECT_EQ(present(0, 16), 16U);
  EXPECT_EQ(present(200, 8), 8U);
  EXPECT_GE(present(100, 16), 6U);  // all that is free beyond the headroom
}

TEST_F(Stop, pinned_and_viewed_objects_leave_too) {
  start({pooled(kRoom, PoolMode::kGive), pooled()});
  ASSERT_EQ(fill(1, 0, 2, kKept), 2U);
  ASSERT_EQ(ask(1, op::Pin{whole_id(0), "owner"}), Outcome::kOk);
  ASSERT_EQ(ask(1, op::Get{whole_id(1), 0, 0, false}), Outcome::kOk);
  EXPECT_LT(ms_to_stop(1), kAtOnceMs);
  EXPECT_EQ(node(2).store.ledger().kept.objects, 2U);
}

TEST_F(Stop, refuses_new_puts_and_hands_on_one_that_is_sealed_meanwhile) {
  start({pooled(), pooled()});
  const uint32_t open = begin_create(1, 0, kKept);
  ASSERT_EQ(fill(1, 1, 1, kKept), 1U);
  hang_pulls_from(1);
  node(1).begin_stop();
  cluster.run_ms(50);
  EXPECT_EQ(put(1, 2, kKept).completion.outcome, Outcome::kUnavailable);
  EXPECT_EQ(end_put(1, 0, open).completion.outcome, Outcome::kOk);
  node(1).freeze_reads(false);
  cluster.stop_node(1);
  EXPECT_EQ(present(0, 2), 2U);
}

TEST_F(Stop, a_stopping_node_takes_no_replica_and_ends_at_its_timeout) {
  start({pooled(128), pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, kKept), 1U);
  hang_pulls_from(1);
  node(1).begin_stop(400);
  EXPECT_EQ(put(2, 1, twice_).completion.outcome, Outcome::kOk);
  EXPECT_EQ(holders(1), (Nodes{2, 3}));
  const uint64_t took_ms = ms_to_stop(1);
  EXPECT_GT(took_ms, 300U);
  EXPECT_LT(took_ms, 400 + kAtOnceMs);
}

TEST_F(Stop, storage_keeps_what_it_can_and_the_rest_moves) {
  disk.capacity_bytes = 4 * kBytes;
  start({with_disk(disk), pooled()});
  ASSERT_EQ(fill(1, 0, 8, kKept), 8U);
  ASSERT_EQ(fill(1, 100, 4, kPlain), 4U);
  cluster.stop_node(1);
  EXPECT_EQ(disk.records.size(), 4U);
  EXPECT_EQ(present(0, 8), 4U);
  EXPECT_EQ(present(100, 4), 4U);
  EXPECT_TRUE(is_member(1));
}

TEST_F(Stop, objects_move_whose_writes_fail) {
  start({with_disk(disk), pooled()});
  ASSERT_EQ(fill(1, 0, 8, kKept), 8U);
  node(1).tier->write_error = Error{ErrorCode::kSystem, EIO, "write"};
  cluster.stop_node(1);
  EXPECT_EQ(present(0, 8), 8U);
}

TEST_F(Stop, a_full_host_spills_to_take_kept_objects) {
  start({pooled(), with_disk(disk)});
  ASSERT_EQ(fill(2, 100, kRoom, kKept), kRoom);
  ASSERT_EQ(fill(1, 0, kRoom, kKept), kRoom);
  cluster.stop_node(1);
  for (uint32_t id = 0; id < kRoom; id++) EXPECT_TRUE(reads(2, id) && reads(2, 100 + id)) << id;
}

TEST_F(Stop, a_replica_moves_and_so_does_the_last_one) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, twice_), 1U);
  start({pooled()});
  cluster.stop_node(1);
  EXPECT_EQ(holders(0), (Nodes{2, 3}));
  cluster.kill_node(3);
  start({pooled()});
  EXPECT_TRUE(cluster.stop_node(2).empty());
  EXPECT_EQ(holders(0), Nodes{4});
}

TEST_F(Stop, two_holders_that_stop_together_do_not_rely_on_each_other) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 4, twice_), 4U);
  start({pooled()});
  node(1).begin_stop();
  node(2).begin_stop();
  cluster.stop_node(1);
  cluster.stop_node(2);
  EXPECT_EQ(on_node(3, 4), 4U);
}

TEST_F(Stop, the_losses_are_the_kept_objects_of_other_nodes_that_no_node_has) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, twice_), 1U);
  ASSERT_EQ(fill(1, 1, kRoom + 3, kKept), kRoom + 3);
  ASSERT_EQ(fill(2, 100, 2, kKept), 2U);
  EXPECT_LT(ms_to_stop(2), kAtOnceMs);
  EXPECT_EQ(losses_, kRoom + 4 - present(0, kRoom + 4));
  EXPECT_EQ(losses_, 4U);
}

TEST_F(Stop, with_pool_off_nothing_moves_and_a_drains_copies_are_losses) {
  start({pooled(), pooled(kRoom, PoolMode::kOff)});
  ASSERT_EQ(fill(1, 0, 4, kKept), 4U);
  ASSERT_EQ(drain(1), Outcome::kOk);
  EXPECT_TRUE(cluster.stop_node(1).empty());
  start({pooled()});
  EXPECT_EQ(cluster.stop_node(2).size(), 4U);
  EXPECT_EQ(present(0, 4), 0U);
}

TEST_F(Stop, is_at_once_for_a_whole_cluster_and_without_a_leader) {
  start({pooled(), pooled(), pooled(), pooled()});
  for (uint32_t number = 1; number <= 4; number++)
    ASSERT_EQ(fill(number, 100 * number, 8, kKept), 8U);
  for (uint32_t number = 1; number <= 4; number++) node(number).begin_stop();
  for (uint32_t number = 1; number <= 4; number++) EXPECT_LT(ms_to_stop(number), kAtOnceMs);
  restart(1, pooled());
  restart(2, pooled());
  ASSERT_EQ(fill(1, 0, 8, kKept), 8U);
  cluster.kill_directory();
  EXPECT_LT(ms_to_stop(1), kAtOnceMs);
}

TEST_F(Stop, a_drained_node_erases_its_records_and_works_when_it_returns) {
  disk.has_lazy_removals = true;
  start_drained();
  cluster.stop_node(1);
  EXPECT_FALSE(is_member(1));
  ASSERT_EQ(ask(2, op::Delete{whole_id(0)}), Outcome::kOk);
  restart(1, with_disk(disk));
  EXPECT_EQ(node(1).objects.membership().review().withheld(), 0U);
  EXPECT_EQ(put(1, 0, kKept).completion.outcome, Outcome::kOk);
  EXPECT_TRUE(reads(1, 1));
  EXPECT_EQ(drain(1), Outcome::kOk);
}

TEST_F(Stop, a_drained_node_whose_heir_has_died_keeps_its_records_and_stays_a_member) {
  start_drained();
  cluster.kill_node(2);
  EXPECT_LT(ms_to_stop(1), 3000U);
  EXPECT_TRUE(is_member(1));
  restart(1, with_disk(disk));
  for (uint32_t id = 0; id < 4; id++) EXPECT_TRUE(reads(1, id)) << id;
}

TEST_F(Stop, a_drain_that_runs_goes_on_past_an_object_that_no_node_can_take) {
  start({with_disk(disk), pooled()});
  ASSERT_EQ(fill(1, 0, 1, {.retention = Retention::kKeep, .is_durable = true}), 1U);
  ASSERT_EQ(fill(1, 1, 8, kPlain), 8U);
  node(1).ask(op::Drain{session::DrainAction::kStart, 0});
  node(1).begin_stop();
  EXPECT_EQ(ask(1, op::Drain{session::DrainAction::kCancel, 0}), Outcome::kUnavailable);
  cluster.stop_node(1);
  EXPECT_EQ(present(1, 8), 8U);
  EXPECT_EQ(disk.records.size(), 1U);
}

}  // namespace
}  // namespace obj::sim::whole_pool_test
