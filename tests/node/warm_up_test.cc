// SPDX-License-Identifier: Apache-2.0
// tests/node/warm_up_test.cc -- who is connected to before anything is read, and that a thousand
// nodes that start at once do not dial, nor ask the directory, all at once.
#include "node/get/warm_up.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <queue>
#include <set>

#include "tests/seed.hh"

namespace obj::warm_up_test {
namespace {

constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kS = 1000 * kMs;
constexpr SourceNode kSelf{1, 100};

std::vector<WarmUp::Node> nodes(uint32_t count, uint64_t incarnation = 100) {
  std::vector<WarmUp::Node> all;
  for (uint32_t i = 1; i <= count; i++) {
    all.push_back({{i, incarnation}, "node:" + std::to_string(i)});
  }
  return all;
}

// Time passes from one wish of it to the next; the directory answers at once.
struct Driver {
  explicit Driver(uint32_t connections_max, uint64_t seed = test_seed())
      : warm_up(connections_max, kSelf, seed, 0) {}

  void run_until(uint64_t end_ns) {
    while (warm_up.next_ns() <= end_ns) {
      const uint64_t now_ns = warm_up.next_ns();
      if (warm_up.wants_nodes(now_ns)) answer(now_ns);
      if (const auto node = warm_up.next(now_ns)) {
        EXPECT_TRUE(connected.insert(node->node).second) << "connected to already";
      }
    }
  }
  void answer(uint64_t now_ns) {
    questions++;
    if (is_silent) return warm_up.on_no_answer(now_ns);
    for (const SourceNode node : warm_up.on_nodes(alive, now_ns)) connected.erase(node);
  }

  WarmUp warm_up;
  std::vector<WarmUp::Node> alive;
  bool is_silent = false;
  uint32_t questions = 0;
  std::set<SourceNode> connected;
};

TEST(WarmUp, that_is_off_asks_nobody) {
  EXPECT_EQ(WarmUp(0, kSelf, 1, 0).next_ns(), kForeverNs);
  EXPECT_FALSE(WarmUp(0, kSelf, 1, 0).wants_nodes(kS));
}

TEST(WarmUp, connects_to_each_of_a_small_cluster_but_itself) {
  Driver driver(64);
  driver.alive = nodes(10);
  driver.run_until(10 * kS);
  EXPECT_EQ(driver.connected.size(), 9u);
  EXPECT_FALSE(driver.connected.contains(kSelf));
  driver.alive = nodes(11);
  driver.run_until(20 * kS);
  EXPECT_TRUE(driver.connected.contains(SourceNode{11, 100})) << "one that came later";
}

TEST(WarmUp, the_first_node_of_a_job_finds_the_second_within_a_second) {
  WarmUp warm_up(8, kSelf, test_seed(), 0);
  ASSERT_TRUE(warm_up.wants_nodes(2 * kS));
  warm_up.on_nodes(nodes(1), 2 * kS);
  ASSERT_TRUE(warm_up.wants_nodes(3 * kS));
  warm_up.on_nodes(nodes(2), 3 * kS);
  EXPECT_FALSE(warm_up.wants_nodes(5 * kS));
}

TEST(WarmUp, stops_at_its_limit) {
  Driver driver(8);
  driver.alive = nodes(100);
  driver.run_until(100 * kS);
  EXPECT_EQ(driver.connected.size(), 8u);
}

TEST(WarmUp, lets_go_of_who_died_and_connects_to_its_next_life_or_another) {
  Driver driver(8);
  driver.alive = nodes(9);
  driver.run_until(20 * kS);
  ASSERT_EQ(driver.connected.size(), 8u);
  driver.alive[4].node.incarnation++;
  driver.alive.pop_back();
  driver.alive.push_back({{77, 1}, "node:77"});
  driver.run_until(40 * kS);
  EXPECT_EQ(driver.connected.size(), 8u);
  EXPECT_FALSE(driver.connected.contains(SourceNode{5, 100}));
  EXPECT_TRUE(driver.connected.contains(SourceNode{5, 101}));
  EXPECT_TRUE(driver.connected.contains(SourceNode{77, 1}));
}

TEST(WarmUp, keeps_all_when_a_directory_that_was_started_again_knows_nobody_yet) {
  WarmUp warm_up(8, kSelf, test_seed(), 0);
  EXPECT_TRUE(warm_up.on_nodes(nodes(2), 0).empty());
  ASSERT_TRUE(warm_up.next(kS));
  EXPECT_TRUE(warm_up.on_nodes({}, 2 * kS).empty());
  EXPECT_TRUE(warm_up.on_nodes(nodes(2), 3 * kS).empty());
  EXPECT_TRUE(warm_up.on_nodes({}, 4 * kS).empty());
  EXPECT_EQ(warm_up.on_nodes({}, 5 * kS), (std::vector{SourceNode{2, 100}}));
}

TEST(WarmUp, asks_again_when_the_directory_does_not_answer) {
  Driver driver(8);
  driver.alive = nodes(3);
  driver.is_silent = true;
  driver.run_until(60 * kS);
  EXPECT_GE(driver.questions, 5u);
  EXPECT_LE(driver.questions, 30u);
  driver.is_silent = false;
  driver.run_until(80 * kS);
  EXPECT_EQ(driver.connected.size(), 2u);
}

// The most that happened within `window_ns`, of moments in their order.
class Busiest {
 public:
  explicit Busiest(uint64_t window_ns) : window_ns_(window_ns) {}
  void add(uint64_t now_ns) {
    recent_.push_back(now_ns);
    while (recent_.front() + window_ns_ <= now_ns) recent_.pop_front();
    most_ = std::max(most_, recent_.size());
  }
  size_t most() const { return most_; }

 private:
  uint64_t window_ns_;
  std::deque<uint64_t> recent_;
  size_t most_ = 0;
};

TEST(WarmUp, a_thousand_nodes_that_start_at_once_make_no_storm) {
  constexpr uint32_t kNodes = 1000;
  constexpr uint32_t kConnections = 64;
  const uint64_t seed = test_seed();
  const std::vector<WarmUp::Node> alive = nodes(kNodes);
  std::deque<WarmUp> all;
  using Due = std::pair<uint64_t, uint32_t>;
  std::priority_queue<Due, std::vector<Due>, std::greater<>> due;
  for (uint32_t i = 0; i < kNodes; i++) {
    all.emplace_back(kConnections, alive[i].node, seed + i, 0);
    due.emplace(all.back().next_ns(), i);
  }

  Busiest dials(100 * kMs);
  Busiest questions(1 * kS);
  std::map<uint32_t, Busiest> dialled;  // each node, by others
  std::vector<uint32_t> readers(kNodes + 1);
  uint32_t total = 0;
  while (due.top().first < 60 * kS) {
    const auto [now_ns, i] = due.top();
    due.pop();
    if (all[i].wants_nodes(now_ns)) {
      questions.add(now_ns);
      all[i].on_nodes(alive, now_ns);
    }
    if (const auto node = all[i].next(now_ns)) {
      dials.add(now_ns);
      dialled.try_emplace(node->node.node, 1 * kS).first->second.add(now_ns);
      readers[node->node.node]++;
      total++;
    }
    due.emplace(all[i].next_ns(), i);
  }

  EXPECT_EQ(total, kNodes * kConnections) << "all are warm within a minute";
  // On average 333 dials in 100 ms, and 3 a second to each.
  EXPECT_LE(dials.most(), 500u);
  for (const auto& [node, busiest] : dialled) EXPECT_LE(busiest.most(), 25u) << node;
  EXPECT_LE(*std::ranges::max_element(readers), 2 * kConnections) << "one is chosen by many";
  EXPECT_LE(questions.most(), 650u) << "the first ones, spread over two seconds";
}

}  // namespace
}  // namespace obj::warm_up_test
