// SPDX-License-Identifier: Apache-2.0
// Lost objects and exclusive puts, on whole nodes.
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_losses_test {
namespace {

using session::Outcome;

constexpr uint64_t kLossMs = 3000;
constexpr ScopeId kScope = 9;

Attributes kept(ScopeId scope = kNoScope) {
  return {.retention = Retention::kKeep, .scope = scope};
}

class WholeLosses : public testing::Test {
 protected:
  WholeLosses() {
    cluster.step_ns = 1'000'000;
    cluster.kill_directory();
    cluster.start_directory(0, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs});
    for (const uint32_t number : {1U, 2U, 3U}) cluster.start_node(number, {.arena_bytes = 1 << 20});
    cluster.run_ms(kLossMs + 500);
  }

  void put(uint32_t node, uint32_t id, const Attributes& attributes, uint32_t version = 0) {
    ASSERT_TRUE(cluster.node(node).put(whole_id(id), whole_content(id, 100, version), attributes));
    ASSERT_TRUE(cluster.settle());
  }
  uint32_t start_get(uint32_t node, uint32_t id, int32_t timeout_ms = 50'000) {
    return cluster.node(node).ask(
        op::Get{.id = whole_id(id), .timeout_ms = timeout_ms, .pin_cell = id});
  }
  FakeClients::Answer await(uint32_t node, uint32_t tag) {
    EXPECT_TRUE(cluster.run_until([&] { return cluster.node(node).answer(tag) != nullptr; }));
    const FakeClients::Answer* const answer = cluster.node(node).answer(tag);
    return answer != nullptr ? *answer : FakeClients::Answer{};
  }
  Outcome get(uint32_t node, uint32_t id, int32_t timeout_ms = 50'000) {
    return await(node, start_get(node, id, timeout_ms)).completion.outcome;
  }
  bool reads(uint32_t node, uint32_t tag, uint32_t id, uint32_t version) {
    const FakeClients::Answer answer = await(node, tag);
    return answer.completion.outcome == Outcome::kOk &&
           std::ranges::equal(cluster.node(node).bytes(answer), whole_content(id, 100, version));
  }
  uint32_t subscribe(uint32_t node) {
    return cluster.node(node).objects.losses().subscribe(kScope,
                                                         [this](const directory::Loss& loss) {
                                                           if (has_room) events.push_back(loss);
                                                           return has_room;
                                                         });
  }
  uint64_t ms_since(uint64_t began_ns) const { return (cluster.now_ns() - began_ns) / 1'000'000; }

  WholeCluster cluster{test_seed()};
  std::vector<directory::Loss> events;
  bool has_room = true;
};

TEST_F(WholeLosses, gets_fail_after_the_loss_timeout_and_name_the_node) {
  put(2, 1, kept());
  cluster.kill_node(2);
  const uint64_t killed_ns = cluster.now_ns();
  const FakeClients::Answer answer = await(1, start_get(1, 1));
  EXPECT_EQ(answer.completion.outcome, Outcome::kLost);
  EXPECT_NE(answer.detail.find("node 2"), std::string::npos) << answer.detail;
  EXPECT_GE(ms_since(killed_ns), kLossMs - 300);  // its last heartbeat came before the kill
  EXPECT_LE(ms_since(killed_ns), kLossMs + 500);

  const uint64_t asked_ns = cluster.now_ns();
  EXPECT_EQ(get(3, 1), Outcome::kLost);
  EXPECT_EQ(get(1, 1), Outcome::kLost);
  EXPECT_LE(ms_since(asked_ns), 500U);
}

TEST_F(WholeLosses, a_node_that_restarts_without_its_object_has_lost_it) {
  put(2, 1, kept());
  cluster.start_node(2);
  EXPECT_EQ(get(2, 1), Outcome::kLost);
}

TEST_F(WholeLosses, a_slow_node_has_lost_nothing) {
  put(2, 1, kept(kScope));
  subscribe(1);
  cluster.node(2).freeze(true);
  cluster.run_ms(1500);
  const FakeClients::Answer early = await(3, start_get(3, 1, 100));
  EXPECT_EQ(early.completion.outcome, Outcome::kTimeout);
  EXPECT_NE(early.detail.find("node 2"), std::string::npos) << early.detail;
  const uint32_t waiting = start_get(1, 1);
  cluster.run_ms(700);
  cluster.node(2).freeze(false);
  EXPECT_TRUE(reads(1, waiting, 1, 0));
  cluster.run_ms(2 * kLossMs);
  EXPECT_TRUE(events.empty());
}

TEST_F(WholeLosses, what_is_deleted_expired_or_not_kept_is_not_lost) {
  put(2, 1, kept());
  put(2, 2, {.retention = Retention::kKeep, .ttl_ms = 2000});
  put(2, 3, {.name = "not kept"});
  put(3, 4, kept());
  cluster.kill_node(2);
  await(1, cluster.node(1).ask(op::Delete{whole_id(4)}));
  cluster.run_ms(2 * kLossMs);
  EXPECT_EQ(get(1, 1), Outcome::kLost);
  await(1, cluster.node(1).ask(op::Delete{whole_id(1)}));
  for (const uint32_t id : {1U, 2U, 3U, 4U}) EXPECT_EQ(get(1, id, 500), Outcome::kNotFound) << id;
}

TEST_F(WholeLosses, a_readers_copy_prevents_the_loss) {
  put(2, 1, kept());
  ASSERT_EQ(get(3, 1), Outcome::kOk);
  cluster.kill_node(2);
  cluster.run_ms(2 * kLossMs);
  EXPECT_TRUE(reads(1, start_get(1, 1), 1, 0));
}

TEST_F(WholeLosses, gets_wait_for_a_subscriber_whose_put_replaces_the_old_object) {
  put(2, 1, kept(kScope));
  put(2, 2, kept());
  subscribe(3);
  cluster.node(2).freeze(true);
  const uint32_t waiting = start_get(1, 1);
  EXPECT_EQ(get(1, 2), Outcome::kLost);
  cluster.run_ms(kLossMs);
  EXPECT_EQ(cluster.node(1).answer(waiting), nullptr);
  EXPECT_EQ(events, (std::vector<directory::Loss>{{whole_id(1), 2, ""}}));

  ASSERT_TRUE(cluster.node(3).put(whole_id(1), whole_content(1, 100, 1)));
  EXPECT_TRUE(reads(1, waiting, 1, 1));
  cluster.node(2).freeze(false);
  cluster.run_ms(kLossMs);
  EXPECT_TRUE(reads(2, start_get(2, 1), 1, 1));
  EXPECT_TRUE(reads(1, start_get(1, 2), 2, 0));
}

TEST_F(WholeLosses, gets_fail_when_the_last_subscriber_goes) {
  put(2, 1, kept(kScope));
  const uint32_t first = subscribe(1);
  subscribe(3);
  cluster.kill_node(2);
  const uint32_t waiting = start_get(1, 1);
  cluster.run_ms(2 * kLossMs);
  cluster.node(1).objects.losses().unsubscribe(first);
  cluster.run_ms(kLossMs);
  EXPECT_EQ(cluster.node(1).answer(waiting), nullptr);
  cluster.kill_node(3);
  EXPECT_EQ(await(1, waiting).completion.outcome, Outcome::kLost);
}

TEST_F(WholeLosses, a_late_and_slow_subscriber_hears_of_every_loss_once) {
  constexpr uint32_t kObjects = 200;
  Attributes attributes = kept(kScope);
  attributes.name.resize(kNameBytesMax, 'n');
  for (uint32_t id = 0; id < kObjects; id++) put(2, id, attributes);
  cluster.kill_node(2);
  cluster.run_ms(2 * kLossMs);
  has_room = false;
  subscribe(1);
  cluster.run_ms(500);
  has_room = true;
  cluster.run_ms(500);
  std::set<ObjectId> ids;
  for (const directory::Loss& loss : events) ids.insert(loss.id);
  EXPECT_EQ(events.size(), kObjects);
  EXPECT_EQ(ids.size(), kObjects);
}

// ---- exclusive puts -----------------------------------------------------------------------------

class WholeExclusive : public WholeLosses {
 protected:
  // The content is that of version `node`.
  uint32_t start_put(uint32_t node, uint32_t id, int32_t timeout_ms = 30'000) {
    WholeNode& at = cluster.node(node);
    const AttributesRef attributes({.is_exclusive = true});
    const uint32_t create = at.ask(op::Create{.id = whole_id(id),
                                              .data_bytes = 100,
                                              .metadata_bytes = 0,
                                              .timeout_ms = 0,
                                              .attributes = attributes});
    const session::Completion created = at.answer(create)->completion;
    if (created.outcome != Outcome::kOk) return create;
    at.fill(created.offset, whole_content(id, 100, node));
    return at.ask(op::Seal{.ref = {created.slot, created.generation}, .timeout_ms = timeout_ms});
  }
  Outcome put_exclusive(uint32_t node, uint32_t id) {
    return await(node, start_put(node, id)).completion.outcome;
  }

  void disturb(std::mt19937_64& random) {
    const auto node = static_cast<uint32_t>(1 + random() % 3);
    if (random() % 8 == 0) {
      cluster.kill_directory();
      cluster.start_directory(0, {.rebuild_grace_ms = 2500, .loss_timeout_ms = kLossMs});
    } else if (random() % 4 == 0) {
      cluster.node(node).freeze(true);
      cluster.run_ms(random() % 2000);
      cluster.node(node).freeze(false);
      cluster.run_ms(100);
    }
    cluster.run_ms(random() % 4);
  }
};

TEST_F(WholeExclusive, one_put_wins_and_all_nodes_read_it) {
  std::mt19937_64 random(test_seed());
  for (uint32_t id = 0; id < 40 && !HasFailure(); id++) {
    std::vector<uint32_t> nodes{1, 2, 3};
    std::ranges::shuffle(nodes, random);
    std::vector<uint32_t> puts;
    for (const uint32_t node : nodes) {
      puts.push_back(start_put(node, id));
      if (id % 2 == 1) disturb(random);
    }
    std::vector<uint32_t> winners;
    for (size_t i = 0; i < nodes.size(); i++) {
      const Outcome outcome = await(nodes[i], puts[i]).completion.outcome;
      if (outcome == Outcome::kOk) winners.push_back(nodes[i]);
      EXPECT_TRUE(outcome == Outcome::kOk || outcome == Outcome::kExists) << id;
    }
    ASSERT_EQ(winners.size(), 1U) << id;
    for (const uint32_t node : nodes) EXPECT_TRUE(reads(node, start_get(node, id), id, winners[0]));
  }
}

TEST_F(WholeExclusive, a_get_that_waits_on_the_losers_node_reads_the_winner) {
  const uint32_t waiting = start_get(2, 1);
  const uint32_t first = start_put(1, 1);
  cluster.run_ms(1);
  const uint32_t second = start_put(2, 1);
  const uint32_t winner = await(1, first).completion.outcome == Outcome::kOk ? 1 : 2;
  EXPECT_EQ(await(2, second).completion.outcome, winner == 1 ? Outcome::kExists : Outcome::kOk);
  EXPECT_TRUE(reads(2, waiting, 1, winner));
}

TEST_F(WholeExclusive, the_id_is_free_after_a_delete_or_the_holders_loss) {
  put(3, 1, {});
  EXPECT_EQ(put_exclusive(1, 1), Outcome::kExists);
  await(1, cluster.node(1).ask(op::Delete{whole_id(1)}));
  const uint64_t began_ns = cluster.now_ns();
  EXPECT_EQ(put_exclusive(1, 1), Outcome::kOk);
  await(1, cluster.node(1).ask(op::Delete{whole_id(1)}));
  EXPECT_EQ(put_exclusive(2, 1), Outcome::kOk);
  EXPECT_LE(ms_since(began_ns), 500U);

  ASSERT_TRUE(cluster.settle());
  cluster.kill_node(2);
  cluster.run_ms(1500);
  const uint64_t dead_ns = cluster.now_ns();
  EXPECT_EQ(put_exclusive(3, 1), Outcome::kOk);
  EXPECT_GE(ms_since(dead_ns), 1000U);
}

TEST_F(WholeExclusive, a_put_without_a_directory_or_a_client_leaves_nothing) {
  cluster.freeze_directory(true);
  const FakeClients::Answer answer = await(1, start_put(1, 1, 0));
  EXPECT_EQ(answer.completion.outcome, Outcome::kUnavailable);
  EXPECT_NE(answer.detail.find("directory"), std::string::npos) << answer.detail;
  const uint32_t cancelled = start_put(1, 2);
  cluster.node(1).ask(op::Cancel{.target_tag = cancelled});
  EXPECT_EQ(await(1, cancelled).completion.outcome, Outcome::kCancelled);
  start_put(2, 3);
  cluster.node(2).service.end_session(1);
  cluster.freeze_directory(false);
  for (const uint32_t id : {1U, 2U, 3U}) EXPECT_EQ(put_exclusive(3, id), Outcome::kOk);
  for (const uint32_t node : {1U, 2U}) {
    EXPECT_EQ(cluster.node(node).store.ledger().unsealed.objects, 0U);
    EXPECT_EQ(cluster.node(node).store.ledger().sealed.objects, 0U);
  }
}

}  // namespace
}  // namespace obj::sim::whole_losses_test
