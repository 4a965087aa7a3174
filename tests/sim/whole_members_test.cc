// SPDX-License-Identifier: Apache-2.0
// Members come and go for ever, and no operator forgets them. Whole nodes run in one thread, under
// two directories on etcd. The times are simulated.
#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>

#include "base/log.hh"
#include "tests/base/fake_gauge.hh"
#include "tests/sim/gone_members.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_members_test {
namespace {

using directory::DecisionTable;
using session::Outcome;
using Numbers = std::initializer_list<uint32_t>;

constexpr uint32_t kNodes = 5;
constexpr uint32_t kLossMs = 2'000;
constexpr uint32_t kRetentionMs = 20'000;

// Node N has the kept object N in storage.
class Turnover : public testing::Test {
 protected:
  Turnover() {
    log::open(log::Level::kError, "/dev/null");
    cluster_.step_ns = 10'000'000;
  }

  void begin(uint32_t nodes = kNodes) {
    for (const size_t index : {0U, 1U}) cluster_.start_directory(index, options_);
    for (uint32_t number = 1; number <= nodes; number++) start({number});
    ASSERT_TRUE(cluster_.run_until([&] { return leads() && leader().is_settled(); }));
    for (uint32_t number = 1; number <= nodes; number++) {
      ASSERT_EQ(put(number, number, {.retention = Retention::kKeep, .is_durable = true}),
                Outcome::kOk);
    }
    cluster_.run_ms(100);
  }
  void start(Numbers numbers) {
    for (const uint32_t number : numbers) {
      cluster_.start_node(number,
                          {.disk = &disks_.at(number), .journal_disk = &journals_.at(number)});
    }
  }
  void stop(Numbers numbers) {
    for (const uint32_t number : numbers) node(number).begin_stop();
    for (const uint32_t number : numbers) cluster_.stop_node(number);
    cluster_.run_ms(100);
  }
  bool leads() { return cluster_.decisions().holder().has_value(); }
  void change_leader() {
    cluster_.start_directory(cluster_.decisions().holder().value(), options_);
    ASSERT_TRUE(cluster_.run_until([&] { return leads(); }));
  }

  WholeNode& node(uint32_t number) { return cluster_.node(number); }
  directory::DirectoryState& leader() {
    return cluster_.directory_state(cluster_.decisions().holder().value());
  }
  bool is_former(uint32_t number) { return leader().members().former().contains(number); }
  bool becomes_former(uint32_t number) {
    return cluster_.run_until([&] { return is_former(number); }, 2 * uint64_t{kRetentionMs});
  }
  size_t stored(DecisionTable table) {
    cluster_.run_ms(100);
    return cluster_.decisions().entries(table);
  }

  session::Completion await(uint32_t at, const Operation& operation) {
    const uint32_t tag = node(at).ask(operation);
    EXPECT_TRUE(cluster_.run_until([&] { return node(at).answer(tag) != nullptr; }));
    return node(at).clients.answers.at({1, tag}).completion;
  }
  Outcome ask(uint32_t at, const Operation& operation) { return await(at, operation).outcome; }
  Outcome put(uint32_t at, uint32_t id, const Attributes& attributes,
              const std::string& scope = {}) {
    const auto created =
        await(at, op::Create{whole_id(id), 8, 0, 500, AttributesRef(attributes), scope});
    if (created.outcome != Outcome::kOk) return created.outcome;
    return ask(at, op::Seal{{created.slot, created.generation}, 500});
  }
  bool reads(uint32_t at, uint32_t id, uint32_t ticket = 0) {
    const Outcome outcome = ask(
        at,
        op::Get{.id = whole_id(id), .timeout_ms = 500, .pin_cell = 0, .hints = {.holder = ticket}});
    node(at).release(0);
    return outcome == Outcome::kOk;
  }
  bool erases(uint32_t at, uint32_t id) {
    return ask(at, op::Delete{whole_id(id)}) == Outcome::kOk;
  }
  // A put of the object of node 5 would supersede it.
  void expect_no_decision(uint32_t at) {
    cluster_.run_ms(5 * uint64_t{kLossMs});
    EXPECT_EQ(put(at, 5, {}), Outcome::kUnavailable);
    EXPECT_FALSE(erases(at, 99));
  }

  std::array<FakeTierDisk, kNodes + 1> disks_;
  std::array<FakeJournalDisk, kNodes + 1> journals_;
  FakeGauge gauge_;
  MemoryLimit limit_{gauge_, uint64_t{32} << 20, 0};
  directory::DirectoryOptions options_{.rebuild_grace_ms = 1'000,
                                       .loss_timeout_ms = kLossMs,
                                       .tombstone_retention_s = kRetentionMs / 1000};
  WholeCluster cluster_{1, 2, true};
};

// ---- majorities ---------------------------------------------------------------------------------

TEST_F(Turnover, those_who_stay_outvote_goodbyes_after_the_loss_timeout) {
  begin();
  stop({3, 4, 5});
  EXPECT_FALSE(leader().members().hears_half());
  cluster_.run_ms(2 * uint64_t{kLossMs});
  EXPECT_TRUE(erases(1, 4));
  EXPECT_EQ(put(2, 20, {}), Outcome::kOk);

  start({4, 5});
  ASSERT_TRUE(cluster_.settle());
  EXPECT_FALSE(reads(4, 4));
  EXPECT_TRUE(reads(1, 5));
}

TEST_F(Turnover, the_next_leader_outvotes_the_goodbyes_that_the_last_one_heard) {
  begin();
  stop({2, 3, 4, 5});
  change_leader();
  cluster_.run_ms(3 * uint64_t{kLossMs});
  EXPECT_TRUE(erases(1, 99));
}

TEST_F(Turnover, a_pause_of_those_who_stay_only_delays_the_vote) {
  begin();
  stop({3, 4, 5});
  node(2).freeze(true);
  expect_no_decision(1);
  node(2).freeze(false);
  cluster_.run_ms(3 * uint64_t{kLossMs});
  EXPECT_TRUE(erases(1, 99));
}

TEST_F(Turnover, silent_members_are_not_outvoted) {
  begin();
  for (const uint32_t number : {3U, 4U, 5U}) cluster_.kill_node(number);
  expect_no_decision(1);
}

TEST_F(Turnover, a_cluster_that_has_stopped_as_a_whole_awaits_half_at_its_start) {
  begin();
  stop({1, 2, 3, 4, 5});
  start({1, 2});
  expect_no_decision(1);
  change_leader();
  expect_no_decision(2);
  start({3});
  cluster_.run_ms(3 * uint64_t{kLossMs});
  EXPECT_TRUE(erases(1, 99));
}

TEST_F(Turnover, it_does_so_if_no_leader_has_heard_the_last_goodbyes) {
  begin();
  stop({3, 4, 5});
  for (const size_t index : {0U, 1U}) cluster_.kill_directory(index);
  for (const uint32_t number : {1U, 2U}) cluster_.kill_node(number);
  for (const size_t index : {0U, 1U}) cluster_.start_directory(index, options_);
  start({1, 2});
  expect_no_decision(1);
}

TEST_F(Turnover, it_does_so_if_the_first_node_is_back_before_the_others_have_ended) {
  begin();
  for (const uint32_t number : {2U, 3U, 4U, 5U}) {
    ASSERT_EQ(put(number, 10 * number, {.retention = Retention::kKeep}), Outcome::kOk);
    node(number).disk_completions_max = 0;
    node(number).begin_stop();
  }
  stop({1});
  start({1});
  ASSERT_TRUE(cluster_.run_until([&] { return leader().members().is_present(1); }));
  ASSERT_EQ(leader().members().linked(), kNodes);
  for (const uint32_t number : {2U, 3U, 4U, 5U}) node(number).disk_completions_max = SIZE_MAX;
  stop({2, 3, 4, 5});
  expect_no_decision(1);
}

TEST_F(Turnover, a_lost_member_that_wakes_does_not_outvote_those_who_have_stopped_since) {
  begin();
  node(1).freeze(true);
  cluster_.run_ms(2 * uint64_t{kLossMs});
  stop({2, 3, 4, 5});
  node(1).freeze(false);
  expect_no_decision(1);
}

// ---- the retention ------------------------------------------------------------------------------

TEST_F(Turnover, the_retention_runs_on_under_new_leaders_although_nothing_is_owed) {
  begin(3);
  cluster_.kill_node(3);
  for (int leaders = 0; leaders < 4; leaders++) {
    cluster_.run_ms(kRetentionMs / 4);
    EXPECT_FALSE(is_former(3));
    change_leader();
  }
  cluster_.run_ms(kRetentionMs / 2);
  EXPECT_TRUE(is_former(3));
}

TEST_F(Turnover, the_retention_pauses_while_the_cluster_is_off_and_begins_anew_with_each_absence) {
  begin(3);
  for (int absences = 0; absences < 2; absences++) {
    stop({3});
    cluster_.run_ms(3 * kRetentionMs / 4);
    stop({1, 2});
    cluster_.run_ms(kRetentionMs);
    start({1, 2, 3});
    ASSERT_TRUE(cluster_.settle());
    EXPECT_EQ(node(3).objects.membership.review().withheld(), 0U);
  }
  EXPECT_TRUE(reads(1, 3));
}

// ---- former members -----------------------------------------------------------------------------

TEST_F(Turnover, a_hundred_former_members_leave_only_their_records) {
  begin(1);
  ASSERT_EQ(ask(1, op::OpenScope{"job"}), Outcome::kOk);
  come_and_go(cluster_, 100, 100);
  change_leader();
  cluster_.run_ms(3 * uint64_t{kLossMs});
  ASSERT_TRUE(erases(1, 99));
  ASSERT_EQ(ask(1, op::EndScope{scope_id_of("job")}), Outcome::kOk);
  EXPECT_EQ(stored(DecisionTable::kRemovals), 1U);
  EXPECT_EQ(stored(DecisionTable::kScopes), 1U);
  EXPECT_EQ(node(1).objects.losses.health().last().nodes_absent, 100U);

  ASSERT_TRUE(becomes_former(199));
  ASSERT_TRUE(erases(1, 98));
  cluster_.run_ms(1'000);
  EXPECT_EQ(leader().members().all().size(), 1U);
  EXPECT_EQ(stored(DecisionTable::kRemovals), 0U);
  EXPECT_EQ(stored(DecisionTable::kScopes), 0U);
  EXPECT_EQ(node(1).objects.losses.health().last().nodes_absent, 0U);

  cluster_.run_ms(120'000);
  for (const size_t index : {0U, 1U}) {
    EXPECT_FALSE(cluster_.directory_state(index).next_node(1)) << "directory " << index;
  }
}

TEST_F(Turnover, absent_members_do_not_slow_scopes_down) {
  begin(1);
  come_and_go(cluster_, 100, 100);
  cluster_.run_ms(2 * uint64_t{kLossMs});
  cluster_.step_ns = 100'000;
  const uint64_t began_ns = cluster_.now_ns();
  for (int job = 0; job < 10; job++) {
    ASSERT_EQ(ask(1, op::OpenScope{std::to_string(job)}), Outcome::kOk);
  }
  EXPECT_LT(cluster_.now_ns() - began_ns, to_ns(50));
}

TEST_F(Turnover, a_former_member_without_its_journal_serves_nothing_that_was_deleted) {
  begin();
  cluster_.kill_node(4);
  ASSERT_TRUE(becomes_former(4));
  cluster_.kill_node(5);
  cluster_.run_ms(kLossMs);
  ASSERT_EQ(ask(1, op::Forget{5}), Outcome::kOk);
  ASSERT_TRUE(erases(1, 4) && erases(1, 5));
  change_leader();
  journals_[4] = journals_[5] = {};
  start({4, 5});
  ASSERT_TRUE(cluster_.run_until(
      [&] { return leader().members().is_present(4) && leader().members().is_present(5); }));
  for (const uint32_t number : {4U, 5U}) {
    EXPECT_FALSE(reads(number, number)) << number;
    EXPECT_FALSE(reads(1, number)) << number;
  }
}

// The list of the absent holder still confirms the put.
TEST_F(Turnover, a_former_member_without_its_journal_hears_of_the_end_of_a_scope) {
  begin();
  ASSERT_EQ(ask(1, op::OpenScope{.name = "job", .is_lasting = true}), Outcome::kOk);
  const Attributes everywhere{.retention = Retention::kKeep,
                              .replicas = kNodes,
                              .scope = scope_id_of("job"),
                              .is_durable = true};
  ASSERT_EQ(put(4, 20, everywhere, "job"), Outcome::kOk);
  cluster_.kill_node(4);
  ASSERT_TRUE(becomes_former(4));
  cluster_.kill_node(5);
  cluster_.run_ms(kLossMs);
  ASSERT_EQ(ask(1, op::EndScope{everywhere.scope}), Outcome::kOk);
  journals_[4] = {};
  start({4});
  cluster_.run_ms(2 * uint64_t{kLossMs});
  EXPECT_FALSE(reads(4, 20));
}

TEST_F(Turnover, a_new_node_does_not_read_from_a_former_member_that_is_only_cut_off) {
  begin(3);
  const std::string name = "directory:" + std::to_string(cluster_.decisions().holder().value() + 1);
  cluster_.network.set_partition(address_of(3) + "/directory", name, true);
  ASSERT_TRUE(becomes_former(3));
  ASSERT_TRUE(erases(1, 3));
  start({4});
  cluster_.run_ms(1'000);
  ASSERT_TRUE(node(3).holds(whole_id(3)));
  EXPECT_TRUE(node(4).objects.directory.is_absent(3));
  EXPECT_FALSE(reads(4, 3, 3));
}

TEST_F(Turnover, an_operator_can_still_forget_a_member_that_was_written_off) {
  begin(3);
  cluster_.kill_node(3);
  ASSERT_TRUE(becomes_former(3));
  change_leader();
  EXPECT_EQ(ask(1, op::Forget{3}), Outcome::kOk);
  EXPECT_EQ(ask(1, op::Forget{3}), Outcome::kUnavailable);
}

TEST_F(Turnover, the_oldest_former_member_makes_room_and_its_journal_still_makes_it_doubt) {
  options_.members_max = 4;
  begin(4);
  for (const uint32_t number : {4U, 3U}) {
    cluster_.kill_node(number);
    ASSERT_TRUE(becomes_former(number));
  }
  ASSERT_TRUE(erases(1, 4));
  change_leader();
  start({5});
  ASSERT_TRUE(cluster_.run_until([&] { return leader().members().is_present(5); }));
  EXPECT_TRUE(is_former(3));
  EXPECT_FALSE(is_former(4));
  EXPECT_EQ(stored(DecisionTable::kMembers), 4U);
  start({4});
  ASSERT_TRUE(cluster_.run_until([&] { return leader().members().is_present(4); }));
  EXPECT_FALSE(reads(4, 4));
}

// ---- the leader's memory ------------------------------------------------------------------------

TEST_F(Turnover, a_full_leader_forgets_what_lost_members_held_and_writes_nobody_off) {
  options_.memory_limit = &limit_;
  begin(3);
  ASSERT_EQ(put(1, 10, {.retention = Retention::kCache}), Outcome::kOk);
  ASSERT_EQ(put(3, 30, {.retention = Retention::kKeep, .is_durable = true}), Outcome::kOk);
  stop({3});
  cluster_.run_ms(2 * uint64_t{kLossMs});
  ASSERT_EQ(leader().members().holding().size(), 1U);
  gauge_.can_trim = true;
  gauge_.live_bytes = [&] { return leader().members().holding().size() * limit_.limit_bytes(); };
  cluster_.run_ms(2'000);
  EXPECT_TRUE(leader().members().holding().empty());
  EXPECT_TRUE(node(1).holds(whole_id(10)));

  gauge_.live_bytes = [] { return 0; };
  ASSERT_TRUE(erases(1, 3));
  change_leader();
  start({3});
  ASSERT_TRUE(cluster_.run_until([&] { return leader().members().is_present(3); }));
  EXPECT_FALSE(reads(3, 3));
  EXPECT_TRUE(reads(1, 30));
}

TEST_F(Turnover, the_leader_searches_the_lists_of_few_lost_members) {
  begin(1);
  come_and_go(cluster_, 100, 60);
  cluster_.run_ms(2 * uint64_t{kLossMs});
  EXPECT_EQ(leader().members().holding().size(), 60U);
  come_and_go(cluster_, 200, 10);
  cluster_.run_ms(2 * uint64_t{kLossMs});
  EXPECT_LE(leader().members().holding().size(), 10U);
}

TEST_F(Turnover, stored_removals_take_a_quarter_of_the_memory_at_most) {
  constexpr uint32_t kFitting = (8 << 20) / 400;
  options_.memory_limit = &limit_;
  options_.tombstone_retention_s = 3600;
  begin(3);
  cluster_.kill_node(3);
  change_leader();
  ASSERT_TRUE(cluster_.run_until([&] { return leader().is_settled(); }));
  uint32_t id = 100;
  const auto erase_more = [&](uint32_t count) {
    while (--count > 0) node(1).ask(op::Delete{whole_id(id++)});
    return erases(1, id++);
  };
  for (int part = 0; part < 20; part++) ASSERT_TRUE(erase_more(kFitting / 20));
  EXPECT_EQ(stored(DecisionTable::kRemovals), id - 100);
  ASSERT_TRUE(erase_more(100));
  EXPECT_EQ(stored(DecisionTable::kRemovals), 0U);
  EXPECT_TRUE(is_former(3));
}

}  // namespace
}  // namespace obj::sim::whole_members_test
