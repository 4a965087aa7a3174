// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_counts_test.cc -- what deletes and puts cost: messages, trips, and entries of the
// decision store.
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/log.hh"
#include "directory/wire/messages.hh"
#include "directory/write_messages.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_counts_test {
namespace {

using directory::DecisionTable;
using session::Outcome;

// A node tells of its room and renews its lease, whatever it does.
bool is_periodic(const directory::wire::Message& message) {
  using enum directory::Topic;
  const auto* const topic = std::get_if<directory::wire::TopicMessage>(&message);
  return topic != nullptr ? topic->topic == kReplicas || topic->topic == kMembers
                          : std::holds_alternative<directory::wire::Heartbeat>(message);
}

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

TEST_F(DeleteCosts, a_known_object_with_two_holders_takes_eleven_messages_among_a_thousand_nodes) {
  start(1'000);
  // The first delete after nodes have joined may have to tell them all the time. The store notes
  // it, and the second one tells them the mark of that commit.
  ASSERT_EQ(ask(kDeleter, op::Delete{whole_id(1)}), Outcome::kOk);
  ASSERT_EQ(ask(kDeleter, op::Delete{whole_id(3)}), Outcome::kOk);
  put_with_two_holders(2);
  cluster.run_ms(1'000);

  std::vector<std::string> senders;
  cluster.network.on_send = [&](const std::string& from, std::span<const std::byte> bytes) {
    if (!std::ranges::all_of(messages_in(bytes), is_periodic)) senders.push_back(from);
  };
  const Outcome outcome = ask(kDeleter, op::Delete{whole_id(2)});
  EXPECT_FALSE(cluster.node(kHolder).holds(whole_id(2)));
  EXPECT_FALSE(cluster.node(kReader).holds(whole_id(2)));
  cluster.run_ms(300);  // for what follows the answer
  cluster.network.on_send = nullptr;
  EXPECT_EQ(outcome, Outcome::kOk);
  EXPECT_GE(senders.size(), 8U) << "a claim, its decision, two revokes, and their answers";
  EXPECT_LE(senders.size(), 11U) << ::testing::PrintToString(senders);
  RecordProperty("messages", static_cast<int>(senders.size()));
}

TEST_F(DeleteCosts, an_object_in_memory_and_in_storage_asks_no_other_node) {
  start(4);
  put(kHolder, 1);
  put(kHolder, 2);
  ASSERT_EQ(ask(kHolder, op::Spill{whole_id(1)}), Outcome::kOk);
  ASSERT_EQ(ask(kHolder, op::Get{whole_id(1), 10'000, 0}), Outcome::kOk);
  cluster.node(kHolder).release(0);
  cluster.run_ms(3'000);
  ASSERT_EQ(ask(kDeleter, op::Delete{whole_id(1)}), Outcome::kOk);
  cluster.node(4).freeze(true);
  const uint64_t began_ns = cluster.now_ns();
  ASSERT_EQ(ask(kDeleter, op::Delete{whole_id(2)}), Outcome::kOk);
  EXPECT_LT(cluster.now_ns() - began_ns, 300'000'000U) << "it has waited for the frozen node";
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

class PutCosts : public DeleteCosts {
 protected:
  static constexpr uint32_t kWriter = 1;

  // Returns the tag of the seal.
  uint32_t start_put(uint8_t replicas, bool is_replacing) {
    Attributes attributes;
    attributes.retention = Retention::kKeep;
    attributes.replicas = replicas;
    attributes.is_replacing = is_replacing;
    WholeNode& node = cluster.node(kWriter);
    const uint32_t tag = node.ask(op::Create{whole_id(1), 100, 0, 0, AttributesRef(attributes)});
    const session::Completion created = node.await(tag).completion;
    return node.ask(op::Seal{{created.slot, created.generation}, 10'000});
  }
  void await(uint32_t tag) {
    const auto answer = [&] { return cluster.node(kWriter).answer(tag); };
    ASSERT_TRUE(cluster.run_until([&] { return answer() != nullptr; }));
    ASSERT_EQ(answer()->completion.outcome, Outcome::kOk) << answer()->detail;
    cluster.run_ms(300);  // for what follows the answer
  }
};

TEST_F(PutCosts, a_replace_with_one_copy_sends_the_directory_three_messages_and_stores_nothing) {
  start(3);
  await(start_put(1, true));
  ASSERT_EQ(ask(kReader, op::Get{whole_id(1), 10'000, 0}), Outcome::kOk);
  cluster.node(kReader).release(0);
  cluster.run_ms(1'000);
  const uint64_t stored = cluster.decisions(0).changes_stored();
  std::vector<std::string> senders;
  cluster.network.on_send = [&](const std::string& from, std::span<const std::byte> bytes) {
    if (std::ranges::all_of(messages_in(bytes), is_periodic)) return;
    if (from.ends_with("/directory")) senders.push_back(from);
  };
  await(start_put(1, true));
  // The claim, the writer's bundle and the reader's bundle.
  EXPECT_EQ(senders.size(), 3U) << ::testing::PrintToString(senders);
  RecordProperty("messages", static_cast<int>(senders.size()));
  senders.clear();
  await(start_put(1, true));
  cluster.network.on_send = nullptr;
  EXPECT_EQ(senders.size(), 2U) << "only the writer has the old value";
  EXPECT_EQ(cluster.decisions(0).changes_stored(), stored);
}

TEST_F(PutCosts, replaces_with_replicas_store_nothing_unless_they_are_durable) {
  start(3);
  await(start_put(3, true));  // a store notes its first removal
  const uint64_t stored = cluster.decisions(0).changes_stored();
  for (int round = 0; round < 5; round++) await(start_put(3, true));
  EXPECT_EQ(cluster.decisions(0).changes_stored(), stored);
}

TEST_F(PutCosts, the_read_of_a_replica_needs_nothing_from_the_leader_but_its_order) {
  start(2);
  put(kWriter, 2);  // the first read from a node asks for its address
  ASSERT_EQ(ask(2, op::Get{whole_id(2), 10'000, 0}), Outcome::kOk);
  const uint32_t tag = start_put(2, false);
  bool is_ordered = false;
  cluster.network.on_send = [&](const std::string& from, std::span<const std::byte> bytes) {
    if (from.ends_with("/directory")) return;
    for (const directory::wire::Message& message : messages_in(bytes)) {
      const auto* const topic = std::get_if<directory::wire::TopicMessage>(&message);
      if (topic == nullptr || topic->topic != directory::Topic::kWrites) continue;
      const std::vector batch = decode_batch<directory::writes::ToNode>(topic->body).value();
      for (const auto& each : batch)
        is_ordered |= std::holds_alternative<directory::writes::Stage>(each);
    }
  };
  ASSERT_TRUE(cluster.run_until([&] { return is_ordered; }));
  cluster.network.on_send = nullptr;
  cluster.freeze_directory(true);
  const auto is_staged = [&] {
    return std::ranges::count(cluster.node(2).parts().puts.list(whole_id(1)),
                              LocalPut::Hidden::kStaged, &LocalPut::hidden) > 0;
  };
  EXPECT_TRUE(cluster.run_until(is_staged, 400));
  cluster.freeze_directory(false);
  await(tag);
}

// A step is one hop, and far shorter than any timer.
class ClaimCosts : public PutCosts {
 protected:
  void SetUp() override {
    start(3);
    cluster.run_ms(1'000);
    cluster.network.is_lockstep = true;
    cluster.step_ns = 2'000;
    cluster.network.on_send = [this](const std::string& /*from*/,
                                     std::span<const std::byte> bytes) {
      messages += std::ranges::any_of(messages_in(bytes), is_about_puts) ? 1 : 0;
    };
  }
  void TearDown() override { cluster.network.on_send = nullptr; }

  static bool is_about_puts(const directory::wire::Message& message) {
    const auto* const topic = std::get_if<directory::wire::TopicMessage>(&message);
    return topic != nullptr ? topic->topic != directory::Topic::kReplicas
                            : !std::holds_alternative<directory::wire::Heartbeat>(message);
  }
  // Makes so many puts at once, and returns the hops until the last answer.
  uint64_t put_batch(uint32_t count) {
    WholeNode& node = cluster.node(kWriter);
    std::vector<uint32_t> tags;
    while (tags.size() < count) tags.push_back(node.begin_put(whole_id(++last_id_), {}));
    cluster.step();  // the claim leaves
    const uint64_t sent_ns = cluster.now_ns();
    for (const uint32_t tag : tags) EXPECT_EQ(node.await(tag).completion.outcome, Outcome::kOk);
    return (cluster.now_ns() - sent_ns) / cluster.step_ns;
  }

  int messages = 0;

 private:
  uint32_t last_id_ = 0;
};

TEST_F(ClaimCosts, a_put_or_128_puts_take_two_hops_and_three_messages) {
  for (const uint32_t count : {1U, 128U}) {
    messages = 0;
    EXPECT_EQ(put_batch(count), 2U) << count;
    cluster.run_ms(1);
    EXPECT_EQ(messages, 3 + 1) << "the claim, the grant, the report, and its acknowledgement";
  }
}

TEST_F(ClaimCosts, in_a_loop_a_report_shares_the_next_claim_and_its_answer_the_next_grant) {
  constexpr int kPuts = 200;
  for (int put = 0; put < kPuts; put++) ASSERT_EQ(put_batch(1), 2U) << put;
  cluster.run_ms(1);
  EXPECT_LE(messages, 2 * kPuts + 4) << "the first report and the last one travel alone";
}

TEST_F(ClaimCosts, a_create_and_its_seal_share_one_claim) {
  WholeNode& node = cluster.node(kWriter);
  const uint32_t tag = start_put(1, false);
  EXPECT_NE(node.answer(tag), nullptr);
  cluster.run_ms(1);
  EXPECT_EQ(messages, 3 + 1);
}

TEST_F(PutCosts, a_put_stores_nothing_also_beside_a_dead_node) {
  start(4);
  put(kWriter, 1);
  cluster.kill_node(kHolder);
  cluster.run_ms(15'000);
  const uint64_t stored = cluster.decisions(0).changes_stored();
  for (uint32_t id = 2; id < 50; id++) put(kWriter, id);
  cluster.run_ms(300);
  EXPECT_EQ(cluster.decisions(0).changes_stored(), stored);
}

}  // namespace
}  // namespace obj::sim::whole_counts_test
