// SPDX-License-Identifier: Apache-2.0
// tests/cluster/pool_test.cc -- one real node fills a cluster, and its objects outlive a host's
// stop.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/cluster/cluster.hh"

namespace obj::pool_test {
namespace {

constexpr uint32_t kObjects = 24;
constexpr size_t kBytes = 1 << 20;
constexpr int32_t kWaitMs = 30'000;

obj_id part(uint32_t number) { return id_of("part " + std::to_string(number)); }

int put_part(const Client& client, uint32_t number, uint32_t flags, int32_t timeout_ms = kWaitMs) {
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = flags;
  const obj_id id = part(number);
  const std::string data = pattern(kBytes, number);
  return obj_put_with(client.get(), &id, data.data(), data.size(), nullptr, 0, timeout_ms,
                      &options);
}

void expect_all_parts(const Client& client) {
  for (uint32_t number = 0; number < kObjects; number++) {
    obj_view view{};
    ASSERT_THAT(get(client, part(number), view, kWaitMs), Gives(OBJ_OK)) << number;
    EXPECT_TRUE(data_of(view) == pattern(kBytes, number)) << number;
    obj_release(client.get(), &view);
  }
}

uint64_t pool_count(const ClusterNode& node, const char* name) {
  return node.cluster().at("pool").at(name);
}

// When it has fetched an object, its connection stands and the leader knows its room.
ClusterNode& add_host(TestCluster& cluster) {
  ClusterNode& host = cluster.add({"--object-store-memory", "64M"});
  const obj_id id = id_of("greeting " + std::to_string(host.number()));
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.replicas = 2;
  EXPECT_THAT(obj_put_with(host.client.get(), &id, "x", 1, nullptr, 0, kWaitMs, &options),
              Gives(OBJ_OK));
  EXPECT_THAT(obj_delete(host.client.get(), &id), Gives(OBJ_OK));
  return host;
}

class PooledMemory : public testing::TestWithParam<uint32_t> {};
INSTANTIATE_TEST_SUITE_P(Retentions, PooledMemory, testing::Values(0U, OBJ_PUT_CACHE));

TEST_P(PooledMemory, holds_three_times_the_writers_arena_and_outlives_the_stop_of_a_host) {
  TestCluster cluster(1, {"--object-store-memory", "8M"});
  ClusterNode& first = add_host(cluster);
  for (uint32_t number = 0; number < kObjects; number++) {
    ASSERT_THAT(put_part(cluster[0].client, number, GetParam()), Gives(OBJ_OK)) << number;
  }
  expect_all_parts(cluster[0].client);
  EXPECT_GE(pool_count(cluster[0], "given_bytes"), 16 * kBytes);
  EXPECT_GE(pool_count(first, "guest_objects"), 16U);

  const ClusterNode& second = add_host(cluster);
  EXPECT_EQ(first.objd->terminate(), 0);
  EXPECT_GE(pool_count(second, "taken_objects"), 16U);
  expect_all_parts(second.client);
}

TEST(PoolOff, a_full_node_refuses_a_kept_put_beside_an_empty_one) {
  TestCluster cluster(1, {"--object-store-memory", "8M"});
  const ClusterNode& writer = cluster.add({"--pool", "off"});
  uint32_t stored = 0;
  while (stored < kObjects && put_part(writer.client, stored, 0, 500) == OBJ_OK) stored++;
  EXPECT_EQ(stored, 8U);
  EXPECT_EQ(pool_count(cluster[0], "taken_objects"), 0U);
}

}  // namespace
}  // namespace obj::pool_test
