// SPDX-License-Identifier: Apache-2.0
// tests/directory/reconciler_test.cc -- the reconciler's decisions, against a scripted directory.
#include "directory/server/replicas/reconciler.hh"

#include <gtest/gtest.h>

#include <cstring>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/fields.hh"

namespace obj::replication::reconciler_test {
namespace {

using Nodes = std::set<NodeId>;

constexpr uint32_t kOrigin = 77;

ObjectId id_of(uint32_t number) {
  ObjectId id;
  std::memcpy(id.bytes.data(), &number, sizeof number);
  return id;
}

NodeState room(uint64_t free_bytes, std::string domain = "") {
  return {.domain = std::move(domain), .capacity_bytes = 1000, .free_bytes = free_bytes};
}

class ReconcilerTest : public testing::Test, private ReconcilerHost {
 protected:
  void join(NodeId node, const NodeState& state) { reconciler_.on_message(node, state); }
  void join_all(uint32_t count) {
    for (NodeId node = 1; node <= count; node++) join(node, room(1000 - node));
  }
  void add(uint32_t number, uint32_t replicas, std::vector<NodeId> holders, uint64_t bytes = 100) {
    table_[id_of(number)] = {kOrigin, bytes, replicas, std::move(holders), {}};
    if (replicas > 1) reconciler_.on_copies_changed(id_of(number), 0);
  }
  void ask(NodeId node, uint32_t number, Purpose purpose = Purpose::kPut) {
    reconciler_.on_message(node, Request{id_of(number), kOrigin, purpose, false});
    run_ms(0);
  }
  void die(NodeId node) {
    dead_.insert(node);
    reconciler_.on_node_down(node);
    std::erase_if(orders_, [&](const auto& each) { return each.first.second == node; });
    for (auto& [id, put] : table_) {
      if (std::erase(put.primaries, node) > 0) reconciler_.on_copies_changed(id, node);
    }
  }
  void run_ms(uint64_t ms) {
    const uint64_t until_ns = now_ns_ + ms * 1'000'000;
    for (reconciler_.step(now_ns_); now_ns_ < until_ns; reconciler_.step(now_ns_)) {
      now_ns_ += 10'000'000;
    }
  }

  // The nodes that have an open order of this kind.
  Nodes ordered(uint32_t number, Action action) const {
    Nodes nodes;
    for (const auto& [key, order] : orders_) {
      if (key.first == id_of(number) && order.action == action) nodes.insert(key.second);
    }
    return nodes;
  }
  void end(NodeId node, uint32_t number, Reply reply = Reply::kDone) {
    const ObjectId id = id_of(number);
    const Order order = orders_.extract({id, node}).mapped();
    if (reply == Reply::kDone) {
      std::erase(table_[id].primaries, node);
      if (order.action != Action::kRelease) table_[id].primaries.push_back(node);
    }
    reconciler_.on_message(node, OrderEnded{id, order.number, reply});
    run_ms(0);
  }

  std::map<ObjectId, PutView> table_;
  std::map<std::pair<ObjectId, NodeId>, Order> orders_;
  std::vector<Answer> answers_;
  Nodes dead_, lost_, told_of_heirs_;
  bool is_rebuilding_ = false;
  bool is_settled_ = true;
  bool is_sweeping_ = false;
  std::map<NodeId, Summary> summaries_;
  uint64_t now_ns_ = 1'000'000'000;
  Reconciler reconciler_{*this, 1};

 private:
  std::optional<PutView> describe(const ObjectId& id) override {
    const auto found = table_.find(id);
    if (found == table_.end() || found->second.primaries.empty()) return std::nullopt;
    return found->second;
  }
  bool has_any_put(const ObjectId&) override { return false; }
  bool is_leading() const override { return true; }
  bool is_rebuilding() const override { return is_rebuilding_; }
  bool is_settled() const override { return is_settled_ && !is_rebuilding_; }
  bool is_any_restarting() const override { return false; }
  bool expects_nodes() override { return false; }
  bool is_sweeping() const override { return is_sweeping_; }
  bool is_alive(NodeId node) const override { return !dead_.contains(node); }
  bool is_lost(NodeId node) const override { return lost_.contains(node); }
  void send(NodeId node, const ToNode& message) override {
    if (const auto* const answer = std::get_if<Answer>(&message)) answers_.push_back(*answer);
    if (const auto* const summary = std::get_if<Summary>(&message)) summaries_[node] = *summary;
    if (std::holds_alternative<HeirLost>(message)) told_of_heirs_.insert(node);
    if (const auto* const order = std::get_if<Order>(&message)) {
      orders_[{order->id, node}] = *order;
      if (order->action == Action::kCancel) orders_.erase({order->id, node});
    }
  }
};

TEST_F(ReconcilerTest, a_put_is_answered_when_all_its_nodes_have_confirmed) {
  join(1, room(10));
  join(2, room(300));
  join(3, room(900));
  add(1, 2, {1});
  ask(1, 1);
  EXPECT_EQ(ordered(1, Action::kKeepForPut), (Nodes{1, 3}));
  end(1, 1);
  EXPECT_TRUE(answers_.empty());
  EXPECT_EQ(reconciler_.summary().under_replicated, 0u);
  end(3, 1);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].code, AnswerCode::kSecured);
  EXPECT_EQ(reconciler_.jobs(), 0u);
}

TEST_F(ReconcilerTest, a_large_cluster_finds_its_one_node_with_room_or_in_another_domain) {
  for (NodeId node = 1; node <= 500; node++) join(node, room(0, "a"));
  join(333, room(1000, "a"));
  add(1, 2, {1});
  ask(1, 1);
  EXPECT_EQ(ordered(1, Action::kKeepForPut), (Nodes{1, 333}));
  for (NodeId node = 1; node <= 500; node++) join(node, room(1000, "a"));
  join(444, room(200, "b"));
  add(2, 2, {1});
  ask(1, 2);
  EXPECT_EQ(ordered(2, Action::kKeepForPut), (Nodes{1, 444}));
}

TEST_F(ReconcilerTest, a_large_cluster_spreads_its_replicas_and_a_step_keeps_to_its_time) {
  for (NodeId node = 1; node <= 500; node++) join(node, room(1000));
  for (NodeId node = 2; node <= 250; node++) die(node);
  for (uint32_t number = 1; number <= 100; number++) {
    add(number, 2, {1});
    reconciler_.on_message(1, Request{id_of(number), kOrigin, Purpose::kPut, false});
  }
  reconciler_.step(now_ns_, [] { return true; });
  EXPECT_LT(orders_.size(), 20U);
  run_ms(0);
  Nodes holders;
  for (const auto& [key, order] : orders_) holders.insert(key.second);
  EXPECT_GT(holders.size(), 95U);
  EXPECT_GT(*holders.upper_bound(1), 250U);
}

TEST_F(ReconcilerTest, a_request_may_overtake_its_report) {
  join_all(2);
  ask(1, 1);
  add(1, 2, {1});
  run_ms(0);
  EXPECT_EQ(ordered(1, Action::kKeepForPut), (Nodes{1, 2}));
}

TEST_F(ReconcilerTest, promised_bytes_count_against_free_memory) {
  join(1, room(0));
  join(2, room(500));
  join(3, room(450));
  for (const uint32_t number : {1u, 2u}) {
    add(number, 2, {1});
    ask(1, number);
  }
  EXPECT_EQ(ordered(1, Action::kKeepForPut), (Nodes{1, 2}));
  EXPECT_EQ(ordered(2, Action::kKeepForPut), (Nodes{1, 3}));
}

TEST_F(ReconcilerTest, uses_each_failure_domain_before_it_repeats_one) {
  join(1, room(900, "a"));
  join(2, room(900, "a"));
  join(3, room(800, "b"));
  join(4, room(700, "b"));
  join(5, room(100, "c"));
  add(1, 3, {1});
  ask(1, 1);
  EXPECT_EQ(ordered(1, Action::kKeepForPut), (Nodes{1, 3, 5}));
  add(2, 4, {1}, 0);
  ask(1, 2);
  EXPECT_EQ(ordered(2, Action::kKeepForPut), (Nodes{1, 2, 3, 5}));
}

TEST_F(ReconcilerTest, too_few_nodes_are_told_after_a_rebuild_and_the_put_stays_open) {
  join_all(2);
  add(1, 3, {1});
  is_rebuilding_ = true;
  ask(1, 1);
  run_ms(5000);
  is_rebuilding_ = false;
  run_ms(1000);
  EXPECT_TRUE(answers_.empty());
  EXPECT_TRUE(orders_.empty());
  run_ms(600);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].code, AnswerCode::kTooFewNodes);
  EXPECT_EQ(answers_[0].possible, 2u);
  join(3, room(500));
  run_ms(200);
  EXPECT_EQ(ordered(1, Action::kKeepForPut), (Nodes{1, 2, 3}));
}

TEST_F(ReconcilerTest, a_target_that_refuses_or_dies_is_replaced) {
  join_all(4);
  add(1, 2, {1});
  ask(1, 1);
  end(2, 1, Reply::kNoRoom);
  EXPECT_EQ(ordered(1, Action::kKeepForPut), (Nodes{1, 3}));
  die(3);
  run_ms(0);
  EXPECT_EQ(ordered(1, Action::kKeepForPut), (Nodes{1, 4}));
  end(4, 1, Reply::kFailed);
  run_ms(1600);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].code, AnswerCode::kCopyFailed);
  EXPECT_EQ(answers_[0].node, 4u);
}

TEST_F(ReconcilerTest, repairs_only_when_the_holder_is_lost_and_the_directory_settled) {
  join_all(3);
  add(1, 2, {1, 2});
  die(2);
  run_ms(9000);
  EXPECT_TRUE(orders_.empty());
  EXPECT_EQ(reconciler_.summary().under_replicated, 1u);
  lost_.insert(2);
  is_settled_ = false;
  run_ms(1000);
  EXPECT_TRUE(orders_.empty());
  is_settled_ = true;
  run_ms(200);
  EXPECT_EQ(ordered(1, Action::kKeepForRepair), Nodes{3});
  EXPECT_EQ(reconciler_.summary().repairs, 1u);
  end(3, 1);
  EXPECT_EQ(reconciler_.summary(), Summary{});
  EXPECT_EQ(reconciler_.jobs(), 0u);
}

TEST_F(ReconcilerTest, bounds_the_repairs_in_flight_and_finishes_them_all) {
  constexpr uint32_t kObjects = 1000;
  join_all(2);
  for (uint32_t number = 0; number < kObjects; number++) add(number, 2, {1}, 0);
  run_ms(300);
  uint32_t repaired = 0;
  for (; !orders_.empty(); repaired++) {
    ASSERT_EQ(orders_.size(), std::min<size_t>(Repairs::kBackgroundMax, kObjects - repaired));
    uint32_t number = 0;
    std::memcpy(&number, orders_.begin()->first.first.bytes.data(), sizeof number);
    end(2, number);
  }
  EXPECT_EQ(repaired, kObjects);
}

TEST_F(ReconcilerTest, a_delete_cancels_the_repair) {
  join_all(2);
  add(1, 2, {1});
  run_ms(300);
  ASSERT_EQ(orders_.size(), 1u);
  add(1, 2, {});
  run_ms(0);
  EXPECT_TRUE(orders_.empty());
  EXPECT_EQ(reconciler_.jobs(), 0u);
}

TEST_F(ReconcilerTest, releases_a_copy_after_the_others_confirmed_and_with_an_older_stamp) {
  const auto join_at = [&](uint64_t stamp_ns) {
    for (const NodeId node : {1u, 2u, 3u}) {
      join(node, {.domain = node == 3 ? "b" : "a", .stamp_ns = stamp_ns});
    }
  };
  join_at(5);
  add(1, 2, {1, 2, 3});
  run_ms(0);
  const Nodes keepers = ordered(1, Action::kConfirm);
  ASSERT_EQ(keepers.size(), 2u);
  EXPECT_TRUE(keepers.contains(3));
  join_at(6);
  for (const NodeId node : keepers) {
    EXPECT_TRUE(ordered(1, Action::kRelease).empty());
    end(node, 1);
  }
  const NodeId surplus = keepers.contains(1) ? 2 : 1;
  ASSERT_EQ(ordered(1, Action::kRelease), Nodes{surplus});
  EXPECT_EQ(orders_.begin()->second.stamp_ns, 5u);
  end(surplus, 1);
  EXPECT_EQ(reconciler_.jobs(), 0u);
}

TEST_F(ReconcilerTest, a_draining_holder_makes_no_copy_a_surplus) {
  join_all(2);
  join(3, {.domain = "", .is_draining = true});
  add(1, 2, {1, 2, 3});
  run_ms(1000);
  EXPECT_TRUE(orders_.empty());
}

TEST_F(ReconcilerTest, a_drain_relies_on_no_draining_node_and_hears_of_a_lost_heir) {
  join_all(3);
  join(1, {.domain = "", .is_draining = true});
  join(2, {.domain = "", .is_draining = true});
  add(1, 2, {1, 2});
  ask(1, 1, Purpose::kDrain);
  EXPECT_EQ(ordered(1, Action::kKeepForDrain), Nodes{3});
  end(3, 1);
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].code, AnswerCode::kSecured);
  EXPECT_EQ(answers_[0].possible, 1u);
  die(3);
  EXPECT_EQ(told_of_heirs_, Nodes{1});
}

TEST_F(ReconcilerTest, tells_no_zero_while_replicas_may_be_missing) {
  is_rebuilding_ = true;
  join_all(2);
  run_ms(300);
  EXPECT_TRUE(summaries_.at(1).is_partial);
  is_rebuilding_ = false;
  add(1, 2, {1, 2});
  run_ms(300);
  EXPECT_EQ(summaries_.at(1), Summary{});
  is_sweeping_ = true;
  join(3, room(500));
  run_ms(300);
  EXPECT_FALSE(summaries_.contains(3));
  die(1);
  die(2);
  is_sweeping_ = false;
  run_ms(0);
  EXPECT_EQ(summaries_.at(3).under_replicated, 1u);
}

TEST(ReplicationMessages, are_read_as_written_and_a_long_domain_is_refused) {
  NodeState state{"rack 7", true, 1, 2, 3, 4, true};
  const auto decoded = decode_batch<ToDirectory>(encode_message(ToDirectory(state)).bytes());
  ASSERT_TRUE(decoded && decoded->size() == 1);
  EXPECT_EQ(std::get<NodeState>(decoded->front()), state);
  state.domain.resize(kDomainBytesMax + 1);
  EXPECT_FALSE(decode_batch<ToDirectory>(encode_message(ToDirectory(state)).bytes()));
}

}  // namespace
}  // namespace obj::replication::reconciler_test
