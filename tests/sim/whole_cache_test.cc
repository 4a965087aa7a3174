// SPDX-License-Identifier: Apache-2.0
// Cache objects yield to new puts when storage is full or fails, and no other object does.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <map>
#include <optional>
#include <random>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_cache_test {
namespace {

using session::Outcome;

constexpr size_t kBytes = 4096;

class WholeCache : public testing::Test {
 protected:
  WholeCache() {
    disk_.capacity_bytes = 32 * kBytes;
    start();
  }
  void start() {
    WholeNodeOptions options;
    options.arena_bytes = 16 * kBytes;
    options.disk = &disk_;
    cluster_.start_node(1, options);
    EXPECT_TRUE(cluster_.settle());
  }
  WholeNode& node() { return cluster_.node(1); }
  FakeClients::Answer await(uint32_t tag) {
    EXPECT_TRUE(cluster_.run_until([&] { return node().answer(tag) != nullptr; }));
    return node().answer(tag) != nullptr ? *node().answer(tag) : FakeClients::Answer{};
  }
  void put(uint32_t id, Retention retention) {
    const auto created = await(node().ask(
        op::Create{whole_id(id), kBytes, 0, 1000, AttributesRef({.retention = retention})}));
    ASSERT_EQ(created.completion.outcome, Outcome::kOk) << id << " " << created.detail;
    node().fill(created.completion.offset, whole_content(id, kBytes));
    await(node().ask(op::Seal{{created.completion.slot, created.completion.generation}}));
  }
  // False: the node says that it evicted the object.
  bool is_readable(uint32_t id) {
    const auto got = await(node().ask(op::Get{whole_id(id), 20, 0}));
    if (got.completion.outcome != Outcome::kOk) {
      EXPECT_TRUE(got.detail.contains("evicted it")) << id << " " << got.detail;
      return false;
    }
    EXPECT_TRUE(std::ranges::equal(node().bytes(got), whole_content(id, kBytes))) << id;
    node().release(0);
    return true;
  }
  bool is_in_directory(uint32_t id) {
    std::optional<bool> has_copies;
    EXPECT_TRUE(node().objects.directory.lookup(
        whole_id(id), cluster_.now_ns() + directory::kQueryTimeoutNs,
        [&](const auto& located) { has_copies = located && !located->copies.empty(); }));
    EXPECT_TRUE(cluster_.run_until([&] { return has_copies.has_value(); }));
    return has_copies.value_or(false);
  }

  FakeTierDisk disk_;
  WholeCluster cluster_;
};

TEST_F(WholeCache, never_blocks_a_put_and_costs_no_other_object) {
  std::mt19937_64 random(test_seed());
  std::map<uint32_t, Retention> objects;
  for (uint32_t id = 0; id < 200; id++) {
    objects[id] = id % 10 == 0 ? Retention::kKeep : Retention::kCache;
    put(id, objects[id]);
    const auto old = static_cast<uint32_t>(random() % (id + 1));
    if (id % 4 == 0 && !is_readable(old)) {
      EXPECT_EQ(objects[old], Retention::kCache) << old;
    }
  }
  ASSERT_TRUE(cluster_.settle());
  EXPECT_GT(node().storage->evicted().objects, 100U);
  for (const auto& [id, retention] : objects) {
    const bool is_listed = is_in_directory(id);
    EXPECT_EQ(is_readable(id), is_listed) << id;
    EXPECT_TRUE(is_listed || retention == Retention::kCache) << id;
    ASSERT_TRUE(cluster_.settle());
  }
}

TEST_F(WholeCache, yields_after_a_restart_too) {
  for (uint32_t id = 0; id < 60; id++) put(id, Retention::kCache);
  start();
  for (uint32_t id = 100; id < 130; id++) put(id, Retention::kKeep);
  for (uint32_t id = 100; id < 130; id++) EXPECT_TRUE(is_readable(id)) << id;
  EXPECT_GT(node().storage->evicted().objects, 0U);
}

TEST_F(WholeCache, leaves_memory_without_a_record_while_storage_fails) {
  node().tier->write_error = Error{ErrorCode::kSystem, EIO, "disk"};
  put(0, Retention::kKeep);
  for (uint32_t id = 1; id < 60; id++) put(id, Retention::kCache);
  EXPECT_TRUE(is_readable(0));
  EXPECT_FALSE(is_readable(1));
  EXPECT_TRUE(is_readable(59));
}

}  // namespace
}  // namespace obj::sim::whole_cache_test
