// SPDX-License-Identifier: Apache-2.0
// tests/directory/broadcasts_test.cc -- what the directory tells many subscribers of one object.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <random>
#include <string>

#include "base/attributes.hh"
#include "directory/server/table/directory_state.hh"
#include "tests/seed.hh"

namespace obj::directory::broadcasts_test {
namespace {

constexpr uint64_t kLargeBytes = uint64_t{64} << 20;
constexpr NodeId kHolder = 1;

// A directory whose peers have the numbers of their nodes, and what each has been told.
class Audience : private DirectoryListener {
 public:
  Audience(uint32_t nodes, uint64_t size_bytes, const Attributes& attributes = {})
      : shape_{.data_bytes = size_bytes, .origin = 1, .attributes = AttributesRef(attributes)} {
    for (NodeId node = 1; node <= nodes; node++) {
      const NodeInfo info{{node, 1}, "node:" + std::to_string(node), 2 * kLargeBytes};
      EXPECT_TRUE(state.register_node(node, info));
      EXPECT_TRUE(state.begin_inventory(node, 1));
      EXPECT_TRUE(state.end_inventory(node, 2));
    }
    hold(kHolder, CopyState::kSealed, CopyRole::kPrimary);
  }

  void subscribe(NodeId node) {
    told[node];
    EXPECT_TRUE(state.subscribe(node, {&id, 1}));
  }
  void unsubscribe(NodeId node) {
    told.erase(node);
    state.unsubscribe(node, {&id, 1});
  }
  void hold(NodeId node, CopyState copy_state, CopyRole role = CopyRole::kSecondary) {
    copies[node] = copy_state == CopyState::kSpilled
                       ? spilled_copy(shape_.origin)
                       : Copy{.generation = ++generations_, .state = copy_state, .role = role};
    report(node, held(id, shape_, copies[node]));
  }
  // The directory rebuilds while the inventory of this node is missing.
  void begin_rebuild(NodeId node) {
    EXPECT_TRUE(state.register_node(node, {{node, 1}, "late", 2 * kLargeBytes}));
    EXPECT_TRUE(state.begin_inventory(node, 1));
  }
  void end_rebuild(NodeId node) {
    EXPECT_TRUE(state.end_inventory(node, 2));
    while (state.step(1000) > 0) continue;
  }
  void withdraw(NodeId node) {
    copies.erase(node);
    report(node, removed(id, 0, 0));
  }

  DirectoryState state{{.rebuild_grace_ms = 0}, 1, 0, *this};
  const ObjectId id{};
  std::map<NodeId, Copy> copies;
  std::map<NodeId, std::map<NodeId, Copy>> told;  // by subscriber and holder
  uint64_t changes = 0;
  uint64_t snapshots = 0;

 private:
  void report(NodeId node, const CopyReport& report) {
    ReportOutcome outcome;
    EXPECT_TRUE(state.report(node, 3 + reports_[node]++, {&report, 1}, 0, UINT32_MAX, outcome));
  }
  void on_change(PeerId subscriber, const LocationChange& change) override {
    changes++;
    auto& known = told.at(static_cast<NodeId>(subscriber));
    if (change.first) known.clear();
    if (change.last) snapshots++;
    if (change.kind == ChangeKind::kRemoved) {
      known.erase(change.location.node.node);
    } else if (change.kind != ChangeKind::kNothing) {
      known[change.location.node.node] = change.location.copy;
    }
  }
  void on_free(PeerId, const FreeOrder&) override {}
  void on_promote(PeerId, const PromoteOrder&) override {}
  void on_expelled(PeerId, const char*) override {}

  ObjectShape shape_;
  std::map<NodeId, uint64_t> reports_;
  uint64_t generations_ = 0;
};

TEST(Broadcasts, messages_grow_linearly_with_the_readers) {
  constexpr uint32_t kNodes = 300;
  Audience audience(kNodes, kLargeBytes);
  for (NodeId node = 2; node <= kNodes; node++) audience.subscribe(node);
  for (NodeId node = 2; node <= kNodes; node++) audience.hold(node, CopyState::kPartial);
  for (NodeId node = 2; node <= kNodes; node++) {
    audience.hold(node, CopyState::kSealed);
    audience.unsubscribe(node);
  }
  EXPECT_LE(audience.changes, 8 * kNodes);
  for (int round = 0; round < 5; round++) audience.state.holdings().broadcasts().end_round();
  EXPECT_TRUE(audience.state.holdings().broadcasts().empty());
}

TEST(Broadcasts, a_small_object_and_a_single_reader_get_no_tree) {
  Audience small(3, uint64_t{2} << 20);
  small.subscribe(2);
  small.subscribe(3);
  Audience single(3, kLargeBytes);
  single.subscribe(2);
  for (Audience* const audience : {&small, &single}) {
    EXPECT_TRUE(audience->state.holdings().broadcasts().empty());
    EXPECT_EQ(audience->told[2].at(kHolder).use, SourceUse::kAny);
  }
}

TEST(Broadcasts, a_tree_that_ends_during_a_rebuild_calls_nothing_absent) {
  Audience audience(3, kLargeBytes);
  audience.subscribe(2);
  audience.subscribe(3);
  audience.begin_rebuild(4);
  audience.snapshots = 0;
  audience.withdraw(kHolder);
  EXPECT_EQ(audience.snapshots, 0u);
  audience.end_rebuild(4);
  EXPECT_TRUE(audience.told[2].empty());
  EXPECT_TRUE(audience.told[3].empty());
}

// kNoNode: it has none.
NodeId sender_of(const Audience& audience, NodeId node) {
  for (const auto& [source, copy] : audience.told.at(node)) {
    if (copy.use == SourceUse::kSender) return source;
  }
  return kNoNode;
}

// Each reader has the one before it as its sender.
void start_chain(Audience& audience, NodeId last) {
  for (NodeId node = 2; node <= last; node++) audience.subscribe(node);
  for (NodeId node = 2; node <= last; node++) audience.hold(node, CopyState::kPartial);
}

TEST(Broadcasts, readers_are_polled_only_if_one_reads_from_another) {
  Audience audience(3, kLargeBytes);
  start_chain(audience, 2);
  audience.subscribe(3);
  EXPECT_TRUE(audience.state.holdings().broadcasts().end_round().empty());
  audience.hold(3, CopyState::kPartial);
  EXPECT_EQ(audience.state.holdings().broadcasts().end_round().size(), 2u);
}

TEST(Broadcasts, a_reader_that_leaves_and_keeps_its_partial_copy_loses_its_child) {
  for (const bool is_disconnected : {false, true}) {
    Audience audience(4, kLargeBytes);
    start_chain(audience, 4);
    ASSERT_TRUE(audience.told[4].contains(3));
    is_disconnected ? audience.state.peer_gone(3) : audience.unsubscribe(3);
    for (int round = 0; round < 2; round++) audience.state.holdings().broadcasts().end_round();
    EXPECT_FALSE(audience.told[4].contains(3)) << is_disconnected;
    EXPECT_TRUE(audience.told[4].contains(2)) << is_disconnected;
  }
}

TEST(Broadcasts, a_tree_takes_in_the_reader_that_began_alone) {
  Audience audience(3, kLargeBytes);
  start_chain(audience, 2);
  audience.subscribe(3);
  audience.hold(3, CopyState::kPartial);
  EXPECT_EQ(audience.told[2].at(kHolder).use, SourceUse::kSender);
  EXPECT_EQ(audience.told[3].at(kHolder).use, SourceUse::kStandby);
  EXPECT_EQ(audience.told[3].at(2).use, SourceUse::kSender);
}

TEST(Broadcasts, a_finished_reader_replaces_the_first_holder) {
  Audience audience(4, kLargeBytes);
  start_chain(audience, 4);
  audience.hold(2, CopyState::kSealed);
  audience.withdraw(kHolder);
  EXPECT_EQ(audience.told[4].at(2).use, SourceUse::kStandby);
  EXPECT_EQ(audience.told[4].at(3).use, SourceUse::kSender);
}

TEST(Broadcasts, the_holder_feeds_at_most_two_readers_however_many_are_slow) {
  constexpr uint32_t kNodes = 8;
  constexpr uint64_t kRounds = 200;
  Audience audience(kNodes, kLargeBytes);
  start_chain(audience, kNodes);
  const auto reads_from_holder = [](const auto& each) {
    return each.second.at(kHolder).use == SourceUse::kSender;
  };
  for (uint64_t round = 1; round <= kRounds; round++) {
    audience.state.holdings().broadcasts().end_round();
    ASSERT_LE(std::ranges::count_if(audience.told, reads_from_holder), 2) << round;
    // No reader can send, so only those that read from the holder advance.
    for (const auto& each : audience.told) {
      if (!reads_from_holder(each)) continue;
      audience.state.holdings().broadcasts().on_progress(audience.id, each.first, round * 1000);
    }
  }
}

TEST(Broadcasts, a_reader_that_loses_its_sender_is_not_attached_to_a_latecomer) {
  constexpr NodeId kLatecomer = 20;
  Audience audience(kLatecomer, kLargeBytes);
  start_chain(audience, 9);
  for (const uint64_t ready_mib : {40U, 48U}) {
    for (NodeId node = 2; node <= 9; node++) {
      audience.state.holdings().broadcasts().on_progress(audience.id, node, ready_mib << 20);
    }
    audience.state.holdings().broadcasts().end_round();
  }
  audience.subscribe(kLatecomer);
  audience.hold(kLatecomer, CopyState::kPartial);
  ASSERT_EQ(sender_of(audience, kLatecomer), 2U);
  ASSERT_EQ(sender_of(audience, 9), 8U);
  audience.withdraw(8);
  EXPECT_EQ(sender_of(audience, 9), 7U);
}

TEST(Broadcasts, a_reader_that_begins_again_gives_up_its_children) {
  Audience audience(4, kLargeBytes);
  start_chain(audience, 4);
  ASSERT_EQ(sender_of(audience, 4), 3U);
  audience.hold(3, CopyState::kPartial);
  EXPECT_EQ(sender_of(audience, 4), 2U);
  EXPECT_EQ(sender_of(audience, 3), 4U);
}

// Follows the senders upwards. A node that has just left keeps its place for two rounds.
bool is_fed(const Audience& audience, NodeId node) {
  for (size_t hops = 0; hops <= audience.told.size(); hops++) {
    const auto known = audience.told.find(node);
    if (known == audience.told.end()) return true;
    const auto sender = std::ranges::find_if(
        known->second, [](const auto& each) { return each.second.use != SourceUse::kStandby; });
    if (sender == known->second.end()) return false;
    if (sender->second.state != CopyState::kPartial) return true;
    node = sender->first;
  }
  return false;
}

void expect_sound(const Audience& audience) {
  const auto is_whole = [](const auto& each) { return each.second.state != CopyState::kPartial; };
  const bool has_whole = std::ranges::any_of(audience.copies, is_whole);
  for (const auto& [node, known] : audience.told) {
    ASSERT_EQ(std::ranges::any_of(known, is_whole), has_whole) << node;
    const auto own = audience.copies.find(node);
    if (own != audience.copies.end() && is_whole(*own)) continue;  // it needs no source
    for (const auto& [holder, copy] : known) {
      ASSERT_TRUE(audience.copies.contains(holder)) << node;
      ASSERT_EQ(audience.copies.at(holder).generation, copy.generation) << node;
    }
    const bool is_reading = own != audience.copies.end();
    const bool is_in_tree = !known.empty() && known.begin()->second.use != SourceUse::kAny;
    ASSERT_TRUE(!is_reading || !is_in_tree || is_fed(audience, node)) << node;
  }
}

void end_round(Audience& audience, std::mt19937_64& random) {
  for (const auto& [node, ids] : audience.state.holdings().broadcasts().end_round()) {
    const bool is_stuck = node % 3 == 0;
    audience.state.holdings().broadcasts().on_progress(audience.id, node,
                                                       is_stuck ? 0 : random() % kLargeBytes);
  }
}

TEST(Broadcasts, every_reader_is_fed_by_a_whole_copy_whatever_happens) {
  std::mt19937_64 random(test_seed());
  for (int run = 0; run < 60; run++) {
    // Among few nodes, a scope's tree often starts with a reader that leaves.
    const bool is_job = run >= 30;
    const uint32_t nodes = is_job ? 2 : 20;
    Audience audience(nodes, kLargeBytes, {.scope = is_job ? scope_id_of("job") : kNoScope});
    for (int step = 0; step < 400; step++) {
      const auto node = static_cast<NodeId>(1 + random() % nodes);
      const uint64_t dice = random() % 100;
      if (dice < 20) {
        audience.subscribe(node);
      } else if (dice < 25) {
        audience.unsubscribe(node);
      } else if (dice < 45) {
        audience.hold(node, CopyState::kPartial);
      } else if (dice < 48) {
        audience.hold(node, CopyState::kSealed,
                      dice == 45 ? CopyRole::kPrimary : CopyRole::kSecondary);
      } else if (dice < 49) {
        audience.hold(node, CopyState::kSpilled);
      } else if (dice < 56) {
        audience.withdraw(node);
      } else {
        end_round(audience, random);
      }
      ASSERT_NO_FATAL_FAILURE(expect_sound(audience)) << "run " << run << ", step " << step;
    }
  }
}

}  // namespace
}  // namespace obj::directory::broadcasts_test
