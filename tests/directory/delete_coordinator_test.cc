// SPDX-License-Identifier: Apache-2.0
// A delete on the wire, with the test playing the nodes: who is asked, when the reply comes, and
// when tombstones are stored and dropped. sim/whole_deletes runs the same with real nodes.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "directory/barrier.hh"
#include "directory/server/directory_server.hh"
#include "tests/directory/scripted_transport.hh"
#include "tests/directory/test_directory.hh"

namespace obj::directory::delete_coordinator_test {
namespace {

using wire::Type;

// A node has the number of its connection. It answers each barrier at the next step, unless silent.
class Played {
 public:
  explicit Played(const DirectoryOptions& options = {.rebuild_grace_ms = 0})
      : server(transport, options, 42, 0, 0) {}

  void join(PeerId node, const std::vector<CopyReport>& held = {}) {
    server.on_peer_up(node, false);
    say(node, wire::encode_register(writer_, TestDirectory::info(node)));
    acknowledge(node, {.members = {{.node = node, .has_journal = true, .changed = 1}}});
    say(node, wire::encode_bare(writer_, Type::kInventoryBegin, ++sequences_[node]));
    report(node, held);
    say(node, wire::encode_bare(writer_, Type::kInventoryEnd, ++sequences_[node]));
    running.insert(node);
    run_ms(5);
  }
  void report(PeerId node, const std::vector<CopyReport>& reports) {
    say(node,
        wire::encode_records<CopyReport>(writer_, Type::kReport, ++sequences_[node], reports));
  }
  // Its cookie is the id.
  void free(PeerId node, uint64_t id, std::optional<Version> version = std::nullopt) {
    const FreeRequest request{{id_of(id), version.value_or(server.clock().now() + kMs)}};
    say(node, wire::encode_records<FreeRequest>(writer_, Type::kFree, id, {&request, 1}));
  }
  void run_ms(uint64_t ms) {
    for (; ms > 0; ms--) {
      for (const PeerId node : running) say(node, wire::encode_heartbeat(writer_, {}));
      for (const auto& [node, number] : unanswered_) {
        if (!running.contains(node) || silent.contains(node)) continue;
        acknowledge(node, {.number = number, .is_applied = true, .is_stored = can_store});
      }
      std::erase_if(unanswered_, [this](const auto& each) { return !silent.contains(each.first); });
      server.step(now_ns_ += kMs);
      for (const SentMessage& message : transport.take_sent()) take(message);
    }
  }
  Member member(NodeId node) { return server.state().members().find(node)->member; }
  size_t tombstones() { return server.state().tombstones().size(); }

  ScriptedTransport transport;
  DirectoryServer server;
  std::set<PeerId> running;
  std::set<PeerId> silent;
  bool can_store = true;
  std::map<uint64_t, Version> results;  // by cookie
  std::map<PeerId, std::set<ObjectId>> kept;
  std::map<PeerId, std::vector<size_t>> order_batches;
  std::map<PeerId, int> barriers;

 private:
  void say(PeerId peer, std::span<const std::byte> bytes) {
    server.on_message(peer, wire::copy(bytes));
  }
  void acknowledge(PeerId node, const BarrierAck& ack) {
    say(node, wire::encode_topic(writer_, {Topic::kDeletes, encode(ack).bytes()}));
  }
  void take(const SentMessage& message) {
    if (message.type() == Type::kFreed) {
      results[message.as<wire::Freed>().cookie] = message.as<wire::Freed>().results[0];
    } else if (message.type() == Type::kFreeOrders) {
      order_batches[message.peer].push_back(message.as<wire::FreeOrders>().orders.size());
    } else if (message.type() == Type::kTopic) {
      const auto topic = message.as<wire::TopicMessage>();
      if (topic.topic == Topic::kDeletes) take(message.peer, decode_barrier(topic.body).value());
    }
  }
  void take(PeerId node, const Barrier& barrier) {
    if (barrier.number == 0) return;
    barriers[node]++;
    unanswered_[node] = barrier.number;
    for (const Tombstone& each : barrier.release) kept[node].erase(each.id);
    for (const Tombstone& each : barrier.keep) kept[node].insert(each.id);
  }

  wire::MessageWriter writer_;
  uint64_t now_ns_ = 0;
  std::map<PeerId, uint64_t> sequences_;
  std::map<PeerId, uint64_t> unanswered_;
};

// Behaviour 42, on the wire.
TEST(DeleteCoordinator, one_barrier_serves_all_deletes_and_stores_nothing_in_a_healthy_cluster) {
  Played played;
  played.join(1, {sealed(5), sealed(6, 2)});
  played.join(2);
  played.barriers.clear();
  played.silent = {1};
  played.free(2, 5);
  played.free(2, 6);
  played.run_ms(50);
  EXPECT_TRUE(played.results.empty());
  EXPECT_EQ(played.order_batches[1], std::vector<size_t>{2});
  played.silent.clear();
  played.run_ms(2);
  EXPECT_EQ(played.results, (std::map<uint64_t, Version>{{5, 0}, {6, 0}}));
  EXPECT_EQ(played.barriers[1], 1);
  played.run_ms(1100);
  EXPECT_EQ(played.tombstones(), 0U);
  EXPECT_TRUE(played.kept.empty());
}

TEST(DeleteCoordinator, an_order_that_follows_the_barrier_gets_another) {
  Played played;
  played.join(1);
  played.join(2);
  played.barriers.clear();
  played.free(2, 5);
  played.run_ms(1);
  played.report(1, {sealed(5)});
  played.run_ms(5);
  EXPECT_EQ(played.order_batches[1].size(), 1U);
  EXPECT_EQ(played.barriers[1], 2);
  EXPECT_EQ(played.results.at(5), 0U);
}

TEST(DeleteCoordinator, names_an_earlier_put_with_a_greater_version_but_not_a_later_put) {
  Played played;
  played.join(1, {sealed(5, 1, 1, kLaterShape)});
  played.join(2);
  played.free(2, 5, kDeleted);
  played.free(2, 6, kDeleted);
  played.run_ms(1);
  played.report(1, {sealed(6, 2, 2, {.origin = 1, .version = played.server.clock().now() + kMs})});
  played.run_ms(5);
  EXPECT_EQ(played.results, (std::map<uint64_t, Version>{{5, kLaterShape.version}, {6, 0}}));
}

TEST(DeleteCoordinator, a_node_that_falls_silent_has_the_tombstone_stored_by_five_others) {
  Played played;
  for (PeerId node = 1; node <= 8; node++) played.join(node);
  played.running.erase(2);
  played.free(8, 5);
  played.run_ms(900);
  EXPECT_TRUE(played.results.empty());
  played.run_ms(200);
  EXPECT_EQ(played.results.at(5), 0U);
  const std::set<ObjectId> five{id_of(5)};
  EXPECT_EQ(played.kept,
            (decltype(played.kept){{1, five}, {3, five}, {4, five}, {5, five}, {6, five}}));
  played.can_store = false;
  played.free(8, 6);
  played.run_ms(5);
  EXPECT_EQ(played.results.at(6), wire::kNotStored);
}

TEST(DeleteCoordinator, a_delete_of_an_unknown_id_waits_until_the_directory_has_rebuilt) {
  Played played({.rebuild_grace_ms = 300});
  played.join(1, {sealed(6)});
  played.free(1, 5);
  played.run_ms(1);
  played.free(1, 6);
  played.run_ms(200);
  EXPECT_EQ(played.results, (std::map<uint64_t, Version>{{6, 0}}));
  played.join(2, {sealed(5)});
  played.run_ms(200);
  EXPECT_EQ(played.order_batches[2].size(), 1U);
  EXPECT_TRUE(played.results.contains(5));
}

TEST(DeleteCoordinator, a_node_that_deletes_without_waiting_is_bounded) {
  Played played;
  played.join(1);
  for (uint64_t id = 1; id <= 1000 && played.transport.hung_up.empty(); id++) played.free(1, id);
  EXPECT_EQ(played.transport.hung_up, std::vector<PeerId>{1});
}

TEST(DeleteCoordinator, the_count_limit_first_drops_what_the_absent_node_did_not_hold) {
  Played played({.rebuild_grace_ms = 0, .tombstones_max = 8});
  played.join(1);
  played.run_ms(3000);
  std::vector<CopyReport> held;
  for (uint32_t id = 100; id < 120; id++) held.push_back(sealed(id, id));
  played.join(2, held);
  played.running.erase(2);
  played.run_ms(1100);
  played.free(1, 100);
  for (uint64_t id = 1; id <= 20; id++) played.free(1, id);
  played.run_ms(100);
  EXPECT_LE(played.kept[1].size(), 8U);
  EXPECT_TRUE(played.kept[1].contains(id_of(100)));
  EXPECT_FALSE(played.member(2).is_suspect(kDeleted)) << "what it had reported is beyond doubt";
  EXPECT_TRUE(played.member(2).is_suspect(played.member(2).changed));

  for (uint64_t id = 101; id < 120; id++) played.free(1, id);
  played.run_ms(1200);
  EXPECT_TRUE(played.member(2).is_written_off());
  EXPECT_TRUE(played.kept[1].empty());
}

}  // namespace
}  // namespace obj::directory::delete_coordinator_test
