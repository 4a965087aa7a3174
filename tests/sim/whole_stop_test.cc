// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_stop_test.cc -- whole nodes that stop: what moves, what they wait for, and what
// they call lost. sim/whole_workload stops nodes among all other calls and faults.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdint>
#include <memory>
#include <set>

#include "tests/sim/pool_site.hh"

namespace obj::sim::pool_site::whole_stop_test {
namespace {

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
    return ms_for([&] {
      if (!node(number).stop) node(number).begin_stop();
      cluster.run_until([&] { return node(number).has_stopped(); });
      has_failed_ = node(number).losses && node(number).losses->is_failure();
      losses_ = cluster.stop_node(number).size();
    });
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
  bool has_failed_ = false;  // the exit status of the last ms_to_stop() would not be 0
};

TEST_F(Stop, kept_objects_go_first_and_others_displace_nothing) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(2, 200, 8, kCache), 8U);
  cluster.run_ms(5000);
  ASSERT_EQ(fill(1, 100, 16, kCache), 16U);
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

TEST_F(Stop, refuses_new_puts_and_hands_on_one_that_is_sealed_in_its_turn) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 1, 1, kKept), 1U);
  hang_pulls_from(1);
  const uint32_t early = begin_create(1, 0, kKept);
  const uint32_t late = begin_create(1, 3, kKept);
  ASSERT_TRUE(
      cluster.run_until([&] { return node(1).parts().writes->has_turn(whole_id(0), kNoScope); }));
  node(1).begin_stop();
  cluster.step();
  EXPECT_EQ(put(1, 2, kKept).completion.outcome, Outcome::kUnavailable);
  EXPECT_EQ(end_put(1, 0, early).completion.outcome, Outcome::kOk);
  cluster.run_ms(50);
  EXPECT_EQ(end_put(1, 3, late).completion.outcome, Outcome::kUnavailable);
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
  ASSERT_EQ(fill(1, 100, 4, kCache), 4U);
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

TEST_F(Stop, the_losses_are_the_kept_objects_that_no_node_has) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, twice_), 1U);
  ASSERT_EQ(fill(1, 1, kRoom + 3, kKept), kRoom + 3);
  ASSERT_EQ(fill(2, 100, 2, kKept), 2U);
  EXPECT_LT(ms_to_stop(2), 500U);
  EXPECT_EQ(present(0, 200), kRoom);
  EXPECT_EQ(losses_, 6U);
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

TEST_F(Stop, is_at_once_for_a_whole_cluster) {
  start({pooled(), pooled(), pooled(), pooled()});
  for (uint32_t number = 1; number <= 4; number++)
    ASSERT_EQ(fill(number, 100 * number, 8, kKept), 8U);
  for (uint32_t number = 1; number <= 4; number++) node(number).begin_stop();
  for (uint32_t number = 1; number <= 4; number++) EXPECT_LT(ms_to_stop(number), kAtOnceMs);
}

TEST_F(Stop, a_drained_node_erases_its_records_and_works_when_it_returns) {
  disk.has_lazy_removals = true;
  start_drained();
  cluster.stop_node(1);
  EXPECT_FALSE(is_member(1));
  ASSERT_EQ(ask(2, op::Delete{whole_id(0)}), Outcome::kOk);
  restart(1, with_disk(disk));
  EXPECT_EQ(node(1).objects.membership.review().withheld(), 0U);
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
  ASSERT_EQ(fill(1, 1, 8, kKept), 8U);
  node(1).ask(op::Drain{session::DrainAction::kStart, 0});
  node(1).begin_stop();
  EXPECT_EQ(ask(1, op::Drain{session::DrainAction::kCancel, 0}), Outcome::kUnavailable);
  cluster.stop_node(1);
  EXPECT_EQ(present(1, 8), 8U);
  EXPECT_EQ(disk.records.size(), 1U);
}

// ---- one engine ---------------------------------------------------------------------------------

TEST_F(Stop, kept_objects_displace_others_also_in_a_drain) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(2, 100, 28, kCache), 28U);
  ASSERT_EQ(fill(1, 0, 24, kKept), 24U);
  node(1).ask(op::Drain{session::DrainAction::kStart, 0});
  EXPECT_TRUE(cluster.stop_node(1).empty());
  EXPECT_EQ(present(0, 24), 24U);
}

TEST_F(Stop, kept_objects_ignore_a_full_quota_and_become_guests) {
  start({pooled(), pooled()});
  const Attributes scoped{.retention = Retention::kKeep, .scope = scope_id_of("job")};
  for (uint32_t number = 1; number <= 2; number++) {
    ASSERT_EQ(ask(number, op::OpenScope{.name = "job", .quota_bytes = 4 * kBytes}), Outcome::kOk);
    ASSERT_EQ(fill(number, 4 * number, 4, scoped), 4U);
  }
  EXPECT_TRUE(cluster.stop_node(1).empty());
  EXPECT_EQ(guests(2), 4U);
}

TEST_F(Stop, a_guest_that_was_withheld_is_a_guest_until_it_is_removed) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 2, kKept), 2U);
  cluster.stop_node(1);
  auto& withheld = node(2).store.withheld();
  withheld.add(whole_id(0));
  withheld.add(whole_id(1));
  withheld.remove(whole_id(1));
  EXPECT_TRUE(pool(2).host().is_guest(withheld.release(whole_id(0)).value().ref.slot));
  EXPECT_EQ(guests(2), 1U);
}

TEST_F(Stop, objects_move_whose_writes_hang) {
  start({with_disk(disk), pooled()});
  ASSERT_EQ(fill(1, 0, 8, kKept), 8U);
  node(1).disk_completions_max = 0;
  EXPECT_TRUE(cluster.stop_node(1).empty());
  EXPECT_EQ(present(0, 8), 8U);
}

TEST_F(Stop, a_node_that_has_begun_its_last_writes_keeps_no_further_object) {
  WholeNodeOptions alone = with_disk(disk);
  alone.pool = PoolMode::kOff;
  start({alone, pooled(kRoom, PoolMode::kOff)});
  ASSERT_EQ(fill(1, 0, 1, kKept) + fill(2, 1, 1, kKept), 2U);
  ASSERT_TRUE(reads(1, 1));
  cluster.run_ms(100);
  node(1).disk_completions_max = 0;
  node(1).begin_stop();
  cluster.run_ms(100);
  cluster.kill_node(2);
  cluster.run_ms(2'000);
  ASSERT_TRUE(node(1).has_ended_connections() && !node(1).has_stopped());
  EXPECT_FALSE(node(1).store.look_up(whole_id(1))->is_kept);
}

TEST_F(Stop, records_on_ephemeral_storage_move_also_to_a_node_without_storage) {
  start({with_disk(disk), pooled(128, PoolMode::kOff)});
  ASSERT_EQ(fill(1, 0, 4, {.retention = Retention::kKeep, .is_durable = true}), 4U);
  ASSERT_EQ(fill(1, 4, 2 * kRoom, kKept), 2 * kRoom);
  node(1).begin_stop(20'000, {.is_ephemeral = true});
  EXPECT_TRUE(cluster.stop_node(1).empty());
  EXPECT_EQ(present(0, 100), 4 + (2 * kRoom));
  EXPECT_FALSE(is_member(1));
}

TEST_F(Stop, records_on_ephemeral_storage_that_stay_are_losses) {
  start({with_disk(disk)});
  ASSERT_EQ(fill(1, 0, 2 * kRoom, kKept), 2 * kRoom);
  node(1).begin_stop(20'000, {.is_ephemeral = true});
  EXPECT_EQ(cluster.stop_node(1).size(), 2 * kRoom);
  cluster.kill_directory();
  cluster.start_node(1, with_disk(disk)).begin_stop(1000, {.is_ephemeral = true});
  EXPECT_EQ(cluster.stop_node(1).size(), 2 * kRoom) << "while it withholds them";
}

TEST_F(Stop, prefers_a_node_that_takes_guests_to_a_jobs_node) {
  start({with_disk(disk), pooled(128, PoolMode::kGive), pooled()});
  ASSERT_EQ(fill(1, 0, 8, kKept), 8U);
  node(1).begin_stop(20'000, {.is_ephemeral = true});
  cluster.stop_node(1);
  EXPECT_EQ(on_node(3, 8), 8U);
}

TEST_F(Stop, kept_objects_ignore_the_bandwidth_of_prefetches) {
  start({pooled(), pooled(), with_disk(disk)});
  ASSERT_EQ(fill(1, 0, 8, kKept) + fill(3, 8, 8, kKept), 16U);
  for (const uint32_t heir : {2U, 3U}) {
    node(heir).objects.driver.manager().set_pull_bandwidth(PullClass::kPrefetch, 512,
                                                           cluster.now_ns());
  }
  EXPECT_LT(ms_to_stop(1), kAtOnceMs);
  node(3).begin_stop(20'000, {.is_ephemeral = true});
  EXPECT_LT(ms_to_stop(3), kAtOnceMs);
  EXPECT_EQ(on_node(2, 16), 16U);
}

// ---- cache objects ------------------------------------------------------------------------------

class CacheAtStop : public Stop, public testing::WithParamInterface<PoolMode> {
 protected:
  static constexpr uint32_t kHot = 16;

  // Node 1 has 96 cache objects, most of them only in storage. Node 2 has newer ones.
  void start_with_cache(FakeTierDisk* heirs_disk = nullptr) {
    disk.has_lazy_removals = true;
    WholeNodeOptions options = with_disk(disk);
    options.pool = PoolMode::kOff;
    start({options});
    ASSERT_EQ(fill(1, 0, 96, kCache), 96U);
    options = pooled(kRoom, GetParam());
    options.disk = heirs_disk;
    start({options});
    ASSERT_EQ(fill(2, 200, kHot, kCache), kHot);
  }
  void expect_gone_without_harm() {
    EXPECT_EQ(present(200, kHot), kHot);
    EXPECT_TRUE(disk.records.empty() && disk.unsynced.empty());
    EXPECT_FALSE(is_member(1));
  }
};
INSTANTIATE_TEST_SUITE_P(Heir, CacheAtStop, testing::Values(PoolMode::kOn, PoolMode::kOff));

TEST_P(CacheAtStop, takes_only_free_memory_and_is_the_first_to_leave_it) {
  start_with_cache();
  node(1).begin_stop(20'000, {.others = true, .is_ephemeral = true});
  EXPECT_LT(ms_to_stop(1), 500U);
  expect_gone_without_harm();
  EXPECT_EQ(present(0, 96), kRoom - 2 - kHot);
  ASSERT_EQ(fill(2, 300, kRoom - kHot - 2, kCache), kRoom - kHot - 2);
  EXPECT_EQ(present(200, kHot), kHot);
}

TEST_P(CacheAtStop, of_a_draining_node_fills_no_disk) {
  start_with_cache(&other_disk_);
  node(1).ask(op::Drain{session::DrainAction::kStart, 0});
  cluster.stop_node(1);
  expect_gone_without_harm();
  EXPECT_TRUE(other_disk_.records.empty());
}

TEST_P(CacheAtStop, leaves_the_free_memory_to_other_objects) {
  start_with_cache();
  ASSERT_EQ(fill(1, 100, 6, kCache) + fill(1, 106, 6, kKept), 12U);
  node(1).begin_stop(20'000, {.is_ephemeral = true});
  cluster.stop_node(1);
  expect_gone_without_harm();
  EXPECT_EQ(present(100, 12), 12U);
}

TEST_P(CacheAtStop, that_cannot_be_fetched_is_erased_before_the_deadline) {
  start_with_cache();
  hang_pulls_from(1);
  node(1).begin_stop(1000, {.is_ephemeral = true});
  EXPECT_LT(ms_to_stop(1), 1000U);
  expect_gone_without_harm();
}

// ---- waiting ------------------------------------------------------------------------------------

TEST_F(Stop, waits_for_a_leader_and_for_its_members_to_join) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 8, kKept), 8U);
  cluster.kill_directory();
  cluster.decisions().wipe();
  node(2).freeze(true);
  node(1).begin_stop();
  cluster.run_ms(5000);
  cluster.start_directory();
  cluster.run_ms(2000);
  node(2).freeze(false);
  EXPECT_TRUE(cluster.stop_node(1).empty());
  EXPECT_EQ(present(0, 8), 8U);
}

TEST_F(Stop, waits_for_a_taker_that_has_missed_its_lease) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 8, kKept), 8U);
  node(2).freeze(true);
  node(1).begin_stop();
  cluster.run_ms(2500);
  node(2).freeze(false);
  EXPECT_TRUE(cluster.stop_node(1).empty());
  EXPECT_EQ(present(0, 8), 8U);
}

TEST_F(Stop, hands_on_again_what_an_heir_has_taken_to_its_death) {
  start({pooled(), pooled(4)});
  ASSERT_EQ(fill(1, 0, 8, kKept), 8U);
  node(1).begin_stop();
  ASSERT_TRUE(cluster.run_until([&] { return guests(2) == 4; }));
  cluster.run_ms(50);
  cluster.start_node(2, pooled());
  EXPECT_TRUE(cluster.stop_node(1).empty());
  EXPECT_EQ(present(0, 8), 8U);
}

TEST_F(Stop, waits_for_no_leader_with_nothing_kept_or_with_pool_off_or_with_storage) {
  start({pooled(), pooled(kRoom, PoolMode::kOff), with_disk(disk)});
  ASSERT_EQ(fill(1, 0, 8, kCache) + fill(2, 8, 8, kKept) + fill(3, 16, 8, kKept), 24U);
  cluster.kill_directory();
  for (uint32_t number = 1; number <= 3; number++) EXPECT_LT(ms_to_stop(number), kAtOnceMs);
}

TEST_F(Stop, objects_that_are_not_kept_wait_for_no_taker) {
  start({pooled(), pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 8, kCache) + fill(2, 8, 8, kCache), 16U);
  hang_pulls_from(1);
  EXPECT_LT(ms_to_stop(1), 2500U);
  cluster.kill_node(3);
  EXPECT_LT(ms_to_stop(2), kAtOnceMs);
}

TEST_F(Stop, of_a_whole_cluster_waits_for_no_member_that_died_some_seconds_ago) {
  cluster.start_directory(0, {.rebuild_grace_ms = 0});
  start({pooled(), pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 8, kKept) + fill(2, 8, 8, kKept), 16U);
  cluster.kill_node(3);
  cluster.run_ms(3100);
  node(2).begin_stop();
  EXPECT_LT(ms_to_stop(1), 2 * kAtOnceMs);
}

TEST_F(Stop, stores_its_guests_rather_than_wait_for_a_leader) {
  start({pooled(), with_disk(disk)});
  ASSERT_EQ(fill(1, 0, kRoom + 4, kKept), kRoom + 4);
  cluster.kill_directory();
  EXPECT_LT(ms_to_stop(2), kAtOnceMs);
  EXPECT_EQ(disk.records.size(), 4U);
}

TEST_F(Stop, waits_for_no_member_that_has_stopped) {
  start({pooled(), with_disk(disk)});
  ASSERT_EQ(fill(1, 0, 8, kKept) + fill(2, 8, 8, kKept), 16U);
  cluster.stop_node(2);
  EXPECT_LT(ms_to_stop(1), kAtOnceMs);
}

// A leader that dies has stored a random part of its open commit, so this takes several rounds.
TEST_F(Stop, a_node_that_returns_just_before_its_leader_dies_withholds_nothing) {
  start({with_disk(disk), pooled()});
  for (uint32_t id = 0; id < 10; id++) {
    cluster.stop_node(1);
    cluster.decisions().commit_delay_ns = 150 * kMs;
    cluster.start_node(1, with_disk(disk));
    ASSERT_TRUE(cluster.run_until([&] { return node(1).objects.membership.is_admitted(); }));
    ASSERT_EQ(fill(1, id, 1, kKept), 1U);
    cluster.start_directory();
    cluster.run_ms(5000);
    EXPECT_TRUE(reads(2, id));
    ask(1, op::Delete{whole_id(id)});
  }
}

// ---- progress -----------------------------------------------------------------------------------

class SlowStop : public Stop {
 protected:
  static constexpr uint64_t kTimeoutMs = 1000;
  static constexpr uint32_t kLongMs = 4000;

  // A write takes kLongMs, in pieces.
  void slow_down_writes(uint32_t number) {
    node(number).tier->pieces_of_write = kLongMs;
    node(number).disk_completions_max = 1;
  }
  void expect_long_stop_without_loss(StoredAtStop stored = {}) {
    node(1).begin_stop(kTimeoutMs, stored);
    EXPECT_GE(ms_to_stop(1), kLongMs);
    EXPECT_EQ(losses_, 0U);
    EXPECT_FALSE(has_failed_);
  }
};

TEST_F(SlowStop, goes_on_while_small_objects_arrive) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 25, kKept), 25U);
  cluster.fabric.slow_steps[1] = kLongMs / 25;
  expect_long_stop_without_loss();
  EXPECT_EQ(on_node(2, 25), 25U);
}

TEST_F(SlowStop, goes_on_amid_one_read) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, kKept), 1U);
  cluster.fabric.slow_steps[1] = kLongMs;
  expect_long_stop_without_loss();
  EXPECT_TRUE(reads(2, 0));
}

TEST_F(SlowStop, goes_on_amid_one_object_whose_chunks_arrive) {
  WholeNodeOptions heir = pooled();
  heir.pull.object_chunk_size = heir.pull.small_bytes_max = kBytes;
  start({pooled(), heir});
  ASSERT_EQ(put(1, 0, kKept, 24 * kBytes).completion.outcome, Outcome::kOk);
  node(2).objects.driver.manager().set_pull_bandwidth(4 * kBytes, cluster.now_ns());
  expect_long_stop_without_loss();
  EXPECT_TRUE(reads(2, 0));
}

TEST_F(SlowStop, goes_on_amid_one_write_and_then_hands_on_what_does_not_fit) {
  disk.capacity_bytes = kBytes;
  start({with_disk(disk), pooled()});
  ASSERT_EQ(fill(1, 0, 2, kKept), 2U);
  slow_down_writes(1);
  expect_long_stop_without_loss();
  EXPECT_EQ(disk.records.size(), 1U);
  EXPECT_EQ(present(0, 2), 1U);
}

TEST_F(SlowStop, goes_on_amid_one_write_of_its_heir) {
  start({with_disk(disk), with_disk(other_disk_)});
  ASSERT_EQ(fill(1, 0, 1, {.retention = Retention::kKeep, .is_durable = true}), 1U);
  slow_down_writes(2);
  node(1).ask(op::Drain{session::DrainAction::kStart, 0});
  expect_long_stop_without_loss();
  EXPECT_EQ(other_disk_.records.size(), 1U);
  EXPECT_FALSE(is_member(1));
}

TEST_F(SlowStop, gives_up_one_timeout_after_the_last_bytes) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, kKept), 1U);
  cluster.fabric.slow_steps[1] = 2 * kLongMs;
  node(1).begin_stop(kTimeoutMs);
  cluster.run_ms(kLongMs);
  hang_pulls_from(1);
  const uint64_t took_ms = ms_to_stop(1);
  EXPECT_GE(took_ms, kTimeoutMs - kAtOnceMs);
  EXPECT_LT(took_ms, kTimeoutMs + 400);
  EXPECT_TRUE(has_failed_);
}

TEST_F(SlowStop, takes_the_reads_of_others_for_no_progress) {
  start({pooled(), pooled(), pooled(kRoom, PoolMode::kGive)});
  ASSERT_EQ(fill(1, 0, 24, kKept), 24U);
  cluster.fabric.dropping = {{1, 2}, {2, 1}};
  node(1).begin_stop(kTimeoutMs);
  uint32_t id = 0;
  for (; id < 24 && !node(1).has_ended_connections(); id++, cluster.run_ms(300))
    ASSERT_TRUE(reads(3, id));
  EXPECT_EQ(id, 4U);
}

TEST_F(SlowStop, takes_a_copy_that_keeps_breaking_off_for_no_progress) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, kKept), 1U);
  cluster.fabric.slow_steps[1] = kLongMs;
  node(1).begin_stop(kTimeoutMs);
  uint32_t tries = 0;
  for (; tries < 20 && !node(1).has_ended_connections(); tries++) {
    cluster.start_node(2, pooled());
    cluster.run_ms(700);
  }
  EXPECT_GT(tries, 3U);
  EXPECT_LT(tries, 8U);
}

// ---- the exit status ----------------------------------------------------------------------------

TEST_F(Stop, fails_if_no_node_has_room_or_no_leader_answers) {
  start({pooled(), pooled(), pooled(kRoom, PoolMode::kGive)});
  ASSERT_EQ(fill(1, 0, 20, kKept) + fill(2, 100, 20, kKept) + fill(3, 200, 1, kKept), 41U);
  ms_to_stop(1);
  EXPECT_TRUE(has_failed_);
  cluster.kill_directory();
  ms_to_stop(3);
  EXPECT_TRUE(has_failed_);
}

TEST_F(Stop, of_the_last_node_fails_if_its_storage_does) {
  start({with_disk(disk)});
  ASSERT_EQ(fill(1, 0, 1, kKept), 1U);
  node(1).tier->write_error = Error{ErrorCode::kSystem, EIO, "write"};
  ms_to_stop(1);
  EXPECT_TRUE(has_failed_);
}

TEST_F(Stop, succeeds_if_it_was_not_to_hand_on_or_is_the_last) {
  start({pooled(), pooled(kRoom, PoolMode::kOff), pooled()});
  for (uint32_t number = 1; number <= 3; number++) {
    ASSERT_EQ(fill(number, number, 1, kKept), 1U);
    node(number).begin_stop(number == 1 ? 0 : 20'000);
    ms_to_stop(number);
    EXPECT_EQ(losses_, 1U) << number;
    EXPECT_FALSE(has_failed_) << number;
  }
}

// ---- replaces -----------------------------------------------------------------------------------

TEST_F(Stop, a_replace_survives_the_stop_of_both_holders_at_any_step) {
  const Attributes replacing{.retention = Retention::kKeep, .replicas = 2, .is_replacing = true};
  start({pooled()});
  cluster.decisions().commit_delay_ns = 10 * kMs;
  std::set<uint64_t> sizes;
  for (uint32_t steps = 0; steps < 60; steps++) {
    restart(2, pooled(128));
    restart(3, pooled(128));
    ASSERT_EQ(put(1, steps, kKept, 64).completion.outcome, Outcome::kOk);
    const session::Completion at = await(2, begin_create(2, steps, replacing, 128)).completion;
    node(2).ask(op::Seal{{at.slot, at.generation}, timeout_ms});
    cluster.run_ms(steps);
    node(3).begin_stop();
    cluster.stop_node(2);
    cluster.stop_node(3);
    cluster.run_ms(500);
    ASSERT_EQ(holders(steps), Nodes{1}) << steps;
    sizes.insert(node(1).store.look_up(whole_id(steps)).value().placement.data_bytes);
  }
  EXPECT_EQ(sizes.size(), 2U);
}

TEST_F(Stop, aborts_its_own_replace_that_waits_for_a_replica) {
  start({pooled(), pooled()});
  const Attributes thrice{.retention = Retention::kKeep, .replicas = 3, .is_replacing = true};
  const session::Completion at = await(1, begin_create(1, 0, thrice)).completion;
  const uint32_t tag = node(1).ask(op::Seal{{at.slot, at.generation}, -1});
  cluster.run_ms(200);
  node(1).begin_stop();
  EXPECT_PRED_FORMAT2(IsSubstring, "is stopping", await(1, tag).detail);
  EXPECT_LT(ms_to_stop(1), kAtOnceMs);
}

// ---- nothing is silent --------------------------------------------------------------------------

TEST_F(Stop, a_holder_that_is_lost_or_stopping_is_no_other_copy) {
  start({pooled(), pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, {.retention = Retention::kKeep, .replicas = 3}), 1U);
  cluster.kill_node(1);
  cluster.run_ms(5000);
  node(3).begin_stop();
  EXPECT_EQ(cluster.stop_node(2).size(), 1U);
  EXPECT_EQ(cluster.stop_node(3).size(), 1U);
}

TEST_F(Stop, a_drain_outlasts_a_crash_and_a_late_leader_but_not_its_cancellation) {
  start_drained();
  cluster.kill_directory();
  cluster.start_node(1, with_disk(disk));
  cluster.run_ms(15'000);
  cluster.start_directory();
  EXPECT_EQ(ask(1, op::Drain{session::DrainAction::kWait, 20'000}), Outcome::kOk);
  EXPECT_EQ(put(1, 9, kKept).completion.outcome, Outcome::kUnavailable);
  ASSERT_EQ(ask(1, op::Drain{session::DrainAction::kCancel, 0}), Outcome::kOk);
  cluster.run_ms(100);
  restart(1, with_disk(disk));
  EXPECT_EQ(put(1, 9, kKept).completion.outcome, Outcome::kOk);
}

TEST_F(Stop, missing_replicas_are_never_0_after_a_holder_has_died_in_its_restart) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, twice_), 1U);
  const auto is_zero = [&] { return pool(1).summary() == replication::Summary{}; };
  ASSERT_TRUE(cluster.run_until(is_zero));
  node(2).objects.membership.announce_restart();
  cluster.run_ms(300);
  cluster.kill_node(2);
  EXPECT_FALSE(cluster.run_until(is_zero, 40'000));
  EXPECT_EQ(pool(1).summary().under_replicated, 1U);
}

// ---- a second put ------------------------------------------------------------------------------

using SecondPut = Stop;

TEST_F(SecondPut, fails_after_a_stop_has_moved_the_first) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(2, 0, 1, kKept), 1U);
  cluster.stop_node(2);
  restart(2, with_disk(disk));
  EXPECT_EQ(put(2, 0, kKept).completion.outcome, Outcome::kExists);
  EXPECT_EQ(put(2, 0, {.is_durable = true}).completion.outcome, Outcome::kExists);
  EXPECT_EQ(holders(0), Nodes{1});
  EXPECT_TRUE(disk.records.empty());
}

TEST_F(SecondPut, fails_also_if_a_new_leader_hears_of_it_first) {
  start({pooled(), pooled()});
  ASSERT_EQ(fill(1, 0, 1, kKept), 1U);
  node(1).freeze(true);
  cluster.start_directory();
  cluster.after_step = [this, until_ns = cluster.now_ns() + (1500 * kMs)] {
    node(1).freeze(cluster.now_ns() < until_ns);
  };
  EXPECT_EQ(put(2, 0, kKept).completion.outcome, Outcome::kExists);
}

}  // namespace
}  // namespace obj::sim::pool_site::whole_stop_test
