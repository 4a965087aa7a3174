// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_replicas_test.cc -- replicated puts, repair and drain on whole nodes.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/long_names.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_replicas_test {
namespace {

using Nodes = std::set<uint32_t>;
using session::DrainAction;
using session::Outcome;

constexpr uint32_t kLossMs = 3000;
constexpr uint32_t kNodesMax = 5;
constexpr size_t kBytes = 8192;  // an arena has room for eight
const Attributes kCache{.retention = Retention::kCache};

// A cluster, and what a client does with it.
class Site {
 public:
  explicit Site(uint64_t seed = 1, size_t directories = 1) : cluster(seed, directories) {
    cluster.step_ns = 2'000'000;
    for (size_t index = 0; index < directories; index++) restart_directory(index, 0);
  }

  void restart_directory(size_t index = 0, uint32_t grace_ms = 3000) {
    cluster.kill_directory(index);
    cluster.start_directory(index, {.rebuild_grace_ms = grace_ms, .loss_timeout_ms = kLossMs});
  }
  void start(uint32_t count, const WholeNodeOptions& options = {}) {
    for (uint32_t number = 1; number <= count; number++) cluster.start_node(number, options);
    EXPECT_TRUE(cluster.settle());
  }
  WholeNode& node(uint32_t number) { return cluster.node(number); }

  // The tag of the seal, or of the create if that fails.
  uint32_t begin_put(uint32_t number, uint32_t id, const Attributes& attributes,
                     size_t bytes = kBytes, uint32_t version = 0) {
    WholeNode& at = node(number);
    const uint32_t tag = at.ask(op::Create{.id = whole_id(id),
                                           .data_bytes = bytes,
                                           .metadata_bytes = 0,
                                           .timeout_ms = 500,
                                           .attributes = AttributesRef(attributes)});
    const session::Completion created = await(number, tag).completion;
    if (created.outcome != Outcome::kOk) return tag;
    at.fill(created.offset, whole_content(id, bytes, version));
    return at.ask(op::Seal{{created.slot, created.generation}, put_timeout_ms});
  }
  static Attributes kept(uint32_t replicas) {
    return {.retention = Retention::kKeep, .replicas = static_cast<uint8_t>(replicas)};
  }
  static Attributes durable(uint32_t replicas) {
    Attributes attributes = kept(replicas);
    attributes.is_durable = true;
    return attributes;
  }
  Outcome put(uint32_t number, uint32_t id, const Attributes& attributes = {}) {
    return outcome(number, begin_put(number, id, attributes));
  }
  uint32_t begin_drain(uint32_t number) {
    node(number).ask(op::Drain{DrainAction::kStart, 0});
    return node(number).ask(op::Drain{DrainAction::kWait, -1});
  }
  Outcome drain(uint32_t number) { return outcome(number, begin_drain(number)); }
  bool reads(uint32_t number, uint32_t id, size_t bytes = kBytes, uint32_t version = 0) {
    const auto answer = await(number, node(number).ask(op::Get{whole_id(id), 10'000, 0, false}));
    EXPECT_EQ(answer.completion.outcome, Outcome::kOk) << id << ": " << answer.detail;
    const bool is_right =
        answer.completion.outcome == Outcome::kOk &&
        std::ranges::equal(node(number).bytes(answer), whole_content(id, bytes, version));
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
  Outcome outcome(uint32_t number, uint32_t tag) { return await(number, tag).completion.outcome; }

  // The nodes with a primary copy, in memory or in storage.
  Nodes holders(uint32_t id) {
    Nodes nodes;
    for (uint32_t number = 1; number <= kNodesMax; number++) {
      if (!cluster.has(number)) continue;
      const auto sight = node(number).store.look_up(whole_id(id));
      const bool is_primary = sight && sight->sealed && sight->placement.role == CopyRole::kPrimary;
      const auto& storage = node(number).storage;
      if (is_primary || (storage && storage->find(whole_id(id)) != nullptr)) nodes.insert(number);
    }
    return nodes;
  }
  // The nodes whose disks have a record, whether they run or not.
  Nodes stored_at(uint32_t id) const {
    Nodes nodes;
    for (const auto& [number, disk] : disks) {
      for (const auto& [offset, record] : disk.records) {
        if (record.copy.id == whole_id(id)) nodes.insert(number);
      }
    }
    return nodes;
  }
  void start_with_disk(uint32_t number) { cluster.start_node(number, {.disk = &disks[number]}); }
  bool is_nowhere(uint32_t id) {
    for (uint32_t number = 1; number <= kNodesMax; number++) {
      if (cluster.has(number) && node(number).holds(whole_id(id))) return false;
    }
    return true;
  }
  bool settles_at(uint32_t id, size_t count) {
    return cluster.run_until([&] { return holders(id).size() == count; }, 20'000);
  }

  int32_t put_timeout_ms = 8000;
  std::map<uint32_t, FakeTierDisk> disks;
  WholeCluster cluster;
};

class Replicas : public testing::Test, public Site {
 protected:
  uint32_t other_holder(uint32_t id) { return *holders(id).rbegin(); }
};

TEST_F(Replicas, a_put_returns_when_its_copies_are_kept_and_waits_for_no_timer) {
  start(3);
  cluster.step_ns = 1000;
  const uint64_t began_ns = cluster.now_ns();
  ASSERT_EQ(outcome(1, begin_put(1, 1, kept(3))), Outcome::kOk);
  for (const uint32_t number : {2U, 3U}) EXPECT_TRUE(holders(1).contains(number)) << number;
  ASSERT_TRUE(settles_at(1, 3));
  EXPECT_LT(cluster.now_ns() - began_ns, 500'000u);
  for (uint32_t id = 100; id < 130; id++) ASSERT_EQ(put(2, id, kCache), Outcome::kOk);
  EXPECT_EQ(holders(1), (Nodes{1, 2, 3}));
}

TEST_F(Replicas, copies_go_to_another_failure_domain) {
  for (uint32_t number = 1; number <= 3; number++) {
    cluster.start_node(number, {.arena_bytes = number == 3 ? 32 * 1024u : 64 * 1024u,
                                .failure_domain = number == 3 ? "b" : "a"});
  }
  ASSERT_TRUE(cluster.settle());
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  EXPECT_EQ(holders(1), (Nodes{1, 3}));
}

TEST_F(Replicas, a_failed_put_leaves_nothing_behind) {
  start(3);
  const auto too_many = await(1, begin_put(1, 1, kept(4)));
  EXPECT_EQ(too_many.completion.outcome, Outcome::kUnavailable);
  EXPECT_TRUE(too_many.detail.contains("only 3 nodes")) << too_many.detail;
  for (uint32_t id = 100; id < 108; id++) ASSERT_EQ(put(3, id, kept(1)), Outcome::kOk);
  EXPECT_EQ(put(1, 2, kept(3)), Outcome::kOutOfMemory);
  const uint32_t tag = begin_put(1, 3, kept(3));
  cluster.run_ms(200);
  node(1).ask(op::Cancel{tag});
  EXPECT_EQ(outcome(1, tag), Outcome::kCancelled);
  EXPECT_TRUE(is_nowhere(1) && is_nowhere(2) && is_nowhere(3));
}

TEST_F(Replicas, a_failed_put_spares_an_earlier_put_of_its_id) {
  start(3);
  ASSERT_EQ(put(2, 1), Outcome::kOk);
  cluster.run_ms(100);
  EXPECT_EQ(outcome(1, begin_put(1, 1, kept(2), kBytes, 1)), Outcome::kExists);
  EXPECT_TRUE(reads(1, 1));
}

TEST(RacingPuts, one_succeeds_with_all_its_copies) {
  for (uint32_t steps = 0; steps < 8; steps++) {
    Site site(steps);
    site.cluster.start_node(1, {.clock_skew_ns = steps % 2 == 0 ? 0 : 1'000'000'000});
    site.cluster.start_node(2);
    site.cluster.start_node(3);
    ASSERT_TRUE(site.cluster.settle());
    const uint32_t first = site.begin_put(1, 1, Site::kept(3), kBytes, 1);
    for (uint32_t step = 0; step < steps / 2; step++) site.cluster.step();
    const uint32_t second = site.begin_put(2, 1, Site::kept(3), kBytes, 2);
    const std::multiset outcomes{site.outcome(1, first), site.outcome(2, second)};
    ASSERT_EQ(outcomes, (std::multiset{Outcome::kOk, Outcome::kExists})) << steps;
    const uint32_t winner = site.outcome(1, first) == Outcome::kOk ? 1 : 2;
    site.cluster.run_ms(500);
    EXPECT_EQ(site.holders(1), (Nodes{1, 2, 3})) << steps;
    for (uint32_t number = 1; number <= 3; number++) {
      EXPECT_TRUE(site.reads(number, 1, kBytes, winner)) << steps;
    }
  }
}

TEST_F(Replicas, a_put_waits_its_whole_timeout_for_a_node_for_room_and_for_the_directory) {
  start(1);
  put_timeout_ms = 40'000;
  const uint32_t tag = begin_put(1, 1, kept(2));
  cluster.run_ms(7000);
  cluster.start_node(2, {.arena_bytes = kBytes});
  ASSERT_EQ(put(2, 2, kept(1)), Outcome::kOk);
  cluster.run_ms(7000);
  cluster.kill_directory();
  cluster.run_ms(12'000);
  restart_directory();
  cluster.run_ms(4000);
  ASSERT_EQ(node(1).answer(tag), nullptr);
  ASSERT_EQ(outcome(2, node(2).ask(op::Delete{whole_id(2)})), Outcome::kOk);
  EXPECT_EQ(outcome(1, tag), Outcome::kOk);
}

TEST_F(Replicas, a_put_without_time_fails_soon_and_one_without_limit_when_its_client_has_gone) {
  start(1);
  put_timeout_ms = 0;
  const uint64_t began_ns = cluster.now_ns();
  EXPECT_EQ(put(1, 1, kept(2)), Outcome::kUnavailable);
  EXPECT_LT(cluster.now_ns() - began_ns, 2'000'000'000u);
  put_timeout_ms = -1;
  const uint32_t tag = begin_put(1, 1, kept(2));
  cluster.run_ms(15'000);
  ASSERT_EQ(node(1).answer(tag), nullptr);
  node(1).service.end_session(1);
  cluster.run_ms(2000);
  EXPECT_TRUE(is_nowhere(1));
}

TEST_F(Replicas, a_put_that_lacks_nodes_lets_a_delete_pass_and_takes_effect_after_it) {
  start(2);
  const uint32_t waiting = begin_put(1, 1, kept(3));
  cluster.run_ms(200);
  ASSERT_EQ(outcome(2, node(2).ask(op::Delete{whole_id(1)})), Outcome::kOk);
  ASSERT_EQ(node(1).answer(waiting), nullptr);
  cluster.start_node(3);
  ASSERT_EQ(outcome(1, waiting), Outcome::kOk);
  EXPECT_TRUE(settles_at(1, 3));
  EXPECT_TRUE(reads(2, 1));
}

TEST_F(Replicas, the_summary_is_partial_until_a_new_directory_has_counted) {
  start(2);
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  cluster.kill_directory();
  cluster.start_node(2);
  cluster.run_ms(100);
  restart_directory();
  for (int steps = 0; holders(1).size() < 2 && !HasFailure(); steps++) {
    ASSERT_LT(steps, 60'000);
    EXPECT_NE(node(1).objects.replication.summary(), replication::Summary{});
    EXPECT_NE(node(2).objects.replication.summary(), replication::Summary{});
    cluster.step();
  }
  cluster.run_ms(500);
  EXPECT_EQ(node(2).objects.replication.summary(), replication::Summary{});
}

TEST_F(Replicas, a_put_replaces_cache_objects_and_a_frozen_target) {
  start(3);
  for (uint32_t id = 100; id < 108; id++) ASSERT_EQ(put(3, id, kCache), Outcome::kOk);
  cluster.run_ms(500);
  node(2).freeze(true);
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  EXPECT_EQ(holders(1), (Nodes{1, 3}));
}

TEST_F(Replicas, a_put_outlasts_a_restart_of_the_directory) {
  start(2);
  const uint32_t tag = begin_put(1, 1, kept(2));
  restart_directory();
  EXPECT_EQ(outcome(1, tag), Outcome::kOk);
}

TEST_F(Replicas, a_slow_holder_causes_no_repair_and_a_returning_one_no_surplus) {
  start(3);
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  cluster.run_ms(kLossMs);
  const uint32_t slow = other_holder(1);
  node(slow).freeze(true);
  cluster.run_ms(kLossMs - 500);
  EXPECT_EQ(holders(1).size(), 2u);
  EXPECT_EQ(node(1).objects.replication.summary().under_replicated, 1u);
  ASSERT_TRUE(settles_at(1, 3));
  node(slow).freeze(false);
  EXPECT_TRUE(settles_at(1, 2));
  cluster.run_ms(1000);
  EXPECT_EQ(holders(1).size(), 2u);
  EXPECT_EQ(node(1).objects.replication.summary().under_replicated, 0u);
}

TEST_F(Replicas, a_holder_that_restarts_empty_gets_its_copy_again) {
  start(2);
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  cluster.start_node(1);
  EXPECT_TRUE(settles_at(1, 2));
}

TEST_F(Replicas, an_unread_prefetch_does_not_hold_back_a_repair) {
  start(2);
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  cluster.start_node(3, {.arena_bytes = 4 * kBytes});
  for (uint32_t id = 100; id < 106; id++) {
    ASSERT_EQ(put(1, id), Outcome::kOk);
    node(3).ask(op::Prefetch{whole_id(id), -1, id < 105});
  }
  cluster.kill_node(2);
  cluster.run_ms(500);
  ASSERT_GT(node(3).objects.driver.pulls().wanted_objects(), 0u);
  EXPECT_TRUE(settles_at(1, 2));
}

TEST_F(Replicas, a_damaged_record_is_replaced) {
  cluster.start_node(1);
  cluster.start_node(2, {.disk = &disks[2]});
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  for (uint32_t id = 100; id < 116; id++) ASSERT_EQ(put(2, id), Outcome::kOk);
  ASSERT_FALSE(node(2).store.look_up(whole_id(1)));
  for (auto& [offset, record] : disks[2].records) record.is_damaged = record.copy.id == whole_id(1);
  EXPECT_TRUE(reads(2, 1));
  ASSERT_EQ(holders(1), Nodes{1});
  EXPECT_TRUE(settles_at(1, 2));
}

TEST_F(Replicas, a_damaged_record_that_nobody_reads_is_replaced_after_a_scrub) {
  WholeNodeOptions scrubbing{.disk = &disks[2]};
  scrubbing.storage.scrub.period_ns = 5'000'000'000;
  cluster.start_node(1);
  cluster.start_node(2, scrubbing);
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  for (uint32_t id = 100; id < 116; id++) ASSERT_EQ(put(2, id), Outcome::kOk);
  ASSERT_FALSE(node(2).store.look_up(whole_id(1)));
  for (auto& [offset, record] : disks[2].records) record.is_damaged = record.copy.id == whole_id(1);
  cluster.run_ms(12'000);
  for (const auto& [offset, record] : disks[2].records) EXPECT_FALSE(record.is_damaged);
  EXPECT_TRUE(settles_at(1, 2));
}

TEST(ReplicaRepair, a_delete_or_a_new_put_at_any_moment_leaves_no_old_copy) {
  for (uint32_t steps = 0; steps < 24; steps += 3) {
    Site site(steps);
    site.start(3, {.pull = {.object_chunk_size = 1024}});
    ASSERT_EQ(site.put(1, 1, Site::kept(2)), Outcome::kOk);
    ASSERT_TRUE(site.cluster.settle());
    const uint32_t victim = *site.holders(1).rbegin();
    const uint32_t spare = 5 - victim;
    site.cluster.kill_node(victim);
    ASSERT_TRUE(site.cluster.run_until(
        [&] { return site.node(spare).objects.driver.pulls().wanted_objects(); }));
    for (uint32_t step = 0; step < steps; step++) site.cluster.step();
    ASSERT_EQ(site.outcome(1, site.node(1).ask(op::Delete{whole_id(1)})), Outcome::kOk);
    if (steps % 2 == 0) {
      site.cluster.run_ms(500);
      EXPECT_TRUE(site.is_nowhere(1)) << steps;
    } else {
      ASSERT_EQ(site.outcome(1, site.begin_put(1, 1, Site::kept(2), kBytes, 1)), Outcome::kOk);
      EXPECT_TRUE(site.reads(spare, 1, kBytes, 1)) << steps;
    }
    EXPECT_EQ(site.node(spare).store.ledger().unsealed.objects, 0u);
  }
}

TEST(StandbyDirectory, does_not_take_a_delete_for_a_loss) {
  Site site(1, 2);
  site.start(2, {.allows_stale_reads = true});
  ASSERT_EQ(site.put(1, 1, Site::kept(1)), Outcome::kOk);
  ASSERT_EQ(site.put(1, 2, Site::kept(1)), Outcome::kOk);
  site.cluster.run_ms(1000);
  ASSERT_EQ(site.outcome(1, site.node(1).ask(op::Delete{whole_id(1)})), Outcome::kOk);
  site.cluster.run_ms(2 * kLossMs);
  site.cluster.kill_directory(0);
  ASSERT_TRUE(site.reads(2, 2));
  EXPECT_EQ(site.outcome(2, site.node(2).ask(op::Get{whole_id(1), 500, 0, false})),
            Outcome::kTimeout);
}

TEST_F(Replicas, an_object_that_expires_during_its_repair_leaves_no_copy) {
  start(2);
  Attributes attributes = kept(2);
  attributes.ttl_ms = 2 * kLossMs;
  ASSERT_EQ(put(1, 1, attributes), Outcome::kOk);
  cluster.start_node(2, {.pull = {.object_chunk_size = 64}, .clock_skew_ns = -1'000'000'000});
  node(2).objects.driver.manager().set_pull_bandwidth(PullClass::kPrefetch, 100, cluster.now_ns());
  ASSERT_TRUE(cluster.run_until([&] { return node(2).store.ledger().unsealed.objects == 1; }));
  cluster.run_ms(3 * kLossMs);
  EXPECT_TRUE(is_nowhere(1));
  EXPECT_EQ(node(2).store.ledger().unsealed.objects, 0u);
  EXPECT_EQ(node(1).objects.replication.summary(), replication::Summary{});
}

TEST_F(Replicas, a_node_refuses_a_release_that_is_stale) {
  start(1);
  ASSERT_EQ(put(1, 1, kept(1)), Outcome::kOk);
  NodeParts& parts = node(1).parts();
  const uint32_t origin = parts.held_origin(whole_id(1)).value();
  const auto survives = [&](uint64_t age_ns) {
    const uint64_t stamp_ns = parts.timers.now_ns() - age_ns;
    node(1).objects.replication.keeper().on_order(
        replication::Order{whole_id(1), origin, 1, replication::Action::kRelease, stamp_ns});
    return !is_nowhere(1);
  };
  EXPECT_TRUE(survives(replication::kReleaseValidNs));
  EXPECT_FALSE(survives(replication::kReleaseValidNs - 1));
}

// ---- durable puts -------------------------------------------------------------------------------

using Durable = Replicas;

TEST_F(Durable, one_copy_needs_storage_and_waits_for_a_leader) {
  start_with_disk(1);
  cluster.start_node(2);
  const auto refused = await(2, begin_put(2, 1, durable(1)));
  EXPECT_EQ(refused.completion.outcome, Outcome::kUnavailable);
  EXPECT_TRUE(refused.detail.contains("spill_directory")) << refused.detail;
  node(1).disk_completions_max = 0;
  const uint32_t tag = begin_put(1, 1, durable(1));
  cluster.kill_directory();
  cluster.run_ms(1000);
  node(1).disk_completions_max = SIZE_MAX;
  cluster.run_ms(1000);
  ASSERT_EQ(node(1).answer(tag), nullptr);
  EXPECT_TRUE(is_nowhere(1));
  restart_directory();
  EXPECT_EQ(outcome(1, tag), Outcome::kOk);
  EXPECT_EQ(stored_at(1), Nodes{1});
}

TEST_F(Durable, a_put_that_storage_does_not_take_fails_and_leaves_nothing) {
  start_with_disk(1);
  node(1).disk_completions_max = 0;
  EXPECT_EQ(put(1, 1, durable(1)), Outcome::kTimeout);
  node(1).disk_completions_max = SIZE_MAX;
  cluster.run_ms(100);
  disks[1].capacity_bytes = 0;
  const auto full = await(1, begin_put(1, 2, durable(1)));
  EXPECT_EQ(full.completion.outcome, Outcome::kUnavailable);
  EXPECT_TRUE(full.detail.contains("is full")) << full.detail;
  EXPECT_TRUE(is_nowhere(1) && is_nowhere(2) && disks[1].records.empty());
}

TEST_F(Durable, replicas_go_to_nodes_whose_storage_works_and_survive_a_power_cut) {
  start_with_disk(1);
  cluster.start_node(2, {.arena_bytes = 256 * 1024});
  cluster.start_node(3, {.arena_bytes = 128 * 1024, .disk = &disks[3]});
  start_with_disk(4);
  ASSERT_TRUE(cluster.settle());
  node(3).tier->write_error = Error{ErrorCode::kSystem, EIO, "write"};
  node(4).disk_completions_max = 0;
  const uint32_t tag = begin_put(1, 1, durable(2));
  cluster.run_ms(500);
  ASSERT_EQ(node(1).answer(tag), nullptr);
  node(4).disk_completions_max = SIZE_MAX;
  ASSERT_EQ(outcome(1, tag), Outcome::kOk);
  EXPECT_EQ(stored_at(1), (Nodes{1, 4}));
  EXPECT_EQ(holders(1), (Nodes{1, 4}));
  const auto too_many = await(1, begin_put(1, 2, durable(4)));
  EXPECT_TRUE(too_many.detail.contains("only 3 nodes with storage")) << too_many.detail;
  cluster.kill_node(1);
  cluster.kill_node(3);
  start_with_disk(4);
  EXPECT_TRUE(reads(2, 1));
}

TEST_F(Durable, a_repair_counts_only_when_it_is_stored) {
  start_with_disk(1);
  start_with_disk(2);
  ASSERT_EQ(put(1, 1, durable(2)), Outcome::kOk);
  cluster.start_node(3, {.arena_bytes = 256 * 1024});
  start_with_disk(4);
  node(4).disk_completions_max = 0;
  cluster.kill_node(2);
  cluster.run_ms(3 * kLossMs);
  EXPECT_EQ(node(1).objects.replication.summary().under_replicated, 1u);
  node(4).disk_completions_max = SIZE_MAX;
  cluster.run_ms(1000);
  EXPECT_EQ(stored_at(1), (Nodes{1, 2, 4}));
  EXPECT_FALSE(node(3).holds(whole_id(1)));
  EXPECT_EQ(node(1).objects.replication.summary().under_replicated, 0u);
}

TEST(DurableOrphan, is_stored_again_whether_its_reader_has_storage_or_not) {
  for (const uint32_t reader : {2u, 3u}) {
    Site site;
    site.start_with_disk(1);
    site.start_with_disk(2);
    site.cluster.start_node(3);
    ASSERT_EQ(site.put(1, 1, Site::durable(1)), Outcome::kOk);
    ASSERT_TRUE(site.reads(reader, 1));
    site.cluster.kill_node(1);
    EXPECT_TRUE(site.cluster.run_until([&] { return site.stored_at(1).contains(2); }, 20'000));
  }
}

TEST_F(Durable, a_copy_in_memory_is_written_again_when_its_storage_is_lost) {
  start_with_disk(1);
  ASSERT_EQ(put(1, 1, durable(1)), Outcome::kOk);
  disks[1].records.clear();
  node(1).tier->write_error = Error{ErrorCode::kSystem, EIO, "write"};
  node(1).storage->on_store_lost(0);
  cluster.run_ms(500);
  node(1).tier->write_error.reset();
  cluster.run_ms(2000);
  EXPECT_EQ(stored_at(1), Nodes{1});
}

// ---- drain --------------------------------------------------------------------------------------

using Drain = Replicas;

TEST_F(Drain, hands_over_memory_and_storage_of_every_retention) {
  cluster.start_node(1, {.disk = &disks[1]});
  cluster.start_node(2, {.disk = &disks[2]});
  for (uint32_t id = 0; id < 30; id++) {
    ASSERT_EQ(put(1, id, {.retention = static_cast<Retention>(id % 2)}), Outcome::kOk);
  }
  ASSERT_EQ(drain(1), Outcome::kOk);
  EXPECT_EQ(put(1, 99), Outcome::kUnavailable);
  cluster.kill_node(1);
  for (uint32_t id = 0; id < 30; id++) EXPECT_TRUE(reads(2, id));
}

TEST_F(Drain, hands_over_a_record_that_was_withheld_meanwhile) {
  cluster.start_node(1, {.disk = &disks[1]});
  cluster.start_node(2, {.disk = &disks[2]});
  for (uint32_t id = 0; id < 12; id++) ASSERT_EQ(put(1, id), Outcome::kOk);
  cluster.run_ms(2 * kLossMs);
  ASSERT_FALSE(node(1).store.look_up(whole_id(0)));
  const uint32_t tag = begin_drain(1);
  node(1).storage->withhold(whole_id(0));
  cluster.run_ms(500);
  node(1).storage->release_withheld(whole_id(0));
  ASSERT_EQ(outcome(1, tag), Outcome::kOk);
  EXPECT_TRUE(holders(0).contains(2));
}

TEST_F(Drain, fails_for_a_damaged_record_and_names_it) {
  cluster.start_node(1, {.disk = &disks[1]});
  cluster.start_node(2, {.disk = &disks[2]});
  for (uint32_t id = 0; id < 12; id++) ASSERT_EQ(put(1, id), Outcome::kOk);
  ASSERT_FALSE(node(1).store.look_up(whole_id(0)));
  for (auto& [offset, record] : disks[1].records) record.is_damaged = record.copy.id == whole_id(0);
  const auto answer = await(1, begin_drain(1));
  EXPECT_EQ(answer.completion.outcome, Outcome::kDamaged);
  EXPECT_TRUE(answer.detail.contains(to_hex(whole_id(0)))) << answer.detail;
  for (uint32_t id = 1; id < 12; id++) EXPECT_EQ(holders(id), Nodes{1}) << id;
  EXPECT_TRUE(disks[2].records.empty());
  ASSERT_EQ(outcome(1, node(1).ask(op::Delete{whole_id(0)})), Outcome::kOk);
  EXPECT_EQ(drain(1), Outcome::kOk);
}

TEST_F(Drain, a_handed_object_keeps_its_retention) {
  start(2);
  for (uint32_t id = 0; id < 7; id++) ASSERT_EQ(put(1, id, kCache), Outcome::kOk);
  ASSERT_EQ(put(1, 7, kept(1)), Outcome::kOk);
  ASSERT_EQ(drain(1), Outcome::kOk);
  cluster.kill_node(1);
  for (uint32_t id = 100; id < 130; id++) ASSERT_EQ(put(2, id, kCache), Outcome::kOk);
  EXPECT_EQ(node(2).store.ledger().kept.objects, 1u);
  EXPECT_TRUE(reads(2, 7) && is_nowhere(0));
}

TEST_F(Drain, a_stored_object_stays_stored) {
  start_with_disk(1);
  cluster.start_node(2, {.arena_bytes = 256 * 1024});
  ASSERT_EQ(put(1, 1), Outcome::kOk);
  ASSERT_EQ(outcome(1, node(1).ask(op::Spill{whole_id(1)})), Outcome::kOk);
  ASSERT_EQ(put(1, 2, durable(1)), Outcome::kOk);
  ASSERT_EQ(put(1, 3, kept(2)), Outcome::kOk);
  ASSERT_EQ(outcome(1, node(1).ask(op::Spill{whole_id(3)})), Outcome::kOk);
  const auto answer = await(1, begin_drain(1));
  EXPECT_EQ(answer.completion.outcome, Outcome::kUnavailable);
  EXPECT_TRUE(answer.detail.contains("must stay in storage")) << answer.detail;
  start_with_disk(3);
  ASSERT_EQ(drain(1), Outcome::kOk);
  for (uint32_t id = 1; id <= 3; id++) EXPECT_EQ(stored_at(id), (Nodes{1, 3})) << id;
  EXPECT_EQ(holders(3), (Nodes{1, 2, 3}));
}

TEST_F(Drain, the_heir_drops_cache_objects) {
  start(2);
  ASSERT_EQ(put(2, 100, kept(1)), Outcome::kOk);
  for (uint32_t id = 101; id < 108; id++) ASSERT_EQ(put(2, id, kCache), Outcome::kOk);
  for (uint32_t id = 0; id < 7; id++) ASSERT_EQ(put(1, id), Outcome::kOk);
  ASSERT_EQ(drain(1), Outcome::kOk);
  for (uint32_t id = 0; id < 7; id++) EXPECT_EQ(holders(id), (Nodes{1, 2})) << id;
  EXPECT_EQ(holders(100), Nodes{2});
}

TEST(CancelledDrain, at_any_moment_leaves_the_others_as_they_were) {
  for (uint32_t steps = 1; steps < 40; steps += 3) {
    Site site(steps);
    site.start(3, {.pull = {.object_chunk_size = 2048}});
    std::map<uint32_t, Nodes> before;
    for (uint32_t id = 0; id < 6; id++) {
      ASSERT_EQ(site.put(1, id, Site::kept(1 + id % 2)), Outcome::kOk);
      before[id] = site.holders(id);
    }
    site.cluster.run_ms(steps % 2 * kLossMs);
    site.begin_drain(1);
    for (uint32_t step = 0; step < steps; step++) site.cluster.step();
    site.node(1).ask(op::Drain{DrainAction::kCancel, 0});
    site.cluster.run_ms(1000);
    for (const auto& [id, nodes] : before) EXPECT_EQ(site.holders(id), nodes) << steps << " " << id;
  }
}

TEST_F(Drain, is_not_complete_while_storage_is_away) {
  cluster.start_node(1, {.disk = &disks[1]});
  cluster.start_node(2);
  ASSERT_EQ(put(1, 1), Outcome::kOk);
  disks[1].is_away = true;
  const uint32_t tag = begin_drain(1);
  cluster.run_ms(1000);
  EXPECT_EQ(holders(1), (Nodes{1, 2}));
  ASSERT_EQ(node(1).answer(tag), nullptr);
  disks[1].is_away = false;
  EXPECT_EQ(outcome(1, tag), Outcome::kOk);
}

TEST_F(Drain, a_secondary_copy_elsewhere_becomes_a_kept_one) {
  start(2);
  ASSERT_EQ(put(1, 1, kept(1)), Outcome::kOk);
  ASSERT_TRUE(reads(2, 1));
  ASSERT_EQ(drain(1), Outcome::kOk);
  cluster.kill_node(1);
  for (uint32_t id = 100; id < 130; id++) ASSERT_EQ(put(2, id, kCache), Outcome::kOk);
  EXPECT_TRUE(reads(2, 1));
}

TEST_F(Drain, fails_without_loss_when_the_others_lack_room) {
  start(2);
  for (uint32_t id = 0; id < 12; id++) ASSERT_EQ(put(1 + id % 2, id), Outcome::kOk);
  const auto answer = await(1, begin_drain(1));
  EXPECT_EQ(answer.completion.outcome, Outcome::kOutOfMemory);
  EXPECT_TRUE(answer.detail.contains("no room")) << answer.detail;
  for (uint32_t id = 0; id < 12; id++) EXPECT_EQ(holders(id), Nodes{1 + id % 2}) << id;
  EXPECT_EQ(put(1, 99), Outcome::kOk);
}

// The heir's free memory is a secondary copy that a client views.
TEST_F(Drain, never_drops_the_only_copies_of_the_heir) {
  start(2);
  cluster.start_node(3, {.arena_bytes = kBytes});
  ASSERT_EQ(put(3, 100), Outcome::kOk);
  ASSERT_EQ(outcome(2, node(2).ask(op::Get{whole_id(100), 1000, 1, false})), Outcome::kOk);
  for (uint32_t id = 0; id < 7; id++) ASSERT_EQ(put(2, id), Outcome::kOk);
  ASSERT_EQ(put(1, 101), Outcome::kOk);
  EXPECT_EQ(drain(1), Outcome::kOutOfMemory);
  for (uint32_t id = 0; id < 7; id++) EXPECT_EQ(holders(id), Nodes{2}) << id;
}

TEST_F(Drain, waits_for_an_unsealed_object_and_for_a_lost_heir_to_be_replaced) {
  start(3);
  ASSERT_EQ(put(1, 1), Outcome::kOk);
  const auto created = await(1, node(1).ask(op::Create{whole_id(2), 0, 0, 0})).completion;
  const uint32_t tag = begin_drain(1);
  cluster.run_ms(1000);
  ASSERT_EQ(node(1).answer(tag), nullptr);
  cluster.kill_node(other_holder(1));
  cluster.run_ms(100);
  node(1).ask(op::Seal{{created.slot, created.generation}});
  ASSERT_EQ(outcome(1, tag), Outcome::kOk);
  cluster.kill_node(1);
  EXPECT_EQ(holders(1).size(), 1u);
  EXPECT_EQ(holders(2).size(), 1u);
}

TEST_F(Drain, two_nodes_do_not_rely_on_each_other) {
  start(2);
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  cluster.start_node(3);
  ASSERT_EQ(put(2, 2), Outcome::kOk);
  const uint32_t first = begin_drain(1);
  const uint32_t second = begin_drain(2);
  ASSERT_EQ(outcome(1, first), Outcome::kOk);
  ASSERT_EQ(outcome(2, second), Outcome::kOk);
  EXPECT_EQ(node(1).objects.replication.drainer().status().short_objects, 1u);
  EXPECT_EQ(drain(3), Outcome::kUnavailable);
  cluster.kill_node(1);
  cluster.kill_node(2);
  EXPECT_TRUE(reads(3, 1) && reads(3, 2));
}

TEST_F(Drain, after_a_cancel_the_node_takes_puts_and_the_surplus_goes) {
  start(3);
  ASSERT_EQ(put(1, 1, kept(2)), Outcome::kOk);
  ASSERT_EQ(drain(1), Outcome::kOk);
  cluster.run_ms(2 * kLossMs);
  EXPECT_EQ(holders(1), (Nodes{1, 2, 3}));
  const uint32_t tag = begin_drain(1);
  node(1).ask(op::Drain{DrainAction::kCancel, 0});
  EXPECT_EQ(outcome(1, tag), Outcome::kCancelled);
  EXPECT_EQ(put(1, 2, kept(3)), Outcome::kOk);
  EXPECT_TRUE(settles_at(1, 2));
}

// The lengths differ, so that the orders end at different places of the directory's messages.
TEST(LongNames, a_burst_of_replicated_puts_succeeds) {
  for (const Attributes& kind : {Attributes{}, Attributes{.is_replacing = true}}) {
    for (const size_t name_bytes : {size_t{500}, size_t{700}, size_t{900}, kNameBytesMax}) {
      Site site;
      site.start(2, {.arena_bytes = 1 << 20, .slots = 2048});
      for (const NamedPut& put : begin_long_puts(site.node(1), kind, 300, name_bytes)) {
        ASSERT_EQ(site.outcome(1, put.tag), Outcome::kOk) << name_bytes;
        ASSERT_TRUE(site.node(2).holds(put.id));
      }
    }
  }
}

}  // namespace
}  // namespace obj::sim::whole_replicas_test
