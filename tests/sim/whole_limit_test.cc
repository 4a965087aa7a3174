// SPDX-License-Identifier: Apache-2.0
// Nodes and a directory at their memory limits. The gauge charges the same for each object, and
// never falls.
#include <gtest/gtest.h>

#include <cstdint>
#include <span>
#include <string>

#include "base/fields.hh"
#include "base/listing.hh"
#include "directory/topic.hh"
#include "tests/base/fake_gauge.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_limit_test {
namespace {

using session::Outcome;

constexpr uint64_t kLimitBytes = uint64_t{32} << 20;
constexpr uint64_t kObjectBytes = 4096;
// Objects below the mark, and below the limit.
constexpr uint32_t kFitting = 6144;
constexpr uint32_t kMost = 8192;
constexpr uint32_t kHot = 600;

class WholeLimit : public testing::Test {
 protected:
  WholeNode& start(uint32_t number, FakeTierDisk* disk = nullptr) {
    const uint64_t arena_bytes = disk != nullptr ? 128 << 10 : 2 << 20;
    WholeNode& node =
        cluster_.start_node(number, {.arena_bytes = arena_bytes, .slots = 32768, .disk = disk});
    EXPECT_TRUE(cluster_.settle());
    return node;
  }
  MemoryLimit& limit_of(const WholeNode& node) { return node.storage ? storage_limit_ : limit_; }
  void limit(WholeNode& node) {
    gauge_.live_bytes = [&node] {
      const uint64_t stored = node.storage ? node.storage->spilled().totals().only_objects : 0;
      return (node.store.table().slots_taken() + stored) * kObjectBytes;
    };
    node.service.governor().set_limit(limit_of(node));
  }
  void limit_directory() {
    gauge_.live_bytes = [this] { return cluster_.directory_state().objects() * kObjectBytes; };
    cluster_.start_directory(0, {.rebuild_grace_ms = 0, .memory_limit = &limit_});
  }
  FakeClients::Answer await(WholeNode& node, const Operation& operation) {
    const uint32_t tag = node.ask(operation);
    EXPECT_TRUE(cluster_.run_until([&] { return node.answer(tag) != nullptr; }));
    return node.answer(tag) != nullptr ? *node.answer(tag) : FakeClients::Answer{};
  }
  FakeClients::Answer put(WholeNode& node, uint32_t id, Retention retention, uint8_t replicas = 1) {
    if (id % 16 == 0) cluster_.step();
    const AttributesRef attributes({.retention = retention, .replicas = replicas});
    FakeClients::Answer created = await(node, op::Create{whole_id(id), 8, 0, 5000, attributes});
    if (created.completion.outcome != Outcome::kOk) return created;
    return await(node, op::Seal{{created.completion.slot, created.completion.generation}, 500});
  }
  // Returns the first id that was refused, or `end`.
  uint32_t fill(WholeNode& node, uint32_t id, uint32_t end, Retention retention) {
    for (; id < end; id++) {
      last_ = put(node, id, retention);
      if (last_.completion.outcome != Outcome::kOk) break;
    }
    return id;
  }
  static uint32_t held(WholeNode& node, uint32_t first, uint32_t end) {
    uint32_t count = 0;
    for (uint32_t id = first; id < end; id++) count += node.holds(whole_id(id)) ? 1U : 0U;
    return count;
  }
  // Node 1 streams objects that nobody reads, while the 600 objects of `hot` are used between its
  // bursts. The directory is under pressure for most of that time.
  void expect_hot_objects_stay(WholeNode& hot, Retention retention, uint64_t pause_ms = 0) {
    WholeNode& stream = cluster_.node(1);
    cluster_.step_ns = 1'000'000;
    ASSERT_EQ(fill(hot, 0, kHot, retention), kHot);
    for (uint32_t id = 1000; id < 10'000; id += 200) {
      ASSERT_EQ(fill(stream, id, id + 200, retention), id + 200) << last_.detail;
      stream.freeze(pause_ms > 0);
      cluster_.run_ms(pause_ms);
      stream.freeze(false);
      cluster_.run_ms(20);
      for (uint32_t used = 0; used < kHot; used++) use(hot, used);
    }
    EXPECT_EQ(held(hot, 0, kHot), kHot);
    EXPECT_LT(held(stream, 1000, 10'000), kMost - kHot);
    EXPECT_EQ(held(stream, 7000, 10'000), 3000U);
    EXPECT_EQ(stream.objects.directory.reports_refused(), 0U);
  }
  void use(WholeNode& node, uint32_t id) {
    if (const auto object = node.store.look_up(whole_id(id))) {
      node.store.uses().refresh(object->placement.ref);
    } else if (node.holds(whole_id(id))) {
      EXPECT_EQ(await(node, op::Get{whole_id(id), 1000, 0}).completion.outcome, Outcome::kOk);
      node.release(0);
    }
  }
  void expect_cache_makes_way(WholeNode& node) {
    limit(node);
    ASSERT_EQ(fill(node, 0, 1000, Retention::kKeep), 1000U) << last_.detail;
    ASSERT_EQ(fill(node, 1000, 12'000, Retention::kCache), 12'000U) << last_.detail;
    EXPECT_LE(limit_of(node).used_bytes(), limit_of(node).limit_bytes());
    EXPECT_EQ(held(node, 0, 1000), 1000U);
    EXPECT_EQ(held(node, 1000, 4000), 0U);
    EXPECT_EQ(held(node, 9000, 12'000), 3000U);
    node.store.check_invariants();
  }

  FakeGauge gauge_;
  MemoryLimit limit_{gauge_, kLimitBytes, 0};
  MemoryLimit storage_limit_{gauge_, kLimitBytes + (24 << 20), 0};  // with the reserve
  FakeTierDisk disk_;
  WholeCluster cluster_;
  FakeClients::Answer last_;
};

TEST_F(WholeLimit, the_coldest_cache_objects_make_way) { expect_cache_makes_way(start(1)); }

TEST_F(WholeLimit, the_coldest_cache_records_make_way) { expect_cache_makes_way(start(1, &disk_)); }

TEST_F(WholeLimit, stored_objects_stay_and_can_be_read_while_puts_are_refused) {
  WholeNode& node = start(1, &disk_);
  limit(node);
  const uint32_t count = fill(node, 0, kMost, Retention::kKeep);
  EXPECT_EQ(last_.completion.outcome, Outcome::kOutOfMemory);
  EXPECT_EQ(last_.completion.state, session::kFullMemoryLimit);
  EXPECT_TRUE(last_.detail.contains("memory_limit of 56")) << last_.detail;
  EXPECT_GT(count, kFitting * 3 / 4);
  EXPECT_EQ(put(node, 0, Retention::kKeep).completion.outcome, Outcome::kExists);
  EXPECT_EQ(await(node, op::Get{whole_id(0), 1000, 0}).completion.outcome, Outcome::kOk);
  cluster_.run_ms(50);
  EXPECT_EQ(held(node, 0, count), count);
  for (uint32_t id = 1; id < 200; id++) node.storage->remove(whole_id(id));
  EXPECT_EQ(put(node, count, Retention::kKeep).completion.outcome, Outcome::kOk);
}

TEST_F(WholeLimit, a_full_node_takes_no_replica_but_serves_a_remote_get) {
  WholeNode& full = start(1);
  WholeNode& other = start(2);
  limit(full);
  ASSERT_LT(fill(full, 0, kMost, Retention::kKeep), kMost);
  cluster_.run_ms(20);
  EXPECT_NE(put(other, 20'000, Retention::kKeep, 2).completion.outcome, Outcome::kOk);
  ASSERT_EQ(put(other, 20'001, Retention::kKeep).completion.outcome, Outcome::kOk);
  EXPECT_EQ(await(full, op::Get{whole_id(20'001), 1000, 0}).completion.outcome, Outcome::kOk);
  full.release(0);
  EXPECT_TRUE(cluster_.run_until([&] { return !full.holds(whole_id(20'001)); }, 100));
}

TEST_F(WholeLimit, nodes_evict_for_the_directory_and_then_refuse_puts) {
  limit_directory();
  WholeNode& cache = start(1);
  WholeNode& keeper = start(2);
  ASSERT_EQ(fill(cache, 0, 10'000, Retention::kCache), 10'000U) << last_.detail;
  EXPECT_EQ(held(cache, 7000, 10'000), 3000U);
  ASSERT_LT(fill(keeper, 10'000, 20'000, Retention::kKeep), 20'000U);
  EXPECT_TRUE(last_.detail.contains("directory is at its memory_limit")) << last_.detail;
  ASSERT_TRUE(cluster_.settle());
  EXPECT_LE(limit_.used_bytes(), kLimitBytes);
  EXPECT_EQ(keeper.objects.directory.reports_refused(), 0U);
  EXPECT_TRUE(cluster_.run_until(
      [&] { return put(keeper, 30'001, Retention::kKeep).completion.outcome == Outcome::kOk; },
      5000));
}

TEST_F(WholeLimit, a_full_directory_costs_the_coldest_cache_objects_of_the_cluster) {
  limit_directory();
  WholeNode& keeper = start(1);
  WholeNode& cold = start(2);
  WholeNode& warm = start(3);
  cluster_.step_ns = 10'000'000;
  ASSERT_EQ(fill(keeper, 0, 100, Retention::kKeep), 100U);
  ASSERT_EQ(fill(cold, 1000, 5000, Retention::kCache), 5000U);
  cluster_.run_ms(60'000);
  ASSERT_EQ(fill(warm, 10'000, 12'000, Retention::kCache), 12'000U);
  for (uint32_t id = 12'000; id < 12'800; id += 16) {
    ASSERT_EQ(fill(warm, id, id + 16, Retention::kCache), id + 16) << last_.detail;
    cluster_.run_ms(100);
  }
  EXPECT_EQ(held(keeper, 0, 100), 100U);
  EXPECT_EQ(held(warm, 10'000, 12'800), 2800U);
  EXPECT_LT(held(cold, 1000, 5000), 3600U);
}

TEST_F(WholeLimit, lasting_pressure_costs_no_hot_object) {
  limit_directory();
  start(1);
  expect_hot_objects_stay(start(2), Retention::kCache);
}

TEST_F(WholeLimit, no_hot_object_goes_for_a_node_that_is_slow_to_drop_its_cold_ones) {
  limit_directory();
  start(1);
  expect_hot_objects_stay(start(2), Retention::kCache, 400);
}

TEST_F(WholeLimit, hot_cache_records_stay_beside_old_objects_that_are_stored) {
  limit_directory();
  start(1);
  WholeNode& hot = cluster_.start_node(2, {.arena_bytes = 32 << 10, .slots = 1024, .disk = &disk_});
  ASSERT_TRUE(cluster_.settle());
  ASSERT_EQ(fill(hot, 20'000, 20'050, Retention::kKeep), 20'050U);
  expect_hot_objects_stay(hot, Retention::kCache);
  EXPECT_GT(hot.storage->spilled().cache_bytes(false), 0U);
}

TEST_F(WholeLimit, a_node_drops_its_few_cold_objects_and_none_of_its_hot_ones) {
  limit_directory();
  start(1);
  WholeNode& hot = start(2);
  ASSERT_EQ(fill(hot, 20'000, 20'010, Retention::kCache), 20'010U);
  ASSERT_EQ(await(hot, op::Get{whole_id(20'000), 1000, 1}).completion.outcome, Outcome::kOk);
  cluster_.step_ns = 100'000'000;
  cluster_.run_ms(60'000);
  expect_hot_objects_stay(hot, Retention::kCache);
  EXPECT_EQ(held(hot, 20'000, 20'010), 1U) << "the one with a view";
}

TEST_F(WholeLimit, what_the_directory_refused_at_its_ceiling_is_reported_again) {
  limit_directory();
  WholeNode& node = start(1);
  limit_.set_reserved(kLimitBytes);
  cluster_.run_ms(100);
  ASSERT_TRUE(node.plant(whole_id(1), {}, {.retention = Retention::kKeep}));
  ASSERT_TRUE(cluster_.settle());
  EXPECT_EQ(cluster_.directory_state().objects(), 0U);
  limit_.set_reserved(0);
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.directory_state().objects() == 1; }, 2000));
}

TEST_F(WholeLimit, the_notice_of_a_directory_that_died_ends) {
  limit_directory();
  WholeNode& node = start(1);
  limit_.set_reserved(kLimitBytes);
  cluster_.run_ms(100);
  EXPECT_EQ(put(node, 1, Retention::kKeep).completion.outcome, Outcome::kOutOfMemory);
  cluster_.kill_directory();
  cluster_.run_ms(1500);
  EXPECT_EQ(put(node, 1, Retention::kKeep).completion.outcome, Outcome::kUnavailable);
}

template <class Record>
std::string bytes_of(const Record& record) {
  const ByteWriter out = encode_record(record);
  return {reinterpret_cast<const char*>(out.bytes().data()), out.size()};
}

// A change of these bytes needs a higher kProtocol.
TEST(LimitMessages, golden) {
  using namespace std::string_literals;
  EXPECT_EQ(bytes_of(directory::RoomNotice{Pressure::kFull, 3, 4, 5}),
            "\21\0\2\3\0\0\0\0\0\0\0\4\0\0\0\5\0\0\0"s);
  EXPECT_EQ(bytes_of(directory::RoomAnswer{1}), "\10\0\1\0\0\0\0\0\0\0"s);
  const std::string cursor = "\17\0"s + std::string(15, '\0');
  EXPECT_EQ(bytes_of(ListQuery{.delimiter = "/"}),
            "\36\0\0\0"s + cursor + "\1\0\0\0\0\1\0/\0\0\0"s);
}

}  // namespace
}  // namespace obj::sim::whole_limit_test
