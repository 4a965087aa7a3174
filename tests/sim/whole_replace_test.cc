// SPDX-License-Identifier: Apache-2.0
// A replace leaves no gap and no old value, and a failed one changes nothing, whoever dies before
// or after its commit. Whole nodes run in one thread, on disks that forget unsynced removals.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_replace_test {
namespace {

using session::Outcome;
using session::PutTerms;

constexpr uint32_t kNodes = 4;
constexpr int32_t kTimeoutMs = 2000;
constexpr int32_t kOutlastsALeaseMs = 30'000;

Attributes replacing(uint8_t replicas = 1, bool is_durable = false) {
  Attributes attributes;
  attributes.retention = Retention::kKeep;
  attributes.replicas = replicas;
  attributes.is_durable = is_durable;
  attributes.is_replacing = true;
  return attributes;
}

PutTerms only_version(Version version) { return {version, PutTerms::kIfVersion}; }

// An object's content is one number.
uint32_t number_in(std::span<const std::byte> bytes) {
  uint32_t number = 0;
  std::memcpy(&number, bytes.data(), sizeof number);
  return number;
}

session::VersionedPresence found_by(WholeNode& node, uint32_t tag) {
  session::VersionedPresence found;
  std::memcpy(static_cast<void*>(&found), node.clients.results.at({1, tag}).data(), sizeof found);
  return found;
}

// Returns the tag of the request whose answer ends the put.
uint32_t start_put(WholeNode& node, uint32_t id, uint32_t number, const Attributes& attributes,
                   PutTerms terms = {}, int32_t timeout_ms = kTimeoutMs) {
  if (!attributes.is_replacing)
    return node.begin_put(whole_id(id), std::as_bytes(std::span(&number, 1)), attributes,
                          timeout_ms);
  const uint32_t tag =
      node.ask(op::Create{whole_id(id), sizeof number, 0, 0, AttributesRef(attributes)});
  if (node.answer(tag) == nullptr || node.answer(tag)->completion.outcome != Outcome::kOk)
    return tag;
  const session::Completion created = node.answer(tag)->completion;
  node.fill(created.offset, std::as_bytes(std::span(&number, 1)));
  return node.ask(op::Seal{{created.slot, created.generation}, timeout_ms, terms});
}

op::Get get_if_exists(uint32_t id, uint32_t pin_cell = 0) {
  return {.id = whole_id(id),
          .timeout_ms = kTimeoutMs,
          .pin_cell = pin_cell,
          .hints = {.if_exists = true}};
}

class Site {
 public:
  explicit Site(uint64_t seed = 1, size_t directories = 1) : cluster(seed, directories) {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = 2'000'000;
    for (uint32_t number = 1; number <= kNodes; number++) {
      disks[number].has_lazy_removals = true;
      options[number].disk = &disks[number];
      options[number].journal_disk = &journals[number];
    }
  }

  WholeNode& node(uint32_t number) { return cluster.node(number); }
  void start(uint32_t number) { cluster.start_node(number, options[number]); }
  void start_and_settle(std::initializer_list<uint32_t> numbers) {
    for (const uint32_t number : numbers) start(number);
    ASSERT_TRUE(cluster.settle());
    cluster.run_ms(100);
  }
  void cut_off(uint32_t at, bool is_cut) {
    cluster.network.set_partition(address_of(at) + "/directory", "directory:1", is_cut);
  }

  // What the node has just sent is lost too.
  void mute(uint32_t at, bool is_mute) {
    cluster.network.silent_steps_max = 450;
    cluster.network.set_dropping(address_of(at), "directory:1", is_mute);
  }

  Outcome await(uint32_t at, uint32_t tag) {
    if (!cluster.run_until([&] { return node(at).answer(tag) != nullptr; })) {
      ADD_FAILURE() << "no answer";
      return Outcome::kTimeout;
    }
    why = node(at).answer(tag)->detail;
    is_unknown = node(at).answer(tag)->completion.effect == session::Effect::kUnknown;
    return node(at).answer(tag)->completion.outcome;
  }
  Outcome put(uint32_t at, uint32_t number, const Attributes& attributes = replacing(),
              PutTerms terms = {}) {
    return await(at, start_put(node(at), 1, number, attributes, terms, put_timeout_ms));
  }
  // 0: the get has failed.
  uint32_t read(uint32_t at, uint32_t ticket_of = 0) {
    op::Get get = get_if_exists(1);
    get.hints.holder = ticket_of;
    const uint32_t tag = node(at).ask(get);
    if (await(at, tag) != Outcome::kOk) return 0;
    const uint32_t number = number_in(node(at).bytes(*node(at).answer(tag)));
    node(at).release(0);
    return number;
  }
  Version version(uint32_t at, uint32_t id = 1) {
    const uint32_t tag = node(at).ask(op::Lookup{{whole_id(id)}, kTimeoutMs, 0, true});
    EXPECT_EQ(await(at, tag), Outcome::kOk);
    return found_by(node(at), tag).version;
  }

  bool has_staged(uint32_t at, LocalPut::Place place = LocalPut::Place::kMemory) {
    return std::ranges::any_of(
        node(at).service.parts().puts.list(whole_id(1)), [&](const LocalPut& put) {
          return put.hidden == LocalPut::Hidden::kStaged && put.place == place;
        });
  }

  std::array<FakeTierDisk, kNodes + 1> disks;
  std::array<FakeJournalDisk, kNodes + 1> journals;
  std::array<WholeNodeOptions, kNodes + 1> options;
  std::string why;
  bool is_unknown = false;  // the outcome of the last answer
  int32_t put_timeout_ms = kTimeoutMs;
  WholeCluster cluster;
};

class Replace : public ::testing::Test, public Site {
 protected:
  void expect_everywhere(uint32_t number) {
    for (uint32_t at = 1; at <= kNodes; at++) {
      if (!cluster.has(at)) continue;
      EXPECT_EQ(read(at), number) << "node " << at << ": " << why;
      EXPECT_EQ(node(at).objects.membership.review().withheld(), 0U) << "node " << at;
      EXPECT_TRUE(
          cluster.run_until([&] { return node(at).store.ledger().unsealed.objects == 0; }, 1000))
          << "node " << at << " keeps a staged copy";
      node(at).store.check_invariants();
    }
  }
};

TEST_F(Replace, all_nodes_read_the_new_value_and_agree_on_its_version) {
  start_and_settle({1, 2, 3});
  std::set<Version> versions;
  for (uint32_t number = 1; number <= 6; number++) {
    ASSERT_EQ(put(1 + number / 2 % 3, number), Outcome::kOk) << why;
    const Version first = version(1);
    EXPECT_EQ(version(2), first);
    EXPECT_EQ(version(3), first);
    EXPECT_TRUE(first != 0 && versions.insert(first).second);
    expect_everywhere(number);
  }
}

TEST_F(Replace, a_view_keeps_its_bytes) {
  start_and_settle({1});
  ASSERT_EQ(put(1, 1), Outcome::kOk);
  const uint32_t view = node(1).ask(get_if_exists(1, 7));
  ASSERT_EQ(await(1, view), Outcome::kOk);
  for (uint32_t number = 2; number < 20; number++) ASSERT_EQ(put(1, number), Outcome::kOk);
  EXPECT_EQ(number_in(node(1).bytes(*node(1).answer(view))), 1U);
  expect_everywhere(19);
}

TEST_F(Replace, it_removes_a_put_whose_report_is_on_its_way_and_whose_clock_is_ahead) {
  start_and_settle({1, 2});
  node(2).store.clock().observe(node(2).store.clock().now() + 3600'000'000'000);
  const uint32_t old = 1;
  ASSERT_TRUE(node(2).put(whole_id(1), std::as_bytes(std::span(&old, 1))));
  cluster.hold_reports(2, true);
  const uint32_t tag = start_put(node(1), 1, 2, replacing());
  cluster.run_ms(100);
  cluster.hold_reports(2, false);
  ASSERT_EQ(await(1, tag), Outcome::kOk) << why;
  expect_everywhere(2);
}

TEST_F(Replace, a_condition_is_compared_with_the_version_in_the_cluster) {
  start_and_settle({1, 2});
  EXPECT_EQ(put(1, 1, replacing(), only_version(5)), Outcome::kExists);
  EXPECT_NE(why.find("does not exist"), std::string::npos) << why;
  ASSERT_EQ(put(1, 1, replacing(), only_version(0)), Outcome::kOk);
  EXPECT_EQ(put(2, 2, replacing(), only_version(0)), Outcome::kExists);
  const Version first = version(2);
  ASSERT_EQ(put(2, 3, replacing(), only_version(first)), Outcome::kOk);
  const Version second = version(1);
  EXPECT_EQ(put(1, 4, replacing(), only_version(first)), Outcome::kExists);
  EXPECT_NE(why.find(std::to_string(second)), std::string::npos) << why;
  expect_everywhere(3);
  EXPECT_EQ(node(1).store.ledger().unsealed.objects, 0U);
}

TEST_F(Replace, a_restart_does_not_bring_the_old_value_back) {
  start_and_settle({1, 2});
  for (const uint32_t writer : {1U, 2U}) {
    ASSERT_EQ(put(1, 1, replacing(1, true)), Outcome::kOk) << why;
    ASSERT_EQ(put(writer, 2), Outcome::kOk) << why;
    start_and_settle({1});
    EXPECT_FALSE(node(1).holds(whole_id(1))) << "writer " << writer;
  }
}

TEST_F(Replace, a_holder_that_was_dead_does_not_return_with_the_old_value) {
  start_and_settle({1, 2, 3});
  ASSERT_EQ(put(2, 1, replacing(1, true)), Outcome::kOk);
  cluster.kill_node(2);
  put_timeout_ms = kOutlastsALeaseMs;
  ASSERT_EQ(put(1, 2), Outcome::kOk) << why;
  cluster.start_directory();
  start_and_settle({2});
  expect_everywhere(2);
}

TEST_F(Replace, the_holders_of_the_old_value_take_the_replicas_of_the_new_one) {
  start_and_settle({1, 2, 3});
  for (uint32_t number = 1; number <= 3; number++) {
    ASSERT_EQ(put(number, number, replacing(3, true)), Outcome::kOk) << why;
    expect_everywhere(number);
  }
  start_and_settle({1, 2, 3});
  for (uint32_t at = 1; at <= 3; at++) EXPECT_EQ(disks[at].records.size(), 1U);
  expect_everywhere(3);
}

TEST_F(Replace, one_that_lacks_nodes_for_its_replicas_leaves_the_old_value) {
  options[1].disk = nullptr;
  start_and_settle({1, 2});
  for (const uint32_t holder : {1U, 2U}) {
    for (const uint32_t writer : {1U, 2U}) {
      ASSERT_EQ(put(holder, 1), Outcome::kOk);
      const Version old = version(1);
      EXPECT_EQ(put(writer, 2, replacing(3)), Outcome::kUnavailable);
      EXPECT_EQ(version(1), old);
      expect_everywhere(1);
    }
  }
}

TEST_F(Replace, one_whose_replica_cannot_be_stored_leaves_the_old_value_on_that_node) {
  start_and_settle({1, 2});
  ASSERT_EQ(put(2, 1, replacing(1, true)), Outcome::kOk);
  node(2).disk_completions_max = 0;
  const uint32_t tag = start_put(node(1), 1, 2, replacing(2, true));
  ASSERT_TRUE(cluster.run_until([&] { return has_staged(2); }));
  node(1).ask(op::Cancel{tag});
  cluster.run_ms(200);
  node(2).disk_completions_max = SIZE_MAX;
  EXPECT_EQ(await(1, tag), Outcome::kCancelled);
  expect_everywhere(1);
}

// Node 2 alone has the old put. It stores its copy of node 1's replace, which node 3 does not get
// to.
class Staged : public Replace {
 protected:
  void SetUp() override {
    start_and_settle({1, 2, 3});
    ASSERT_EQ(put(2, 1, replacing(1, true)), Outcome::kOk);
    old_ = version(2);
    node(3).disk_completions_max = 0;
    tag_ = start_put(node(1), 1, 2, replacing(3, true), only_version(old_), 30'000);
    ASSERT_TRUE(cluster.run_until([&] {
      return has_staged(1, LocalPut::Place::kStorage) && has_staged(2, LocalPut::Place::kStorage) &&
             has_staged(3);
    }));
    ASSERT_EQ(disks[2].records.size(), 2U);
  }
  void let_it_finish() { node(3).disk_completions_max = SIZE_MAX; }
  void cancel() {
    node(1).ask(op::Cancel{tag_});
    ASSERT_EQ(await(1, tag_), Outcome::kCancelled);
    EXPECT_FALSE(is_unknown);
    let_it_finish();
  }
  // The leader has the decision in its store, and no holder has heard of it.
  void commit_unheard(std::initializer_list<uint32_t> holders, bool drops_orders = false) {
    let_it_finish();
    const size_t owed = cluster.directory_state().removals().owed_count();
    ASSERT_EQ(owed, 3U);
    ASSERT_TRUE(cluster.run_until(
        [&] { return cluster.directory_state().removals().owed_count() < owed; }));
    for (const uint32_t holder : holders) {
      node(holder).freeze(true);
      if (drops_orders) cluster.network.set_dropping("directory:1", address_of(holder), true);
    }
    cluster.run_ms(100);
    for (const uint32_t holder : holders) ASSERT_TRUE(has_staged(holder)) << holder;
  }
  void expect_for_good(uint32_t number) {
    ASSERT_TRUE(cluster.settle());
    cluster.run_ms(1000);
    expect_everywhere(number);
    start_and_settle({1, 2, 3});
    cluster.run_ms(1000);
    expect_everywhere(number);
    EXPECT_EQ(cluster.directory_state().removals().owed_count(), 0U);
  }

  Version old_ = 0;
  uint32_t tag_ = 0;
};

TEST_F(Staged, no_reader_sees_it_and_the_old_value_is_served_as_before) {
  for (uint32_t at = 1; at <= 3; at++) {
    EXPECT_EQ(version(at), old_);
    EXPECT_EQ(read(at), 1U);
  }
  let_it_finish();
  ASSERT_EQ(await(1, tag_), Outcome::kOk) << why;
  for (uint32_t at = 1; at <= 3; at++) EXPECT_EQ(disks[at].records.size(), 1U);
  expect_for_good(2);
}

TEST_F(Staged, a_holder_that_is_cut_off_during_the_failure_drops_its_copy) {
  cut_off(2, true);
  cancel();
  cut_off(2, false);
  expect_for_good(1);
}

TEST_F(Staged, a_holder_that_is_dead_during_the_failure_returns_with_the_old_value) {
  cluster.kill_node(2);
  cancel();
  cluster.start_directory();
  start(2);
  expect_for_good(1);
}

TEST_F(Staged, a_crash_before_the_new_record_is_gone_leaves_the_old_value) {
  node(2).tier->refuses_removals = true;
  cancel();
  cluster.run_ms(2000);
  ASSERT_EQ(disks[2].unsynced.size(), 1U);
  start(2);
  expect_for_good(1);
}

TEST_F(Staged, the_death_of_all_daemons_before_the_commit_leaves_the_old_value) {
  cluster.kill_directory();
  for (uint32_t at = 1; at <= 3; at++) start(at);
  cluster.start_directory();
  expect_for_good(1);
}

TEST_F(Staged, the_death_of_all_daemons_after_the_commit_leaves_the_new_value) {
  commit_unheard({1, 2, 3});
  cluster.kill_directory();
  for (uint32_t at = 1; at <= 3; at++) start(at);
  cluster.start_directory();
  expect_for_good(2);
}

TEST_F(Staged, the_death_of_the_writer_before_the_commit_frees_the_id_at_once) {
  cluster.kill_node(1);
  let_it_finish();
  EXPECT_EQ(put(3, 3, replacing(2), only_version(old_)), Outcome::kOk) << why;
  start_and_settle({1});
  expect_everywhere(3);
}

TEST_F(Staged, the_holders_publish_it_without_the_writer_after_a_failover) {
  start_and_settle({4});
  ASSERT_EQ(read(4), 1U);
  commit_unheard({1, 2, 3}, true);
  cluster.kill_node(1);
  cluster.start_directory();
  const uint32_t rival = start_put(node(4), 1, 3, replacing(), only_version(old_), 8000);
  cluster.run_ms(4000);
  for (const uint32_t at : {2U, 3U}) node(at).freeze(false);
  cluster.run_ms(100);
  for (const uint32_t at : {2U, 3U}) {
    ASSERT_TRUE(has_staged(at)) << "the old leader's order has arrived";
    cluster.network.set_dropping("directory:1", address_of(at), false);
  }
  EXPECT_NE(await(4, rival), Outcome::kOk);
  cluster.run_ms(12'000);
  expect_everywhere(2);
}

TEST_F(Staged, it_outlasts_the_death_of_all_daemons_just_after_its_commit) {
  commit_unheard({1, 2, 3});
  for (const uint32_t at : {1U, 2U, 3U}) cluster.kill_node(at);
  cluster.start_directory();
  start_and_settle({1, 2, 3});
  expect_for_good(2);
}

TEST_F(Staged, a_holder_that_has_missed_the_commit_publishes_when_it_returns) {
  commit_unheard({3});
  ASSERT_TRUE(cluster.run_until([&] { return !has_staged(1, LocalPut::Place::kStorage); }));
  for (const uint32_t at : {1U, 2U}) cluster.kill_node(at);
  node(3).freeze(false);
  ASSERT_TRUE(cluster.settle());
  cluster.run_ms(500);
  expect_everywhere(2);
}

TEST_F(Staged, the_call_waits_for_such_a_holder_if_no_other_node_can_take_its_place) {
  commit_unheard({3});
  cluster.run_ms(15'000);
  ASSERT_EQ(node(1).answer(tag_), nullptr);
  node(3).freeze(false);
  EXPECT_EQ(await(1, tag_), Outcome::kOk) << why;
  EXPECT_FALSE(has_staged(3));
}

TEST_F(Staged, such_a_holder_keeps_its_replica_if_a_client_has_pulled_the_put_meanwhile) {
  ASSERT_EQ(await(2, start_put(node(2), 2, 1, {})), Outcome::kOk);
  ASSERT_EQ(await(3, node(3).ask(get_if_exists(2, 1))), Outcome::kOk);  // which dials node 2
  commit_unheard({3});
  cluster.network.set_dropping("directory:1", address_of(3), true);
  node(3).freeze(false);
  ASSERT_EQ(read(3, 2), 2U) << why;
  ASSERT_TRUE(has_staged(3));
  cluster.network.set_dropping("directory:1", address_of(3), false);
  ASSERT_TRUE(cluster.run_until([&] { return !has_staged(3); }));
  EXPECT_TRUE(node(3)
                  .service.parts()
                  .puts.current(whole_id(1))
                  .value_or(LocalPut{.is_primary = false})
                  .is_primary);
  expect_for_good(2);
}

TEST_F(Staged, so_does_the_writer) {
  ASSERT_EQ(await(2, start_put(node(2), 2, 1, {})), Outcome::kOk);
  ASSERT_EQ(await(1, node(1).ask(get_if_exists(2, 1))), Outcome::kOk);  // which dials node 2
  commit_unheard({1});
  cluster.network.set_dropping("directory:1", address_of(1), true);
  node(1).freeze(false);
  ASSERT_EQ(read(1, 2), 2U) << why;
  ASSERT_TRUE(has_staged(1));
  cluster.network.set_dropping("directory:1", address_of(1), false);
  EXPECT_EQ(await(1, tag_), Outcome::kOk) << why;
  expect_for_good(2);
}

TEST_F(Staged, such_a_holder_drops_its_copy_if_the_put_was_deleted_meanwhile) {
  commit_unheard({3});
  ASSERT_EQ(await(1, tag_), Outcome::kUnavailable);
  EXPECT_TRUE(is_unknown && why.contains("only 2 nodes")) << why;
  ASSERT_EQ(await(2, node(2).ask(op::Delete{whole_id(1)})), Outcome::kOk);
  node(3).freeze(false);
  expect_for_good(0);
}

TEST_F(Staged, a_writer_that_does_not_hear_of_the_commit_says_that_the_outcome_is_unknown) {
  commit_unheard({1});
  cut_off(1, true);
  cluster.run_ms(3000);
  node(1).freeze(false);
  EXPECT_EQ(await(1, tag_), Outcome::kUnavailable);
  EXPECT_TRUE(is_unknown);
  cut_off(1, false);
  expect_for_good(2);
}

TEST_F(Staged, it_begins_again_under_a_new_leader) {
  cluster.start_directory();
  let_it_finish();
  ASSERT_EQ(await(1, tag_), Outcome::kOk) << why;
  for (uint32_t at = 1; at <= 3; at++) EXPECT_TRUE(node(at).holds(whole_id(1)));
  expect_for_good(2);
}

TEST_F(Staged, its_outcome_is_unknown_if_a_leader_without_its_store_shows_its_record) {
  cluster.kill_node(2);
  node(1).freeze(true);
  cluster.kill_directory();
  cluster.decisions().wipe();
  cluster.start_directory();
  start(2);
  cluster.run_ms(3000);
  ASSERT_EQ(read(2), 2U);
  node(1).freeze(false);
  EXPECT_EQ(await(1, tag_), Outcome::kUnavailable);
  EXPECT_TRUE(is_unknown) << why;
}

TEST_F(Staged, it_gets_a_new_copy_if_a_holder_restarts) {
  start_and_settle({2});
  let_it_finish();
  ASSERT_EQ(await(1, tag_), Outcome::kOk) << why;
  EXPECT_EQ(disks[2].records.size(), 1U);
  expect_for_good(2);
}

TEST_F(Staged, its_condition_is_compared_at_the_commit) {
  node(2).service.parts().deleter->delete_here(whole_id(1),
                                               ObjectDeleter::Scope::kMemoryAndStorage);
  cluster.run_ms(12'000);
  let_it_finish();
  EXPECT_EQ(await(1, tag_), Outcome::kLost);
  EXPECT_FALSE(is_unknown);
}

TEST_F(Staged, a_delete_fails_it_and_takes_all_records) {
  ASSERT_EQ(await(2, node(2).ask(op::Delete{whole_id(1)})), Outcome::kOk) << why;
  let_it_finish();
  EXPECT_EQ(await(1, tag_), Outcome::kExists);
  expect_for_good(0);
  for (uint32_t at = 1; at <= 3; at++) EXPECT_TRUE(disks[at].records.empty());
}

TEST_F(Staged, it_fails_cleanly_if_the_writers_copy_is_removed) {
  node(1).parts().deleter->delete_older({whole_id(1), node(1).store.clock().stamp()});
  EXPECT_EQ(await(1, tag_), Outcome::kUnavailable) << why;
  EXPECT_FALSE(is_unknown);
  let_it_finish();
  expect_for_good(1);
}

TEST_F(Staged, a_stop_waits_for_it) {
  node(2).begin_stop();
  cluster.run_ms(2000);
  EXPECT_FALSE(node(2).has_stopped());
  let_it_finish();
  EXPECT_EQ(await(1, tag_), Outcome::kOk) << why;
  EXPECT_TRUE(cluster.run_until([&] { return node(2).has_stopped(); }, 5000));
}

TEST_F(Staged, a_drain_waits_for_it) {
  node(2).objects.replication.start_drain(cluster.now_ns());
  cluster.run_ms(3000);
  EXPECT_EQ(node(2).objects.replication.drainer().status().stage, DrainStatus::Stage::kRunning);
  cancel();
  EXPECT_TRUE(cluster.run_until([&] {
    return node(2).objects.replication.drainer().status().stage == DrainStatus::Stage::kDrained;
  }));
}

TEST_F(Replace, one_that_lacks_nodes_lets_others_pass) {
  start_and_settle({1, 2});
  ASSERT_EQ(put(2, 1), Outcome::kOk);
  const uint32_t waiting = start_put(node(1), 1, 2, replacing(3), {}, -1);
  cluster.run_ms(100);
  EXPECT_EQ(put(2, 3, replacing(), only_version(version(2))), Outcome::kOk) << why;
  EXPECT_EQ(read(1), 3U);
  start_and_settle({3});
  ASSERT_EQ(await(1, waiting), Outcome::kOk) << why;
  expect_everywhere(2);
}

TEST_F(Replace, one_that_has_let_a_rival_pass_and_runs_out_of_time_fails) {
  start_and_settle({1, 2});
  const uint32_t late = start_put(node(1), 1, 1, replacing(3), only_version(0), 4000);
  cluster.run_ms(2000);
  node(2).disk_completions_max = 0;
  const uint32_t rival = start_put(node(2), 1, 2, replacing(1, true), only_version(0), 30'000);
  start_and_settle({3});
  EXPECT_NE(await(1, late), Outcome::kOk);
  EXPECT_FALSE(is_unknown);
  node(2).disk_completions_max = SIZE_MAX;
  ASSERT_EQ(await(2, rival), Outcome::kOk) << why;
  expect_everywhere(2);
}

TEST_F(Replace, the_leader_removes_the_older_put_if_the_writer_dies_after_its_report) {
  start_and_settle({1, 2, 3});
  Attributes plain;
  ASSERT_EQ(put(2, 1, plain), Outcome::kOk);
  cluster.run_ms(100);
  // As if the request that follows the report had been lost.
  const uint32_t number = 2;
  const auto staged = node(1).store.create({.id = whole_id(1),
                                            .data_bytes = sizeof number,
                                            .metadata_bytes = 0,
                                            .creator = 1,
                                            .attributes = AttributesRef(replacing())});
  node(1).fill(staged->offset, std::as_bytes(std::span(&number, 1)));
  node(1).store.staged().link(staged->ref);
  ASSERT_TRUE(node(1).store.seal(staged->ref, 1));
  cluster.run_ms(500);
  expect_everywhere(2);
}

TEST_F(Replace, steps_and_deletes_of_a_known_put_do_not_wait_for_a_stalled_bystander) {
  start_and_settle({1, 2, 3});
  for (const Attributes& attributes : {replacing(), replacing(2)}) {
    ASSERT_EQ(put(1, 1, attributes), Outcome::kOk) << why;
    SCOPED_TRACE(int{attributes.replicas});
    const uint32_t bystander = node(2).holds(whole_id(1)) ? 3 : 2;
    cluster.run_ms(100);
    node(bystander).freeze(true);
    const uint32_t step = start_put(node(1), 1, 2, replacing(), only_version(version(1)));
    cluster.run_ms(200);
    ASSERT_NE(node(1).answer(step), nullptr) << "the step waits";
    const uint32_t removal = node(1).ask(op::Delete{whole_id(1)});
    cluster.run_ms(200);
    ASSERT_NE(node(1).answer(removal), nullptr) << "the delete waits";
    node(bystander).freeze(false);
    cluster.run_ms(500);
  }
}

TEST_F(Replace, a_delete_is_stored_for_a_joining_member_whose_copies_are_unknown) {
  start_and_settle({1, 2, 3});
  ASSERT_EQ(put(2, 1, replacing(1, true)), Outcome::kOk);
  cluster.kill_node(2);
  cluster.start_directory();
  cluster.run_ms(13'000);
  cluster.network.is_lockstep = true;
  start(2);
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.directory_state().members().find(2)->is_linked(); }));
  node(2).freeze(true);
  ASSERT_EQ(await(1, node(1).ask(op::Delete{whole_id(1)})), Outcome::kOk);
  cluster.start_directory();
  start_and_settle({2});
  expect_everywhere(0);
}

// The leader has forgotten what node 2 holds, and the delete meets each step of its return.
TEST(ReplaceBesideAJoin, no_put_is_refused_for_a_deleted_one_that_the_returning_node_has_listed) {
  for (uint64_t run = 0; run < 120; run++) {
    Site site(run + 1);
    site.start_and_settle({1, 2, 3});
    ASSERT_EQ(site.put(2, 1, replacing(1, true)), Outcome::kOk);
    site.cluster.kill_node(2);
    site.cluster.start_directory();
    site.cluster.run_ms(13'000);
    site.start(2);
    site.cluster.run_ms(run % 30 * 2);
    ASSERT_EQ(site.await(1, site.node(1).ask(op::Delete{whole_id(1)})), Outcome::kOk);
    const Outcome outcome =
        run % 2 == 0 ? site.put(1, 2, {}) : site.put(1, 2, replacing(), only_version(0));
    ASSERT_EQ(outcome, Outcome::kOk) << "run " << run << ": " << site.why;
  }
}

TEST_F(Replace, a_put_whose_writer_dies_before_its_answer_supersedes_a_lost_one) {
  start_and_settle({1, 2, 3});
  ASSERT_EQ(put(3, 1, {}), Outcome::kOk);
  cut_off(3, true);
  cluster.run_ms(25'000);
  Attributes durable;
  durable.is_durable = true;
  start_put(node(2), 1, 2, durable);
  ASSERT_TRUE(cluster.run_until([&] { return !disks[2].records.empty(); }));
  mute(2, true);
  cluster.kill_node(2);
  cluster.run_ms(2000);
  mute(2, false);
  cut_off(3, false);
  start_and_settle({2});
  cluster.run_ms(1000);
  for (const uint32_t at : {1U, 2U, 3U}) EXPECT_EQ(read(at), 2U) << "node " << at << ": " << why;
  EXPECT_EQ(node(3).objects.membership.review().withheld(), 1U);
}

TEST_F(Replace, a_crash_after_a_durable_replace_has_failed_leaves_the_old_value) {
  start_and_settle({1});
  ASSERT_EQ(put(1, 1, replacing(1, true)), Outcome::kOk);
  node(1).disk_completions_max = 0;
  const uint32_t tag = start_put(node(1), 1, 2, replacing(1, true));
  cluster.run_ms(200);
  node(1).ask(op::Cancel{tag});
  ASSERT_EQ(await(1, tag), Outcome::kCancelled);
  node(1).disk_completions_max = 1;  // the write, but not its removal
  ASSERT_TRUE(cluster.run_until([&] { return !disks[1].unsynced.empty(); }));
  start_and_settle({1});
  cluster.run_ms(1000);
  expect_everywhere(1);
}

TEST_F(Replace, a_crash_before_a_durable_replace_is_stored_leaves_the_old_value) {
  start_and_settle({1});
  ASSERT_EQ(put(1, 1, replacing(1, true)), Outcome::kOk);
  node(1).disk_completions_max = 0;
  const uint32_t tag = start_put(node(1), 1, 2, replacing(1, true));
  cluster.run_ms(200);
  ASSERT_EQ(node(1).answer(tag), nullptr);
  disks[1].unsynced.clear();
  start_and_settle({1});
  expect_everywhere(1);
}

TEST_F(Replace, without_a_leader_it_fails_and_leaves_the_old_value) {
  start_and_settle({1});
  ASSERT_EQ(put(1, 1), Outcome::kOk);
  cluster.kill_directory();
  EXPECT_EQ(put(1, 2), Outcome::kUnavailable);
  EXPECT_NE(why.find("stored nothing"), std::string::npos) << why;
  expect_everywhere(1);
}

TEST_F(Replace, a_delete_during_it_does_not_bring_the_old_value_back) {
  start_and_settle({1, 2});
  ASSERT_EQ(put(1, 1), Outcome::kOk);
  const uint32_t tag = start_put(node(1), 1, 2, replacing(3));
  cluster.run_ms(200);
  ASSERT_EQ(await(2, node(2).ask(op::Delete{whole_id(1)})), Outcome::kOk);
  await(1, tag);
  expect_everywhere(0);
}

// Either the put comes first and is deleted, or the delete comes first and the condition fails.
TEST_F(Replace, a_conditional_one_never_outlasts_a_delete_of_its_version) {
  start_and_settle({1, 2});
  for (uint32_t round = 0; round < 16; round++) {
    ASSERT_EQ(put(2, 1), Outcome::kOk);
    const uint32_t deleter = 1 + round % 2;
    const uint32_t tag = start_put(node(1), 1, 2, replacing(), only_version(version(1)));
    for (uint32_t step = 0; step < round / 2; step++) cluster.step();
    ASSERT_EQ(await(deleter, node(deleter).ask(op::Delete{whole_id(1)})), Outcome::kOk);
    await(1, tag);
    SCOPED_TRACE(round);
    expect_everywhere(0);
  }
}

TEST_F(Replace, a_delete_whose_grant_is_lost_has_no_effect_until_it_claims_again) {
  start_and_settle({1, 2, 3});
  ASSERT_EQ(put(2, 1), Outcome::kOk);
  cluster.run_ms(100);
  cluster.network.set_dropping("directory:1", address_of(2), true);
  const uint32_t removal = node(2).ask(op::Delete{whole_id(1)});
  cluster.run_ms(50);
  cut_off(2, true);
  const uint32_t rival = start_put(node(3), 1, 2, {}, {}, 30'000);
  cluster.network.silent_steps_max = 50;  // node 2 gives up the link that holds the grant
  cluster.run_ms(300);
  EXPECT_TRUE(node(2).holds(whole_id(1)));
  EXPECT_EQ(node(3).answer(rival), nullptr);
  cluster.network.silent_steps_max = 0;
  cluster.network.set_dropping("directory:1", address_of(2), false);
  cut_off(2, false);
  EXPECT_EQ(await(2, removal), Outcome::kOk) << why;
  expect_everywhere(await(3, rival) == Outcome::kOk ? 2 : 0);
}

// Node 1's delete takes effect, and its grant is lost. Node 3's put builds on it.
class RepeatedDelete : public Replace {
 protected:
  void SetUp() override {
    start_and_settle({1, 2, 3, 4});
    ASSERT_EQ(put(2, 1), Outcome::kOk);
    cluster.run_ms(100);
    removal_ = node(1).ask(op::Delete{whole_id(1)});
    ASSERT_TRUE(cluster.run_until([&] { return !node(2).holds(whole_id(1)); }));
    cluster.network.set_dropping("directory:1", address_of(1), true);
    ASSERT_EQ(put(3, 2, {}), Outcome::kOk) << why;
    cut_off(1, true);
    cluster.network.silent_steps_max = 50;  // node 1 gives up the link that holds the grant
    cluster.run_ms(300);
    cluster.network.silent_steps_max = 0;
    cluster.network.set_dropping("directory:1", address_of(1), false);
  }

  void restart_the_leader_without_node_3() {
    cut_off(3, true);
    cluster.start_directory();
  }
  // A leader that sees node 3's put cannot tell whether the delete came before it.
  void repeat_the_delete() {
    ASSERT_EQ(node(1).answer(removal_), nullptr);
    cut_off(1, false);
    const Outcome outcome = await(1, removal_);
    ASSERT_TRUE(outcome == Outcome::kOk || is_unknown) << why;
  }

  uint32_t removal_ = 0;
};

TEST_F(RepeatedDelete, spares_a_later_put_that_the_leader_knows) {
  repeat_the_delete();
  expect_everywhere(2);
}

TEST_F(RepeatedDelete, spares_a_later_put_on_a_node_that_the_leader_has_not_met) {
  restart_the_leader_without_node_3();
  repeat_the_delete();
  cut_off(3, false);
  ASSERT_TRUE(cluster.settle());
  expect_everywhere(2);
}

TEST_F(RepeatedDelete, spares_a_later_put_on_a_node_that_is_joining_again) {
  restart_the_leader_without_node_3();
  const directory::Members& members = cluster.directory_state().members();
  ASSERT_TRUE(cluster.run_until([&] { return members.is_absent(3); }));
  cut_off(3, false);
  ASSERT_TRUE(cluster.run_until([&] { return members.find(3)->is_linked(); }));
  node(3).freeze(true);
  repeat_the_delete();
  node(3).freeze(false);
  ASSERT_TRUE(cluster.settle());
  expect_everywhere(2);
}

TEST_F(Replace, no_put_takes_an_id_whose_delete_still_waits_for_a_holder) {
  start_and_settle({1, 2, 3});
  ASSERT_EQ(put(1, 1, {}), Outcome::kOk);
  ASSERT_EQ(read(3), 1U);
  cluster.run_ms(3000);
  node(3).freeze(true);
  const uint32_t removal = node(1).ask(op::Delete{whole_id(1)});
  cluster.run_ms(50);
  const uint32_t tag = start_put(node(2), 1, 2, {});
  cluster.run_ms(300);
  EXPECT_EQ(node(2).answer(tag), nullptr);
  node(3).freeze(false);
  ASSERT_EQ(await(1, removal), Outcome::kOk) << why;
  EXPECT_EQ(await(2, tag), Outcome::kOk) << why;
}

TEST_F(Replace, a_delete_ends_a_pull_by_ticket_from_a_holder_that_falls_absent) {
  start_and_settle({1, 2, 3});
  ASSERT_EQ(put(1, 1), Outcome::kOk);
  ASSERT_EQ(read(2), 1U);
  cluster.run_ms(3000);
  mute(1, true);
  cluster.network.set_dropping("directory:1", address_of(1), true);
  const uint32_t removal = node(3).ask(op::Delete{whole_id(1)});
  ASSERT_TRUE(cluster.run_until([&] { return !node(2).holds(whole_id(1)); }));
  cluster.fabric.dropping = {{1, 2}, {2, 1}};
  node(2).ask(op::Get{.id = whole_id(1), .timeout_ms = -1, .pin_cell = 1, .hints = {.holder = 1}});
  ASSERT_EQ(await(3, removal), Outcome::kOk) << why;
  cluster.fabric.dropping.clear();
  EXPECT_EQ(read(2), 0U);
}

TEST_F(Replace, a_delete_beside_failed_nodes_spares_the_put_that_it_has_made_room_for) {
  start_and_settle({1, 2, 3, 4});
  ASSERT_EQ(put(1, 1, {}), Outcome::kOk);
  cluster.run_ms(3000);  // no directory is rebuilding any more
  node(3).freeze(true);
  cut_off(4, true);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.directory_state().members().is_absent(4); }));
  const uint32_t removal = node(1).ask(op::Delete{whole_id(1)});
  cluster.run_ms(50);
  ASSERT_EQ(put(2, 2, {}), Outcome::kOk) << why;
  ASSERT_EQ(await(1, removal), Outcome::kOk) << why;
  node(3).freeze(false);
  cut_off(4, false);
  ASSERT_TRUE(cluster.settle());
  expect_everywhere(2);
}

// Node 3 has the only copy and is cut off, and the decision store has refused node 1's delete.
class UnstoredDelete : public Replace {
 protected:
  void SetUp() override {
    start_and_settle({1, 2, 3});
    ASSERT_EQ(put(3, 1, {}), Outcome::kOk);
    cluster.run_ms(100);
    cut_off(3, true);
    cluster.run_ms(2000);
    cluster.decisions(0).write_failure = "the disk is full";
    ASSERT_EQ(await(1, node(1).ask(op::Delete{whole_id(1)})), Outcome::kUnavailable);
  }
  void heal() {
    cluster.decisions(0).write_failure.clear();
    cut_off(3, false);
    ASSERT_TRUE(cluster.settle());
    cluster.run_ms(1000);
  }
};

TEST_F(UnstoredDelete, has_no_effect) {
  EXPECT_FALSE(is_unknown) << why;
  EXPECT_NE(put(2, 2, replacing(), only_version(0)), Outcome::kOk);
  heal();
  expect_everywhere(1);
}

TEST_F(UnstoredDelete, a_put_of_the_lost_name_outlasts_the_leader_and_the_holders_return) {
  ASSERT_EQ(put(2, 2, {}), Outcome::kOk) << why;
  cluster.kill_directory();
  cluster.decisions(0).write_failure.clear();
  cluster.start_directory();
  heal();
  for (const uint32_t at : {1U, 2U, 3U}) EXPECT_EQ(read(at), 2U) << "node " << at << ": " << why;
}

// If the commit failed, the next leader would remove the old value for the record, and then that.
TEST_F(Replace, a_holder_that_restarts_serves_its_staged_record_only_once_the_commit_is_stored) {
  start_and_settle({1, 2});
  ASSERT_EQ(put(1, 1), Outcome::kOk);
  Attributes durable = replacing();
  durable.replicas = 2;
  durable.is_durable = true;
  cluster.decisions(0).commit_delay_ns = 1'500'000'000;
  const uint32_t tag = start_put(node(1), 1, 2, durable, {}, 60'000);
  ASSERT_TRUE(cluster.run_until([&] { return has_staged(2, LocalPut::Place::kStorage); }));
  cluster.run_ms(100);
  start(2);
  EXPECT_FALSE(cluster.run_until([&] { return node(2).holds(whole_id(1)); }, 1'200));
  cluster.decisions(0).commit_delay_ns = 0;
  ASSERT_EQ(await(1, tag), Outcome::kOk) << why;
  expect_everywhere(2);
  EXPECT_TRUE(node(2).parts().puts.current(whole_id(1)).value().is_primary);
}

TEST_F(Replace, a_holder_whose_commit_a_failed_disk_cannot_store_holds_up_no_delete) {
  start_and_settle({1, 2, 3});
  ASSERT_EQ(put(1, 1), Outcome::kOk);
  ASSERT_EQ(await(3, start_put(node(3), 2, 7, {})), Outcome::kOk);
  cluster.decisions(0).commit_delay_ns = 1'500'000'000;
  const uint32_t tag = start_put(node(1), 1, 2, replacing(3, true), {}, 60'000);
  ASSERT_TRUE(cluster.run_until([&] { return has_staged(2, LocalPut::Place::kStorage); }));
  cluster.run_ms(100);
  cluster.decisions(0).write_failure = "the disk is full";
  start(2);
  EXPECT_FALSE(cluster.run_until([&] { return node(2).holds(whole_id(1)); }, 5'000));
  EXPECT_TRUE(cluster.directory_state().members().is_member(2));
  EXPECT_FALSE(cluster.directory_state().members().is_any_joining());
  EXPECT_EQ(await(1, node(1).ask(op::Delete{whole_id(2)})), Outcome::kOk);
  EXPECT_FALSE(node(3).holds(whole_id(2)));
  cluster.decisions(0).write_failure.clear();
  cluster.decisions(0).commit_delay_ns = 0;
  ASSERT_EQ(await(1, tag), Outcome::kOk) << why;
  expect_everywhere(2);
}

TEST_F(Replace, no_second_step_builds_on_a_version_whose_successor_is_lost_unreported) {
  start_and_settle({1, 2, 3});
  ASSERT_EQ(put(2, 1), Outcome::kOk);
  const Version first = version(2);
  ASSERT_EQ(put(1, 2, replacing(), only_version(first)), Outcome::kOk) << why;
  mute(1, true);
  cluster.run_ms(15'000);
  EXPECT_EQ(put(3, 3, replacing(), only_version(first)), Outcome::kLost) << why;
  mute(1, false);
  ASSERT_TRUE(cluster.settle());
  expect_everywhere(2);
}

// Node 4 reads node 3's put just before both are cut off. They return after node 1 has put the
// name.
class LostReaders : public Replace {
 protected:
  void put_in_their_absence(const Attributes& attributes) {
    start_and_settle({1, 2, 3, 4});
    ASSERT_EQ(put(3, 1, {}), Outcome::kOk);
    cluster.run_ms(2000);
    ASSERT_EQ(read(4), 1U) << why;
    for (const uint32_t at : {3U, 4U}) cut_off(at, true);
    cluster.run_ms(15'000);
    ASSERT_EQ(put(1, 2, attributes), Outcome::kOk) << why;
    cut_off(3, false);
    cluster.run_ms(3000);
    cut_off(4, false);
    ASSERT_TRUE(cluster.settle());
  }
};

TEST_F(LostReaders, a_put_supersedes_what_lost_nodes_have_read_from_each_other) {
  put_in_their_absence({});
  expect_everywhere(2);
}

TEST_F(LostReaders, also_if_it_has_expired_when_the_reader_returns) {
  put_in_their_absence({.ttl_ms = 2500});
  expect_everywhere(0);
}

TEST_F(Replace, an_open_put_loses_to_either_lost_holder_that_returns_meanwhile) {
  for (const uint32_t returning : {3U, 4U}) {
    Site site;
    site.start_and_settle({3, 4});
    Attributes attributes;
    attributes.replicas = 2;
    ASSERT_EQ(site.put(3, 1, attributes), Outcome::kOk);
    site.start_and_settle({1, 2});
    for (const uint32_t at : {3U, 4U}) site.cut_off(at, true);
    site.cluster.run_ms(25'000);
    attributes.is_durable = true;
    site.node(1).disk_completions_max = 0;
    const uint32_t tag = start_put(site.node(1), 1, 2, attributes, {}, 30'000);
    ASSERT_TRUE(site.cluster.run_until([&] { return site.has_staged(1); }));
    site.cut_off(returning, false);
    site.cluster.run_ms(3'000);
    site.node(1).disk_completions_max = SIZE_MAX;
    ASSERT_EQ(site.await(1, tag), Outcome::kExists) << site.why;
    site.cluster.run_ms(1'000);
    for (const uint32_t at : {1U, 2U, returning}) EXPECT_EQ(site.read(at), 1U) << "node " << at;
  }
}

TEST_F(Replace, the_id_is_not_absent_while_only_a_silent_holder_has_the_committed_put) {
  for (const uint32_t at : {1U, 2U, 3U, 4U}) options[at].disk = nullptr;
  start_and_settle({1, 3});
  ASSERT_EQ(put(3, 1), Outcome::kOk);
  start_put(node(3), 1, 2, replacing(2), {}, 30'000);
  cluster.decisions(0).commit_delay_ns = 100'000'000;
  ASSERT_TRUE(cluster.run_until([&] { return has_staged(1); }));
  cluster.run_ms(50);
  node(3).freeze(true);
  start(2);
  ASSERT_TRUE(cluster.run_until([&] { return node(1).holds(whole_id(1)); }));
  cluster.run_ms(20);
  node(1).objects.membership.say_goodbye(true);
  ASSERT_TRUE(cluster.run_until([&] { return node(1).objects.membership.has_left(); }));
  start(1);
  cluster.run_ms(2'000);
  EXPECT_EQ(await(2, node(2).ask(get_if_exists(1))), Outcome::kTimeout) << why;
  node(3).freeze(false);
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(read(2), 2U) << why;
}

TEST_F(Replace, a_delete_is_stored_for_a_replica_that_was_never_reported) {
  start_and_settle({1, 2, 3, 4});
  Attributes replicated;
  replicated.replicas = 3;
  const uint32_t tag = start_put(node(1), 1, 1, replicated, {}, 30'000);
  uint32_t silent = 0;
  ASSERT_TRUE(cluster.run_until([&] {
    for (const uint32_t at : {2U, 3U, 4U}) {
      if (node(at).holds(whole_id(1))) silent = at;
    }
    return silent != 0;
  }));
  mute(silent, true);
  ASSERT_EQ(await(1, tag), Outcome::kOk) << why;
  ASSERT_TRUE(node(silent).holds(whole_id(1)));
  cut_off(silent, true);
  mute(silent, false);
  ASSERT_EQ(await(1, node(1).ask(op::Delete{whole_id(1)})), Outcome::kOk);
  cluster.kill_directory();
  cluster.start_directory();
  cut_off(silent, false);
  ASSERT_TRUE(cluster.settle());
  cluster.run_ms(3000);
  expect_everywhere(0);
}

TEST_F(Replace, one_that_waits_in_line_fails_when_its_node_stops) {
  start_and_settle({1, 2});
  ASSERT_EQ(put(2, 1), Outcome::kOk);
  start_put(node(1), 1, 2, replacing(3));
  const uint32_t tag = start_put(node(1), 1, 3, replacing(), {}, 30'000);
  cluster.run_ms(200);
  node(1).begin_stop();
  EXPECT_EQ(await(1, tag), Outcome::kUnavailable);
  EXPECT_FALSE(is_unknown);
  EXPECT_EQ(read(2), 1U);
}

TEST_F(Replace, a_node_that_has_left_and_lost_its_journal_is_read_from_again) {
  options[1].disk = nullptr;
  start_and_settle({1, 2});
  cluster.stop_node(1);
  journals[1] = {};
  start_and_settle({1});
  ASSERT_EQ(put(1, 1), Outcome::kOk) << why;
  expect_everywhere(1);
}

TEST_F(Replace, its_room_is_not_made_by_evicting_the_old_value) {
  options[1].disk = nullptr;
  start_and_settle({1});
  const std::vector<std::byte> quarter(options[1].arena_bytes / 4);
  for (uint32_t id = 1; id <= 4; id++)
    ASSERT_TRUE(node(1).put(whole_id(id), quarter, {.retention = Retention::kCache}));
  const op::Create create{whole_id(1), quarter.size(), 0, kTimeoutMs, AttributesRef(replacing())};
  ASSERT_EQ(await(1, node(1).ask(create)), Outcome::kOk);
  EXPECT_TRUE(node(1).holds(whole_id(1)));
}

TEST_F(Replace, those_of_one_node_take_effect_in_their_order) {
  start_and_settle({1, 2});
  std::vector<uint32_t> tags;
  for (uint32_t number = 1; number <= 5; number++) {
    tags.push_back(start_put(node(1), 1, number, replacing()));
  }
  node(1).ask(op::Cancel{tags.back()});
  for (const uint32_t tag : tags) {
    EXPECT_EQ(await(1, tag), tag == tags.back() ? Outcome::kCancelled : Outcome::kOk);
  }
  expect_everywhere(4);
}

TEST_F(Replace, a_put_without_a_leader_fails_and_stores_nothing) {
  start_and_settle({1});
  cluster.kill_directory();
  EXPECT_EQ(put(1, 1, {}), Outcome::kUnavailable);
  EXPECT_NE(why.find("stored nothing"), std::string::npos) << why;
  EXPECT_FALSE(node(1).holds(whole_id(1)));
}

// ---- a get after a lookup -----------------------------------------------------------------------

// Node 2 has the old put, and misses node 3's replace, as does the second directory. Node 1
// allows stale reads, so it asks that directory.
class AfterLookup : public ::testing::Test, public Site {
 protected:
  AfterLookup() : Site(1, 2) {
    options[1].allows_stale_reads = true;
    put_timeout_ms = kOutlastsALeaseMs;
  }

  void put_old() {
    start_and_settle({1, 2, 3});
    ASSERT_EQ(put(2, 1, replacing(1, true)), Outcome::kOk) << why;
    old_ = version(1);
  }
  void replace_behind_the_follower() {
    cluster.network.set_partition(address_of(3) + "/directory", "directory:2", true);
    cut_off(2, true);
    ASSERT_EQ(put(3, 2), Outcome::kOk) << why;
  }
  void expect_no_old_value_from_the_follower() {
    cut_off(1, true);
    cluster.run_ms(3000);
    ASSERT_EQ(version(1), old_);
    EXPECT_EQ(read(1), 0U);
    cut_off(1, false);
    cluster.run_ms(5000);
    EXPECT_EQ(read(1), 2U) << why;
  }

  Version old_ = 0;
};

TEST_F(AfterLookup, a_directory_that_lags_does_not_bring_the_old_value) {
  put_old();
  replace_behind_the_follower();
  ASSERT_GT(version(1), old_);
  expect_no_old_value_from_the_follower();
}

TEST_F(AfterLookup, the_loss_of_the_own_copy_does_not_bring_the_old_value) {
  put_old();
  replace_behind_the_follower();
  ASSERT_EQ(read(1), 2U);
  ASSERT_GT(version(1), old_);
  node(1).store.remove(whole_id(1));
  expect_no_old_value_from_the_follower();
}

TEST_F(AfterLookup, shared_storage_does_not_bring_the_old_value_unless_reads_may_be_stale) {
  options[1].allows_stale_reads = false;
  disks[2].mark = 4711;
  options[1].disk = &disks[2];
  put_old();
  start_and_settle({2});
  cluster.run_ms(1000);
  node(2).freeze_reads(true);
  replace_behind_the_follower();
  ASSERT_GT(version(1), old_);
  cut_off(1, true);
  cluster.run_ms(3000);
  EXPECT_NE(read(1), 1U);
}

TEST(FailedReplica, says_why_in_the_callers_error) {
  for (const bool is_replacing : {false, true}) {
    Site site;
    site.options[2].pull.pull_timeout_ms = 300;
    site.start_and_settle({1, 2});
    Attributes attributes = replacing(2);
    attributes.is_replacing = is_replacing;
    site.cluster.fabric.failures_per_1000 = 1000;
    EXPECT_EQ(site.await(1, start_put(site.node(1), 1, 1, attributes, {}, 5000)),
              Outcome::kUnavailable);
    EXPECT_TRUE(site.why.contains("node 2 could not") && site.why.contains("fake read (node 1"))
        << site.why;

    site.cluster.fabric.dropping.emplace(1, 2);
    EXPECT_EQ(site.await(1, start_put(site.node(1), 2, 1, attributes, {}, 5000)),
              Outcome::kUnavailable);
    EXPECT_TRUE(site.why.contains("no byte") && site.why.contains("node 1")) << site.why;
  }
}

TEST(StagedFetch, reads_in_chunks_of_the_configured_size) {
  Site site;
  site.options[2].pull.object_chunk_size = 1;
  site.start_and_settle({1, 2});
  EXPECT_EQ(site.await(1, start_put(site.node(1), 1, 1, replacing(2))), Outcome::kOk);
  EXPECT_EQ(site.cluster.fabric.posted_reads, transfer_bytes(sizeof(uint32_t), 0));
}

}  // namespace
}  // namespace obj::sim::whole_replace_test
