// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_cluster_random_test.cc -- everything at once: what is answered is right,
// everything ends, nothing is left over, and what anybody has everybody can get.
//
// Nodes die, or stand still for longer than a lease; connections break; a directory is started
// again. In every third run the nodes have disks, and in every second there are two directories.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_cluster_random_test {
namespace {

using session::Outcome;

#if defined(SIM_SANITIZED)
constexpr uint64_t kRuns = 4;
#else
constexpr uint64_t kRuns = 40;
#endif
constexpr uint32_t kNodes = 4;
constexpr uint32_t kObjects = 30;
constexpr int kTurns = 600;

size_t size_of(uint32_t id) { return size_t{id} * 977 % 15'000; }

class RandomRun {
 public:
  explicit RandomRun(uint64_t seed)
      : random_(seed),
        directories_(1 + seed / 2 % 2),
        cluster_(seed, directories_),
        has_disks_(seed % 3 == 0) {
    cluster_.fabric.proves = seed % 2 == 0;
    cluster_.fabric.failures_per_1000 = 20;
    for (uint32_t number = 1; number <= kNodes; number++) start_node(number);
    cluster_.after_step = [this] { check_one_store(); };
    EXPECT_TRUE(cluster_.settle());
  }

  // One thing happens, and a few milliseconds pass.
  void turn(int now) {
    std::erase_if(frozen_, [&](const auto& one) {
      if (one.second > now) return false;
      cluster_.node(one.first).freeze(false);
      return true;
    });
    const uint32_t number = any_node();
    if (cluster_.node(number).is_frozen()) return;
    act(number, below(kObjects), now);
    cluster_.run_ms(below(10));
    for (auto& [holder, gets] : gets_) {
      std::erase_if(gets, [&](const Get& get) { return is_answered(holder, get); });
    }
  }

  void expect_that_all_ends() {
    for (const auto& [number, until] : frozen_) cluster_.node(number).freeze(false);
    cluster_.run_ms(2'000);
    cluster_.step_ns = 5'000'000;
    cluster_.run_ms(70'000);  // what was pushed is wanted for a minute
    for (uint32_t number = 1; number <= kNodes; number++) {
      WholeNode& node = cluster_.node(number);
      for (const Get& get : gets_[number]) {
        EXPECT_NE(node.answer(get.tag), nullptr) << "a get never ended";
        node.release(get.cell);
      }
      EXPECT_EQ(node.objects.reads_in_flight(), 0u);
      EXPECT_EQ(node.objects.driver.pulls().wanted_objects(), 0u);
      EXPECT_EQ(node.store.ledger().unsealed.objects, 0u);
    }
  }

  void expect_that_all_get_what_anybody_has() {
    cluster_.fabric.failures_per_1000 = 0;
    cluster_.step_ns = 100'000;
    for (uint32_t id = 0; id < kObjects; id++) {
      for (uint32_t number = 1; number <= kNodes && is_held(id); number++) {
        WholeNode& node = cluster_.node(number);
        const uint32_t cell = next_cell_++;
        const uint32_t tag = node.ask(op::Get{whole_id(id), 5'000, cell, false});
        cluster_.run_until([&] { return node.answer(tag) != nullptr; });
        ASSERT_EQ(node.answer(tag)->completion.outcome, Outcome::kOk)
            << "object " << id << " on node " << number << ": " << node.answer(tag)->detail;
        node.release(cell);
      }
    }
  }

 private:
  struct Get {
    uint32_t id;
    uint32_t tag;
    uint32_t cell;
  };

  uint32_t below(uint32_t limit) { return static_cast<uint32_t>(random_() % limit); }
  uint32_t any_node() { return 1 + below(kNodes); }

  void start_node(uint32_t number) {
    WholeNodeOptions options;
    options.pull.object_chunk_size = 3'000;
    options.pull.pull_timeout_ms = 500;
    options.disk = has_disks_ ? &disks_[number] : nullptr;
    cluster_.start_node(number, options);
  }

  void check_one_store() {
    const WholeNode& node = cluster_.node(++steps_ % kNodes + 1);
    ASSERT_EQ(node.store.inventory().recount(), node.store.ledger()) << "step " << steps_;
    node.store.check_invariants();
  }

  void act(uint32_t number, uint32_t id, int now) {
    WholeNode& node = cluster_.node(number);
    const bool is_rare = below(10) == 0;  // for what costs everybody much
    switch (below(14)) {
      case 0:
      case 1:
      case 2: node.put(whole_id(id), whole_content(id, size_of(id))); break;
      case 3: node.ask(op::Delete{whole_id(id)}); break;
      case 4: node.ask(op::Prefetch{whole_id(id), 500, false}); break;
      case 5:
        if (is_rare) kill_and_start(number);
        break;
      case 6:
        if (is_rare) start_directory_again();
        break;
      case 7: node.ask(op::Push{whole_id(id), any_node()}); break;
      case 8:
        if (!is_rare) break;
        node.freeze(true);
        frozen_[number] = now + static_cast<int>(below(400));  // two seconds at most
        break;
      case 9: break_connections(); break;
      default: get(number, id);
    }
  }

  void kill_and_start(uint32_t number) {
    cluster_.kill_node(number);
    gets_.erase(number);
    start_node(number);
  }
  void start_directory_again() {
    const uint32_t index = below(directories_);
    cluster_.kill_directory(index);
    cluster_.run_ms(below(300));
    cluster_.start_directory(index);
  }
  void break_connections() {
    cluster_.network.cuts_per_1000 = 20;
    cluster_.run_ms(below(4));
    cluster_.network.cuts_per_1000 = 0;
  }
  void get(uint32_t number, uint32_t id) {
    const uint32_t cell = next_cell_++;
    const bool is_more_to_come = below(3) == 0;
    const uint32_t tag =
        cluster_.node(number).ask(op::Get{whole_id(id), 800, cell, is_more_to_come});
    gets_[number].push_back({id, tag, cell});
  }

  bool is_answered(uint32_t holder, const Get& get) {
    WholeNode& node = cluster_.node(holder);
    const auto* const answer = node.answer(get.tag);
    if (answer == nullptr) return false;
    if (answer->completion.outcome == Outcome::kOk) {
      EXPECT_TRUE(std::ranges::equal(node.bytes(*answer), whole_content(get.id, size_of(get.id))))
          << "wrong bytes of " << get.id << " on node " << holder;
    }
    node.release(get.cell);
    return true;
  }
  bool is_held(uint32_t id) {
    for (uint32_t number = 1; number <= kNodes; number++) {
      if (cluster_.node(number).holds(whole_id(id))) return true;
    }
    return false;
  }

  std::mt19937_64 random_;
  const uint32_t directories_;
  std::map<uint32_t, FakeTierDisk> disks_;  // by node
  WholeCluster cluster_;
  const bool has_disks_;
  uint32_t steps_ = 0;
  uint32_t next_cell_ = 0;
  std::map<uint32_t, std::vector<Get>> gets_;  // not answered yet, by node
  std::map<uint32_t, int> frozen_;             // nodes, and until which turn
};

TEST(WholeClusterRandom, is_right_whatever_happens) {
  const uint64_t first_seed = test_seed();
  for (uint64_t seed = first_seed; seed < first_seed + kRuns; seed++) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomRun run(seed);
    for (int turn = 0; turn < kTurns; turn++) run.turn(turn);
    run.expect_that_all_ends();
    run.expect_that_all_get_what_anybody_has();
    if (::testing::Test::HasFailure()) return;
  }
}

}  // namespace
}  // namespace obj::sim::whole_cluster_random_test
