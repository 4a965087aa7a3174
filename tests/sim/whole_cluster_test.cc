// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_cluster_test.cc -- several nodes with all their real decisions: what clients see.
#include "tests/sim/whole_cluster.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <ctime>
#include <set>

#include "tests/seed.hh"

namespace obj::sim {
namespace {

using session::Outcome;

constexpr int32_t kPatienceMs = 20'000;
#if defined(SIM_SANITIZED)
constexpr uint32_t kReuseRounds = 15;
constexpr std::clock_t kNoTime = 3 * CLOCKS_PER_SEC;
#else
constexpr std::clock_t kNoTime = CLOCKS_PER_SEC / 2;
constexpr uint32_t kReuseRounds = 200;
#endif
const Attributes kCache{.retention = Retention::kCache};

class WholeClusterTest : public ::testing::Test {
 protected:
  explicit WholeClusterTest(size_t directories = 1) : cluster_(1, directories) {}

  void start(uint32_t nodes, const WholeNodeOptions& options = {}) {
    for (uint32_t number = 1; number <= nodes; number++) cluster_.start_node(number, options);
    ASSERT_TRUE(cluster_.settle());
  }
  void put(uint32_t node, uint32_t id, size_t bytes, uint32_t version = 0) {
    ASSERT_TRUE(cluster_.node(node).put(whole_id(id), whole_content(id, bytes, version), kind_));
    ASSERT_TRUE(cluster_.settle());
  }
  uint32_t get(uint32_t node, uint32_t id, int32_t timeout_ms = kPatienceMs, bool more = false) {
    return cluster_.node(node).ask(op::Get{whole_id(id), timeout_ms, next_cell_++, more});
  }
  Outcome outcome(uint32_t node, uint32_t tag) {
    EXPECT_TRUE(cluster_.run_until([&] { return cluster_.node(node).answer(tag) != nullptr; }));
    const auto* const answer = cluster_.node(node).answer(tag);
    return answer == nullptr ? Outcome::kNoRoom : answer->completion.outcome;
  }
  std::string detail(uint32_t node, uint32_t tag) {
    return cluster_.node(node).answer(tag)->detail;
  }
  bool is_content(uint32_t node, uint32_t tag, uint32_t id, uint32_t version = 0) {
    const auto bytes = cluster_.node(node).bytes(*cluster_.node(node).answer(tag));
    const auto content = whole_content(id, bytes.size(), version);
    return std::ranges::equal(bytes, content);
  }
  void get_and_check(uint32_t node, uint32_t id) {
    const uint32_t cell = next_cell_;
    const uint32_t tag = get(node, id);
    ASSERT_EQ(outcome(node, tag), Outcome::kOk) << detail(node, tag);
    EXPECT_TRUE(is_content(node, tag, id));
    cluster_.node(node).release(cell);
  }
  bool holds(uint32_t node, uint32_t id) {
    return cluster_.node(node).store.describe(whole_id(id)).has_value();
  }
  uint64_t reads_started(uint32_t node) { return cluster_.node(node).objects.reads_in_flight(); }

  WholeCluster cluster_;
  Attributes kind_;  // of put()
  uint32_t next_cell_ = 0;
};

class WithTwoDirectories : public WholeClusterTest {
 protected:
  WithTwoDirectories() : WholeClusterTest(2) {}
};

TEST_F(WholeClusterTest, nodes_are_connected_before_anything_is_read_and_let_go_of_when_dead) {
  start(3, {.warm_connections = 64});
  const SourceNode first = cluster_.node(1).self();
  const auto all_know = [&](SourceNode node) {
    return cluster_.node(2).is_connected(node) && cluster_.node(3).is_connected(node);
  };
  ASSERT_TRUE(cluster_.run_until([&] { return all_know(first); }));
  cluster_.kill_node(1);
  ASSERT_TRUE(cluster_.run_until([&] {
    return !cluster_.node(2).is_connected(first) && !cluster_.node(3).is_connected(first);
  }));
  cluster_.start_node(1, {.warm_connections = 64});
  ASSERT_TRUE(cluster_.run_until([&] { return all_know(cluster_.node(1).self()); }));
  put(1, 7, 10'000);
  get_and_check(2, 7);
}

TEST_F(WholeClusterTest, a_client_has_its_answer_before_its_call_is_taken_apart) {
  start(2);
  put(1, 7, 10'000);
  auto& reader = cluster_.node(2);
  bool was_flushed = false;
  reader.clients.on_flush = [&] {
    if (reader.clients.answers.empty() || std::exchange(was_flushed, true)) return;
    EXPECT_TRUE(reader.objects.directory.subscriptions().contains(whole_id(7)));
  };
  get_and_check(2, 7);
  EXPECT_TRUE(was_flushed);
  reader.clients.on_flush = nullptr;
}

TEST_F(WholeClusterTest, an_object_put_on_one_node_is_got_on_another) {
  start(2);
  put(1, 7, 10'000);
  get_and_check(2, 7);
  const auto copy = cluster_.node(2).store.describe(whole_id(7));
  ASSERT_TRUE(copy.has_value());
  EXPECT_EQ(copy->placement.role, CopyRole::kSecondary);
}

TEST_F(WholeClusterTest, the_same_over_a_data_plane_that_proves_nothing) {
  cluster_.fabric.proves = false;
  start(2);
  put(1, 7, 10'000);
  get_and_check(2, 7);
}

TEST_F(WholeClusterTest, an_empty_object_comes_as_well) {
  start(2);
  put(1, 7, 0);
  get_and_check(2, 7);
}

TEST_F(WholeClusterTest, a_get_that_is_asked_before_the_put_is_answered_by_it) {
  start(2);
  const uint32_t tag = get(2, 7);
  cluster_.run_ms(50);
  EXPECT_EQ(cluster_.node(2).answer(tag), nullptr);
  put(1, 7, 100);
  EXPECT_EQ(outcome(2, tag), Outcome::kOk);
}

TEST_F(WholeClusterTest, what_exists_nowhere_is_not_found_when_the_time_is_over) {
  start(2);
  const uint64_t asked_ns = cluster_.now_ns();
  const uint32_t tag = get(2, 7, 500);
  EXPECT_EQ(outcome(2, tag), Outcome::kNotFound);
  EXPECT_GE(cluster_.now_ns() - asked_ns, 500'000'000u);
}

TEST_F(WholeClusterTest, a_poll_asks_this_node_only) {
  start(2);
  put(1, 7, 100);
  EXPECT_EQ(outcome(2, get(2, 7, 0)), Outcome::kNotFound);
}

TEST_F(WholeClusterTest, without_a_directory_a_get_times_out_and_says_why) {
  start(2);
  cluster_.kill_directory();
  cluster_.run_ms(5'000);
  const uint32_t tag = get(2, 7, 500);
  EXPECT_EQ(outcome(2, tag), Outcome::kTimeout);
  EXPECT_NE(detail(2, tag).find("directory"), std::string::npos) << detail(2, tag);
}

// "Not found" is a promise that nobody has it: only a directory that has answered can give it.
TEST_F(WholeClusterTest, a_directory_that_is_stopped_never_means_not_found) {
  start(2);
  put(1, 7, 100);
  cluster_.freeze_directory(true);
  const uint32_t tag = get(2, 7, 300);
  EXPECT_EQ(outcome(2, tag), Outcome::kTimeout);
  EXPECT_NE(detail(2, tag).find("directory"), std::string::npos) << detail(2, tag);
}

TEST_F(WholeClusterTest, a_new_directory_without_the_owner_never_means_not_found) {
  start(2);
  put(1, 7, 100);
  cluster_.kill_directory();
  cluster_.node(1).freeze(true);
  cluster_.run_ms(100);
  cluster_.start_directory();
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.node(2).objects.directory.caught_up(); }));
  EXPECT_EQ(outcome(2, get(2, 7, 300)), Outcome::kTimeout);
}

TEST_F(WholeClusterTest, a_get_shorter_than_the_question_never_means_not_found) {
  start(2);
  put(1, 7, 100);
  cluster_.step_ns = 1'000'000;
  EXPECT_EQ(outcome(2, get(2, 7, 1)), Outcome::kTimeout);
}

TEST_F(WholeClusterTest, a_get_survives_a_restart_of_the_directory) {
  start(2);
  put(1, 7, 5'000);
  cluster_.kill_directory();
  const uint32_t tag = get(2, 7);
  cluster_.run_ms(2'000);
  cluster_.start_directory();
  EXPECT_EQ(outcome(2, tag), Outcome::kOk);
  EXPECT_TRUE(is_content(2, tag, 7));
}

TEST_F(WithTwoDirectories, a_stale_read_waits_for_no_restart_when_the_first_dies) {
  start(2, {.allows_stale_reads = true});
  put(1, 7, 5'000);
  cluster_.kill_directory(0);
  EXPECT_EQ(outcome(2, get(2, 7, 100)), Outcome::kOk);
  EXPECT_EQ(outcome(2, get(2, 8, 100)), Outcome::kTimeout) << "only a leader calls an id absent";
}

TEST_F(WholeClusterTest, many_gets_of_one_object_are_one_transfer) {
  start(2);
  put(1, 7, 20'000);
  std::vector<uint32_t> tags;
  for (int i = 0; i < 1000; i++) tags.push_back(get(2, 7));
  size_t most_pulls = 0;
  cluster_.run_until([&] {
    most_pulls = std::max(most_pulls, cluster_.node(2).objects.driver.pulls().running_pulls());
    return cluster_.node(2).answer(tags.back()) != nullptr;
  });
  for (const uint32_t tag : tags) EXPECT_EQ(outcome(2, tag), Outcome::kOk);
  EXPECT_EQ(most_pulls, 1u);
  EXPECT_EQ(cluster_.node(2).store.ledger().sealed.objects, 1u);
}

TEST_F(WholeClusterTest, a_multi_get_is_one_call) {
  start(2);
  std::vector<uint32_t> tags;
  for (uint32_t id = 0; id < 10; id++) put(1, id, 500);
  for (uint32_t id = 0; id < 10; id++) tags.push_back(get(2, id, kPatienceMs, id < 9));
  for (uint32_t id = 0; id < 10; id++) {
    EXPECT_EQ(outcome(2, tags[id]), Outcome::kOk);
    EXPECT_TRUE(is_content(2, tags[id], id));
  }
}

TEST_F(WholeClusterTest, what_exists_nowhere_does_not_withhold_the_others_of_its_call) {
  start(2);
  put(1, 1, 500);
  put(1, 3, 500);
  const uint32_t first = get(2, 1, 50, true);
  const uint32_t missing = get(2, 2, 50, true);
  const uint32_t last = get(2, 3, 50, false);
  ASSERT_EQ(outcome(2, first), Outcome::kOk);
  ASSERT_EQ(outcome(2, last), Outcome::kOk);
  EXPECT_TRUE(is_content(2, first, 1));
  EXPECT_TRUE(is_content(2, last, 3));
  EXPECT_EQ(outcome(2, missing), Outcome::kNotFound);
}

TEST_F(WholeClusterTest, what_exists_nowhere_does_not_withhold_what_is_prefetched_with_it) {
  start(2);
  put(1, 1, 500);
  cluster_.node(2).ask(op::Prefetch{whole_id(2), 300, true});
  cluster_.node(2).ask(op::Prefetch{whole_id(1), 300, false});
  cluster_.run_ms(50);
  EXPECT_TRUE(holds(2, 1));
  cluster_.run_ms(300);
  EXPECT_EQ(cluster_.node(2).objects.driver.pulls().wanted_objects(), 0u);
}

TEST_F(WholeClusterTest, one_lost_object_of_a_multi_get_does_not_cost_the_others) {
  kind_ = kCache;
  start(3);
  put(1, 1, 500);
  put(3, 2, 500);
  cluster_.node(3).freeze(true);
  const uint32_t first = get(2, 1, kPatienceMs, true);
  const uint32_t second = get(2, 2, kPatienceMs, false);
  cluster_.run_ms(1);
  cluster_.kill_node(3);
  EXPECT_EQ(outcome(2, first), Outcome::kOk);
  const Outcome lost = outcome(2, second);
  EXPECT_TRUE(lost == Outcome::kUnavailable || lost == Outcome::kNotFound)
      << static_cast<int>(lost);
}

TEST_F(WholeClusterTest, a_source_that_dies_is_replaced_by_another_holder) {
  WholeNodeOptions options;
  options.pull.object_chunk_size = 1'000;
  start(3, options);
  put(1, 7, 30'000);
  get_and_check(2, 7);
  ASSERT_TRUE(cluster_.settle());
  const uint32_t tag = get(3, 7);
  cluster_.run_until([&] { return cluster_.node(3).objects.reads_in_flight() > 0; });
  cluster_.kill_node(1);
  EXPECT_EQ(outcome(3, tag), Outcome::kOk);
  EXPECT_TRUE(is_content(3, tag, 7));
}

TEST_F(WholeClusterTest, the_death_of_the_only_source_is_an_error_that_names_it) {
  kind_ = kCache;
  WholeNodeOptions options;
  options.pull.object_chunk_size = 100;
  options.pull.max_bytes_in_flight = 200;
  start(2, options);
  put(1, 7, 30'000);
  const uint32_t tag = get(2, 7);
  cluster_.run_until([&] { return cluster_.node(2).objects.reads_in_flight() > 0; });
  cluster_.kill_node(1);
  const uint64_t died_ns = cluster_.now_ns();
  EXPECT_EQ(outcome(2, tag), Outcome::kUnavailable);
  EXPECT_NE(detail(2, tag).find("node 1"), std::string::npos) << detail(2, tag);
  // A lease and the grace period.
  EXPECT_LE(cluster_.now_ns() - died_ns, 3'500'000'000u);
}

TEST_F(WholeClusterTest, delete_reaches_every_holder_and_nobody_else) {
  start(3);
  put(1, 7, 500);
  put(3, 8, 500);
  get_and_check(2, 7);
  ASSERT_TRUE(cluster_.settle());
  const uint32_t tag = cluster_.node(3).ask(op::Delete{whole_id(7)});
  EXPECT_EQ(outcome(3, tag), Outcome::kOk);
  EXPECT_FALSE(holds(1, 7));
  EXPECT_FALSE(holds(2, 7));
  EXPECT_TRUE(holds(3, 8));
  EXPECT_EQ(outcome(2, get(2, 7, 200)), Outcome::kNotFound);
}

// The delete overtakes the report of the put. What is put when it has returned stays.
TEST_F(WholeClusterTest, a_delete_elsewhere_right_after_the_put_deletes_it) {
  start(3);
  for (uint32_t id = 0; id < 50; id++) {
    ASSERT_TRUE(cluster_.node(1).put(whole_id(id), whole_content(id, 100)));
    EXPECT_EQ(outcome(2, cluster_.node(2).ask(op::Delete{whole_id(id)})), Outcome::kOk);
    ASSERT_TRUE(cluster_.node(3).put(whole_id(id), whole_content(id, 100, 1)));
    cluster_.run_ms(5);
    EXPECT_FALSE(holds(1, id)) << id;
    EXPECT_TRUE(holds(3, id)) << id;
  }
}

TEST_F(WholeClusterTest, a_deleted_id_can_be_put_again_elsewhere) {
  start(3);
  put(1, 7, 500, 0);
  get_and_check(2, 7);
  ASSERT_TRUE(cluster_.settle());
  // Each time where a copy of the last one was, and at once.
  for (uint32_t put_number = 1; put_number <= 20; put_number++) {
    const uint32_t writer = 2 + put_number % 2;
    const uint32_t reader = 5 - writer;
    ASSERT_EQ(outcome(1, cluster_.node(1).ask(op::Delete{whole_id(7)})), Outcome::kOk);
    ASSERT_TRUE(cluster_.node(writer).put(whole_id(7), whole_content(7, 700, put_number)));
    const uint32_t tag = get(reader, 7);
    ASSERT_EQ(outcome(reader, tag), Outcome::kOk);
    EXPECT_TRUE(is_content(reader, tag, 7, put_number));
  }
}

TEST_F(WholeClusterTest, who_waits_on_the_node_that_deletes_does_not_bring_it_back) {
  start(2);
  cluster_.step_ns = 10'000;
  for (uint32_t id = 0; id < 300; id++) {
    put(1, id, id % 2 == 0 ? 100 : 20'000, 0);
    ASSERT_TRUE(cluster_.settle());
    const uint32_t waiting = get(2, id);
    for (uint32_t step = 0; step < id % 100; step++) cluster_.step();
    ASSERT_EQ(outcome(2, cluster_.node(2).ask(op::Delete{whole_id(id)})), Outcome::kOk);
    ASSERT_TRUE(cluster_.node(2).put(whole_id(id), whole_content(id, 100, 1))) << id;
    EXPECT_EQ(outcome(2, waiting), Outcome::kOk);
    cluster_.node(2).release(next_cell_ - 1);
    ASSERT_EQ(outcome(2, cluster_.node(2).ask(op::Delete{whole_id(id)})), Outcome::kOk);
  }
}

// Whoever overwrites an object need not wait for the delete, also if there was none.
TEST_F(WholeClusterTest, what_is_put_right_after_a_delete_stays) {
  start(3);
  for (uint32_t id = 0; id < 50; id++) {
    if (id % 2 == 0) put(2, id, 100, 0);
    const uint32_t tag = cluster_.node(1).ask(op::Delete{whole_id(id)});
    ASSERT_TRUE(cluster_.node(1).put(whole_id(id), whole_content(id, 100, 1)));
    EXPECT_EQ(outcome(1, tag), Outcome::kOk);
    ASSERT_TRUE(cluster_.settle());
    EXPECT_TRUE(holds(1, id)) << id;
    EXPECT_FALSE(holds(2, id)) << id;
  }
  const uint32_t tag = get(3, 7);
  ASSERT_EQ(outcome(3, tag), Outcome::kOk);
  EXPECT_TRUE(is_content(3, tag, 7, 1));
}

TEST_F(WholeClusterTest, a_delete_without_a_directory_fails_and_removes_nothing) {
  start(2);
  put(1, 7, 500);
  cluster_.kill_directory();
  cluster_.run_ms(100);
  const uint32_t tag = cluster_.node(1).ask(op::Delete{whole_id(7)});
  EXPECT_EQ(outcome(1, tag), Outcome::kUnavailable);
  EXPECT_TRUE(detail(1, tag).contains("directory") && detail(1, tag).contains("removed nothing"))
      << detail(1, tag);
  EXPECT_NE(cluster_.node(1).answer(tag)->completion.effect, session::Effect::kUnknown);
  cluster_.start_directory();
  get_and_check(2, 7);
}

TEST_F(WholeClusterTest, a_prefetched_object_is_here_without_a_get) {
  start(2);
  put(1, 7, 500);
  put(1, 8, 500);
  auto& node = cluster_.node(2);
  const uint32_t first = node.ask(op::Prefetch{whole_id(7), kPatienceMs, true});
  const uint32_t second = node.ask(op::Prefetch{whole_id(8), kPatienceMs, false});
  EXPECT_EQ(outcome(2, first), Outcome::kOk);
  EXPECT_EQ(outcome(2, second), Outcome::kOk);
  EXPECT_TRUE(cluster_.run_until([&] { return holds(2, 7) && holds(2, 8); }));
}

// As a training run does with the order of a whole epoch.
TEST_F(WholeClusterTest, of_a_prefetch_larger_than_memory_each_object_comes_once_and_in_time) {
  constexpr uint32_t kObjects = 60;
  constexpr uint64_t kBytes = 4096;
  cluster_.start_node(1, {.arena_bytes = 512 * 1024});
  cluster_.start_node(2, {.arena_bytes = 64 * 1024});
  ASSERT_TRUE(cluster_.settle());
  for (uint32_t id = 0; id < kObjects; id++) put(1, id, kBytes);
  for (uint32_t id = 0; id < kObjects; id++) {
    cluster_.node(2).ask(op::Prefetch{whole_id(id), -1, id + 1 < kObjects});
  }
  for (uint32_t id = 0; id < kObjects; id++) {
    cluster_.run_ms(100);  // the reader is slower than the network
    EXPECT_TRUE(holds(2, id)) << id;
    get_and_check(2, id);
  }
  EXPECT_EQ(cluster_.node(2).objects.pulled_bytes(), kObjects * kBytes);
}

TEST_F(WholeClusterTest, what_was_prefetched_and_is_never_read_makes_way_after_a_while) {
  cluster_.start_node(1, {.arena_bytes = 512 * 1024});
  cluster_.start_node(2, {.arena_bytes = 64 * 1024});
  ASSERT_TRUE(cluster_.settle());
  for (uint32_t id = 0; id < 40; id++) put(1, id, 4096);
  for (uint32_t id = 0; id < 40; id++) {
    cluster_.node(2).ask(op::Prefetch{whole_id(id), -1, id + 1 < 40});
  }
  cluster_.run_ms(10'000);
  EXPECT_FALSE(holds(2, 39));
  EXPECT_TRUE(cluster_.run_until([&] { return holds(2, 39); }, 400'000));
}

TEST_F(WholeClusterTest, a_prefetch_of_what_never_comes_ends) {
  start(2);
  cluster_.node(2).ask(op::Prefetch{whole_id(7), 300, false});
  cluster_.run_ms(100);
  EXPECT_EQ(cluster_.node(2).objects.driver.pulls().wanted_objects(), 1u);
  cluster_.run_ms(400);
  EXPECT_EQ(cluster_.node(2).objects.driver.pulls().wanted_objects(), 0u);
}

// The node was told where the object is, once: that is no reason to give up on a new put.
TEST_F(WholeClusterTest, a_get_waits_for_a_new_put_although_the_located_holder_died_long_ago) {
  kind_ = kCache;
  start(3);
  put(1, 7, 500);
  bool is_located = false;
  const auto note = [&](const auto& located) { is_located = located.has_value(); };
  ASSERT_TRUE(cluster_.node(2).objects.directory.lookup(
      whole_id(7), cluster_.now_ns() + directory::kQueryTimeoutNs, note));
  ASSERT_TRUE(cluster_.run_until([&] { return is_located; }));
  cluster_.kill_node(1);
  cluster_.run_ms(10'000);
  const uint32_t tag = get(2, 7);
  cluster_.run_ms(5'000);
  EXPECT_EQ(cluster_.node(2).answer(tag), nullptr) << detail(2, tag);
  put(3, 7, 500);
  EXPECT_EQ(outcome(2, tag), Outcome::kOk);
}

// A million objects may be wanted, and what clients view is looked at again and again meanwhile.
TEST_F(WholeClusterTest, what_is_wanted_and_not_there_costs_no_time) {
  constexpr uint32_t kWanted = 20'000;
  start(1);
  for (uint32_t id = 0; id < kWanted; id++) {
    cluster_.node(1).ask(op::Prefetch{whole_id(id), -1, id + 1 < kWanted});
  }
  const auto& pulls = cluster_.node(1).objects.driver.pulls();
  ASSERT_TRUE(cluster_.run_until([&] { return pulls.wanted_objects() == kWanted; }));
  cluster_.step_ns = 1'000'000;
  const std::clock_t begin = std::clock();
  cluster_.run_ms(10'000);
  EXPECT_LT(std::clock() - begin, kNoTime);
}

TEST_F(WholeClusterTest, what_clients_view_is_looked_at_only_while_a_call_lacks_room) {
  start(3, {.pull = {.object_chunk_size = 1000}});
  put(1, 7, 40'000);
  put(3, 9, 40'000);
  WholeNode& reader = cluster_.node(2);
  reader.objects.driver.manager().set_pull_bandwidth(1000, 0);
  const uint32_t slow = get(2, 7);
  const auto looks_in_a_while = [&] {
    const uint64_t before = reader.store.counters().pin_scans;
    cluster_.run_ms(100);
    return reader.store.counters().pin_scans - before;
  };
  ASSERT_TRUE(
      cluster_.run_until([&] { return reader.objects.driver.pulls().running_pulls() == 1; }));
  EXPECT_EQ(looks_in_a_while(), 0u);
  get(2, 8);  // nobody has it
  EXPECT_EQ(looks_in_a_while(), 0u);
  get(2, 9);
  EXPECT_GT(looks_in_a_while(), 0u);
  EXPECT_EQ(reader.answer(slow), nullptr);
}

TEST_F(WholeClusterTest, a_push_brings_the_object_to_the_target_once) {
  start(2);
  put(1, 7, 500);
  std::vector<uint32_t> tags;
  for (int i = 0; i < 10; i++) tags.push_back(cluster_.node(1).ask(op::Push{whole_id(7), 2}));
  for (const uint32_t tag : tags) EXPECT_EQ(outcome(1, tag), Outcome::kOk);
  EXPECT_TRUE(cluster_.run_until([&] { return holds(2, 7); }));
  cluster_.run_ms(100);
  EXPECT_EQ(cluster_.node(2).store.ledger().sealed.objects, 1u);
  EXPECT_EQ(cluster_.node(2).objects.pulled_bytes(), transfer_bytes(500, 0));
}

TEST_F(WholeClusterTest, a_push_fails_with_its_connection_and_the_next_one_dials_again) {
  start(2);
  put(1, 7, 500);
  for (const bool is_cut : {true, false}) {
    cluster_.network.set_partition(address_of(1), address_of(2), is_cut);
    const uint64_t began_ns = cluster_.now_ns();
    EXPECT_EQ(outcome(1, cluster_.node(1).ask(op::Push{whole_id(7), 2})),
              is_cut ? Outcome::kUnavailable : Outcome::kOk);
    EXPECT_LT(cluster_.now_ns() - began_ns, directory::kQueryTimeoutNs / 2);
  }
}

TEST_F(WholeClusterTest, a_connection_that_gives_way_costs_the_leader_nothing) {
  start(2);
  put(1, 7, 500);
  ASSERT_EQ(outcome(1, cluster_.node(1).ask(op::Push{whole_id(7), 2})), Outcome::kOk);
  cluster_.run_ms(600);
  uint32_t node_queries = 0;
  cluster_.network.on_send = [&](const std::string& /*from*/, std::span<const std::byte> bytes) {
    const auto message = directory::wire::decode(bytes);
    if (message && std::holds_alternative<directory::wire::NodeQuery>(*message)) node_queries++;
  };
  cluster_.network.idle_steps_max = 10;
  cluster_.run_ms(20);
  cluster_.network.on_send = nullptr;
  EXPECT_GT(cluster_.network.given_way, 0U);
  EXPECT_EQ(node_queries, 0U);
}

TEST_F(WholeClusterTest, a_push_to_a_node_that_is_not_there_fails_with_its_number) {
  start(1);
  put(1, 7, 500);
  const uint32_t tag = cluster_.node(1).ask(op::Push{whole_id(7), 99});
  EXPECT_EQ(outcome(1, tag), Outcome::kUnavailable);
  EXPECT_NE(detail(1, tag).find("99"), std::string::npos) << detail(1, tag);
}

TEST_F(WholeClusterTest, secondary_copies_make_room_before_any_primary) {
  start(2);
  put(2, 100, 20'000);  // the coldest
  for (uint32_t id = 0; id < 4; id++) put(1, id, 10'000);
  for (uint32_t id = 0; id < 4; id++) get_and_check(2, id);
  put(2, 101, 20'000);
  EXPECT_TRUE(holds(2, 100));
}

// Each node gives up copies of other nodes' objects first. When the other node is dead, its copy is
// the object.
TEST_F(WholeClusterTest, the_last_copy_of_a_dead_nodes_object_is_kept_as_a_primary) {
  start(3);
  put(1, 7, 10'000);
  for (uint32_t id = 20; id < 24; id++) put(3, id, 10'000);
  get_and_check(2, 7);
  for (uint32_t id = 20; id < 24; id++) get_and_check(2, id);
  ASSERT_TRUE(cluster_.settle());
  cluster_.kill_node(1);
  cluster_.run_ms(2'000);
  for (uint32_t id = 30; id < 34; id++) put(2, id, 10'000);
  EXPECT_TRUE(holds(2, 7));
  get_and_check(3, 7);
}

TEST_F(WholeClusterTest, the_last_copy_of_a_dead_nodes_object_goes_to_storage) {
  FakeTierDisk disk;
  WholeNodeOptions options;
  options.disk = &disk;
  start(2);
  cluster_.start_node(3, options);
  ASSERT_TRUE(cluster_.settle());
  put(1, 7, 10'000);
  get_and_check(3, 7);
  ASSERT_TRUE(cluster_.settle());
  cluster_.kill_node(1);
  cluster_.run_ms(2'000);
  for (uint32_t id = 20; id < 32; id++) {
    const uint32_t tag = cluster_.node(3).ask(op::Create{whole_id(id), 10'000, 0, kPatienceMs});
    ASSERT_EQ(outcome(3, tag), Outcome::kOk) << detail(3, tag);
    const auto& created = cluster_.node(3).answer(tag)->completion;
    const ObjectRef ref{created.slot, created.generation};
    ASSERT_EQ(outcome(3, cluster_.node(3).ask(op::Seal{ref})), Outcome::kOk);
  }
  EXPECT_FALSE(holds(3, 7)) << "then memory was not short";
  get_and_check(2, 7);
}

TEST_F(WholeClusterTest, an_object_larger_than_the_arena_is_refused_with_the_sizes) {
  WholeNodeOptions large;
  large.arena_bytes = 256 * 1024;
  cluster_.start_node(1, large);
  cluster_.start_node(2);
  ASSERT_TRUE(cluster_.settle());
  put(1, 7, 100'000);
  const uint32_t tag = get(2, 7);
  EXPECT_EQ(outcome(2, tag), Outcome::kTooLarge);
  EXPECT_NE(detail(2, tag).find("byte ranges"), std::string::npos) << detail(2, tag);
}

TEST_F(WholeClusterTest, a_remote_object_comes_although_the_arena_is_full_of_primaries) {
  kind_ = kCache;
  WholeNodeOptions options;
  options.arena_bytes = 75 * 1024;
  start(2, options);
  put(1, 7, 40 * 1024);
  put(2, 8, 40 * 1024);
  get_and_check(2, 7);
}

TEST_F(WholeClusterTest, a_remote_get_that_lacks_memory_says_who_holds_it) {
  start(2);
  put(1, 7, 40 * 1024);
  put(2, 8, 40 * 1024);
  ASSERT_EQ(outcome(2, get(2, 8)), Outcome::kOk);  // and is not released
  const uint32_t tag = get(2, 7, 300);
  EXPECT_EQ(outcome(2, tag), Outcome::kTimeout);
  EXPECT_NE(detail(2, tag).find("viewed by 1"), std::string::npos) << detail(2, tag);
}

TEST_F(WholeClusterTest, ten_calls_run_to_the_end_where_one_and_a_half_fit) {
  WholeNodeOptions large;
  large.arena_bytes = 1024 * 1024;
  cluster_.start_node(1, large);
  cluster_.start_node(2, {.arena_bytes = 60 * 1024, .slots = 256, .pull = {}});
  ASSERT_TRUE(cluster_.settle());
  constexpr uint32_t kCalls = 10;
  constexpr uint32_t kEach = 10;
  for (uint32_t id = 0; id < kCalls * kEach; id++) put(1, id, 4'096);
  std::vector<std::vector<uint32_t>> tags(kCalls);
  std::vector<uint32_t> first_cell(kCalls);
  for (uint32_t call = 0; call < kCalls; call++) {
    first_cell[call] = next_cell_;
    for (uint32_t i = 0; i < kEach; i++) {
      tags[call].push_back(get(2, call * kEach + i, kPatienceMs, i + 1 < kEach));
    }
  }
  std::set<uint32_t> released;
  EXPECT_TRUE(cluster_.run_until([&] {
    for (uint32_t call = 0; call < kCalls; call++) {
      const bool all = std::ranges::all_of(
          tags[call], [&](uint32_t tag) { return cluster_.node(2).answer(tag) != nullptr; });
      if (!all || !released.insert(call).second) continue;
      for (uint32_t i = 0; i < kEach; i++) {
        EXPECT_EQ(outcome(2, tags[call][i]), Outcome::kOk);
        EXPECT_TRUE(is_content(2, tags[call][i], call * kEach + i));
        cluster_.node(2).release(first_cell[call] + i);
      }
    }
    return released.size() == kCalls;
  }));
}

TEST_F(WholeClusterTest, a_cancelled_get_ends_the_pull_and_leaks_nothing) {
  WholeNodeOptions options;
  options.pull.object_chunk_size = 100;
  options.pull.max_bytes_in_flight = 200;
  start(2, options);
  put(1, 7, 30'000);
  const uint32_t tag = get(2, 7);
  cluster_.run_until([&] { return cluster_.node(2).objects.reads_in_flight() > 0; });
  cluster_.node(2).ask(op::Cancel{tag});
  EXPECT_EQ(outcome(2, tag), Outcome::kCancelled);
  EXPECT_TRUE(cluster_.run_until([&] {
    auto& node = cluster_.node(2);
    return node.objects.driver.pulls().wanted_objects() == 0 &&
           node.objects.reads_in_flight() == 0 && node.store.ledger().unsealed.objects == 0;
  }));
}

TEST_F(WholeClusterTest, a_client_that_goes_away_takes_its_wishes_along) {
  start(2);
  for (uint32_t id = 0; id < 20; id++) get(2, id, -1, id % 5 != 4);
  cluster_.run_ms(20);
  EXPECT_EQ(cluster_.node(2).objects.driver.pulls().wanted_objects(), 20u);
  cluster_.node(2).service.end_session(1);
  cluster_.run_ms(20);
  EXPECT_EQ(cluster_.node(2).objects.driver.pulls().wanted_objects(), 0u);
}

TEST_F(WholeClusterTest, a_node_that_was_stopped_past_its_lease_is_read_from_again) {
  start(2);
  put(1, 7, 500);
  put(1, 8, 500);
  get_and_check(2, 7);
  cluster_.node(1).freeze(true);
  EXPECT_NE(outcome(2, get(2, 8)), Outcome::kOk);
  cluster_.node(1).freeze(false);
  ASSERT_TRUE(cluster_.settle());
  put(1, 9, 500);
  get_and_check(2, 8);
  get_and_check(2, 9);
}

// One read breaks with its connection just before the directory is started again, so the reader
// asks one about its source that has not heard of it yet.
TEST_F(WholeClusterTest, a_node_that_a_new_directory_does_not_know_yet_is_not_taken_for_dead) {
  start(2);
  put(1, 7, 500);
  put(1, 8, 500);
  get_and_check(2, 7);
  cluster_.fabric.failures_per_1000 = 1'000;
  const uint32_t tag = get(2, 8);
  cluster_.run_ms(20);
  cluster_.node(1).freeze(true);
  cluster_.kill_directory();
  cluster_.run_ms(10);
  cluster_.start_directory();
  cluster_.fabric.failures_per_1000 = 0;
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.node(2).objects.directory.connected(); }));
  cluster_.run_ms(300);
  cluster_.node(1).freeze(false);
  EXPECT_EQ(outcome(2, tag), Outcome::kOk);
}

// The other object of the call is at a node that is stopped for a moment, so the call waits.
TEST_F(WholeClusterTest, what_a_call_has_pinned_can_be_deleted_and_put_again) {
  start(3);
  put(1, 7, 20'000);
  put(3, 8, 500);
  cluster_.node(3).freeze(true);
  const uint32_t first = get(2, 7, kPatienceMs, true);
  const uint32_t second = get(2, 8);
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.node(2).store.held().objects == 1; }));
  ASSERT_TRUE(cluster_.settle());
  ASSERT_EQ(outcome(1, cluster_.node(1).ask(op::Delete{whole_id(7)})), Outcome::kOk);
  ASSERT_FALSE(cluster_.node(2).holds(whole_id(7)));
  // The call has begun to read it again.
  ASSERT_TRUE(cluster_.run_until([&] { return !holds(2, 7); }, 100));
  cluster_.node(2).store.reaper().reap();
  EXPECT_EQ(cluster_.node(2).store.ledger().withdrawn.objects, 0u);

  ASSERT_TRUE(cluster_.node(1).put(whole_id(7), whole_content(7, 20'000, 1)));
  ASSERT_TRUE(cluster_.run_until([&] { return holds(2, 7); }));
  cluster_.node(3).freeze(false);
  EXPECT_EQ(outcome(2, second), Outcome::kOk);
  EXPECT_TRUE(is_content(2, first, 7, 1));
}

TEST_F(WholeClusterTest, a_get_cancelled_as_its_last_read_completes_leaves_nothing_behind) {
  cluster_.fabric.steps_max = 1;
  start(2);
  put(1, 6, 100);
  get_and_check(2, 6);  // so that the first read of the next one starts at once
  put(1, 7, 30'000);
  const uint32_t tag = get(2, 7);
  ASSERT_TRUE(cluster_.run_until([&] { return reads_started(2) > 0; }));
  cluster_.node(2).ask(op::Cancel{tag});
  cluster_.run_ms(10);
  EXPECT_TRUE(holds(2, 7)) << "then it was cancelled too early";
  EXPECT_EQ(cluster_.node(2).objects.driver.pulls().wanted_objects(), 0u);
  EXPECT_EQ(cluster_.node(2).store.ledger().unsealed.objects, 0u);
}

TEST_F(WholeClusterTest, a_node_that_ends_reads_no_more_of_what_it_was_pulling) {
  start(2, {.pull = {.object_chunk_size = 1024, .max_bytes_in_flight = 2048}});
  put(1, 7, 50'000);
  get(2, 7);
  RemoteObjects& ending = cluster_.node(2).objects;
  ASSERT_TRUE(cluster_.run_until([&] { return reads_started(2) > 0; }));
  ending.stop(cluster_.now_ns());
  ASSERT_TRUE(cluster_.run_until([&] { return reads_started(2) == 0; }));
  const uint64_t pulled_bytes = ending.pulled_bytes();
  get(2, 7);  // from a client that does not know yet
  cluster_.run_ms(100);
  EXPECT_EQ(ending.pulled_bytes(), pulled_bytes);
  EXPECT_LT(pulled_bytes, 10'000u);
}

// A put of the same id waits for its refusal, so there is no memory for a pull of it.
TEST_F(WholeClusterTest, a_get_cancelled_as_it_asks_for_memory_again_ends) {
  start(2);
  put(1, 7, 500);
  ASSERT_TRUE(cluster_.node(2).store.create({whole_id(7), 500, 0, 1}));
  const uint32_t tag = get(2, 7);
  const PullManager& pulls = cluster_.node(2).objects.driver.pulls();
  ASSERT_TRUE(cluster_.run_until([&] { return pulls.running_pulls() > 0; }));
  cluster_.step();
  ASSERT_TRUE(cluster_.run_until(
      [&] { return pulls.next_deadline_ns() <= cluster_.now_ns() + cluster_.step_ns; }));
  cluster_.node(2).ask(op::Cancel{tag});
  cluster_.step();
  EXPECT_EQ(pulls.wanted_objects(), 0u);
}

TEST_F(WholeClusterTest, what_is_put_anew_in_place_of_a_partial_copy_is_found_by_others) {
  WholeNodeOptions options;
  options.pull.object_chunk_size = 1'000;
  options.pull.max_bytes_in_flight = 2'000;
  start(3, options);
  put(1, 7, 30'000);
  WholeNode& node = cluster_.node(2);
  get(2, 7);
  ASSERT_TRUE(cluster_.run_until([&] {
    const auto sight = node.store.look_up(whole_id(7));
    return sight && sight->ready_bytes > 0;
  }));
  node.ask(op::Delete{whole_id(7)});
  put(2, 7, 500, 1);
  const uint32_t tag = get(3, 7);
  ASSERT_EQ(outcome(3, tag), Outcome::kOk);
  EXPECT_TRUE(is_content(3, tag, 7, 1));
}

TEST_F(WholeClusterTest, what_is_sent_keeps_its_memory_though_deleted_while_it_is_pulled) {
  constexpr size_t kBytes = 40'000;
  WholeNodeOptions options;
  options.pull.object_chunk_size = 4'096;
  start(2, options);
  put(1, 7, kBytes);
  WholeNode& node = cluster_.node(2);
  const uint32_t tag = get(2, 7);
  ASSERT_TRUE(cluster_.run_until([&] {
    const auto sight = node.store.look_up(whole_id(7));
    return sight && sight->ready_bytes > 0;
  }));
  const ObjectRef ref = node.store.look_up(whole_id(7))->placement.ref;
  ReadSource& source = node.objects.held;
  const auto held = source.hold({{}, whole_id(7), ref.slot, ref.generation});
  ASSERT_TRUE(held.has_value());
  cluster_.node(1).freeze_reads(true);
  ASSERT_EQ(outcome(2, node.ask(op::Delete{whole_id(7)})), Outcome::kOk);
  cluster_.node(1).freeze_reads(false);
  node.ask(op::Cancel{tag});
  ASSERT_EQ(outcome(2, tag), Outcome::kCancelled);
  cluster_.run_ms(100);  // the reads in flight end
  ASSERT_TRUE(
      cluster_.run_until([&] { return node.objects.driver.pulls().wanted_objects() == 0; }));

  EXPECT_FALSE(node.plant(whole_id(8), whole_content(8, kBytes)));
  const auto content = whole_content(7, kBytes);
  EXPECT_TRUE(std::ranges::equal(held->ready, std::span(content).first(held->ready.size())));
  source.let_go(ref.slot, ref.generation);
  EXPECT_TRUE(node.plant(whole_id(8), whole_content(8, kBytes)));
}

// Over UCX the owner sends from its arena: the network reads there until let_go().
TEST_F(WholeClusterTest, a_deleted_object_stays_while_its_owner_sends_it) {
  constexpr size_t kBytes = 20'000;
  start(1);
  put(1, 7, kBytes);
  WholeNode& owner = cluster_.node(1);
  const ObjectRef ref = owner.store.look_up(whole_id(7))->placement.ref;
  ReadSource& source = owner.objects.held;
  const auto held = source.hold({{}, whole_id(7), ref.slot, ref.generation});
  ASSERT_TRUE(held);
  EXPECT_EQ(outcome(1, owner.ask(op::Delete{whole_id(7)})), Outcome::kOk);
  const auto fill = [&](uint32_t first_id) {  // more than the arena has
    for (uint32_t id = first_id; id < first_id + 40; id++) {
      EXPECT_TRUE(owner.put(whole_id(id), whole_content(id, 2'000), kCache));
    }
  };
  fill(100);
  EXPECT_TRUE(std::ranges::equal(held->ready.first(kBytes), whole_content(7, kBytes)));
  source.let_go(ref.slot, ref.generation);
  owner.store.reaper().reap();
  fill(200);
  EXPECT_FALSE(std::ranges::equal(held->ready.first(kBytes), whole_content(7, kBytes)))
      << "then nothing was written there anyway";
}

// The owner's process is stopped while its card would still serve reads; it evicts and reuses the
// memory when it goes on. No check passes for bytes that changed.
TEST_F(WholeClusterTest, memory_that_is_reused_under_a_read_never_becomes_visible) {
  kind_ = kCache;
  cluster_.fabric.proves = false;
  cluster_.fabric.steps_max = 40;
  WholeNodeOptions options;
  options.pull.object_chunk_size = 2'000;
  start(2, options);
  for (uint32_t round = 0; round < kReuseRounds; round++) {
    const uint32_t id = 1000 + round;
    put(1, id, 20'000);
    const uint32_t cell = next_cell_;
    const uint32_t tag = get(2, id, 500);
    cluster_.run_ms(round % 5);
    // What is read goes, and its memory is filled with something else at once.
    cluster_.node(1).store.remove(whole_id(id));
    cluster_.node(1).plant(whole_id(5'000 + round), whole_content(5'000 + round, 20'000), kCache);
    const Outcome got = outcome(2, tag);
    if (got == Outcome::kOk) {
      EXPECT_TRUE(is_content(2, tag, id)) << "round " << round;
    }
    cluster_.node(2).release(cell);
    cluster_.node(2).store.remove(whole_id(id));
    cluster_.node(1).store.remove(whole_id(5'000 + round));
  }
}

// An owner short of memory evicts what was not used for longest, which is just what is being read.
// Told of it, it takes others; not told, the reader finds another generation and has nobody to ask.
TEST_F(WholeClusterTest, an_owner_under_pressure_spares_what_is_read_if_it_is_told) {
  kind_ = kCache;
  constexpr uint32_t kRounds = 20;
  constexpr uint32_t kObjectBytes = 4'096;
  cluster_.fabric.proves = false;
  cluster_.fabric.steps_max = 10;
  WholeNodeOptions options;
  options.pull.object_chunk_size = 500;
  options.pull.max_bytes_in_flight = 1'000;
  cluster_.fabric.carries_claims = false;
  start(2, options);
  cluster_.node(2).objects.direct_rules.allow_clients(false);  // a guess would count as a use
  // The first read of all waits until the owner's address is known, and its lease with it.
  put(1, 1, 100);
  get_and_check(2, 1);
  cluster_.node(1).store.remove(whole_id(1));
  uint32_t next_id = 10'000;
  const auto push_out = [&] {
    const uint32_t id = next_id++;
    ASSERT_TRUE(cluster_.node(1).plant(whole_id(id), whole_content(id, kObjectBytes), kCache));
  };
  for (const bool told : {true, false}) {
    cluster_.fabric.tells_leases = told;
    uint32_t whole = 0;
    for (uint32_t round = 0; round < kRounds; round++) {
      const uint32_t id = next_id++;
      put(1, id, kObjectBytes);
      for (uint64_t i = 0; i + 1 < options.arena_bytes / kObjectBytes; i++) push_out();
      const uint32_t cell = next_cell_;
      const uint32_t tag = get(2, id, 500);
      ASSERT_TRUE(cluster_.run_until([&] { return reads_started(2) > 0; }));
      for (uint32_t step = 0; step < 40; step++) {
        push_out();
        cluster_.step();
      }
      if (outcome(2, tag) == Outcome::kOk) {
        whole++;
        EXPECT_TRUE(is_content(2, tag, id)) << "round " << round;
        cluster_.node(2).release(cell);
      }
      // Its lease lasts longer than this round, and would cost the next one's object.
      cluster_.node(1).store.remove(whole_id(id));
    }
    if (told) {
      EXPECT_EQ(whole, kRounds);
    } else {
      EXPECT_EQ(whole, 0u) << "then it was no pressure";
    }
  }
}

}  // namespace
}  // namespace obj::sim
