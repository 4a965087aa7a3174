// SPDX-License-Identifier: Apache-2.0
// A node that returns serves nothing that may have been deleted, and drops nothing that is kept.
// Node 2 goes away, and node 1 runs on.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "base/log.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_returns_test {
namespace {

using session::Outcome;
using testing::HasSubstr;

const Attributes kKept{.retention = Retention::kKeep};

// The content of each put is a serial number.
class Returns : public ::testing::Test {
 protected:
  Returns() {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = 2'000'000;
    disk.has_lazy_removals = true;
    options.journal_disk = &journal;
    cluster.start_node(1);
  }
  void TearDown() override {
    if (cluster.has(2)) node(2).store.check_invariants();
  }

  WholeNode& node(uint32_t number) { return cluster.node(number); }
  ReturnReview& review() { return node(2).objects.membership.review(); }
  void start() {
    cluster.start_node(2, options);
    ASSERT_TRUE(cluster.settle());
    cluster.run_ms(100);
  }
  void start_with_storage() {
    options.disk = &disk;
    start();
  }

  FakeClients::Answer ask(uint32_t at, const Operation& operation) {
    const uint32_t tag = node(at).ask(operation);
    EXPECT_TRUE(cluster.run_until([&] { return node(at).answer(tag) != nullptr; }));
    FakeClients::Answer answer{};
    if (node(at).answer(tag) != nullptr) answer = *node(at).answer(tag);
    why = answer.detail;
    return answer;
  }
  Outcome outcome(uint32_t at, const Operation& operation) {
    return ask(at, operation).completion.outcome;
  }
  void put(uint32_t at, uint32_t id, uint32_t serial, const Attributes& attributes = kKept) {
    ASSERT_TRUE(node(at).put(whole_id(id), std::as_bytes(std::span(&serial, 1)), attributes));
  }
  void put_and_spill(uint32_t id, uint32_t serial) {
    put(2, id, serial);
    ASSERT_EQ(outcome(2, op::Spill{whole_id(id)}), Outcome::kOk);
  }
  // 0: the get failed.
  uint32_t read(uint32_t at, uint32_t id, int32_t timeout_ms = 300) {
    const auto answer = ask(at, op::Get{whole_id(id), timeout_ms, 0});
    if (answer.completion.outcome != Outcome::kOk) return 0;
    uint32_t serial = 0;
    std::memcpy(&serial, node(at).bytes(answer).data(), sizeof serial);
    node(at).release(0);
    return serial;
  }

  void forget() {
    cluster.run_ms(3000);
    ASSERT_EQ(outcome(1, op::Forget{2}), Outcome::kOk) << why;
  }
  void cut_off_and_forget() {
    cluster.run_ms(100);
    node(2).cut_off(true);
    forget();
  }
  void rejoin() {
    node(2).cut_off(false);
    ASSERT_TRUE(cluster.run_until([&] { return node(2).objects.membership.is_admitted(); }));
    cluster.run_ms(100);
  }
  void kill_and_forget() {
    cluster.run_ms(100);
    cluster.kill_node(2);
    forget();
  }
  void set_policy(UnconfirmedPolicy policy) {
    review().set_policy(policy);
    cluster.run_ms(100);
  }
  size_t doubts() const { return journal[static_cast<size_t>(JournalTable::kNode)].size(); }

  FakeTierDisk disk;
  FakeJournalDisk journal;
  WholeNodeOptions options;
  std::string why;
  WholeCluster cluster;
};

TEST_F(Returns, a_forgotten_node_withholds_in_memory_what_no_member_confirms) {
  start();
  for (const uint32_t id : {1U, 2U, 3U}) put(2, id, 11 * id);
  ASSERT_EQ(read(1, 3), 33U);
  const Placement before = node(2).store.look_up(whole_id(2))->placement;
  cut_off_and_forget();
  rejoin();
  EXPECT_EQ(review().withheld(), 2U);
  EXPECT_EQ(read(2, 3), 33U);
  EXPECT_EQ(read(1, 1), 0U);
  EXPECT_EQ(outcome(2, op::Stat{whole_id(1)}), Outcome::kNotFound);
  EXPECT_EQ(read(2, 1), 0U);
  EXPECT_THAT(why, HasSubstr("unconfirmed_objects"));

  ASSERT_EQ(outcome(1, op::Delete{whole_id(1)}), Outcome::kOk);
  EXPECT_EQ(review().withheld(), 1U) << "a delete on another node reaches what is withheld";
  const uint32_t waiting = node(2).ask(op::Get{whole_id(2), 60'000, 1});
  set_policy(UnconfirmedPolicy::kServe);
  ASSERT_NE(node(2).answer(waiting), nullptr);
  EXPECT_EQ(node(2).answer(waiting)->completion.outcome, Outcome::kOk);
  EXPECT_EQ(read(1, 2), 22U);
  EXPECT_EQ(node(2).store.look_up(whole_id(2))->placement.version, before.version);
  EXPECT_EQ(read(2, 1), 0U);
}

TEST_F(Returns, withheld_objects_are_named_when_memory_runs_out_and_can_be_dropped) {
  start();
  ASSERT_TRUE(node(2).put(whole_id(1), whole_content(1, 48 * 1024), kKept));
  cut_off_and_forget();
  rejoin();
  const op::Create create{
      .id = whole_id(2), .data_bytes = 32 * 1024, .metadata_bytes = 0, .timeout_ms = 100};
  EXPECT_EQ(outcome(2, create), Outcome::kOutOfMemory);
  EXPECT_THAT(why, HasSubstr("1 withheld objects"));
  set_policy(UnconfirmedPolicy::kDrop);
  EXPECT_EQ(review().dropped(), 1U);
  EXPECT_EQ(outcome(2, create), Outcome::kOk);
}

TEST_F(Returns, a_put_over_a_withheld_object_fails_and_a_replace_succeeds) {
  start();
  put(2, 1, 11);
  cut_off_and_forget();
  rejoin();
  EXPECT_EQ(outcome(2, op::Create{whole_id(1), 4, 0, 0}), Outcome::kUnavailable);
  put(2, 1, 12, {.is_replacing = true});
  EXPECT_EQ(read(1, 1), 12U);
  set_policy(UnconfirmedPolicy::kServe);
  EXPECT_EQ(review().withheld(), 0U);
  EXPECT_EQ(read(2, 1), 12U);
}

TEST_F(Returns, a_pulled_copy_of_another_put_does_not_replace_a_withheld_object) {
  start_with_storage();
  put_and_spill(1, 11);
  kill_and_forget();
  put(1, 1, 12);
  start();
  ASSERT_EQ(read(2, 1), 12U);
  EXPECT_EQ(review().withheld(), 1U);
  set_policy(UnconfirmedPolicy::kServe);
  EXPECT_EQ(read(2, 1), 12U) << "the name has one value";
  EXPECT_EQ(disk.records.size(), 1U);
}

TEST_F(Returns, storage_takes_what_memory_withholds_and_the_doubt_outlasts_restarts) {
  start_with_storage();
  put(2, 1, 11);
  put_and_spill(2, 22);
  cut_off_and_forget();
  rejoin();
  EXPECT_EQ(node(2).store.ledger().free_bytes, options.arena_bytes);
  put_and_spill(3, 33);
  start();
  start();
  EXPECT_EQ(review().withheld(), 2U);
  EXPECT_EQ(read(1, 3), 33U);
  set_policy(UnconfirmedPolicy::kServe);
  start();
  EXPECT_EQ(read(1, 1) + read(1, 2), 33U) << "the operator has accepted them for good";
  EXPECT_EQ(doubts(), 0U);
}

TEST_F(Returns, a_clean_stop_writes_what_storage_had_refused) {
  start_with_storage();
  put(2, 1, 11);
  node(2).tier->write_error = Error{ErrorCode::kSystem, EIO, "write"};
  cut_off_and_forget();
  rejoin();
  ASSERT_EQ(node(2).storage->spiller().count_unsafe(), 1U);
  node(2).tier->write_error.reset();
  EXPECT_EQ(node(2).storage->spiller().request_all(), 1U);
  node(2).tier->complete(SIZE_MAX);
  start();
  EXPECT_EQ(review().withheld(), 1U);
}

TEST_F(Returns, a_delete_during_the_write_of_a_withheld_object_leaves_no_record) {
  start_with_storage();
  put(2, 1, 11);
  node(2).disk_completions_max = 0;
  cut_off_and_forget();
  rejoin();
  ASSERT_EQ(node(2).storage->spiller().writes_in_flight(), 1U);
  node(2).ask(op::Delete{whole_id(1)});
  cluster.run_ms(100);
  EXPECT_LT(node(2).store.ledger().free_bytes, options.arena_bytes) << "the disk still reads it";
  node(2).disk_completions_max = SIZE_MAX;
  cluster.run_ms(3000);
  EXPECT_EQ(review().withheld(), 0U);
  EXPECT_TRUE(disk.records.empty());
}

TEST_F(Returns, a_dropped_record_does_not_return_after_a_crash) {
  start_with_storage();
  put_and_spill(1, 11);
  kill_and_forget();
  start();
  node(2).tier->refuses_removals = true;
  set_policy(UnconfirmedPolicy::kDrop);
  ASSERT_EQ(review().withheld(), 0U);
  start();
  EXPECT_EQ(review().withheld(), 1U);
  set_policy(UnconfirmedPolicy::kDrop);
  cluster.run_ms(11'000);
  EXPECT_TRUE(disk.records.empty());
  EXPECT_EQ(doubts(), 0U);
}

TEST_F(Returns, the_doubt_covers_no_put_since_the_start_and_no_older_put_that_arrives_later) {
  start_with_storage();
  put(1, 3, 33);
  put_and_spill(1, 11);
  kill_and_forget();
  cluster.start_node(2, options);
  put_and_spill(2, 22);
  rejoin();
  EXPECT_EQ(read(1, 2), 22U);
  node(1).ask(op::Drain{session::DrainAction::kStart, 0});
  ASSERT_EQ(outcome(1, op::Drain{session::DrainAction::kWait, -1}), Outcome::kOk) << why;
  ASSERT_EQ(outcome(2, op::Spill{whole_id(3)}), Outcome::kOk);
  node(1).objects.membership.say_goodbye(true);
  cluster.run_ms(100);
  cluster.kill_node(1);
  cluster.kill_node(2);
  cluster.start_directory();  // so that it does not know what node 2 held
  cluster.start_node(2, options);
  rejoin();
  EXPECT_EQ(read(2, 3), 33U);
  EXPECT_EQ(review().withheld(), 1U);
}

TEST_F(Returns, the_doubt_covers_storage_that_is_away) {
  start_with_storage();
  put_and_spill(1, 11);
  kill_and_forget();
  disk.is_away = true;
  start();
  start();
  node(2).tier->come_back();
  EXPECT_EQ(read(2, 1), 0U);
  EXPECT_EQ(review().withheld(), 1U);
}

TEST_F(Returns, a_node_is_admitted_only_when_its_doubt_is_durable) {
  start_with_storage();
  put_and_spill(1, 11);
  kill_and_forget();
  cluster.start_node(2, options).journal.is_stalled = true;
  cluster.run_ms(500);
  ASSERT_TRUE(review().has_heard());
  EXPECT_FALSE(node(2).objects.membership.is_admitted());
  start();
  EXPECT_EQ(review().withheld(), 1U);
}

TEST_F(Returns, an_object_is_released_when_a_member_with_the_same_put_returns) {
  start_with_storage();
  cluster.start_node(3);
  put_and_spill(1, 11);
  ASSERT_EQ(read(3, 1, 5000), 11U);
  ASSERT_TRUE(node(3).store.promote(node(3).store.look_up(whole_id(1))->placement.ref));
  cluster.run_ms(100);
  cluster.kill_node(2);
  node(3).cut_off(true);
  cluster.run_ms(3000);
  cluster.start_directory();  // it no longer knows what node 3 holds
  forget();
  cluster.start_node(2, options);
  rejoin();
  ASSERT_EQ(review().withheld(), 1U);
  node(3).cut_off(false);
  EXPECT_TRUE(cluster.run_until([&] { return review().withheld() == 0; }, 20'000));
  EXPECT_TRUE(node(2).holds(whole_id(1)));
}

TEST_F(Returns, pulled_copies_stay_only_if_they_are_confirmed) {
  start();
  put(1, 1, 11);
  put(1, 2, 22);
  put(2, 3, 33);
  ASSERT_EQ(read(2, 1) + read(2, 2), 33U);
  cut_off_and_forget();
  ASSERT_EQ(outcome(1, op::Delete{whole_id(1)}), Outcome::kOk);
  cluster.run_ms(10'000);
  rejoin();
  EXPECT_FALSE(node(2).holds(whole_id(1)));
  EXPECT_TRUE(node(2).holds(whole_id(2)));
  EXPECT_EQ(review().withheld(), 1U);

  set_policy(UnconfirmedPolicy::kServe);
  set_policy(UnconfirmedPolicy::kWithhold);
  cluster.kill_directory();
  review().on_heard(directory::Doubt::kPulledCopies);
  cluster.run_ms(6000);
  EXPECT_FALSE(node(2).holds(whole_id(2))) << "no answer confirms nothing";
  EXPECT_EQ(read(2, 3), 33U);
}

TEST_F(Returns, without_a_leader_a_restarted_node_withholds_its_records) {
  start_with_storage();
  put_and_spill(1, 11);
  cluster.kill_directory();
  options.unconfirmed = UnconfirmedPolicy::kDrop;
  cluster.start_node(2, options);
  EXPECT_EQ(read(2, 1, 20'000), 0U);
  EXPECT_TRUE(review().is_waiting());
  cluster.start_directory();
  EXPECT_EQ(read(2, 1, 20'000), 11U);
}

TEST_F(Returns, only_a_dead_member_can_be_forgotten) {
  start();
  EXPECT_EQ(outcome(1, op::Forget{2}), Outcome::kUnavailable);
  EXPECT_THAT(why, HasSubstr("is alive"));
  kill_and_forget();
  EXPECT_EQ(outcome(1, op::Forget{2}), Outcome::kUnavailable);
  EXPECT_THAT(why, HasSubstr("is no member"));
}

}  // namespace
}  // namespace obj::sim::whole_returns_test
