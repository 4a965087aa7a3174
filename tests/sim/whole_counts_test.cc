// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_counts_test.cc -- what a delete costs: messages in a large cluster, and entries
// of the decision store while a member is absent.
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/log.hh"
#include "directory/wire/messages.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_counts_test {
namespace {

using directory::DecisionTable;
using session::Outcome;

class DeleteCosts : public ::testing::Test {
 protected:
  void start(uint32_t nodes) {
    log::open(log::Level::kError, "/dev/null");
    // Each node's object table takes a file descriptor.
    rlimit files{};
    ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &files), 0);
    files.rlim_cur = files.rlim_max;
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &files), 0);
    cluster.step_ns = 10'000'000;
    for (uint32_t number = 1; number <= nodes; number++) {
      cluster.start_node(number, {.disk = number == kHolder ? &disk : nullptr});
    }
    ASSERT_TRUE(cluster.settle());
  }
  Outcome ask(uint32_t at, const Operation& operation) {
    WholeNode& node = cluster.node(at);
    const uint32_t tag = node.ask(operation);
    return cluster.run_until([&] { return node.answer(tag) != nullptr; })
               ? node.answer(tag)->completion.outcome
               : Outcome::kTimeout;
  }
  void put(uint32_t at, uint32_t id) {
    ASSERT_TRUE(cluster.node(at).put(whole_id(id), whole_content(id, 100)));
  }
  void put_with_two_holders(uint32_t id) {
    put(kHolder, id);
    ASSERT_EQ(ask(kReader, op::Get{whole_id(id), 10'000, 0}), Outcome::kOk);
    cluster.node(kReader).release(0);
  }

  static constexpr uint32_t kDeleter = 1;
  static constexpr uint32_t kHolder = 2;
  static constexpr uint32_t kReader = 3;

  FakeTierDisk disk;
  WholeCluster cluster;
};

TEST_F(DeleteCosts, a_known_object_with_two_holders_takes_twelve_messages_among_a_thousand_nodes) {
  start(1'000);
  // The first delete after nodes have joined may have to tell them all the time. The store notes
  // it, and the second one tells them the mark of that commit.
  ASSERT_EQ(ask(kDeleter, op::Delete{whole_id(1)}), Outcome::kOk);
  ASSERT_EQ(ask(kDeleter, op::Delete{whole_id(3)}), Outcome::kOk);
  put_with_two_holders(2);
  cluster.run_ms(1'000);

  std::vector<std::string> senders;
  cluster.network.on_send = [&](const std::string& from, std::span<const std::byte> bytes) {
    const auto message = directory::wire::decode(bytes);
    if (!message || !std::holds_alternative<directory::wire::Heartbeat>(*message)) {
      senders.push_back(from);
    }
  };
  const Outcome outcome = ask(kDeleter, op::Delete{whole_id(2)});
  EXPECT_FALSE(cluster.node(kHolder).holds(whole_id(2)));
  EXPECT_FALSE(cluster.node(kReader).holds(whole_id(2)));
  cluster.run_ms(300);  // for what follows the answer
  cluster.network.on_send = nullptr;
  EXPECT_EQ(outcome, Outcome::kOk);
  EXPECT_GE(senders.size(), 6U) << "a request, two orders, and their answers";
  EXPECT_LE(senders.size(), 12U) << ::testing::PrintToString(senders);
  RecordProperty("messages", static_cast<int>(senders.size()));
}

TEST_F(DeleteCosts, ids_that_an_absent_member_never_held_store_nothing) {
  start(4);
  put(kHolder, 1);
  ASSERT_EQ(ask(kHolder, op::Spill{whole_id(1)}), Outcome::kOk);
  cluster.run_ms(500);
  cluster.kill_node(kHolder);
  cluster.run_ms(15'000);  // it is recorded as absent, and as lost

  ASSERT_EQ(ask(kDeleter, op::Delete{whole_id(99)}), Outcome::kOk);  // a store notes its first
  const directory::FakeDecisionService& decisions = cluster.decisions(0);
  const uint64_t before = decisions.changes_stored();
  for (uint32_t id = 100; id < 200; id++) {
    if (id % 2 == 0) put(kReader, id);
    if (id % 4 == 0) cluster.run_ms(100);
    ASSERT_EQ(ask(kDeleter, op::Delete{whole_id(id)}), Outcome::kOk);
  }
  EXPECT_EQ(decisions.changes_stored(), before);

  ASSERT_EQ(ask(kDeleter, op::Delete{whole_id(1)}), Outcome::kOk);
  EXPECT_EQ(decisions.entries(DecisionTable::kRemovals), 1U) << "this one it holds";
}

}  // namespace
}  // namespace obj::sim::whole_counts_test
