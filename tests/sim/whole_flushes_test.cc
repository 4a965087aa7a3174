// SPDX-License-Identifier: Apache-2.0
// A flush asks only the nodes that can have an unreported put or copy, and still finds each one.
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <set>

#include "base/log.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_flushes_test {
namespace {

using session::Outcome;
using Nodes = std::set<uint32_t>;

constexpr uint32_t kNodes = 5;
constexpr uint32_t kBytes = 64;
constexpr uint64_t kMs = 1'000'000;

class Flushes : public ::testing::Test {
 protected:
  Flushes() {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = kMs;
    options.at(2).disk = &disk;
    disk.has_lazy_removals = true;
  }

  void start() {
    for (uint32_t number = 1; number <= kNodes; number++)
      cluster.start_node(number, options.at(number));
    ASSERT_TRUE(cluster.settle());
  }
  void close_all() {
    cluster.run_ms(1'100);
    erase_unknown();
  }
  void start_closed() {
    start();
    close_all();
    for (uint32_t number = 1; number <= kNodes; number++) ASSERT_TRUE(is_closed(number));
  }

  WholeNode& node(uint32_t number) { return cluster.node(number); }
  bool is_closed(uint32_t number) { return node(number).objects.membership.is_closed(); }
  Outcome await(uint32_t at, uint32_t tag) {
    const auto is_answered = [&] { return node(at).answer(tag) != nullptr; };
    EXPECT_TRUE(cluster.run_until(is_answered, 20'000));
    return is_answered() ? node(at).answer(tag)->completion.outcome : Outcome::kTimeout;
  }
  Outcome ask(uint32_t at, const Operation& operation) {
    return await(at, node(at).ask(operation));
  }
  // Returns the tag of the seal. No step follows it.
  uint32_t begin_put(uint32_t at, uint32_t id, const Attributes& attributes = {},
                     session::PutTerms terms = {}) {
    const uint32_t tag =
        node(at).ask(op::Create{whole_id(id), kBytes, 0, 0, AttributesRef(attributes)});
    EXPECT_EQ(await(at, tag), Outcome::kOk);
    const session::Completion created = node(at).answer(tag)->completion;
    return node(at).ask(op::Seal{{created.slot, created.generation}, 0, terms});
  }
  Outcome put(uint32_t at, uint32_t id, const Attributes& attributes = {},
              session::PutTerms terms = {}) {
    return await(at, begin_put(at, id, attributes, terms));
  }
  void get(uint32_t at, uint32_t id, uint32_t ticket = 0) {
    ASSERT_EQ(ask(at, op::Get{.id = whole_id(id),
                              .timeout_ms = 1'000,
                              .pin_cell = 0,
                              .hints = {.holder = ticket}}),
              Outcome::kOk);
    node(at).release(0);
  }
  void evict(uint32_t at, uint32_t id) {
    node(at).store.withdraw(whole_id(id));
    node(at).objects.deletes.on_evicted(whole_id(id));
  }

  // The members that flushes ask until the call has returned.
  Nodes asked_for(uint32_t at, const Operation& operation) {
    Nodes asked;
    cluster.after_step = [&] {
      const Nodes& awaited = cluster.flush_rounds()->awaited();
      asked.insert(awaited.begin(), awaited.end());
    };
    EXPECT_EQ(ask(at, operation), Outcome::kOk);
    cluster.after_step = nullptr;
    return asked;
  }
  Nodes erase_unknown() { return asked_for(1, op::Delete{whole_id(1'000)}); }

  FakeTierDisk disk;
  std::array<WholeNodeOptions, kNodes + 1> options;
  WholeCluster cluster;
};

TEST_F(Flushes, ask_a_new_node_until_it_has_been_open_for_a_second) {
  start();
  EXPECT_EQ(erase_unknown().size(), kNodes);
  EXPECT_EQ(erase_unknown().size(), kNodes);
  cluster.run_ms(1'000);
  EXPECT_EQ(erase_unknown().size(), kNodes);
  EXPECT_EQ(erase_unknown(), Nodes{});
}

TEST_F(Flushes, do_not_wait_for_a_closed_node_that_is_paused) {
  start_closed();
  node(3).freeze(true);
  const uint64_t began_ns = cluster.now_ns();
  erase_unknown();
  EXPECT_EQ(put(1, 1, {.is_replacing = true}), Outcome::kOk);
  EXPECT_LT(cluster.now_ns() - began_ns, 100 * kMs);
}

// It begins by a timer, in the pause after a large round, so no message causes a further step.
TEST_F(Flushes, that_ask_nobody_wake_the_leader) {
  for (uint32_t number = 1; number <= 40; number++) cluster.start_node(number);
  ASSERT_TRUE(cluster.settle());
  cluster.run_ms(1'100);
  cluster.step_ns = 10'000;
  erase_unknown();
  node(1).ask(op::Delete{whole_id(1)});
  const directory::FlushRounds& rounds = *cluster.flush_rounds();
  uint64_t round = 1;
  while (rounds.has_passed(round)) round++;
  ASSERT_TRUE(cluster.run_until([&] { return rounds.has_passed(round); }, 100));
  EXPECT_LE(cluster.next_directory_step_ns(), cluster.now_ns());
}

TEST_F(Flushes, ask_a_node_again_after_its_plain_put) {
  start_closed();
  const uint32_t first = begin_put(3, 1);
  EXPECT_EQ(node(3).answer(first), nullptr);
  ASSERT_EQ(await(3, first), Outcome::kOk);
  // Its report stays on the node.
  const uint32_t second = begin_put(3, 2);
  ASSERT_NE(node(3).answer(second), nullptr);
  node(3).freeze(true);
  const uint32_t tag = node(1).ask(op::Delete{whole_id(2)});
  cluster.run_ms(300);
  node(3).freeze(false);
  ASSERT_EQ(await(1, tag), Outcome::kOk);
  EXPECT_FALSE(node(3).holds(whole_id(2)));
  EXPECT_EQ(erase_unknown(), Nodes{3});
  close_all();
  EXPECT_EQ(erase_unknown(), Nodes{});
}

TEST_F(Flushes, ask_a_node_again_after_its_durable_put) {
  start_closed();
  ASSERT_EQ(put(2, 1, {.retention = Retention::kKeep, .is_durable = true}), Outcome::kOk);
  EXPECT_EQ(erase_unknown(), Nodes{2});
}

TEST_F(Flushes, leave_out_a_node_whose_puts_await_the_leader) {
  start_closed();
  ASSERT_EQ(put(3, 1, {}, {0, session::PutTerms::kVisible}), Outcome::kOk);
  ASSERT_EQ(put(3, 2, {.is_exclusive = true}), Outcome::kOk);
  ASSERT_EQ(put(3, 3, {.is_replacing = true}), Outcome::kOk);
  ASSERT_EQ(put(3, 4, {.retention = Retention::kKeep, .replicas = 2}), Outcome::kOk);
  EXPECT_EQ(erase_unknown(), Nodes{});
}

// The Open overtakes the answer to the Flush, which waits for storage.
TEST_F(Flushes, ask_a_node_that_has_opened_before_it_answered_the_last_one) {
  start();
  ASSERT_EQ(put(2, 1, {.retention = Retention::kKeep, .is_durable = true}), Outcome::kOk);
  cluster.run_ms(1'100);
  node(2).disk_completions_max = 0;
  node(2).storage->drop_record(whole_id(1));
  const uint32_t tag = node(1).ask(op::Delete{whole_id(1'000)});
  ASSERT_TRUE(cluster.run_until([&] { return is_closed(2); }, 100));
  ASSERT_EQ(put(2, 2), Outcome::kOk);
  ASSERT_EQ(cluster.flush_rounds()->awaited(), Nodes{2});
  node(2).disk_completions_max = SIZE_MAX;
  ASSERT_EQ(await(1, tag), Outcome::kOk);
  EXPECT_EQ(erase_unknown(), Nodes{2});
}

TEST_F(Flushes, ask_the_subscribers_of_the_id) {
  start_closed();
  node(4).ask(op::Get{whole_id(1), 10'000, 0});
  cluster.run_ms(50);
  EXPECT_EQ(asked_for(1, op::Delete{whole_id(1)}), Nodes{4});
  EXPECT_EQ(erase_unknown(), Nodes{});
}

TEST_F(Flushes, ask_only_the_holder_and_the_readers_of_an_evicted_copy) {
  start();
  for (const uint32_t id : {1U, 2U}) ASSERT_EQ(put(3, id), Outcome::kOk);
  close_all();
  get(4, 1, 3);
  evict(3, 1);
  get(5, 2, 3);
  evict(3, 2);
  cluster.run_ms(20);
  EXPECT_EQ(erase_unknown(), (Nodes{3, 4, 5}));
  EXPECT_EQ(erase_unknown(), Nodes{});
}

// The holder's second eviction sends no message of its own, and may follow the reader's answer.
TEST_F(Flushes, ask_a_reader_once_more_after_a_further_eviction) {
  start();
  for (const uint32_t id : {1U, 2U, 3U}) ASSERT_EQ(put(3, id), Outcome::kOk);
  close_all();
  for (const uint32_t id : {1U, 2U}) {
    get(4, id, 3);
    evict(3, id);
  }
  cluster.run_ms(20);
  EXPECT_EQ(asked_for(1, op::Delete{whole_id(3)}), (Nodes{3, 4}));
  EXPECT_EQ(erase_unknown(), Nodes{4});
  EXPECT_EQ(erase_unknown(), Nodes{});
}

TEST_F(Flushes, ask_the_holder_and_the_readers_of_a_dropped_record) {
  start();
  for (const uint32_t id : {1U, 2U})
    ASSERT_EQ(put(2, id, {.retention = Retention::kKeep, .is_durable = true}), Outcome::kOk);
  close_all();
  node(2).storage->drop_record(whole_id(1));
  cluster.run_ms(20);
  EXPECT_EQ(erase_unknown(), Nodes{2});
  get(4, 2, 2);
  node(2).storage->drop_record(whole_id(2));
  cluster.run_ms(20);
  EXPECT_EQ(erase_unknown(), (Nodes{2, 4}));
}

TEST_F(Flushes, ask_all_when_a_member_falls_absent) {
  start_closed();
  node(3).freeze(true);
  cluster.kill_node(5);
  cluster.run_ms(100);
  EXPECT_EQ(cluster.flush_rounds()->awaited(), Nodes{3});
}

TEST_F(Flushes, ask_all_when_the_clock_jumps) {
  start_closed();
  node(3).freeze(true);
  options.at(5).clock_skew_ns = 3'600'000'000'000;
  cluster.start_node(kNodes + 1, options.at(5));
  cluster.run_ms(100);
  EXPECT_EQ(cluster.flush_rounds()->awaited(), Nodes{3});
}

TEST_F(Flushes, hold_up_a_grant_until_all_have_the_jump_of_the_clock) {
  start_closed();
  for (const uint32_t fast : {kNodes + 1, kNodes + 2}) {
    node(3).freeze(true);
    cluster.start_node(fast, {.clock_skew_ns = fast * 3'600'000'000'000});
    cluster.run_ms(100);
    Attributes granted;
    granted.retention = Retention::kKeep;
    (fast == kNodes + 1 ? granted.is_exclusive : granted.is_replacing) = true;
    // The replace is of a known put, so it needs no flush of its own.
    const uint32_t tag = begin_put(fast, 1, granted);
    cluster.run_ms(200);
    EXPECT_FALSE(node(fast).store.find_sealed(whole_id(1)));
    node(3).freeze(false);
    EXPECT_EQ(await(fast, tag), Outcome::kOk);
    cluster.run_ms(200);
  }
}

class Opening : public Flushes {
 protected:
  // Node 3 has sealed a put, whose Open the leader has not seen.
  uint32_t put_beside_frozen_leader() {
    start_closed();
    cluster.freeze_directory(true);
    const uint32_t tag = begin_put(3, 1);
    cluster.run_ms(200);
    EXPECT_EQ(node(3).answer(tag), nullptr);
    return tag;
  }
};

TEST_F(Opening, ends_with_the_leaders_connection) {
  const uint32_t tag = put_beside_frozen_leader();
  cluster.kill_directory();
  const uint64_t began_ns = cluster.now_ns();
  EXPECT_EQ(await(3, tag), Outcome::kOk);
  EXPECT_LT(cluster.now_ns() - began_ns, 1'000 * kMs);
  EXPECT_NE(node(3).answer(begin_put(3, 2)), nullptr);
}

TEST_F(Opening, is_not_needed_after_a_new_join) {
  start_closed();
  cluster.start_directory();
  cluster.run_ms(50);
  ASSERT_TRUE(cluster.settle());
  EXPECT_NE(node(3).answer(begin_put(3, 1)), nullptr);
}

// The leader lives, and drops the Open because it takes the node for one that has said goodbye.
TEST_F(Opening, gives_up_a_leader_that_does_not_answer) {
  start_closed();
  const directory::membership::ToLeader goodbye = directory::membership::Goodbye{};
  node(3).objects.directory.send_to_leader(directory::Topic::kMembers,
                                           encode_message(goodbye).bytes());
  const uint32_t tag = begin_put(3, 1);
  cluster.run_ms(4'900);
  EXPECT_EQ(node(3).answer(tag), nullptr);
  EXPECT_EQ(await(3, tag), Outcome::kOk);
  ASSERT_TRUE(cluster.settle());
  EXPECT_TRUE(cluster.directory_state().members().is_present(3));
}

TEST_F(Opening, outlasts_a_cancel) {
  const uint32_t tag = put_beside_frozen_leader();
  node(3).ask(op::Cancel{tag});
  cluster.run_ms(200);
  EXPECT_EQ(node(3).answer(tag), nullptr);
  cluster.freeze_directory(false);
  EXPECT_EQ(await(3, tag), Outcome::kOk);
  EXPECT_TRUE(node(3).holds(whole_id(1)));
}

TEST_F(Opening, ends_before_a_stop_ends_the_clients_connections) {
  const uint32_t tag = put_beside_frozen_leader();
  node(3).begin_stop(0);
  ASSERT_TRUE(cluster.run_until([&] { return node(3).has_ended_connections(); }));
  ASSERT_NE(node(3).answer(tag), nullptr);
  EXPECT_EQ(node(3).answer(tag)->completion.outcome, Outcome::kOk);
}

}  // namespace
}  // namespace obj::sim::whole_flushes_test
