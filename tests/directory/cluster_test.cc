// SPDX-License-Identifier: Apache-2.0
// Server and clients together over a network that cuts, delays and freezes, with processes that are
// killed: once the faults end, everybody knows the truth, every question was answered once, every
// change that was told was one, and nothing is left behind.
#include "tests/directory/fake_cluster.hh"

#include <gtest/gtest.h>

#include "base/log.hh"
#include "tests/seed.hh"

namespace obj::directory::cluster_test {
namespace {

constexpr uint32_t kNodes = 5;
constexpr uint32_t kIds = 12;
constexpr uint64_t kQuietMsMax = 60'000;

// What may go wrong, each with its chance in 10,000 milliseconds.
struct Faults {
  size_t directories = 1;
  uint32_t cuts_per_1000 = 0;
  uint32_t directory_kills = 0;
  uint32_t directory_freezes = 0;
  uint32_t node_kills = 0;
  uint32_t node_freezes = 0;
};

class Storm {
 public:
  Storm(uint64_t seed, const Faults& faults)
      : cluster_(seed, kNodes, kIds, faults.directories), random_(seed + 1), faults_(faults) {
    cluster_.network.cuts_per_1000 = faults.cuts_per_1000;
  }

  void rage(uint64_t ms) {
    for (; ms > 0 && !testing::Test::HasFailure(); ms--) {
      break_something();
      for (uint64_t times = random_() % 3; times > 0; times--) do_something();
      cluster_.step();
    }
  }

  void settle() {
    cluster_.network.cuts_per_1000 = 0;
    for (size_t i = 0; i < cluster_.directories(); i++) {
      if (!cluster_.has_directory(i)) cluster_.start_directory(i);
      cluster_.directory_endpoint(i).frozen = false;
    }
    for (NodeId id = 1; id <= kNodes; id++) {
      if (!cluster_.nodes.contains(id)) cluster_.start_node(id);
      cluster_.nodes[id]->endpoint.frozen = false;
    }
    ASSERT_TRUE(cluster_.run_until(kQuietMsMax, [&] { return cluster_.quiet(); }));
    // A new node may have met the first one before the others, and turn away from it for a while.
    if (cluster_.directories() > 1) cluster_.run_ms(3 * Replica::kSettlingNs / kMs);
    ASSERT_TRUE(cluster_.all_ask_the_first());
    cluster_.run_ms(100);  // the last news arrive
    ASSERT_TRUE(cluster_.run_until(kQuietMsMax, [&] { return cluster_.quiet(); }));
    expect_sleep();
  }

  // A node that is due at once keeps a core busy.
  void expect_sleep() {
    std::map<NodeId, int> due;
    for (int ms = 0; ms < 1000; ms++) {
      cluster_.step();
      for (const auto& [id, node] : cluster_.nodes) {
        due[id] += node->client.next_step_ns() <= cluster_.now_ns;
      }
    }
    for (const auto& [id, times] : due) EXPECT_LT(times, 50) << "node " << id;
  }

  void expect_truth() {
    std::map<ObjectId, Result<Located>> answers;
    FakeNode& asker = *cluster_.nodes[1];
    asker.when_located = [&](const ObjectId& id, const Result<Located>& located) {
      answers.insert_or_assign(id, located);
    };
    for (uint64_t id = 0; id < kIds; id++) asker.lookup(id, cluster_.now_ns + 5000 * kMs);
    ASSERT_TRUE(cluster_.run_until(1000, [&] { return answers.size() == kIds; }));
    asker.when_located = nullptr;
    size_t held = 0;
    size_t needed = 0;
    size_t subscriptions = 0;
    for (const auto& [id, located] : answers) {
      expect_true_answer(id, located);
      size_t subscribers = 0;
      for (auto& [node_id, node] : cluster_.nodes) subscribers += expect_told(*node, id, located);
      held += cluster_.anybody_holds(id);
      needed += cluster_.anybody_holds(id) || subscribers > 0;
      subscriptions += subscribers;
    }
    EXPECT_EQ(cluster_.server().state().counts().objects, needed);
    EXPECT_EQ(cluster_.server().state().counts().subscriptions, subscriptions);
    for (size_t i = 1; i < cluster_.directories(); i++) {
      EXPECT_EQ(cluster_.server(i).state().counts().objects, held) << directory_name(i);
      EXPECT_EQ(cluster_.server(i).state().counts().subscriptions, 0u) << directory_name(i);
    }
  }

 private:
  bool chance(uint32_t in_10000) { return random_() % 10'000 < in_10000; }
  uint64_t any_id() { return random_() % kIds; }

  void break_something() {
    for (size_t i = 0; i < cluster_.directories(); i++) {
      if (cluster_.has_directory(i)) {
        if (chance(faults_.directory_kills)) cluster_.kill_directory(i);
      } else if (chance(20)) {
        cluster_.start_directory(i);
      }
      if (!cluster_.has_directory(i)) continue;
      bool& frozen = cluster_.directory_endpoint(i).frozen;
      if (frozen ? chance(10) : chance(faults_.directory_freezes)) frozen = !frozen;
    }
    for (NodeId id = 1; id <= kNodes; id++) {
      const auto node = cluster_.nodes.find(id);
      if (node == cluster_.nodes.end()) {
        if (chance(20)) cluster_.start_node(id);
        continue;
      }
      bool& frozen = node->second->endpoint.frozen;
      if (frozen ? chance(10) : chance(faults_.node_freezes)) frozen = !frozen;
      if (chance(faults_.node_kills)) cluster_.kill_node(id);
    }
  }

  void do_something() {
    const auto found = cluster_.nodes.find(static_cast<NodeId>(random_() % kNodes + 1));
    if (found == cluster_.nodes.end() || found->second->endpoint.frozen) return;
    FakeNode& node = *found->second;
    const uint64_t id = any_id();
    switch (random_() % 12) {
      case 0: return node.subscribe(id);
      case 1: return node.unsubscribe(id);
      case 2:
      case 3: return node.lookup(id, cluster_.now_ns + random_() % 3000 * kMs);
      case 4:
      case 5:
      case 6:
        if (node.holds(id)) node.drop(id_of(id));
        return;
      case 7:
      case 8:
        if (node.holds(id)) node.seal(id);
        return;
      case 9:
        if (!node.holds(id) || random_() % 4 == 0) node.put(id, CopyState::kPartial);
        return;
      default: return pull(node, id);
    }
  }

  // As a pull does: by what the client knows, and checked at the source.
  void pull(FakeNode& node, uint64_t id) {
    const Located* known = node.client.known(id_of(id));
    if (known == nullptr || node.holds(id)) return;
    const Location source = known->copies[random_() % known->copies.size()];
    const ObjectShape shape = known->shape;
    const auto holder = cluster_.nodes.find(source.node.node);
    if (holder != cluster_.nodes.end() && holder->second->ref == source.node) {
      const auto copy = holder->second->held.find(id_of(id));
      if (copy != holder->second->held.end() &&
          copy->second.copy.generation == source.copy.generation) {
        EXPECT_EQ(copy->second.shape, shape) << "a location led to bytes of another put";
        return node.hold(id, shape, CopyState::kPartial);
      }
    }
  }

  void expect_true_answer(const ObjectId& id, const Result<Located>& located) {
    if (!cluster_.anybody_holds(id)) {
      ASSERT_FALSE(located) << "found what nobody holds";
      EXPECT_EQ(located.error().code, ErrorCode::kNotFound);
      return;
    }
    ASSERT_TRUE(located) << to_string(located.error().code) << " although somebody holds it";
    EXPECT_EQ(by_node(*located), cluster_.holders(id, located->shape.origin));
    EXPECT_FALSE(located->copies.empty());
  }

  bool expect_told(FakeNode& node, const ObjectId& id, const Result<Located>& located) {
    if (!node.subscribed.contains(id)) return false;
    const auto told = node.told.find(id);
    EXPECT_NE(told, node.told.end()) << "a subscriber was told nothing";
    if (told == node.told.end()) return true;
    EXPECT_EQ(by_node(told->second), located ? by_node(*located) : by_node({}))
        << "node " << node.ref.node;
    return true;
  }

  FakeCluster cluster_;
  std::mt19937_64 random_;
  Faults faults_;
};

void weather(const Faults& faults, int storms) {
  log::open(log::Level::kError, "/dev/null");
  std::mt19937_64 seeds(test_seed());
  for (int storm = 0; storm < storms && !testing::Test::HasFailure(); storm++) {
    const uint64_t seed = seeds();
    SCOPED_TRACE("storm seed " + std::to_string(seed));
    Storm wild(seed, faults);
    for (int times = 0; times < 3 && !testing::Test::HasFatalFailure(); times++) {
      wild.rage(4000);
      wild.settle();
      if (!testing::Test::HasFatalFailure()) wild.expect_truth();
    }
  }
}

TEST(Cluster, truth_is_known_without_faults) { weather({}, 5); }
TEST(Cluster, truth_is_known_after_connections_were_cut) { weather({.cuts_per_1000 = 5}, 10); }
TEST(Cluster, truth_is_known_after_the_directory_was_restarted) {
  weather({.directory_kills = 5}, 10);
}
TEST(Cluster, truth_is_known_after_nodes_were_restarted) { weather({.node_kills = 5}, 10); }
TEST(Cluster, truth_is_known_after_freezes) {
  weather({.directory_freezes = 4, .node_freezes = 4}, 10);
}
TEST(Cluster, truth_is_known_after_everything_at_once) {
  weather({.cuts_per_1000 = 2,
           .directory_kills = 2,
           .directory_freezes = 2,
           .node_kills = 2,
           .node_freezes = 2},
          15);
}

TEST(Cluster, several_directories_all_know_the_truth_after_everything_at_once) {
  weather({.directories = 3,
           .cuts_per_1000 = 2,
           .directory_kills = 2,
           .directory_freezes = 2,
           .node_kills = 2,
           .node_freezes = 2},
          10);
}

// The second one knows all that the first one did: nobody waits for a restart, or for inventories.
TEST(Cluster, another_directory_answers_when_the_first_dies) {
  log::open(log::Level::kError, "/dev/null");
  FakeCluster cluster(test_seed(), kNodes, kIds, 2);
  for (uint32_t id = 0; id < kIds; id++) cluster.nodes[id % kNodes + 1]->put(id);
  ASSERT_TRUE(cluster.run_until(20'000, [&] { return cluster.quiet(); }));
  ASSERT_TRUE(cluster.all_ask_the_first());
  FakeNode& asker = *cluster.nodes[1];
  asker.subscribe(1);
  ASSERT_TRUE(cluster.run_until(100, [&] { return asker.told.contains(id_of(1)); }));

  cluster.kill_directory(0);
  size_t found = 0;
  asker.when_located = [&](const ObjectId&, const Result<Located>& located) {
    found += located.has_value();
  };
  for (uint32_t id = 0; id < kIds; id++) asker.lookup(id, cluster.now_ns + 1000 * kMs);
  EXPECT_TRUE(cluster.run_until(100, [&] { return found == kIds; })) << found;
  // What subscribers hear goes on: the loss of the only copy of 1.
  cluster.nodes[2]->drop(id_of(1));
  EXPECT_TRUE(cluster.run_until(100, [&] { return asker.told[id_of(1)].copies.empty(); }));

  // The first one leads, so it is asked again at once.
  cluster.start_directory(0);
  EXPECT_TRUE(cluster.run_until(3000, [&] { return cluster.all_ask_the_first(); }));
}

// What waits for the directory must not be looked at all the time until it is back.
TEST(Cluster, nodes_sleep_while_the_directory_is_away) {
  log::open(log::Level::kError, "/dev/null");
  FakeCluster cluster(test_seed(), 2, kIds);
  ASSERT_TRUE(cluster.run_until(1500, [&] { return cluster.nodes[1]->client.caught_up(); }));
  cluster.nodes[1]->lookup(5, cluster.now_ns + 500 * kMs);  // "retry": it is still being rebuilt
  cluster.run_ms(60);
  cluster.kill_directory();
  cluster.nodes[1]->put(3);
  int due = 0;
  for (int ms = 0; ms < 5000; ms++) {
    cluster.step();
    due += cluster.nodes[1]->client.next_step_ns() <= cluster.now_ns;
  }
  EXPECT_LT(due, 100);
}

// The process ran on, and all leases ended; then nodes come back one after the other.
TEST(Cluster, directory_that_was_cut_off_never_says_unknown_of_what_is_held) {
  log::open(log::Level::kError, "/dev/null");
  std::mt19937_64 seeds(test_seed());
  for (int round = 0; round < 20; round++) {
    const uint64_t seed = seeds();
    SCOPED_TRACE("seed " + std::to_string(seed));
    FakeCluster cluster(seed, 3, kIds);
    cluster.nodes[2]->put(5, CopyState::kSealed, Retention::kKeep);
    ASSERT_TRUE(cluster.run_until(20'000, [&] { return cluster.quiet(); }));
    cluster.run_ms(5000);
    cluster.network.cuts_per_1000 = 1000;
    cluster.run_ms(3000);
    cluster.network.cuts_per_1000 = 0;
    std::optional<Result<Located>> answer;
    cluster.nodes[1]->when_located = [&](const ObjectId&, const Result<Located>& located) {
      answer = located;
    };
    cluster.nodes[1]->lookup(5, cluster.now_ns + 10'000 * kMs);
    ASSERT_TRUE(cluster.run_until(10'000, [&] { return answer.has_value(); }));
    ASSERT_TRUE(answer->has_value());
  }
}

// As on a machine that was started again, and has both. The leader is down.
TEST(Cluster, a_new_node_does_not_ask_the_standby_that_was_started_with_it) {
  log::open(log::Level::kError, "/dev/null");
  FakeCluster cluster(test_seed(), 3, kIds, 3);
  cluster.nodes[2]->put(5);
  ASSERT_TRUE(cluster.run_until(20'000, [&] { return cluster.quiet(); }));
  cluster.run_ms(5000);
  cluster.kill_directory(0);
  cluster.kill_directory(1);
  cluster.kill_node(1);
  cluster.run_ms(8000);
  cluster.start_directory(1);
  cluster.start_node(1);
  cluster.run_ms(100);
  bool is_found = false;
  cluster.nodes[1]->when_located = [&](const ObjectId&, const Result<Located>& located) {
    is_found = located.has_value();
  };
  cluster.nodes[1]->lookup(5, cluster.now_ns + 1000 * kMs);
  EXPECT_TRUE(cluster.run_until(100, [&] { return is_found; }));
  EXPECT_TRUE(cluster.run_until(20'000, [&] { return cluster.nodes[1]->client.queried() == 1U; }));
}

// Such a directory keeps the latest connection of each node only.
TEST(Cluster, two_names_of_one_directory_do_not_take_the_connection_from_each_other) {
  log::open(log::Level::kError, "/dev/null");
  FakeCluster cluster(test_seed(), 3, kIds, 2);
  cluster.kill_directory(1);
  cluster.network.moved_names[directory_name(1)] = directory_name(0);
  cluster.run_ms(5000);
  int unconnected_ms = 0;
  for (int ms = 0; ms < 30'000; ms++) {
    cluster.step();
    unconnected_ms += !cluster.nodes[1]->client.connected();
  }
  EXPECT_EQ(unconnected_ms, 0);
  const std::vector<ReplicaStatus> replicas = cluster.nodes[1]->client.replicas();
  const ReplicaStatus& refused = replicas[replicas[0].is_connected ? 1 : 0];
  EXPECT_FALSE(refused.is_connected);
  ASSERT_TRUE(refused.trouble);
  EXPECT_EQ(refused.trouble->code, ErrorCode::kExists);
  // Once the name is right again, all is well without a restart.
  cluster.network.moved_names.clear();
  cluster.start_directory(1);
  EXPECT_TRUE(cluster.run_until(120'000, [&] {
    return cluster.quiet() && std::ranges::all_of(cluster.nodes, [](const auto& node) {
             return std::ranges::all_of(node.second->client.replicas(),
                                        &ReplicaStatus::is_connected);
           });
  }));
}

TEST(Cluster, directories_that_swapped_their_names_are_not_taken_for_one) {
  log::open(log::Level::kError, "/dev/null");
  FakeCluster cluster(test_seed(), 1, kIds, 2);
  const auto are_connected = [&] {
    return std::ranges::all_of(cluster.nodes[1]->client.replicas(), &ReplicaStatus::is_connected);
  };
  ASSERT_TRUE(cluster.run_until(5000, are_connected));
  cluster.network.moved_names = {{directory_name(0), directory_name(1)},
                                 {directory_name(1), directory_name(0)}};
  cluster.network.cuts_per_1000 = 1000;
  ASSERT_TRUE(cluster.run_until(100, [&] { return !cluster.nodes[1]->client.connected(); }));
  cluster.run_ms(10);
  cluster.network.cuts_per_1000 = 0;
  EXPECT_TRUE(cluster.run_until(5000, are_connected));
}

TEST(Cluster, restarted_directory_never_says_unknown_of_what_is_held) {
  log::open(log::Level::kError, "/dev/null");
  const uint64_t seed = test_seed();
  FakeCluster cluster(seed, kNodes, kIds);
  for (uint32_t id = 0; id < kIds; id++) cluster.nodes[id % kNodes + 1]->put(id);
  ASSERT_TRUE(cluster.run_until(20'000, [&] { return cluster.quiet(); }));
  int found = 0;
  for (auto& [id, node] : cluster.nodes) {
    node->when_located = [&](const ObjectId&, const Result<Located>& located) {
      EXPECT_TRUE(located) << to_string(located.error().code);
      found++;
    };
  }
  for (int restart = 0; restart < 5; restart++) {
    cluster.kill_directory();
    for (auto& [id, node] : cluster.nodes) {
      for (uint64_t wanted = 0; wanted < kIds; wanted++) {
        node->lookup(wanted, cluster.now_ns + 20'000 * kMs);
      }
    }
    cluster.run_ms(500);
    cluster.start_directory();
    cluster.step();
    // As on the Hello of a real node, which shows that the directory has lost its store.
    cluster.server().state().await_strangers(3000 * kMs);
    ASSERT_TRUE(cluster.run_until(30'000, [&] { return cluster.quiet(); }));
  }
  EXPECT_EQ(found, 5 * static_cast<int>(kNodes * kIds));
}

TEST(Cluster, restart_of_the_directory_is_no_news_to_subscribers) {
  log::open(log::Level::kError, "/dev/null");
  FakeCluster cluster(test_seed(), kNodes, kIds);
  cluster.nodes[1]->put(3);
  cluster.nodes[2]->subscribe(3);
  ASSERT_TRUE(cluster.run_until(20'000, [&] {
    return cluster.quiet() && cluster.nodes[2]->told.contains(id_of(3)) &&
           cluster.nodes[2]->told[id_of(3)].copies.size() == 1;
  }));
  cluster.nodes[2]->told[id_of(3)].copies_known = 77;  // overwritten by any news
  cluster.kill_directory();
  cluster.run_ms(300);
  cluster.start_directory();
  ASSERT_TRUE(cluster.run_until(30'000, [&] { return cluster.quiet(); }));
  cluster.run_ms(1000);
  EXPECT_EQ(cluster.nodes[2]->told[id_of(3)].copies_known, 77u);
}

// Behaviour 41, over messages.
TEST(Cluster, subscribers_hear_that_a_killed_nodes_copies_are_gone) {
  log::open(log::Level::kError, "/dev/null");
  FakeCluster cluster(test_seed(), kNodes, kIds);
  cluster.nodes[1]->put(3);
  cluster.nodes[2]->subscribe(3);
  const auto copies = [&] {
    const auto told = cluster.nodes[2]->told.find(id_of(3));
    return told == cluster.nodes[2]->told.end() ? 99 : told->second.copies.size();
  };
  ASSERT_TRUE(cluster.run_until(20'000, [&] { return copies() == 1; }));
  cluster.kill_node(1);
  EXPECT_TRUE(cluster.run_until(2000, [&] { return copies() == 0; }));
}

}  // namespace
}  // namespace obj::directory::cluster_test
