// SPDX-License-Identifier: Apache-2.0
// A write involves only the nodes that may have a copy, or a record that could return.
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

namespace obj::sim::whole_syncs_test {
namespace {

using session::Outcome;
using Nodes = std::set<uint32_t>;

constexpr uint32_t kNodes = 5;
constexpr uint32_t kBytes = 64;
constexpr uint64_t kMs = 1'000'000;

bool acknowledges(std::span<const std::byte> bytes) {
  namespace writes = directory::writes;
  for (const directory::wire::Message& message : messages_in(bytes)) {
    const auto* const topic = std::get_if<directory::wire::TopicMessage>(&message);
    if (topic == nullptr || topic->topic != directory::Topic::kWrites) continue;
    const std::vector batch = decode_batch<writes::ToLeader>(topic->body).value();
    for (const writes::ToLeader& each : batch) {
      if (std::holds_alternative<writes::Applied>(each)) return true;
    }
  }
  return false;
}

class Syncs : public ::testing::Test {
 protected:
  Syncs() {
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
  // The first delete records that the leader has made one.
  void start_synced() {
    start();
    sync();
  }
  void sync() {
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

  // The members that acknowledge an order during the action.
  Nodes asked_during(const std::function<void()>& action) {
    Nodes asked;
    cluster.network.on_send = [&](const std::string& from, std::span<const std::byte> bytes) {
      for (uint32_t number = 1; number <= kNodes; number++) {
        if (from == address_of(number) + "/directory" && acknowledges(bytes)) asked.insert(number);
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

TEST_F(Syncs, do_not_wait_for_a_node_that_is_paused) {
  start_synced();
  node(3).freeze(true);
  const uint64_t began_ns = cluster.now_ns();
  erase_unknown();
  EXPECT_EQ(put(1, 1, {.is_replacing = true}), Outcome::kOk);
  EXPECT_LT(cluster.now_ns() - began_ns, 100 * kMs);
}

TEST_F(Syncs, leave_out_a_node_that_has_made_puts) {
  start_synced();
  ASSERT_EQ(put(2, 1), Outcome::kOk);
  ASSERT_EQ(put(2, 2, {.is_durable = true}), Outcome::kOk);
  ASSERT_EQ(put(2, 3, {.is_replacing = true}), Outcome::kOk);
  ASSERT_EQ(put(2, 4, {.replicas = 2}), Outcome::kOk);
  EXPECT_EQ(erase_unknown(), Nodes{});
}

TEST_F(Syncs, ask_the_subscribers_of_the_id) {
  start_synced();
  node(4).ask(op::Get{whole_id(1), 10'000, 0});
  cluster.run_ms(50);
  EXPECT_EQ(asked_for(1, op::Delete{whole_id(1)}), Nodes{4});
  EXPECT_EQ(erase_unknown(), Nodes{});
}

TEST_F(Syncs, ask_the_holder_of_a_dropped_record) {
  start();
  ASSERT_EQ(put(2, 1, {.retention = Retention::kKeep, .is_durable = true}), Outcome::kOk);
  sync();
  node(2).storage->drop_record(whole_id(1));
  cluster.run_ms(20);
  EXPECT_EQ(erase_unknown(), Nodes{2});
  EXPECT_EQ(erase_unknown(), Nodes{});
}

// The next leader has not heard the fast node, and must still grant higher versions than it had.
TEST_F(Syncs, hold_up_a_grant_until_a_jump_of_the_clock_is_stored) {
  start_synced();
  const uint32_t fast = kNodes + 1;
  cluster.start_node(fast, {.clock_skew_ns = 3'600'000'000'000});
  ASSERT_TRUE(cluster.settle());
  cluster.run_ms(100);
  cluster.decisions(0).commit_delay_ns = 500 * kMs;
  node(fast).store.clock().observe(node(fast).store.clock().now() + 3'600'000'000'000);
  const uint32_t tag = node(fast).begin_put(whole_id(1), {}, {});
  cluster.run_ms(200);
  EXPECT_FALSE(node(fast).store.find_sealed(whole_id(1)));
  EXPECT_EQ(await(fast, tag), Outcome::kOk);
}

TEST_F(Syncs, leave_a_jump_of_the_clock_in_the_store) {
  start_synced();
  for (uint32_t number = 1; number <= kNodes; number++) node(number).freeze(true);
  cluster.start_node(kNodes + 1, {.clock_skew_ns = 3'600'000'000'000});
  ASSERT_EQ(put(kNodes + 1, 1), Outcome::kOk);
  const Version fast = node(kNodes + 1).store.find_sealed(whole_id(1)).value().version;
  cluster.kill_directory();
  cluster.kill_node(kNodes + 1);
  cluster.start_directory();
  cluster.run_ms(2'000);
  EXPECT_GT(cluster.directory_state().clock().now(), fast);
}

}  // namespace
}  // namespace obj::sim::whole_syncs_test
