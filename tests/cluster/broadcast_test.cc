// SPDX-License-Identifier: Apache-2.0
// tests/cluster/broadcast_test.cc -- eight daemons get one large object at once. Their counters of
// received bytes say how much its holder sent.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "tests/cluster/cluster.hh"
#include "tests/counts.hh"

namespace obj::broadcast_test {
namespace {

constexpr uint32_t kReaders = 8;
constexpr size_t kObjectBytes = size_t{64} << 20;
constexpr int32_t kBroadcastMs = 120'000;

// The calls by which a reader may ask. Each node uses one of them.
void ask_for(const Client& client, const obj_id& id, uint32_t call) {
  obj_view view{};
  int status = 0;
  uint8_t is_ready = 0;
  size_t ready = 0;
  if (call == 1) {
    EXPECT_EQ(obj_get_many(client.get(), &id, 1, kBroadcastMs, &view, &status), OBJ_OK);
    EXPECT_EQ(obj_release(client.get(), &view), OBJ_OK);
  } else if (call == 2) {
    EXPECT_EQ(obj_wait(client.get(), &id, 1, 1, kBroadcastMs, &is_ready, &ready), OBJ_OK);
  } else if (call == 3) {
    EXPECT_EQ(obj_prefetch(client.get(), &id, 1, kBroadcastMs), OBJ_OK);
    EXPECT_TRUE(wait_until([&] { return get(client, id, view) == OBJ_OK; }, kBroadcastMs));
    EXPECT_EQ(obj_release(client.get(), &view), OBJ_OK);
  }
}

void read_and_compare(const Client& client, const obj_id& id, const std::string& data) {
  obj_view view{};
  ASSERT_THAT(get(client, id, view, kBroadcastMs), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == data);
  EXPECT_THAT(obj_release(client.get(), &view), Gives(OBJ_OK));
}

uint64_t sent_by_holder(TestCluster& cluster) {
  const std::string holder = std::to_string(cluster[0].number());
  uint64_t bytes = 0;
  for (uint32_t reader = 1; reader <= kReaders; reader++) {
    const nlohmann::json traffic = cluster[reader].cluster().at("traffic");
    for (const auto& transport : traffic) {
      bytes += transport.at("received_from_bytes").value(holder, uint64_t{0});
    }
  }
  return bytes;
}

void expect_a_tree(TestCluster& cluster, bool is_put_first) {
  const obj_id id = id_of(is_put_first ? "put first" : "asked for first");
  const std::string data = pattern(kObjectBytes, 1);
  const uint64_t earlier_bytes = sent_by_holder(cluster);
  if (is_put_first) {
    ASSERT_THAT(put(cluster[0].client, id, data), Gives(OBJ_OK));
  }
  {
    std::vector<std::jthread> readers;
    for (uint32_t reader = 1; reader <= kReaders; reader++) {
      readers.emplace_back([&, reader] {
        ask_for(cluster[reader].client, id, reader % 4);
        read_and_compare(cluster[reader].client, id, data);
      });
    }
    if (!is_put_first) {
      EXPECT_THAT(put(cluster[0].client, id, data), Gives(OBJ_OK));
    }
  }
  const uint64_t sent_bytes = sent_by_holder(cluster) - earlier_bytes;
  ::testing::Test::RecordProperty(is_put_first ? "sent_bytes" : "sent_bytes_to_waiting_readers",
                                  std::to_string(sent_bytes));
  EXPECT_GE(sent_bytes, kObjectBytes);
  if (counts_are_checked()) {
    EXPECT_LE(sent_bytes, 2 * kObjectBytes);
  }
  EXPECT_THAT(obj_delete(cluster[0].client.get(), &id), Gives(OBJ_OK));
}

TEST(Broadcast, over_tcp_the_holder_sends_at_most_twice_the_object) {
  TestCluster cluster(kReaders + 1, {"--object-store-memory", "96M"});
  expect_a_tree(cluster, true);
  expect_a_tree(cluster, false);
}

TEST(Broadcast, on_one_host_the_holder_sends_at_most_twice_the_object) {
  TestCluster cluster(kReaders + 1, {"--object-store-memory", "96M", "--same-host", "auto"});
  expect_a_tree(cluster, true);
  expect_a_tree(cluster, false);
}

}  // namespace
}  // namespace obj::broadcast_test
