// SPDX-License-Identifier: Apache-2.0
// A delete that has returned is final, and hides no newer put. Whole nodes run in one thread, on
// disks that forget unsynced removals and journal writes when their node is killed.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "base/log.hh"
#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_deletes_test {
namespace {

using session::Outcome;

constexpr int64_t kHourNs = 3600'000'000'000;
constexpr uint32_t kNodes = 4;

// Each put has a serial number, which is its content.
class Site {
 public:
  explicit Site(uint64_t seed = 1, size_t directories = 1)
      : cluster(seed, directories, directories > 1) {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = 2'000'000;
    for (uint32_t number = 1; number <= kNodes; number++) {
      disks[number].has_lazy_removals = true;
      options[number].disk = &disks[number];
      options[number].journal_disk = &journals[number];
    }
  }

  WholeNode& node(uint32_t number) { return cluster.node(number); }
  WholeNode& start(uint32_t number) { return cluster.start_node(number, options[number]); }
  void start_and_settle(std::initializer_list<uint32_t> numbers) {
    for (const uint32_t number : numbers) start(number);
    ASSERT_TRUE(cluster.settle());
    cluster.run_ms(100);
  }
  void restart_directory(size_t index = 0) {
    cluster.kill_directory(index);
    cluster.start_directory(index, directory_options);
  }

  FakeClients::Answer await(uint32_t at, uint32_t tag) {
    EXPECT_TRUE(cluster.run_until([&] { return node(at).answer(tag) != nullptr; }));
    return node(at).answer(tag) != nullptr ? *node(at).answer(tag) : FakeClients::Answer{};
  }
  Outcome ask(uint32_t at, const Operation& operation) {
    return await(at, node(at).ask(operation)).completion.outcome;
  }
  bool put(uint32_t at, uint32_t id, uint32_t serial) {
    return node(at).put(whole_id(id), std::as_bytes(std::span(&serial, 1)));
  }
  void put_and_spill(uint32_t at, uint32_t id, uint32_t serial) {
    ASSERT_TRUE(put(at, id, serial));
    ASSERT_EQ(ask(at, op::Spill{whole_id(id)}), Outcome::kOk);
  }
  bool erase(uint32_t at, uint32_t id) { return ask(at, op::Delete{whole_id(id)}) == Outcome::kOk; }
  // 0: the get failed, and `why` says why.
  uint32_t read(uint32_t at, uint32_t id, int32_t timeout_ms = 300) {
    const auto answer = await(at, node(at).ask(op::Get{whole_id(id), timeout_ms, 0}));
    why = answer.detail;
    if (answer.completion.outcome != Outcome::kOk) return 0;
    uint32_t serial = 0;
    std::memcpy(&serial, node(at).bytes(answer).data(), sizeof serial);
    node(at).release(0);
    return serial;
  }
  ReturnReview& review(uint32_t at) { return node(at).objects.membership.review(); }
  size_t stored_removals() {
    return cluster.decisions().entries(directory::DecisionTable::kRemovals);
  }
  // From the directories only, so other nodes could still read its copies.
  void cut_off(uint32_t at, bool is_cut, size_t directories = 1) {
    for (size_t index = 1; index <= directories; index++) {
      cluster.network.set_partition(address_of(at) + "/directory",
                                    "directory:" + std::to_string(index), is_cut);
    }
  }
  uint64_t ms_of_delete(uint32_t at, uint32_t id) {
    const uint64_t began_ns = cluster.now_ns();
    EXPECT_TRUE(erase(at, id));
    return (cluster.now_ns() - began_ns) / 1'000'000;
  }

  std::array<FakeTierDisk, kNodes + 1> disks;
  std::array<FakeJournalDisk, kNodes + 1> journals;
  std::array<WholeNodeOptions, kNodes + 1> options;
  directory::DirectoryOptions directory_options;
  std::string why;
  WholeCluster cluster;
};

class Deletes : public ::testing::Test, public Site {
 protected:
  // Node 2 has objects 1 and 2 on its disk and is dead. Node 1 has deleted object 1.
  void delete_while_the_holder_is_dead() {
    start_and_settle({1, 2});
    put_and_spill(2, 1, 11);
    put_and_spill(2, 2, 22);
    cluster.kill_node(2);
    ASSERT_TRUE(erase(1, 1));
  }
};

TEST_F(Deletes, survive_a_kill_of_all_at_the_moment_of_the_answer) {
  start_and_settle({1, 2});
  put_and_spill(2, 1, 11);
  ASSERT_TRUE(erase(1, 1));
  EXPECT_EQ(stored_removals() + journals[1][0].size() + journals[2][0].size(), 0U)
      << "nobody is absent";
  restart_directory();
  start_and_settle({1, 2});
  EXPECT_EQ(read(2, 1), 0U);
}

// A connection carries at most four messages in a step, so a message or a flush for each delete
// would take thousands of steps.
TEST_F(Deletes, of_one_batch_share_their_messages_and_flushes) {
  constexpr uint32_t kDeletes = 10'000;
  start_and_settle({1, 2, 3});
  for (uint32_t id = 1; id <= 100; id++) ASSERT_TRUE(put(2, id, id));
  ASSERT_TRUE(cluster.settle());
  std::vector<uint32_t> tags;
  for (uint32_t id = 1; id <= kDeletes; id++) tags.push_back(node(1).ask(op::Delete{whole_id(id)}));
  const uint64_t begin_ns = cluster.now_ns();
  for (const uint32_t tag : tags) ASSERT_EQ(await(1, tag).completion.outcome, Outcome::kOk);
  EXPECT_LT((cluster.now_ns() - begin_ns) / cluster.step_ns, 100u);
  EXPECT_EQ(read(2, 100), 0u);
}

TEST_F(Deletes, a_holder_that_returns_first_serves_nothing_until_it_has_heard) {
  options[1].disk = nullptr;
  delete_while_the_holder_is_dead();
  cluster.kill_node(1);
  cluster.kill_directory();
  start(2);
  node(2).objects.membership.allow_stale_reads(true);
  EXPECT_EQ(read(2, 1), 0U);
  EXPECT_NE(why.find("unconfirmed_objects"), std::string::npos) << why;
  EXPECT_EQ(ask(2, op::Stat{whole_id(1)}), Outcome::kNotFound);
  EXPECT_EQ(stored_removals(), 1U);
  restart_directory();
  EXPECT_EQ(read(2, 2, 5000), 22U);
  start(1);
  EXPECT_EQ(read(1, 2, 5000), 22U);
  EXPECT_EQ(read(2, 1), 0U);
  cluster.run_ms(5000);
  EXPECT_EQ(disks[2].records.size(), 1U);
  EXPECT_EQ(stored_removals(), 0U) << "all members have applied it";
}

TEST_F(Deletes, a_get_that_waits_for_no_put_ends_when_the_withheld_record_is_deleted) {
  options[1].disk = nullptr;
  delete_while_the_holder_is_dead();
  cluster.kill_directory();
  start(2);
  const uint32_t tag = node(2).ask(op::Get{
      .id = whole_id(1), .timeout_ms = 30'000, .pin_cell = 0, .hints = {.if_exists = true}});
  cluster.run_ms(10'000);
  ASSERT_EQ(node(2).answer(tag), nullptr);
  const uint64_t begin_ns = cluster.now_ns();
  restart_directory();
  EXPECT_EQ(await(2, tag).completion.outcome, Outcome::kNotFound);
  EXPECT_LT(cluster.now_ns() - begin_ns, 5'000'000'000u);
}

TEST_F(Deletes, a_lookup_does_not_know_whether_a_withheld_record_exists) {
  options[1].disk = nullptr;
  delete_while_the_holder_is_dead();
  cluster.kill_directory();
  start(2);
  const uint32_t tag = node(2).ask(op::Lookup{{whole_id(1)}, 10'000});
  ASSERT_EQ(await(2, tag).completion.outcome, Outcome::kOk);
  session::Presence found;
  const std::vector<std::byte>& bytes = node(2).clients.results[{1, tag}];
  ASSERT_GE(bytes.size(), sizeof found);
  std::memcpy(static_cast<void*>(&found), bytes.data(), sizeof found);
  EXPECT_EQ(found.place, session::Place::kUnknown);
}

TEST_F(Deletes, the_operator_can_have_records_served_without_a_directory) {
  delete_while_the_holder_is_dead();
  cluster.kill_directory();
  start(2);
  node(2).objects.membership.allow_stale_reads(true);
  EXPECT_EQ(read(2, 2), 0U);
  review(2).set_policy(UnconfirmedPolicy::kServe);
  EXPECT_EQ(read(2, 2), 22U);
}

TEST_F(Deletes, do_not_wait_for_a_frozen_node_that_holds_nothing_of_the_id) {
  start_and_settle({1, 2, 3});
  ASSERT_TRUE(put(2, 1, 11));
  ASSERT_TRUE(put(2, 2, 22));
  ASSERT_EQ(read(3, 2), 22U);
  node(3).freeze(true);
  EXPECT_LT(ms_of_delete(1, 1), 100U);
  EXPECT_FALSE(node(2).holds(whole_id(1)));
  EXPECT_GT(ms_of_delete(1, 2), 500U) << "node 3 has pulled this one, and not reported it yet";
  node(3).freeze(false);
  ASSERT_TRUE(cluster.run_until([&] { return !node(3).holds(whole_id(2)); }, 3000));
}

TEST_F(Deletes, find_a_put_whose_report_is_still_on_its_way) {
  start_and_settle({1, 2});
  ASSERT_TRUE(put(2, 1, 11));
  cluster.hold_reports(2, true);
  const uint32_t tag = node(1).ask(op::Delete{whole_id(1)});
  cluster.run_ms(300);
  cluster.hold_reports(2, false);
  ASSERT_EQ(await(1, tag).completion.outcome, Outcome::kOk);
  EXPECT_FALSE(node(2).holds(whole_id(1)));
}

TEST_F(Deletes, reach_a_holder_that_is_late_for_a_restarted_directory) {
  start_and_settle({1, 2});
  ASSERT_TRUE(put(2, 1, 11));
  ASSERT_TRUE(cluster.settle());
  node(2).freeze(true);
  restart_directory();
  cluster.run_ms(500);  // or the delete would be a repeat, whose outcome is unknown
  ASSERT_TRUE(erase(1, 1));
  node(2).freeze(false);
  EXPECT_TRUE(cluster.run_until([&] { return !node(2).holds(whole_id(1)); }, 5000));
}

TEST_F(Deletes, by_the_thousand_cost_no_connection) {
  start_and_settle({1, 2});
  node(2).freeze(true);  // the deletes stay open until it is absent
  std::vector<uint32_t> tags;
  for (uint32_t id = 1; id <= 17'000; id++) {
    tags.push_back(node(1).ask(op::Delete{whole_id(id)}));
  }
  EXPECT_FALSE(cluster.run_until([&] { return !node(1).objects.membership.is_admitted(); }, 500));
  for (const uint32_t tag : tags) ASSERT_EQ(await(1, tag).completion.outcome, Outcome::kOk);
}

TEST_F(Deletes, reach_a_reader_that_came_by_ticket_and_has_reported_nothing) {
  start_and_settle({1, 2, 3});
  uint32_t id = 0;
  for (const uint32_t deleter : {1U, 2U}) {
    ASSERT_TRUE(put(2, ++id, 11));
    ASSERT_EQ(read(3, 100), 0U);
    ASSERT_TRUE(cluster.settle());
    cluster.step_ns = 20'000;
    const op::Get get{
        .id = whole_id(id), .timeout_ms = 1000, .pin_cell = 0, .hints = {.holder = 2}};
    ASSERT_EQ(await(3, node(3).ask(get)).completion.outcome, Outcome::kOk);
    node(3).release(0);
    ASSERT_FALSE(node(3).objects.directory.caught_up());
    ASSERT_TRUE(erase(deleter, id));
    EXPECT_FALSE(node(3).holds(whole_id(id))) << "deleted on node " << deleter;
    cluster.step_ns = 2'000'000;
  }
}

// The reader removes its partial copy, and its get starts over while the holder still has the put.
TEST_F(Deletes, reach_a_reader_whose_get_by_ticket_they_interrupt) {
  start_and_settle({1, 2, 3});
  uint32_t id = 0;
  for (const uint32_t deleter : {3U, 1U}) {
    for (int head_start = 0; head_start < 16; head_start++) {
      ASSERT_TRUE(put(2, ++id, 11));
      ASSERT_TRUE(cluster.settle());
      cluster.step_ns = 20'000;
      const uint32_t get = node(3).ask(
          op::Get{.id = whole_id(id), .timeout_ms = 20, .pin_cell = 0, .hints = {.holder = 2}});
      int steps = 0;
      cluster.run_until([&] { return steps++ == head_start; });
      ASSERT_TRUE(erase(deleter, id));
      EXPECT_FALSE(node(3).holds(whole_id(id))) << deleter << " after " << head_start;
      cluster.step_ns = 2'000'000;
      if (await(3, get).completion.outcome == Outcome::kOk) node(3).release(0);
      ASSERT_TRUE(cluster.settle());
      EXPECT_FALSE(node(3).holds(whole_id(id))) << deleter << " after " << head_start;
    }
  }
}

TEST_F(Deletes, reach_what_their_own_node_has_fetched_again_while_they_waited) {
  start_and_settle({2, 3});
  const ObjectId id = whole_id(1);
  ASSERT_TRUE(node(2).put(id, std::vector<std::byte>(32 << 10)));
  ASSERT_TRUE(cluster.settle());
  cluster.step_ns = 20'000;
  const uint32_t get =
      node(3).ask(op::Get{.id = id, .timeout_ms = 100, .pin_cell = 0, .hints = {.holder = 2}});
  ASSERT_TRUE(cluster.run_until([&] { return node(3).store.look_up(id).has_value(); }));
  cluster.freeze_directory(true);
  const uint32_t waiting = node(3).ask(op::Delete{id});
  ASSERT_EQ(await(3, get).completion.outcome, Outcome::kOk);
  node(3).release(0);
  cluster.freeze_directory(false);
  ASSERT_EQ(await(3, waiting).completion.outcome, Outcome::kOk);
  EXPECT_FALSE(node(3).holds(id));
}

// The leader cannot store the new member, so it hangs up on it again and again.
TEST_F(Deletes, are_not_undone_by_a_ticket_of_a_node_that_has_never_joined) {
  start_and_settle({1, 2});
  ASSERT_TRUE(put(2, 1, 11));
  cluster.run_ms(3000);
  cluster.decisions().write_failure = "the disk is full";
  start(3);
  node(3).objects.membership.allow_stale_reads(true);
  const auto by_ticket = [&](uint32_t at, uint32_t holder, int32_t timeout_ms) {
    const op::Get get{
        .id = whole_id(1), .timeout_ms = timeout_ms, .pin_cell = 0, .hints = {.holder = holder}};
    return await(at, node(at).ask(get)).completion.outcome;
  };
  ASSERT_EQ(by_ticket(3, 2, 5000), Outcome::kOk);
  ASSERT_TRUE(erase(2, 1));
  for (int tries = 0; tries < 50; tries++) ASSERT_NE(by_ticket(1, 3, 20), Outcome::kOk);
}

TEST_F(Deletes, make_the_present_nodes_refuse_the_ticket_of_an_absent_holder) {
  start_and_settle({1, 2, 3});
  ASSERT_TRUE(put(2, 1, 11));
  ASSERT_TRUE(put(2, 2, 22));
  const auto by_ticket = [&](uint32_t id) {
    const op::Get get{.id = whole_id(id), .timeout_ms = 300, .pin_cell = 0, .hints = {.holder = 2}};
    return await(3, node(3).ask(get)).completion.outcome;
  };
  ASSERT_EQ(by_ticket(2), Outcome::kOk);
  cut_off(2, true);
  ASSERT_TRUE(erase(1, 1));
  ASSERT_TRUE(node(2).holds(whole_id(1)));
  EXPECT_NE(by_ticket(1), Outcome::kOk);
}

TEST_F(Deletes, remove_a_put_that_the_leader_had_acknowledged_just_before_all_died) {
  start_and_settle({1, 2});
  put_and_spill(2, 1, 11);
  ASSERT_TRUE(cluster.settle());
  cluster.kill_directory();
  cluster.run_ms(300);
  cluster.kill_node(2);
  restart_directory();
  start_and_settle({1});
  ASSERT_TRUE(erase(1, 1));
  start_and_settle({2});
  EXPECT_EQ(read(2, 1) + read(1, 1), 0U);
}

// Node 1 and the directory lose their disks while node 2 is cut off, so nobody expects node 2.
class NewStore : public Deletes {
 protected:
  void replace_the_directory() {
    start_and_settle({1, 2});
    put_and_spill(2, 1, 11);
    put_and_spill(2, 2, 22);
    cluster.run_ms(100);
    cut_off(2, true);
    cluster.kill_node(1);
    journals[1] = {};
    cluster.kill_directory();
    cluster.decisions().wipe();
    restart_directory();
    start(1);
    cluster.run_ms(100);
  }
  void let_it_join() {
    cut_off(2, false);
    cluster.run_ms(6000);
    ASSERT_TRUE(node(2).objects.membership.is_admitted());
  }
};

TEST_F(NewStore, sends_its_deletes_to_a_node_that_comes_late_and_spares_later_puts) {
  replace_the_directory();
  ASSERT_TRUE(erase(1, 1) && erase(1, 3));
  cluster.run_ms(100);
  ASSERT_TRUE(put(1, 3, 33));
  cluster.run_ms(30'000);
  let_it_join();
  EXPECT_EQ(read(1, 1) + read(2, 1), 0U);
  EXPECT_EQ(read(1, 2), 22U);
  EXPECT_EQ(read(2, 3), 33U);
}

TEST_F(NewStore, removes_the_record_of_a_restarted_node_whose_clock_is_ahead) {
  options[2].clock_skew_ns = kHourNs;
  replace_the_directory();
  cluster.kill_node(2);
  ASSERT_TRUE(erase(1, 1));
  start(2);
  let_it_join();
  EXPECT_EQ(read(1, 1) + read(2, 1), 0U);
  EXPECT_EQ(read(1, 2), 22U);
}

TEST_F(NewStore, has_a_late_node_withhold_if_it_has_forgotten_deletes) {
  replace_the_directory();
  ASSERT_TRUE(erase(1, 1));
  restart_directory();
  let_it_join();
  EXPECT_EQ(read(1, 1) + read(2, 1), 0U);
  EXPECT_EQ(review(2).withheld(), 2U);
}

TEST_F(NewStore, doubts_nothing_after_a_restart_if_it_has_deleted_nothing) {
  replace_the_directory();
  restart_directory();
  let_it_join();
  EXPECT_EQ(read(1, 1) + read(1, 2), 33U);
}

TEST_F(Deletes, that_have_failed_do_not_take_effect_later) {
  start_and_settle({1, 2});
  ASSERT_TRUE(put(2, 1, 11));
  ASSERT_TRUE(cluster.settle());
  cluster.freeze_directory(true);
  ASSERT_FALSE(erase(1, 1));
  cluster.freeze_directory(false);
  cluster.run_ms(3000);
  EXPECT_EQ(read(1, 1), 11U);
}

// The new leader does not remember the delete, so only the disk can keep the record away.
TEST_F(Deletes, make_the_removal_of_a_record_durable_that_a_node_had_given_up) {
  start_and_settle({1, 2});
  for (const bool has_other_holder : {false, true}) {
    const uint32_t id = has_other_holder ? 2 : 1;
    put_and_spill(2, id, 11);
    if (has_other_holder) {
      ASSERT_EQ(read(1, id), 11U);
    }
    node(2).store.withdraw(whole_id(id));
    node(2).storage->drop_record(whole_id(id));
    ASSERT_TRUE(cluster.settle());
    ASSERT_TRUE(erase(1, id));
    restart_directory();
    start_and_settle({2});
    EXPECT_EQ(read(2, id), 0U) << id;
  }
}

TEST_F(Deletes, store_only_what_an_absent_member_held) {
  delete_while_the_holder_is_dead();
  cluster.run_ms(2000);
  ASSERT_TRUE(put(1, 3, 33));
  ASSERT_TRUE(erase(1, 3) && erase(1, 4));
  EXPECT_EQ(stored_removals(), 1U);
  ASSERT_TRUE(erase(1, 2));
  EXPECT_EQ(stored_removals(), 2U);
}

TEST_F(Deletes, are_stored_once_for_all_members_whose_copies_are_unknown) {
  start_and_settle({1, 2, 3});
  for (const uint32_t holder : {2U, 3U}) {
    put_and_spill(holder, holder, 11);
    put_and_spill(holder, 10 + holder, 22);
  }
  cluster.kill_node(2);
  cluster.run_ms(12'000);
  cluster.kill_node(3);
  restart_directory();
  cluster.run_ms(6000);
  ASSERT_TRUE(erase(1, 2) && erase(1, 3));
  EXPECT_EQ(stored_removals(), 2U);

  // Node 2 returns and dies again, so it owes only the later part of the log.
  restart_directory();
  start_and_settle({2});
  EXPECT_EQ(read(2, 2), 0U);
  EXPECT_EQ(read(2, 12), 22U);
  cluster.kill_node(2);
  restart_directory();
  cluster.run_ms(6000);
  ASSERT_TRUE(erase(1, 12));
  EXPECT_EQ(stored_removals(), 3U);
  restart_directory();
  start_and_settle({3});
  EXPECT_EQ(read(3, 3), 0U);
  EXPECT_EQ(read(3, 13), 22U);
  cluster.run_ms(200);
  EXPECT_EQ(stored_removals(), 1U);
  start_and_settle({2});
  EXPECT_EQ(read(2, 12), 0U);
  EXPECT_EQ(stored_removals(), 0U);
}

TEST_F(Deletes, go_on_beyond_the_limit_of_a_member_whose_copies_are_unknown) {
  delete_while_the_holder_is_dead();
  directory_options.tombstones_max = 10;
  restart_directory();
  cluster.run_ms(6000);
  for (uint32_t id = 100; id < 109; id++) ASSERT_TRUE(erase(1, id));
  EXPECT_EQ(stored_removals(), 10U);
  ASSERT_TRUE(erase(1, 109) && erase(1, 2));
  EXPECT_EQ(stored_removals(), 0U);
  start_and_settle({2});
  EXPECT_EQ(read(2, 1) + read(2, 2) + read(1, 2), 0U);
  EXPECT_EQ(review(2).withheld(), 1U) << "the leader still remembers the delete of the other";
}

TEST(ElectedDeletes, fail_and_name_etcd_while_it_is_away_and_stale_reads_go_on) {
  Site site(1, 3);
  site.start_and_settle({1, 2});
  ASSERT_TRUE(site.put(2, 1, 11));
  site.node(1).objects.membership.allow_stale_reads(true);
  site.cluster.decisions().is_away = true;
  site.cluster.run_ms(3000);
  EXPECT_EQ(site.read(1, 1), 11U);
  const auto answer = site.await(1, site.node(1).ask(op::Delete{whole_id(1)}));
  EXPECT_EQ(answer.completion.outcome, Outcome::kUnavailable);
  EXPECT_NE(answer.detail.find("etcd"), std::string::npos) << answer.detail;
  site.cluster.decisions().is_away = false;
  ASSERT_TRUE(site.erase(1, 1));
  EXPECT_EQ(site.read(2, 1), 0U);
}

TEST(ElectedDeletes, are_decided_by_the_next_leader_which_knows_what_is_owed) {
  Site site(1, 3);
  site.start_and_settle({1, 2, 3});
  site.put_and_spill(2, 1, 11);
  site.put_and_spill(2, 2, 22);
  site.put_and_spill(2, 3, 33);
  site.cluster.kill_node(2);
  ASSERT_TRUE(site.erase(1, 1));
  site.cluster.run_ms(1000);  // until the store has the end of its lease
  site.cluster.kill_directory(site.cluster.decisions().holder().value());
  EXPECT_LT(site.ms_of_delete(3, 2), 3000U);
  site.start_and_settle({2});
  EXPECT_EQ(site.read(2, 1) + site.read(2, 2), 0U);
  EXPECT_EQ(site.read(3, 3), 33U);
}

TEST_F(Deletes, cover_the_put_of_a_dead_node_whose_clock_was_fast) {
  options[2].clock_skew_ns = kHourNs;
  start_and_settle({1, 2});
  cluster.run_ms(2000);
  put_and_spill(2, 1, 11);
  cluster.kill_node(2);
  cluster.run_ms(1500);
  restart_directory();
  start_and_settle({1});
  ASSERT_TRUE(erase(1, 1));
  put_and_spill(1, 1, 12);
  start_and_settle({2});
  EXPECT_EQ(read(2, 1), 12U);
}

// Node 1 has not yet heard of node 2's clock, so the old put has the greater version.
TEST_F(Deletes, keep_the_put_that_follows_without_waiting_also_on_a_slow_clock) {
  start_and_settle({1, 2});
  node(2).store.clock().observe(node(2).store.clock().now() + kHourNs);
  ASSERT_TRUE(put(2, 1, 11));
  const uint32_t tag = node(1).ask(op::Delete{whole_id(1)});
  ASSERT_TRUE(put(1, 1, 12));
  ASSERT_EQ(await(1, tag).completion.outcome, Outcome::kOk);
  EXPECT_EQ(read(2, 1), 12U);
  EXPECT_EQ(read(1, 1), 12U);
}

TEST_F(Deletes, are_recorded_in_the_journal_while_storage_refuses_removals) {
  start_and_settle({1, 2});
  put_and_spill(2, 1, 11);
  node(2).tier->refuses_removals = true;
  ASSERT_TRUE(erase(1, 1));
  cluster.run_ms(5000);
  EXPECT_EQ(node(1).objects.membership.tombstones(), 0U);
  EXPECT_EQ(node(2).objects.membership.tombstones(), 1U);
  start_and_settle({2});
  EXPECT_EQ(read(2, 1), 0U);
  cluster.run_ms(3000);
  EXPECT_EQ(node(2).objects.membership.tombstones(), 0U);
}

TEST_F(Deletes, a_put_does_not_replace_a_withheld_object) {
  start_and_settle({1, 2});
  put_and_spill(2, 1, 11);
  start(2);
  EXPECT_EQ(ask(2, op::Create{whole_id(1), 4, 0, 0}), Outcome::kUnavailable);
  EXPECT_EQ(read(2, 1, 5000), 11U);
}

TEST_F(Deletes, reach_a_spill_directory_that_was_away) {
  start_and_settle({1, 2});
  put_and_spill(2, 1, 11);
  put_and_spill(2, 2, 22);
  disks[2].is_away = true;
  start_and_settle({2});
  ASSERT_TRUE(erase(1, 1));
  cluster.run_ms(5000);
  node(2).tier->come_back();
  EXPECT_EQ(read(2, 1), 0U);
  EXPECT_EQ(read(1, 2), 22U);
}

// A put that follows a delete has a lower version if its node's clock was behind.
TEST_F(Deletes, are_not_repeated_when_a_spill_directory_returns) {
  disks[2].is_away = true;
  start_and_settle({1, 2});
  ASSERT_TRUE(put(2, 1, 11));
  LocalTombstones& tombstones = *node(2).parts().tombstones;
  const Version later = node(2).parts().store.clock().now() + kHourNs;
  tombstones.secure({directory::Tombstone::of_put(whole_id(1), later)}, [](bool) {});
  cluster.run_ms(5000);
  ASSERT_EQ(tombstones.size(), 1U);
  node(2).load_returned_journal();
  EXPECT_EQ(read(2, 1), 11U);
}

TEST_F(Deletes, leave_such_a_put_if_a_crash_brings_the_deleted_record_back) {
  start_and_settle({1, 2});
  put_and_spill(2, 1, 11);
  const Version later = node(2).parts().store.clock().now() + kHourNs;
  FakeTierDisk::Record deleted = disks[2].records.begin()->second;
  deleted.copy.version = later;
  disks[2].unsynced.emplace(disks[2].next_offset++, deleted);
  node(2).tier->refuses_removals = true;
  LocalTombstones& tombstones = *node(2).parts().tombstones;
  tombstones.note_removal(whole_id(1));
  tombstones.secure({directory::Tombstone::of_put(whole_id(1), later)}, [](bool) {});
  cluster.run_ms(5000);
  ASSERT_EQ(tombstones.size(), 1U);
  start_and_settle({2});
  EXPECT_EQ(read(2, 1), 11U);
  ASSERT_EQ(disks[2].records.size(), 1U);
  EXPECT_LT(disks[2].records.begin()->second.copy.version, later);
}

TEST_F(Deletes, reach_storage_that_stays_away_over_several_starts) {
  delete_while_the_holder_is_dead();
  disks[2].is_away = true;
  start_and_settle({2});
  cluster.run_ms(5000);
  restart_directory();
  start_and_settle({1, 2});
  cluster.run_ms(5000);
  node(2).tier->come_back();
  EXPECT_EQ(read(2, 1), 0U);
  EXPECT_EQ(read(1, 2, 5000), 22U);
  EXPECT_EQ(disks[2].records.size(), 1U);
}

TEST_F(Deletes, fail_if_the_directory_cannot_record_them_for_an_absent_node) {
  delete_while_the_holder_is_dead();
  cluster.decisions().write_failure = "the disk is full";
  const auto answer = await(1, node(1).ask(op::Delete{whole_id(2)}));
  EXPECT_EQ(answer.completion.outcome, Outcome::kUnavailable);
  EXPECT_NE(answer.detail.find("state_directory"), std::string::npos) << answer.detail;
  EXPECT_FALSE(erase(1, 2)) << "a repetition must not succeed before the removal is stored";
  EXPECT_TRUE(erase(1, 3)) << "node 2 never held this one";
  cluster.decisions().write_failure.clear();
  EXPECT_TRUE(erase(1, 2));
}

// The next leader would take it for one that has left, and it would withhold all that it holds.
TEST_F(Deletes, a_new_node_joins_only_when_the_directory_can_record_that) {
  start_and_settle({1});
  cluster.decisions().write_failure = "the disk is full";
  start(2);
  cluster.run_ms(1'000);
  EXPECT_FALSE(node(2).objects.membership.is_admitted());
  node(2).begin_put(whole_id(1), std::array<std::byte, 4>{std::byte{11}});
  EXPECT_TRUE(erase(1, 3));
  cluster.kill_directory();
  cluster.decisions().write_failure.clear();
  cluster.start_directory(0, directory_options);
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(read(1, 1, 5000), 11U);
}

TEST_F(Deletes, are_stored_by_the_leader_for_a_node_whose_disks_have_all_failed) {
  start_and_settle({1, 2});
  put_and_spill(2, 1, 11);
  node(2).tier->refuses_removals = node(2).journal.is_failing = true;
  ASSERT_TRUE(erase(1, 1));
  EXPECT_EQ(stored_removals(), 1U);
  start_and_settle({2});
  EXPECT_EQ(read(2, 1), 0U);
}

TEST_F(Deletes, wait_for_no_lease_and_store_nothing_for_a_node_that_has_left) {
  start_and_settle({1, 2});
  ASSERT_TRUE(put(2, 1, 11));
  ASSERT_TRUE(cluster.settle());
  node(2).objects.membership.say_goodbye(true);
  ASSERT_TRUE(cluster.run_until([&] { return node(2).objects.membership.has_left(); }, 100));
  node(2).freeze(true);
  EXPECT_LT(ms_of_delete(1, 1), 200U);
  EXPECT_EQ(stored_removals(), 0U);
  EXPECT_EQ(cluster.decisions().entries(directory::DecisionTable::kMembers), 1U);
}

// Node 1 kept a tombstone for node 2, and returns after it.
TEST_F(Deletes, that_journals_of_the_first_release_kept_reach_the_absent_node) {
  start_and_settle({1, 2});
  put_and_spill(2, 1, 11);
  put_and_spill(2, 2, 22);
  const Version deleted = node(2).store.clock().stamp();
  for (const uint32_t number : {1U, 2U}) {
    cluster.kill_node(number);
    journals[number] = {};
    for (const uint32_t member : {1U, 2U}) {
      ByteWriter value;
      value.u32(member).u8(0).flag(true).u64(deleted).u64(0).u64(0).u64(0).u64(0);
      journals[number][1][whole_id(member)].assign(value.bytes().begin(), value.bytes().end());
    }
  }
  ByteWriter value;
  value.id(whole_id(1)).u64(deleted).u64(0);
  journals[1][0][whole_id(1)].assign(value.bytes().begin(), value.bytes().end());
  cluster.kill_directory();
  cluster.decisions().wipe();
  restart_directory();
  start(2);
  EXPECT_EQ(read(2, 1, 6000), 0U);
  start_and_settle({1});
  EXPECT_EQ(read(2, 1), 0U);
  EXPECT_EQ(read(1, 2), 22U);
  cluster.run_ms(2000);
  EXPECT_EQ(stored_removals() + journals[1][0].size() + journals[1][1].size(), 0U);
}

TEST_F(Deletes, a_cluster_that_was_off_for_a_month_loses_nothing) {
  delete_while_the_holder_is_dead();
  cluster.kill_node(1);
  options[1].clock_skew_ns = options[2].clock_skew_ns = 30 * 24 * kHourNs;
  restart_directory();
  start(1);
  cluster.run_ms(15'000);
  start_and_settle({2});
  EXPECT_EQ(read(1, 2), 22U);
  EXPECT_EQ(read(2, 1), 0U);
}

// ---- random runs --------------------------------------------------------------------------------

// Up to two of four nodes are dead, frozen or cut off at a time. Clients use the others. An id has
// at most one put that no delete has followed.
class RandomRun : private Site {
 public:
  RandomRun(uint64_t seed, size_t directories)
      : Site(seed, directories), random_(seed), directories_(directories) {
    disks[0].mark = 4711;  // shared
    disks[0].has_lazy_removals = true;
    for (uint32_t number = 1; number <= kNodes; number++) {
      const std::array<FakeTierDisk*, 4> kinds{nullptr, disks.data(), &disks[number],
                                               &disks[number]};
      options[number].disk = kinds[below(4)];
      options[number].clock_skew_ns = any_skew();
    }
    start_and_settle({1, 2, 3, 4});
  }

  void run(int actions) {
    for (int i = 0; i < actions && !::testing::Test::HasFailure(); i++) {
      SCOPED_TRACE("action " + std::to_string(i));
      const uint32_t at = 1 + below(kNodes);
      below(4) == 0 ? disturb(at) : use(at, below(kIds));
      cluster.run_ms(below(8) == 0 ? 1200 : 20 + below(60));
      check_puts_are_held();
    }
    if (!::testing::Test::HasFailure()) heal_and_check();
  }

  int deletes = 0;
  int reads = 0;

 private:
  static constexpr uint32_t kIds = 5;
  enum class Health : uint8_t { kWell, kRestarted, kThawed, kDead, kFrozen, kCutOff };
  struct Object {
    uint32_t deleted_up_to = 0;  // serials of puts before the last delete that returned
    bool is_free = true;         // that delete was the last call
    uint32_t live = 0;           // the serial of the put that must exist
    uint32_t holder = 0;
    bool is_spilled = false;
  };

  uint32_t below(uint32_t limit) { return static_cast<uint32_t>(random_() % limit); }
  int64_t any_skew() { return (static_cast<int64_t>(below(3)) - 1) * kHourNs; }
  static bool is_out(Health health) { return health >= Health::kDead; }

  void disturb(uint32_t at) {
    if (is_out(health_[at])) return heal(at);
    if (below(4) == 0) {
      return restart_directory(below(static_cast<uint32_t>(directories_)));
    }
    if (std::ranges::count_if(health_, is_out) == 2) return;
    const Health fault =
        std::array{Health::kDead, Health::kDead, Health::kFrozen, Health::kCutOff}[below(4)];
    if (fault == Health::kDead) return kill(at);
    health_[at] = fault;
    if (health_[at] == Health::kFrozen) node(at).freeze(true);
    if (health_[at] == Health::kCutOff) cut_off(at, true, directories_);
  }
  void kill(uint32_t at) {
    health_[at] = Health::kDead;
    cluster.kill_node(at);
    for (Object& object : objects_) {
      if (object.holder == at && !object.is_spilled) object.live = 0;
    }
  }
  void heal(uint32_t at) {
    if (health_[at] == Health::kDead) {
      if (below(3) == 0) options[at].clock_skew_ns = any_skew();
      start(at);
      health_[at] = Health::kRestarted;
      for (uint32_t id = 0; id < kIds; id++) check_read(at, id, 10);
    } else {
      node(at).freeze(false);
      cut_off(at, false, directories_);
      health_[at] = Health::kThawed;
    }
  }

  // A node that was frozen or cut off serves its old copies until it has caught up.
  void use(uint32_t at, uint32_t id) {
    if (is_out(health_[at])) return;
    if (health_[at] != Health::kWell) {
      cluster.run_ms(20);
      if (!node(at).objects.membership.is_admitted()) return;
      cluster.run_ms(100);
      health_[at] = Health::kWell;
    }
    if (below(3) == 0) return check_read(at, id, 100);
    objects_[id].is_free ? put_anew(at, id) : delete_and_go_on(at, id);
  }
  void put_anew(uint32_t at, uint32_t id) {
    if (!node(at).objects.membership.is_admitted()) return;
    serial_++;
    // A create waits for an open delete of its node.
    const op::Create create{whole_id(id), sizeof serial_, 0, WholeNode::kPutTimeoutMs};
    const auto [created, detail] = await(at, node(at).ask(create));
    ASSERT_EQ(created.outcome, Outcome::kOk)
        << "node " << at << ", object " << id << ": " << detail;
    node(at).fill(created.offset, std::as_bytes(std::span(&serial_, 1)));
    ASSERT_EQ(ask(at, op::Seal{{created.slot, created.generation}, WholeNode::kPutTimeoutMs}),
              Outcome::kOk);
    writers_[serial_] = at;
    Object& object = objects_[id];
    object = {object.deleted_up_to, false, serial_, at, false};
    if (options[at].disk == nullptr || below(4) == 0) return;
    object.is_spilled = ask(at, op::Spill{whole_id(id)}) == Outcome::kOk;
  }
  void delete_and_go_on(uint32_t at, uint32_t id) {
    Object& object = objects_[id];
    const uint32_t serial = serial_;
    const uint32_t tag = node(at).ask(op::Delete{whole_id(id)});
    object.live = 0;
    if (below(4) == 0) put_anew(at, id);
    if (await(at, tag).completion.outcome != Outcome::kOk) {
      object.live = 0;  // the old put may hide it
      return;
    }
    deletes++;
    object.deleted_up_to = serial;
    object.is_free = serial == serial_;
    const uint32_t other = 1 + below(kNodes);
    if (health_[other] != Health::kWell) return;
    if (below(4) == 0 && std::ranges::count_if(health_, is_out) < 2) return kill(other);
    if (!node(other).objects.membership.is_admitted()) return;
    object.is_free&& below(2) == 0 ? put_anew(other, id) : check_read(other, id, 10);
  }

  void check_read(uint32_t at, uint32_t id, int32_t timeout_ms) {
    const uint32_t serial = read(at, id, timeout_ms);
    if (serial == 0) return;
    reads++;
    EXPECT_GT(serial, objects_[id].deleted_up_to) << "node " << at << " read deleted object " << id;
  }
  void check_puts_are_held() {
    for (uint32_t id = 0; id < kIds; id++) {
      const Object& object = objects_[id];
      if (object.live == 0 || health_[object.holder] == Health::kDead) continue;
      WholeNode& holder = node(object.holder);
      const bool is_withheld =
          holder.storage && holder.storage->withheld().find(whole_id(id)) != nullptr;
      EXPECT_TRUE(holder.holds(whole_id(id)) || is_withheld) << "a newer put is gone: " << id;
    }
  }
  void heal_and_check() {
    for (uint32_t at = 1; at <= kNodes; at++) {
      if (is_out(health_[at])) heal(at);
    }
    cluster.run_ms(8000);
    for (uint32_t at = 1; at <= kNodes; at++) {
      EXPECT_EQ(node(at).objects.membership.tombstones(), 0U) << "node " << at;
      for (uint32_t id = 0; id < kIds; id++) {
        check_read(at, id, 50);
        if (objects_[id].live != 0) {
          EXPECT_EQ(read(at, id, 5000), objects_[id].live) << at << " " << id << " " << why;
        }
      }
    }
  }

  std::mt19937_64 random_;
  size_t directories_;
  std::array<Health, kNodes + 1> health_{};
  std::array<Object, kIds> objects_{};
  uint32_t serial_ = 0;
  std::map<uint32_t, uint32_t> writers_;  // by serial
};

void run_seeds(size_t directories) {
  constexpr int kRuns = 8;
  std::mt19937_64 seeds(test_seed());
  int deletes = 0;
  int reads = 0;
  for (int i = 0; i < kRuns && !::testing::Test::HasFailure(); i++) {
    SCOPED_TRACE("run " + std::to_string(i));
    RandomRun run(seeds(), directories);
    run.run(150);
    deletes += run.deletes;
    reads += run.reads;
  }
  EXPECT_GT(deletes, 10 * kRuns);
  EXPECT_GT(reads, 5 * kRuns);
}

TEST(RandomDeletes, are_final_and_hide_no_newer_put_with_one_directory) { run_seeds(1); }
TEST(RandomDeletes, are_final_and_hide_no_newer_put_with_two_directories) { run_seeds(2); }

}  // namespace
}  // namespace obj::sim::whole_deletes_test
