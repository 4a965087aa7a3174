// SPDX-License-Identifier: Apache-2.0
// A replace leaves no gap and no old value, a failed one leaves the old value, and a
// compare-and-set loses no step. Whole nodes run in one thread, on disks that forget unsynced
// removals.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log.hh"
#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_replace_test {
namespace {

using session::Outcome;
using session::PutTerms;

constexpr uint32_t kNodes = 4;
constexpr int32_t kTimeoutMs = 2000;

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

  Outcome await(uint32_t at, uint32_t tag) {
    if (!cluster.run_until([&] { return node(at).answer(tag) != nullptr; })) {
      ADD_FAILURE() << "no answer";
      return Outcome::kTimeout;
    }
    why = node(at).answer(tag)->detail;
    return node(at).answer(tag)->completion.outcome;
  }
  Outcome put(uint32_t at, uint32_t number, const Attributes& attributes = replacing(),
              PutTerms terms = {}) {
    return await(at, start_put(node(at), 1, number, attributes, terms));
  }
  // 0: the get has failed.
  uint32_t read(uint32_t at) {
    const uint32_t tag = node(at).ask(get_if_exists(1));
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

  std::array<FakeTierDisk, kNodes + 1> disks;
  std::array<FakeJournalDisk, kNodes + 1> journals;
  std::array<WholeNodeOptions, kNodes + 1> options;
  std::string why;
  WholeCluster cluster;
};

class Replace : public ::testing::Test, public Site {
 protected:
  void expect_everywhere(uint32_t number) {
    for (uint32_t at = 1; at <= kNodes; at++) {
      if (!cluster.has(at)) continue;
      EXPECT_EQ(read(at), number) << "node " << at << ": " << why;
      EXPECT_EQ(node(at).objects.membership().review().withheld(), 0U) << "node " << at;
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
  node(2).freeze(true);
  ASSERT_TRUE(node(2).put(whole_id(1), std::as_bytes(std::span(&old, 1))));
  const uint32_t tag = start_put(node(1), 1, 2, replacing());
  cluster.run_ms(100);
  node(2).freeze(false);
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
  ASSERT_TRUE(cluster.run_until(
      [&] { return node(2).service.cluster_listeners().deletes.has_set_aside(whole_id(1)); }));
  node(1).ask(op::Cancel{tag});
  cluster.run_ms(200);
  node(2).disk_completions_max = SIZE_MAX;
  EXPECT_EQ(await(1, tag), Outcome::kCancelled);
  expect_everywhere(1);
}

// Node 2 alone has the old put, and sets it aside for a replica that it does not get to store.
class Undone : public Replace {
 protected:
  void SetUp() override {
    start_and_settle({1, 2, 3});
    ASSERT_EQ(put(2, 1, replacing(1, true)), Outcome::kOk);
    old_ = version(3);
  }
  void begin_replace() {
    node(2).disk_completions_max = 0;
    tag_ = start_put(node(1), 1, 2, replacing(3, true));
    ASSERT_TRUE(cluster.run_until([&] { return has_set_aside(); }));
    cluster.run_ms(100);
  }
  bool has_set_aside() {
    return node(2).service.cluster_listeners().deletes.has_set_aside(whole_id(1));
  }
  void fail_without_the_holder() {
    begin_replace();
    cut_off(2, true);
    cluster.run_ms(100);
    node(1).ask(op::Cancel{tag_});
    ASSERT_EQ(await(1, tag_), Outcome::kCancelled);
    node(2).disk_completions_max = SIZE_MAX;
  }
  void let_the_holder_return() {
    cut_off(2, false);
    ASSERT_TRUE(cluster.settle());
    cluster.run_ms(1000);
  }

  Version old_ = 0;
  uint32_t tag_ = 0;
};

TEST_F(Undone, readers_wait_until_the_old_value_is_back) {
  node(1).freeze_reads(true);  // or else the readers find node 2's copy of the new put
  begin_replace();
  node(2).freeze(true);
  node(1).ask(op::Cancel{tag_});
  cluster.run_ms(100);
  const uint32_t get = node(3).ask(get_if_exists(1));
  const uint32_t lookup = node(1).ask(op::Lookup{{whole_id(1)}, kTimeoutMs, 0, true});
  const uint32_t first_put = start_put(node(3), 1, 3, replacing(), only_version(0));
  cluster.run_ms(200);
  node(2).disk_completions_max = SIZE_MAX;
  node(1).freeze_reads(false);
  node(2).freeze(false);
  ASSERT_EQ(await(3, get), Outcome::kOk) << why;
  EXPECT_EQ(number_in(node(3).bytes(*node(3).answer(get))), 1U);
  node(3).release(0);
  ASSERT_EQ(await(1, lookup), Outcome::kOk);
  EXPECT_EQ(found_by(node(1), lookup).version, old_);
  EXPECT_EQ(await(3, first_put), Outcome::kExists);
  EXPECT_EQ(await(1, tag_), Outcome::kCancelled);
  expect_everywhere(1);
}

TEST_F(Undone, a_holder_that_has_missed_the_verdict_restores_the_old_value) {
  fail_without_the_holder();
  let_the_holder_return();
  expect_everywhere(1);
}

TEST_F(Undone, a_delete_reaches_the_old_value_on_such_a_holder) {
  fail_without_the_holder();
  ASSERT_EQ(await(3, node(3).ask(op::Delete{whole_id(1)})), Outcome::kOk);
  let_the_holder_return();
  expect_everywhere(0);
}

// Node 2 alone has the old put. It stores its replica of the new one, which node 3 cannot.
class TwoRecords : public Undone {
 protected:
  void SetUp() override {
    Undone::SetUp();
    node(3).disk_completions_max = 0;
    tag_ = start_put(node(1), 1, 2, replacing(3, true));
    ASSERT_TRUE(cluster.run_until(
        [&] { return node(2).storage->find(whole_id(1)) != nullptr && has_set_aside(); }));
    ASSERT_EQ(disks[2].records.size(), 2U);
  }
  void cancel() {
    node(1).ask(op::Cancel{tag_});
    cluster.run_ms(200);
    node(3).disk_completions_max = SIZE_MAX;
  }
  void expect_the_old_value_for_good() {
    cluster.run_ms(1000);
    expect_everywhere(1);
    start_and_settle({1, 2, 3});
    expect_everywhere(1);
  }
};

TEST_F(TwoRecords, a_holder_that_is_dead_during_the_verdict_returns_with_the_old_value) {
  cluster.kill_node(2);
  cancel();
  ASSERT_EQ(await(1, tag_), Outcome::kCancelled);
  start_and_settle({2});
  expect_the_old_value_for_good();
}

TEST_F(TwoRecords, a_holder_that_restarts_before_the_verdict_restores_the_old_value) {
  start_and_settle({2});
  cancel();
  ASSERT_EQ(await(1, tag_), Outcome::kCancelled);
  expect_the_old_value_for_good();
}

TEST_F(TwoRecords, a_crash_before_the_new_record_is_gone_leaves_the_old_value) {
  node(2).tier->refuses_removals = true;
  cancel();
  ASSERT_EQ(await(1, tag_), Outcome::kCancelled);
  ASSERT_EQ(disks[2].unsynced.size(), 1U);
  start_and_settle({2});
  expect_the_old_value_for_good();
}

TEST_F(TwoRecords, the_old_record_goes_when_the_replace_succeeds_after_a_restart) {
  start_and_settle({2});
  node(3).disk_completions_max = SIZE_MAX;
  ASSERT_EQ(await(1, tag_), Outcome::kOk) << why;
  EXPECT_EQ(disks[2].records.size(), 1U);
  expect_everywhere(2);
}

TEST_F(TwoRecords, a_delete_takes_both_if_no_verdict_has_come) {
  cluster.kill_node(1);
  node(3).disk_completions_max = SIZE_MAX;
  start_and_settle({2});
  ASSERT_EQ(await(2, node(2).ask(op::Delete{whole_id(1)})), Outcome::kOk) << why;
  EXPECT_TRUE(disks[2].records.empty());
  start_and_settle({2});
  expect_everywhere(0);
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

TEST_F(Replace, it_needs_the_feature_on_all_members_and_a_new_leader_knows_the_absent_ones) {
  options[3].withheld_features = directory::wire::kFeatureReplace;
  start_and_settle({1, 2, 3});
  const auto lose_node_and_leader = [&] {
    cluster.kill_node(3);
    cluster.start_directory();
    cluster.run_ms(5000);
  };
  EXPECT_EQ(put(1, 1), Outcome::kUnavailable);
  EXPECT_NE(why.find("a member lacks it"), std::string::npos) << why;
  lose_node_and_leader();
  EXPECT_EQ(put(1, 1), Outcome::kUnavailable);
  options[3].withheld_features = 0;
  start_and_settle({3});
  lose_node_and_leader();
  EXPECT_EQ(put(1, 1), Outcome::kOk) << why;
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

TEST_F(Replace, its_room_is_not_made_by_evicting_the_old_value) {
  options[1].disk = nullptr;
  start_and_settle({1});
  const std::vector<std::byte> quarter(options[1].arena_bytes / 4);
  for (uint32_t id = 1; id <= 4; id++) ASSERT_TRUE(node(1).put(whole_id(id), quarter));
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

TEST_F(Replace, a_visible_or_exclusive_put_is_in_the_directory_when_it_returns) {
  start_and_settle({1});
  Attributes exclusive;
  exclusive.is_exclusive = true;
  for (uint32_t id = 1; id <= 4; id++) {
    const uint32_t tag = id % 2 == 0 ? start_put(node(1), id, id, exclusive)
                                     : start_put(node(1), id, id, {}, {0, PutTerms::kVisible});
    ASSERT_EQ(await(1, tag), Outcome::kOk);
    EXPECT_FALSE(cluster.directory_state().describe(whole_id(id)).copies.empty()) << id;
  }
}

TEST_F(Replace, a_put_that_cannot_become_visible_fails_and_stores_nothing) {
  start_and_settle({1});
  cluster.kill_directory();
  EXPECT_EQ(put(1, 1, {}, {0, PutTerms::kVisible}), Outcome::kUnavailable);
  EXPECT_NE(why.find("other nodes cannot find it"), std::string::npos) << why;
  EXPECT_FALSE(node(1).holds(whole_id(1)));
}

// ---- a get after a lookup -----------------------------------------------------------------------

// Node 2 has the old put. Node 3's replace stays open, because its disk does not answer.
class AfterLookup : public ::testing::Test, public Site {
 protected:
  AfterLookup() : Site(1, 2) {}

  void put_old() {
    start_and_settle({1, 2, 3});
    ASSERT_EQ(put(2, 1, replacing(1, true)), Outcome::kOk) << why;
    old_ = version(1);
  }
  void begin_replace(uint8_t replicas = 1) {
    node(3).disk_completions_max = 0;
    tag_ = start_put(node(3), 1, 2, replacing(replicas, true), {}, -1);
    cluster.run_ms(100);
  }
  void begin_behind_the_follower() {
    cluster.network.set_partition(address_of(3) + "/directory", "directory:2", true);
    begin_replace();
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
  void cancel() {
    node(3).ask(op::Cancel{tag_});
    ASSERT_EQ(await(3, tag_), Outcome::kCancelled);
  }

  Version old_ = 0;
  uint32_t tag_ = 0;
};

TEST_F(AfterLookup, a_directory_that_lags_does_not_bring_the_old_value) {
  put_old();
  begin_behind_the_follower();
  ASSERT_GT(version(1), old_);
  expect_no_old_value_from_the_follower();
}

TEST_F(AfterLookup, the_loss_of_the_own_copy_does_not_bring_the_old_value) {
  put_old();
  begin_behind_the_follower();
  ASSERT_EQ(read(1), 2U);
  ASSERT_GT(version(1), old_);
  node(1).store.remove(whole_id(1));
  expect_no_old_value_from_the_follower();
}

TEST_F(AfterLookup, shared_storage_does_not_bring_the_old_value) {
  disks[2].mark = 4711;
  options[1].disk = &disks[2];
  put_old();
  start_and_settle({2});
  cluster.run_ms(1000);
  node(2).freeze_reads(true);
  begin_behind_the_follower();
  ASSERT_GT(version(1), old_);
  expect_no_old_value_from_the_follower();
}

TEST_F(AfterLookup, a_restarted_holder_withholds_the_old_value_until_the_replace_fails) {
  put_old();
  begin_replace();
  cut_off(2, true);
  start(2);
  cluster.run_ms(3000);
  ASSERT_GT(version(2), old_);
  cut_off(2, false);
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(read(2), 2U) << why;
  cancel();
  cluster.run_ms(500);
  EXPECT_EQ(read(2), 1U) << why;
}

TEST_F(AfterLookup, an_old_value_that_is_set_aside_waits_for_a_late_verdict) {
  put_old();
  node(3).freeze_reads(true);
  begin_replace();
  node(2).service.cluster_listeners().deletes.set_aside({whole_id(1), version(1)});
  ASSERT_GT(version(2), old_);
  cluster.run_ms(65'000);
  EXPECT_EQ(read(2), 0U);
}

TEST_F(AfterLookup, the_old_value_returns_when_the_replace_has_failed) {
  put_old();
  begin_replace();
  ASSERT_GT(version(1), old_);
  cancel();
  EXPECT_EQ(read(1), 1U) << why;
  EXPECT_EQ(put(1, 3, replacing(), only_version(old_)), Outcome::kOk) << why;
}

TEST_F(AfterLookup, a_node_that_has_heard_of_the_failure_needs_no_leader) {
  put_old();
  begin_replace(4);
  ASSERT_GT(version(1), old_);
  cancel();
  cluster.kill_directory();
  cluster.run_ms(3000);
  EXPECT_EQ(read(1), 1U) << why;
}

TEST_F(AfterLookup, the_old_value_returns_when_the_node_of_the_replace_is_lost) {
  put_old();
  begin_replace();
  ASSERT_GT(version(1), old_);
  cluster.kill_node(3);
  cluster.run_ms(15'000);
  EXPECT_EQ(read(1), 1U) << why;
}

// ---- counters under faults ----------------------------------------------------------------------

// Each node's client looks the version up, gets the number, and puts the next one on that
// condition. No fault hits the last node, so its reads must be current.
class Counting : public Site {
 public:
  Counting(uint64_t seed, const Attributes& attributes, bool has_faults)
      : Site(seed), random_(seed), attributes_(attributes), has_faults_(has_faults) {}

  void run(uint64_t steps) {
    start_and_settle({1, 2, 3, 4});
    ASSERT_EQ(put(1, 1, attributes_), Outcome::kOk) << why;
    for (uint64_t step = 0; step < 4 * steps && !::testing::Test::HasFailure(); step++) {
      // With some seeds, the first faults leave the cluster no time to recover.
      if (step >= steps && acknowledged_.size() >= 5) break;
      if (has_faults_ && cluster.now_ns() >= next_fault_ns_) change_fault();
      for (Client& client : clients_) {
        if (cluster.has(client.at) && !node(client.at).is_frozen()) advance(client);
      }
      cluster.step();
    }
    if (heal_) change_fault();
    ASSERT_TRUE(cluster.settle());
    cluster.run_ms(4000);
    EXPECT_GE(acknowledged_.size(), 5U);
    for (uint32_t at = 1; at <= kNodes; at++) {
      EXPECT_GE(read(at), highest()) << "broken: an old value on node " << at << "; " << why;
      node(at).store.check_invariants();
    }
    if (!has_faults_) {
      EXPECT_EQ(highest(), 1 + acknowledged_.size()) << "broken: a step is lost";
    }
  }

 private:
  enum class Stage : uint8_t { kIdle, kLookingUp, kGetting, kPutting };
  struct Client {
    uint32_t at;
    uint32_t pin_cell;
    bool only_reads;
    Stage stage = Stage::kIdle;
    uint32_t tag = 0;
    uint32_t least = 0;  // acknowledged before its call
    Version version = 0;
    uint32_t number = 0;
  };

  [[nodiscard]] uint32_t highest() const {
    return acknowledged_.empty() ? 1 : *acknowledged_.rbegin();
  }
  [[nodiscard]] bool is_checked(const Client& client) const {
    return !has_faults_ || client.at == kNodes;
  }
  void ask(Client& client, Stage stage, const Operation& operation) {
    client.stage = stage;
    client.least = highest();
    client.tag = node(client.at).ask(operation);
  }

  void advance(Client& client) {
    if (client.stage == Stage::kIdle) {
      if (random_() % 4 != 0) return;
      return ask(client, Stage::kLookingUp, op::Lookup{{whole_id(1)}, kTimeoutMs, 0, true});
    }
    const FakeClients::Answer* const answer = node(client.at).answer(client.tag);
    if (answer == nullptr) return;
    switch (std::exchange(client.stage, Stage::kIdle)) {
      case Stage::kLookingUp: return on_found(client, found_by(node(client.at), client.tag));
      case Stage::kGetting: return on_got(client, *answer);
      case Stage::kPutting:
        if (answer->completion.outcome != Outcome::kOk) return;
        EXPECT_TRUE(acknowledged_.insert(client.number).second)
            << "broken: a step is lost, since two puts wrote " << client.number;
        return;
      case Stage::kIdle: return;
    }
  }
  void on_found(Client& client, const session::VersionedPresence& found) {
    EXPECT_FALSE(is_checked(client) && found.presence.place == session::Place::kNowhere)
        << "broken: a gap for a lookup on node " << client.at;
    client.version = found.version;
    if (found.version != 0) ask(client, Stage::kGetting, get_if_exists(1, client.pin_cell));
  }
  void on_got(Client& client, const FakeClients::Answer& answer) {
    const Outcome outcome = answer.completion.outcome;
    const bool is_gap = has_faults_ ? outcome == Outcome::kNotFound : outcome != Outcome::kOk;
    EXPECT_FALSE(is_checked(client) && is_gap)
        << "broken: a gap for a get on node " << client.at << ": " << answer.detail;
    if (outcome != Outcome::kOk) return;
    const uint32_t number = number_in(node(client.at).bytes(answer));
    node(client.at).release(client.pin_cell);
    EXPECT_FALSE(is_checked(client) && number < client.least)
        << "broken: an old value on node " << client.at << ": " << number << " after "
        << client.least;
    if (client.only_reads) return;
    client.stage = Stage::kPutting;
    client.number = number + 1;
    client.tag =
        start_put(node(client.at), 1, client.number, attributes_, only_version(client.version));
  }

  // One fault at a time, and shorter than the loss timeout. Only stored values outlive a kill.
  void change_fault() {
    constexpr uint64_t kMsNs = 1'000'000;
    next_fault_ns_ = cluster.now_ns() + (50 + random_() % (heal_ ? 3000 : 2000)) * kMsNs;
    if (heal_) return std::exchange(heal_, nullptr)();
    const auto at = static_cast<uint32_t>(1 + random_() % (kNodes - 1));
    switch (random_() % (attributes_.is_durable ? 4 : 3)) {
      case 0:
        node(at).freeze(true);
        heal_ = [this, at] { node(at).freeze(false); };
        return;
      case 1:
        cut_off(at, true);
        heal_ = [this, at] { cut_off(at, false); };
        return;
      case 2:
        cluster.kill_directory();
        heal_ = [this] { cluster.start_directory(); };
        return;
      default:
        cluster.kill_node(at);
        for (Client& client : clients_) {
          if (client.at == at) client.stage = Stage::kIdle;
        }
        heal_ = [this, at] { start(at); };
    }
  }

  std::mt19937_64 random_;
  const Attributes attributes_;
  const bool has_faults_;
  std::array<Client, 7> clients_ = {{{1, 1, false},
                                     {1, 2, false},
                                     {2, 1, false},
                                     {2, 2, true},
                                     {3, 1, false},
                                     {4, 1, true},
                                     {4, 2, true}}};
  std::set<uint32_t> acknowledged_;
  uint64_t next_fault_ns_ = 0;
  std::function<void()> heal_;
};

void count(const Attributes& attributes, bool has_faults) {
  const uint64_t first = test_seed();
  for (uint64_t seed = first; seed < first + 4 && !::testing::Test::HasFailure(); seed++) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Counting(seed, attributes, has_faults).run(has_faults ? 8000 : 1500);
  }
}

TEST(Counters, lose_no_step) { count(replacing(), false); }
TEST(Counters, lose_no_step_with_replicas) { count(replacing(2), false); }
TEST(Counters, lose_no_step_under_faults) { count(replacing(), true); }
TEST(Counters, lose_no_step_under_faults_when_they_are_durable) { count(replacing(2, true), true); }

}  // namespace
}  // namespace obj::sim::whole_replace_test
