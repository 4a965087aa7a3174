// SPDX-License-Identifier: Apache-2.0
// Goal: what lies on storage that all nodes share outlives the node that wrote it: any other one
// restores it, byte-exact, and what is deleted stays deleted. Method: whole nodes in one thread, on
// one fake disk that all of them reach, or each on its own.
#include <gtest/gtest.h>

#include <random>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::shared_storage_test {
namespace {

using session::Outcome;

constexpr size_t kKiB = 1024;

class SharedDisk : public ::testing::Test {
 protected:
  explicit SharedDisk(size_t directories = 1) : cluster(1, directories) { disk.mark = 4711; }

  WholeNode& start(uint32_t number, FakeTierDisk* on = nullptr) {
    WholeNodeOptions options;
    options.arena_bytes = 64 * kKiB;
    options.pull.object_chunk_size = 4 * kKiB;
    options.disk = on != nullptr ? on : &disk;
    WholeNode& node = cluster.start_node(number, options);
    EXPECT_TRUE(cluster.settle());
    return node;
  }
  WholeNode& node(uint32_t number) { return cluster.node(number); }

  FakeClients::Answer ask(uint32_t at, const Operation& operation, uint64_t limit_ms = 60'000) {
    const uint32_t tag = node(at).ask(operation);
    EXPECT_TRUE(cluster.run_until([&] { return node(at).answer(tag) != nullptr; }, limit_ms));
    const auto* const answer = node(at).answer(tag);
    return answer != nullptr ? *answer : FakeClients::Answer{};
  }
  // In memory and on the disk, and the directory knows of both.
  void put_and_spill(uint32_t at, uint32_t id, size_t bytes) {
    ASSERT_TRUE(node(at).put(whole_id(id), whole_content(id, bytes)));
    ASSERT_EQ(ask(at, op::Spill{whole_id(id)}).completion.outcome, Outcome::kOk);
    ASSERT_TRUE(cluster.settle());
  }
  void expect_got(uint32_t at, uint32_t id, size_t bytes) {
    const auto answer = ask(at, op::Get{whole_id(id), 30'000, 0});
    ASSERT_EQ(answer.completion.outcome, Outcome::kOk) << id << " " << answer.detail;
    EXPECT_TRUE(std::ranges::equal(node(at).bytes(answer), whole_content(id, bytes))) << id;
    node(at).release(0);
  }
  // Node 2 reads what a dead node wrote, and does not get the bytes yet, while node 3 deletes it.
  uint32_t get_what_is_deleted_meanwhile(int32_t timeout_ms) {
    for (const uint32_t number : {1u, 2u, 3u}) start(number);
    put_and_spill(1, 1, kKiB);
    cluster.kill_node(1);
    cluster.run_ms(1500);
    node(2).disk_completions_max = 0;
    const uint32_t tag = node(2).ask(op::Get{whole_id(1), timeout_ms, 0});
    EXPECT_TRUE(cluster.run_until([&] { return node(2).tier->reads == 1; }));
    EXPECT_EQ(ask(3, op::Delete{whole_id(1)}).completion.outcome, Outcome::kOk);
    cluster.run_ms(10);
    return tag;
  }
  void check(uint32_t at) {
    node(at).store.check_invariants();
    EXPECT_EQ(node(at).store.ledger(), node(at).store.inventory().recount());
  }

  FakeTierDisk disk;
  WholeCluster cluster;
};

// Behaviour 7.
TEST_F(SharedDisk, any_node_restores_what_a_dead_one_wrote) {
  start(1);
  start(2);
  start(3);
  for (uint32_t id = 1; id <= 8; id++) put_and_spill(1, id, id * kKiB);
  cluster.kill_node(1);
  for (uint32_t id = 1; id <= 8; id++) expect_got(2 + id % 2, id, id * kKiB);
  // A clean copy: it may leave memory as it is, and is never written again.
  EXPECT_EQ(node(2).store.ledger().secondary.objects, node(2).store.ledger().sealed.objects);
  EXPECT_EQ(node(2).tier->writes, 0);
  check(2);
  check(3);
}

TEST_F(SharedDisk, what_lies_on_a_disk_of_its_own_is_gone_with_its_node) {
  FakeTierDisk own;
  start(1, &own);
  start(2);
  put_and_spill(1, 1, kKiB);
  cluster.kill_node(1);
  cluster.run_ms(1500);
  EXPECT_NE(ask(2, op::Get{whole_id(1), 3000, 0}).completion.outcome, Outcome::kOk);
}

// Behaviour 8.
TEST_F(SharedDisk, copies_in_memory_are_preferred) {
  start(1);
  start(2);
  put_and_spill(1, 1, 3 * kKiB);
  expect_got(2, 1, 3 * kKiB);
  EXPECT_EQ(node(2).tier->reads, 0);
}

TEST_F(SharedDisk, a_node_that_reaches_it_does_not_trouble_the_writer) {
  start(1);
  start(2);
  put_and_spill(1, 1, kKiB);
  for (uint32_t filler = 100; node(1).store.look_up(whole_id(1)); filler++) {
    put_and_spill(1, filler, 4 * kKiB);
  }
  expect_got(2, 1, kKiB);
  EXPECT_EQ(node(1).tier->reads, 0);
  EXPECT_EQ(node(2).tier->reads, 1);
}

TEST_F(SharedDisk, a_pull_whose_source_dies_goes_on_from_the_disk) {
  start(1);
  start(2);
  put_and_spill(1, 1, 40 * kKiB);
  cluster.fabric.steps_max = 50;
  const uint32_t tag = node(2).ask(op::Get{whole_id(1), 30'000, 0});
  ASSERT_TRUE(cluster.run_until([&] { return node(2).objects.pulled_bytes() > 0; }));
  ASSERT_EQ(node(2).answer(tag), nullptr);
  cluster.kill_node(1);
  ASSERT_TRUE(cluster.run_until([&] { return node(2).answer(tag) != nullptr; }));
  const auto& answer = *node(2).answer(tag);
  ASSERT_EQ(answer.completion.outcome, Outcome::kOk) << answer.detail;
  EXPECT_TRUE(std::ranges::equal(node(2).bytes(answer), whole_content(1, 40 * kKiB)));
  check(2);
}

TEST_F(SharedDisk, directory_that_starts_again_learns_of_records) {
  start(1);
  start(2);
  put_and_spill(1, 1, kKiB);
  cluster.kill_directory();
  cluster.run_ms(10);
  cluster.start_directory();
  cluster.run_ms(5000);
  cluster.kill_node(1);
  cluster.run_ms(1500);
  expect_got(2, 1, kKiB);
}

TEST_F(SharedDisk, directory_that_starts_again_learns_of_records_of_the_dead) {
  start(1);
  start(2);
  for (uint32_t id = 1; id <= 5; id++) put_and_spill(1, id, kKiB);
  cluster.kill_node(1);
  cluster.kill_directory();
  cluster.run_ms(10);
  cluster.start_directory();
  cluster.run_ms(5000);
  for (uint32_t id = 1; id <= 5; id++) expect_got(2, id, kKiB);
}

TEST_F(SharedDisk, a_delete_by_another_node_removes_the_record_for_good) {
  start(1);
  start(2);
  put_and_spill(1, 1, kKiB);
  EXPECT_EQ(ask(2, op::Delete{whole_id(1)}).completion.outcome, Outcome::kOk);
  cluster.run_ms(10);
  EXPECT_TRUE(disk.records.empty());
  EXPECT_EQ(ask(2, op::Get{whole_id(1), 50, 0}).completion.outcome, Outcome::kNotFound);
  put_and_spill(1, 1, 2 * kKiB);
  cluster.kill_node(1);
  expect_got(2, 1, 2 * kKiB);
}

TEST_F(SharedDisk, who_asked_where_it_was_does_not_read_the_record_of_what_is_deleted) {
  start(1);
  start(2);
  for (uint32_t id = 1; id <= 8; id++) put_and_spill(1, id, 12 * kKiB);
  ASSERT_FALSE(node(1).store.look_up(whole_id(1)).has_value()) << "in memory still";
  bool is_located = false;
  const auto asked = node(2).objects.directory.lookup(
      whole_id(1), cluster.now_ns() + directory::kQueryTimeoutNs,
      [&](const auto& located) { is_located = located.has_value(); });
  ASSERT_TRUE(asked.has_value());
  ASSERT_TRUE(cluster.run_until([&] { return is_located; }));
  ASSERT_EQ(ask(1, op::Delete{whole_id(1)}).completion.outcome, Outcome::kOk);
  EXPECT_EQ(ask(2, op::Get{whole_id(1), 200, 0}).completion.outcome, Outcome::kNotFound);
}

TEST_F(SharedDisk, a_dead_nodes_record_is_deleted_by_who_deletes_the_object) {
  start(1);
  start(2);
  put_and_spill(1, 1, kKiB);
  put_and_spill(1, 2, kKiB);
  cluster.kill_node(1);
  cluster.run_ms(1500);
  EXPECT_EQ(ask(2, op::Delete{whole_id(1)}).completion.outcome, Outcome::kOk);
  cluster.run_ms(10);
  EXPECT_EQ(disk.records.size(), 1U);
  start(1);
  cluster.run_ms(10);
  EXPECT_EQ(ask(2, op::Get{whole_id(1), 50, 0}).completion.outcome, Outcome::kNotFound);
  expect_got(2, 2, kKiB);
}

struct SharedDiskOfTwoDirectories : SharedDisk {
  SharedDiskOfTwoDirectories() : SharedDisk(2) {}
};

// When it hears of the delete it takes the writer for alive, who would say so himself.
TEST_F(SharedDiskOfTwoDirectories, a_delete_in_a_dead_nodes_name_reaches_one_that_stood_still) {
  start(1);
  start(2);
  put_and_spill(1, 1, kKiB);
  cluster.freeze_directory(true, 1);
  cluster.kill_node(1);
  cluster.run_ms(1500);
  EXPECT_EQ(ask(2, op::Delete{whole_id(1)}).completion.outcome, Outcome::kOk);
  cluster.freeze_directory(false, 1);
  cluster.run_ms(15'000);
  cluster.kill_directory(0);
  cluster.run_ms(5000);
  EXPECT_TRUE(cluster.directory_state(1).describe(whole_id(1)).copies.empty());
  // Only a leader says that a name is absent.
  EXPECT_EQ(ask(2, op::Get{whole_id(1), 50, 0}).completion.outcome, Outcome::kTimeout);
  EXPECT_TRUE(node(2).objects.directory.connected());
}

TEST_F(SharedDisk, an_object_that_is_deleted_while_it_is_read_does_not_come_back) {
  const uint32_t tag = get_what_is_deleted_meanwhile(500);
  node(2).disk_completions_max = SIZE_MAX;
  ASSERT_TRUE(cluster.run_until([&] { return node(2).answer(tag) != nullptr; }));
  EXPECT_NE(node(2).answer(tag)->completion.outcome, Outcome::kOk);
  EXPECT_FALSE(node(2).store.find_sealed(whole_id(1)));
  check(2);
}

TEST_F(SharedDisk, who_waits_gets_the_successor_of_what_was_deleted_while_it_is_read) {
  const uint32_t tag = get_what_is_deleted_meanwhile(10'000);
  ASSERT_TRUE(node(2).put(whole_id(1), whole_content(1, 2 * kKiB))) << "its id is free";
  node(2).disk_completions_max = SIZE_MAX;
  ASSERT_TRUE(cluster.run_until([&] { return node(2).answer(tag) != nullptr; }));
  const auto answer = *node(2).answer(tag);
  ASSERT_EQ(answer.completion.outcome, Outcome::kOk);
  EXPECT_TRUE(std::ranges::equal(node(2).bytes(answer), whole_content(1, 2 * kKiB)));
  node(2).release(0);
  check(2);
}

TEST_F(SharedDisk, a_damaged_record_of_a_dead_node_is_an_error_with_its_place) {
  start(1);
  start(2);
  put_and_spill(1, 1, kKiB);
  cluster.kill_node(1);
  cluster.run_ms(1500);
  disk.records.begin()->second.is_damaged = true;
  const auto answer = ask(2, op::Get{whole_id(1), 30'000, 0}, 5000);
  EXPECT_EQ(answer.completion.outcome, Outcome::kDamaged);
  EXPECT_NE(answer.detail.find("file:///"), std::string::npos) << answer.detail;
}

TEST_F(SharedDisk, a_damaged_record_of_a_living_node_is_an_error_of_its_own) {
  start(1);
  start(2);
  put_and_spill(1, 1, kKiB);
  for (uint32_t filler = 100; node(1).store.look_up(whole_id(1)); filler++) {
    put_and_spill(1, filler, 4 * kKiB);
  }
  for (auto& [offset, record] : disk.records) record.is_damaged |= record.copy.id == whole_id(1);
  const auto answer = ask(2, op::Get{whole_id(1), 30'000, 0}, 5000);
  EXPECT_EQ(answer.completion.outcome, Outcome::kDamaged);
}

// Nodes die and return all the time; whatever was ever acknowledged as durable is got byte-exact.
TEST_F(SharedDisk, survives_random_deaths) {
  std::mt19937_64 random(test_seed());
  cluster.fabric.steps_max = 8;
  constexpr uint32_t kNodes = 4;
  for (uint32_t number = 1; number <= kNodes; number++) start(number);
  uint32_t puts = 0;
  for (int round = 0; round < 60; round++) {
    const auto at = static_cast<uint32_t>(1 + random() % kNodes);
    if (!cluster.has(at)) {
      start(at);
    } else if (random() % 4 == 0) {
      cluster.kill_node(at);
    } else if (random() % 2 == 0 || puts == 0) {
      put_and_spill(at, puts + 1, 1 + (puts * 977) % (8 * kKiB));
      puts++;
    } else {
      const auto id = static_cast<uint32_t>(1 + random() % puts);
      expect_got(at, id, 1 + ((id - 1) * 977) % (8 * kKiB));
      check(at);
    }
    if (HasFatalFailure()) return;
  }
}

}  // namespace
}  // namespace obj::sim::shared_storage_test
