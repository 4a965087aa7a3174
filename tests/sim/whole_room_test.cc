// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_room_test.cc -- a node whose memory and disk are full of cache objects has room
// for each kind of copy. The tests run with a fast disk and with a slow one.
#include <gtest/gtest.h>

#include <array>
#include <cstdint>

#include "tests/sim/pool_site.hh"

namespace obj::sim::pool_site::whole_room_test {
namespace {

constexpr uint32_t kRecords = 64;
const Attributes kDurable{.retention = Retention::kKeep, .is_durable = true};
const Attributes kDurableTwice{.retention = Retention::kKeep, .replicas = 2, .is_durable = true};

// The parameter is the period of node 1's disk in milliseconds.
class CachedHeir : public testing::TestWithParam<uint64_t>, protected Site {
 protected:
  CachedHeir() { timeout_ms = 30'000; }
  void TearDown() override {
    for (uint32_t number = 1; number <= kNodesMax; number++) cluster.kill_node(number);
  }

  static WholeNodeOptions stored_on(FakeTierDisk& used, uint32_t objects = kRoom) {
    WholeNodeOptions options = pooled(objects);
    options.disk = &used;
    return options;
  }
  // Node 1 takes the copies. It is alone while it fills, so that no cache object moves.
  void start_heir(const WholeNodeOptions& other, uint32_t kept = 0, uint32_t records = kRecords) {
    start({stored_on(disk)});
    ASSERT_EQ(fill(1, 500, kept, kDurable), kept);
    fill_with_cache(1, disk, records);
    slow_down_disk(1, GetParam());
    start({other});
    cluster.run_ms(3000);  // a new leader would make a stop wait for further nodes
  }
  void start_second_holder() { start_heir(stored_on(other_disks_[0])); }
  bool is_stored(uint32_t id) { return node(1).storage->find(whole_id(id)) != nullptr; }
  Outcome ask(uint32_t number, const Operation& operation) {
    return await(number, node(number).ask(operation)).completion.outcome;
  }

  std::array<FakeTierDisk, 2> other_disks_;
};
INSTANTIATE_TEST_SUITE_P(Disk, CachedHeir, testing::Values(1, 1500));

TEST(FullDisk, is_searched_once_for_a_batch_of_writes_that_no_eviction_helps) {
  constexpr uint32_t kSmall = 5000;
  FakeTierDisk disk;
  WholeCluster cluster;
  WholeNode& node = cluster.start_node(1, {.arena_bytes = 4 << 20, .slots = 8192, .disk = &disk});
  const auto put_and_spill = [&](uint32_t first, uint32_t count, size_t bytes, Attributes kind) {
    for (uint32_t id = first; id < first + count; id++) {
      ASSERT_TRUE(node.put(whole_id(id), whole_content(id, bytes), kind));
    }
    node.storage->spiller().request_all(Unsafe::kAll);
    cluster.run_ms(100);
  };
  ASSERT_TRUE(cluster.settle());
  put_and_spill(0, kSmall, 8, kCache);
  ASSERT_EQ(disk.records.size(), kSmall);
  disk.capacity_bytes = disk.used_bytes();
  put_and_spill(kSmall, 20, 64 << 10, kKept);
  EXPECT_EQ(node.tier->searches, 1U);
  EXPECT_EQ(disk.records.size(), kSmall);
}

TEST_P(CachedHeir, takes_a_durable_replica) {
  start_second_holder();
  EXPECT_EQ(put(2, 0, kDurableTwice, 12 * kBytes).completion.outcome, Outcome::kOk);
  EXPECT_TRUE(is_stored(0));
}

TEST_P(CachedHeir, takes_a_durable_replace) {
  start_second_holder();
  Attributes replacing = kDurableTwice;
  replacing.is_replacing = true;
  EXPECT_EQ(put(2, 0, replacing, 12 * kBytes).completion.outcome, Outcome::kOk);
  EXPECT_TRUE(is_stored(0));
}

TEST_P(CachedHeir, takes_a_replica_that_needs_all_of_its_disk) {
  start_heir(stored_on(other_disks_[0]), 0, 4);
  EXPECT_EQ(put(2, 0, kDurableTwice, 4 * kBytes).completion.outcome, Outcome::kOk);
  EXPECT_EQ(pool(1).counters().refused, 0U);
}

TEST_P(CachedHeir, takes_a_repair) {
  start_second_holder();
  start({stored_on(other_disks_[1])});
  ASSERT_EQ(put(2, 0, kDurableTwice, 12 * kBytes).completion.outcome, Outcome::kOk);
  ASSERT_FALSE(is_stored(0));
  cluster.kill_node(3);
  EXPECT_TRUE(cluster.run_until([&] { return is_stored(0); }, 20'000));
}

TEST_P(CachedHeir, takes_a_drain) {
  start_second_holder();
  ASSERT_EQ(fill(2, 0, 24, kDurable) + fill(2, 24, 16, kKept), 40U);
  node(2).ask(op::Drain{session::DrainAction::kStart, 0});
  EXPECT_EQ(ask(2, op::Drain{session::DrainAction::kWait, 50'000}), Outcome::kOk);
  EXPECT_EQ(held(1, 0, 40), 40U);
}

TEST_P(CachedHeir, takes_the_kept_objects_of_a_stop) {
  start_heir(pooled(2 * kRoom));
  ASSERT_EQ(fill(2, 0, 48, kKept), 48U);
  disk.capacity_bytes = disk.used_bytes();
  cluster.run_ms(500);
  node(2).begin_stop(50'000);
  EXPECT_TRUE(cluster.stop_node(2).empty());
  EXPECT_EQ(held(1, 0, 48), 48U);
}

TEST_P(CachedHeir, whose_disk_is_full_of_kept_objects_takes_a_stop_into_memory) {
  start_heir(pooled(), 8, 8);
  ASSERT_EQ(fill(2, 0, kRoom, kKept), kRoom);
  EXPECT_TRUE(cluster.stop_node(2).empty());
  EXPECT_EQ(held(1, 0, kRoom), kRoom);
}

TEST_P(CachedHeir, takes_durable_replicas_again_when_deletes_have_freed_its_full_disk) {
  disk.capacity_bytes = 4 * kBytes;
  start({stored_on(disk), stored_on(other_disks_[0])});
  slow_down_disk(1, GetParam());
  ASSERT_EQ(fill(1, 0, 5, kDurable), 4U);
  for (uint32_t id = 0; id < 4; id++) ASSERT_EQ(ask(1, op::Delete{whole_id(id)}), Outcome::kOk);
  EXPECT_EQ(put(2, 9, kDurableTwice).completion.outcome, Outcome::kOk);
}

}  // namespace
}  // namespace obj::sim::pool_site::whole_room_test
