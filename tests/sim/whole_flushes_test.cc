// SPDX-License-Identifier: Apache-2.0
// A flush asks only the nodes that can have an unreported copy, and still finds each one.
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/log.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_flushes_test {
namespace {

using session::Outcome;
using Nodes = std::set<uint32_t>;

constexpr uint32_t kNodes = 5;
constexpr uint32_t kBytes = 64;
constexpr uint64_t kMs = 1'000'000;

bool answers_flush(std::span<const std::byte> bytes) {
  namespace membership = directory::membership;
  for (const directory::wire::Message& message : messages_in(bytes)) {
    const auto* const topic = std::get_if<directory::wire::TopicMessage>(&message);
    if (topic == nullptr || topic->topic != directory::Topic::kMembers) continue;
    const std::vector batch = decode_batch<membership::ToLeader>(topic->body).value();
    for (const membership::ToLeader& each : batch) {
      if (std::holds_alternative<membership::Flushed>(each)) return true;
    }
  }
  return false;
}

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
  // The first flush asks the nodes that have just joined.
  void start_flushed() {
    start();
    flush();
  }
  void flush() {
    cluster.run_ms(100);
    erase_unknown();
  }

  WholeNode& node(uint32_t number) { return cluster.node(number); }
  Outcome await(uint32_t at, uint32_t tag) {
    const auto is_answered = [&] { return node(at).answer(tag) != nullptr; };
    EXPECT_TRUE(cluster.run_until(is_answered, 20'000));
    return is_answered() ? node(at).answer(tag)->completion.outcome : Outcome::kTimeout;
  }
  Outcome ask(uint32_t at, const Operation& operation) {
    return await(at, node(at).ask(operation));
  }
  Outcome put(uint32_t at, uint32_t id, const Attributes& attributes = {}) {
    return await(at, node(at).begin_put(whole_id(id), whole_content(id, kBytes), attributes));
  }

  // The members that answer a flush during the action.
  Nodes asked_during(const std::function<void()>& action) {
    Nodes asked;
    cluster.network.on_send = [&](const std::string& from, std::span<const std::byte> bytes) {
      for (uint32_t number = 1; number <= kNodes; number++) {
        if (from == address_of(number) + "/directory" && answers_flush(bytes)) asked.insert(number);
      }
    };
    action();
    cluster.network.on_send = nullptr;
    return asked;
  }
  Nodes asked_for(uint32_t at, const Operation& operation) {
    return asked_during([&] { EXPECT_EQ(ask(at, operation), Outcome::kOk); });
  }
  Nodes erase_unknown() { return asked_for(1, op::Delete{whole_id(1'000)}); }

  FakeTierDisk disk;
  std::array<WholeNodeOptions, kNodes + 1> options;
  WholeCluster cluster;
};

TEST_F(Flushes, do_not_wait_for_a_node_that_is_paused) {
  start_flushed();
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
  for (uint32_t number = 1; number <= 40; number++)
    node(number).ask(op::Get{whole_id(1'000), -1, 0});
  cluster.run_ms(1'100);
  cluster.step_ns = 10'000;
  erase_unknown();
  node(1).ask(op::Delete{whole_id(1)});
  uint64_t round = 1;
  while (cluster.is_flushed(round)) round++;
  ASSERT_TRUE(cluster.run_until([&] { return cluster.is_flushed(round); }, 100));
  EXPECT_LE(cluster.next_directory_step_ns(), cluster.now_ns());
}

TEST_F(Flushes, leave_out_a_node_that_has_made_puts) {
  start_flushed();
  ASSERT_EQ(put(2, 1), Outcome::kOk);
  ASSERT_EQ(put(2, 2, {.is_durable = true}), Outcome::kOk);
  ASSERT_EQ(put(2, 3, {.is_replacing = true}), Outcome::kOk);
  ASSERT_EQ(put(2, 4, {.replicas = 2}), Outcome::kOk);
  EXPECT_EQ(erase_unknown(), Nodes{});
}

TEST_F(Flushes, ask_the_subscribers_of_the_id) {
  start_flushed();
  node(4).ask(op::Get{whole_id(1), 10'000, 0});
  cluster.run_ms(50);
  EXPECT_EQ(asked_for(1, op::Delete{whole_id(1)}), Nodes{4});
  EXPECT_EQ(erase_unknown(), Nodes{});
}

TEST_F(Flushes, ask_the_holder_of_a_dropped_record) {
  start();
  ASSERT_EQ(put(2, 1, {.retention = Retention::kKeep, .is_durable = true}), Outcome::kOk);
  flush();
  node(2).storage->drop_record(whole_id(1));
  cluster.run_ms(20);
  EXPECT_EQ(erase_unknown(), Nodes{2});
  EXPECT_EQ(erase_unknown(), Nodes{});
}

TEST_F(Flushes, ask_all_when_the_clock_jumps) {
  start_flushed();
  options.at(5).clock_skew_ns = 3'600'000'000'000;
  cluster.start_node(kNodes + 1, options.at(5));
  EXPECT_EQ(asked_during([this] { cluster.run_ms(100); }), (Nodes{1, 2, 3, 4, 5}));
}

TEST_F(Flushes, hold_up_a_grant_until_all_have_the_jump_of_the_clock) {
  start_flushed();
  for (const uint32_t fast : {kNodes + 1, kNodes + 2}) {
    node(3).freeze(true);
    cluster.start_node(fast, {.clock_skew_ns = fast * 3'600'000'000'000});
    cluster.run_ms(100);
    // The replace is of a known put, so it needs no flush of its own.
    const uint32_t tag =
        node(fast).begin_put(whole_id(1), {}, {.is_replacing = fast == kNodes + 2});
    cluster.run_ms(200);
    EXPECT_FALSE(node(fast).store.find_sealed(whole_id(1)));
    node(3).freeze(false);
    EXPECT_EQ(await(fast, tag), Outcome::kOk);
    cluster.run_ms(200);
  }
}

}  // namespace
}  // namespace obj::sim::whole_flushes_test
