// SPDX-License-Identifier: Apache-2.0
// The RDMA device is removed while objects are pulled over it: daemons live on, and read over UCX
// only if they may. Needs soft-RoCE on an interface of its own, as the guest of ci/rxe has.
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/cluster/cluster.hh"
#include "tests/verbs/shell.hh"

namespace obj::device_removal_test {
namespace {

constexpr int kPatienceMs = 30'000;
constexpr size_t kBytes = 8'000'000;

class DeviceRemoval : public testing::Test {
 protected:
  void SetUp() override {
    // Never a device that somebody has for real.
    if (shell("rdma link show rxe0/1 | grep -q 'netdev rdma0'").exit_code != 0) {
      GTEST_SKIP() << "there is no rxe0 on a dummy interface rdma0";
    }
  }
  void TearDown() override {
    bring_device_back();
    EXPECT_EQ(shell("rdma link show rxe0/1").exit_code, 0);
  }
  static void bring_device_back() {
    shell("rdma link show rxe0/1 || rdma link add rxe0 type rxe netdev rdma0");
  }

  // A get of an object that takes some seconds, in the middle of which the device goes.
  int status_of_interrupted_get(TestCluster& cluster, obj_view& view) {
    const obj_id id = id_of("large");
    EXPECT_THAT(put(cluster[0].client, id, pattern(kBytes, 1)), Gives(OBJ_OK));
    obj_request* request = nullptr;
    EXPECT_THAT(obj_get_async(cluster[1].client.get(), &id, kPatienceMs, &view, &request),
                Gives(OBJ_OK));
    EXPECT_TRUE(wait_until([&] { return cluster[1].cluster().at("pulled_bytes") > 1'000'000; }));
    EXPECT_EQ(shell("timeout 10 rdma link delete rxe0").exit_code, 0)
        << "somebody keeps the device";
    int status = OBJ_OK;
    EXPECT_THAT(obj_wait_all(cluster[1].client.get(), &request, 1, kPatienceMs, &status),
                testing::AnyOf(Gives(OBJ_OK), Gives(OBJ_EUNAVAILABLE)));
    return status;
  }
};

std::string transport_of(const ClusterNode& node) { return node.cluster().at("transport"); }

TEST_F(DeviceRemoval, in_the_middle_of_a_pull_is_survived_over_ucx_until_it_is_back) {
  // Whoever asks librdmacm which port has this address keeps the device for ever.
  TestCluster cluster(2, {"--transport", "auto", "--pull-bandwidth", "3M", "--listen",
                          "10.99.0.1:0", "--net-devices", "rdma0"});
  obj_view view{};
  ASSERT_EQ(status_of_interrupted_get(cluster, view), OBJ_OK);
  EXPECT_TRUE(data_of(view) == pattern(kBytes, 1));
  EXPECT_TRUE(transport_of(cluster[1]).starts_with("ucx (auto:")) << transport_of(cluster[1]);
  bring_device_back();
  const auto are_over_verbs = [&] {
    return transport_of(cluster[0]).starts_with("verbs over ") &&
           transport_of(cluster[1]).starts_with("verbs over ");
  };
  EXPECT_TRUE(wait_until(are_over_verbs)) << transport_of(cluster[1]);
  const auto is_read_over_verbs = [&] {
    const auto nodes = nodes_of(cluster[1].client).at("nodes");
    return std::ranges::any_of(nodes,
                               [](const auto& node) { return node.at("transport") == "verbs"; });
  };
  EXPECT_TRUE(wait_until(is_read_over_verbs)) << nodes_of(cluster[1].client);
}

TEST_F(DeviceRemoval, a_port_that_is_down_at_the_start_is_used_when_it_comes_up) {
  ASSERT_EQ(shell("ip link set rdma0 down").exit_code, 0);
  TestCluster cluster(2, {"--transport", "auto"});
  const std::string before = transport_of(cluster[1]);
  ASSERT_EQ(shell("ip link set rdma0 up").exit_code, 0);
  EXPECT_THAT(before, testing::HasSubstr("port is not active"));
  const auto is_read_over_verbs = [&] {
    const auto nodes = nodes_of(cluster[1].client).at("nodes");
    return std::ranges::any_of(nodes,
                               [](const auto& node) { return node.at("transport") == "verbs"; });
  };
  ASSERT_THAT(put(cluster[0].client, id_of("a"), pattern(100'000, 1)), Gives(OBJ_OK));
  obj_view view{};
  ASSERT_THAT(get(cluster[1].client, id_of("a"), view, kPatienceMs), Gives(OBJ_OK));
  EXPECT_TRUE(wait_until(is_read_over_verbs, 60'000)) << nodes_of(cluster[1].client);
}

TEST_F(DeviceRemoval, a_client_that_reads_directly_over_tcp_moves_to_verbs_when_the_port_comes_up) {
  ASSERT_EQ(shell("ip link set rdma0 down").exit_code, 0);
  TestCluster cluster(2, {"--transport", "auto"});
  EXPECT_THAT(put(cluster[0].client, id_of("a"), "bytes"), Gives(OBJ_OK));
  const auto has_read_directly = [&](const char* counter) {
    std::string bytes(5, '?');
    obj_range range{id_of("a"), 0, bytes.size(), bytes.data(), 0, 0, 0};
    EXPECT_THAT(obj_read_ranges(cluster[1].client.get(), &range, 1, kPatienceMs, nullptr),
                Gives(OBJ_OK));
    EXPECT_EQ(bytes, "bytes");
    return cluster[1].cluster().at("direct").at(counter) > 0;
  };
  EXPECT_TRUE(wait_until([&] { return has_read_directly("tcp_bytes"); }));
  ASSERT_EQ(shell("ip link set rdma0 up").exit_code, 0);
  EXPECT_TRUE(wait_until([&] { return has_read_directly("verbs_bytes"); }, 60'000))
      << cluster[1].cluster().at("direct");
}

TEST_F(DeviceRemoval, ends_the_get_with_an_error_where_ucx_may_not_be_used) {
  TestCluster cluster(2, {"--transport", "verbs", "--pull-bandwidth", "3M"});
  obj_view view{};
  EXPECT_NE(status_of_interrupted_get(cluster, view), OBJ_OK);
  EXPECT_TRUE(transport_of(cluster[1]).starts_with("none: verbs had")) << transport_of(cluster[1]);
  ASSERT_THAT(put(cluster[1].client, id_of("here"), "still alive"), Gives(OBJ_OK));
}

}  // namespace
}  // namespace obj::device_removal_test
