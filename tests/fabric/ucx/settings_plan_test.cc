// SPDX-License-Identifier: Apache-2.0
// objd's keys win over inherited UCX variables, a variable that cannot work is ignored, and all
// others stay. tests/tools/site_network_test.py runs real daemons with such variables.
#include "fabric/ucx/settings_plan.hh"

#include <gtest/gtest.h>

namespace obj::settings_plan_test {
namespace {

ucx::HostFacts host() {
  return {.listen_interface = "eth0", .interfaces = {"lo", "eth0", "docker0"}, .ucx_version = 113};
}

bool is_ignored(const std::string& name, const std::string& value,
                const ucx::HostFacts& facts = host()) {
  return ucx::plan_settings({}, facts, {{name, value}}).ignored.contains(name);
}

TEST(SettingsPlan, keeps_each_connection_on_its_own_interface_by_default) {
  const auto plan = ucx::plan_settings({}, host(), {});
  EXPECT_EQ(plan.net_devices, "eth0");
  auto facts = host();
  facts.route_interfaces = {"lo"};
  EXPECT_EQ(ucx::plan_settings({}, facts, {}).net_devices, "eth0,lo");
}

TEST(SettingsPlan, lets_the_key_win_over_the_variable) {
  const auto plan = ucx::plan_settings("eth0", host(), {{"UCX_NET_DEVICES", "all"}});
  EXPECT_EQ(plan.net_devices, "eth0");
  EXPECT_EQ(plan.ignored.size(), 1u);
}

TEST(SettingsPlan, adds_the_listen_interface_to_net_devices) {
  const auto devices = [](const char* named) {
    return ucx::plan_settings(named, host(), {}).net_devices;
  };
  EXPECT_EQ(devices("docker0"), "docker0,eth0");
  EXPECT_EQ(devices("eth0,lo"), "eth0,lo");
  EXPECT_EQ(devices("misspelt0"), "misspelt0");
}

TEST(SettingsPlan, ignores_variables_that_cannot_work) {
  for (const char* transports : {"rc,sm,self", "^tcp", "^ud", "tcp,sm"}) {
    EXPECT_TRUE(is_ignored("UCX_TLS", transports)) << transports;
  }
  EXPECT_TRUE(is_ignored("UCX_NET_DEVICES", "mlx5_0:1,docker0"));
  EXPECT_TRUE(is_ignored("UCX_PROTO_ENABLE", "yes"));
  EXPECT_TRUE(is_ignored("UCX_CM_USE_ALL_DEVICES", "y"));
  EXPECT_TRUE(is_ignored("UCX_UNIFIED_MODE", "y"));
  EXPECT_TRUE(is_ignored("UCX_TCP_TX_SEG_SIZE", "1m"));
  EXPECT_TRUE(is_ignored("UCX_SOCKADDR_TLS_PRIORITY", "rdmacm"));
  EXPECT_TRUE(is_ignored("UCX_TCP_AF_PRIO", "inet6,inet"));
}

TEST(SettingsPlan, keeps_variables_that_work) {
  const auto plan = ucx::plan_settings({}, host(),
                                       {{"UCX_CM_USE_ALL_DEVICES", "n"},
                                        {"UCX_TLS", "tcp,self"},
                                        {"UCX_NET_DEVICES", "mlx5_0:1,eth0"},
                                        {"UCX_SOCKADDR_TLS_PRIORITY", "rdmacm,tcp"},
                                        {"UCX_TCP_PUT_ENABLE", "y"}});
  EXPECT_TRUE(plan.ignored.empty());
  EXPECT_EQ(plan.net_devices, "mlx5_0:1,eth0");
}

TEST(SettingsPlan, takes_any_existing_interface_for_a_wildcard_address) {
  auto facts = host();
  facts.listen_interface = "";
  EXPECT_FALSE(is_ignored("UCX_NET_DEVICES", "docker0", facts));
  EXPECT_TRUE(is_ignored("UCX_NET_DEVICES", "mlx5_0:1", facts));
}

TEST(SettingsPlan, keeps_the_pools_of_ucx_off_huge_pages) {
  EXPECT_EQ(ucx::plan_settings({}, host(), {}).defaults.at("UCX_ALLOC_PRIO"), "mmap,heap");
}

TEST(SettingsPlan, follows_the_version_of_ucx) {
  auto facts = host();
  EXPECT_FALSE(ucx::plan_settings({}, facts, {}).defaults.contains("UCX_TCP_BRIDGE_ENABLE"));
  facts.ucx_version = 116;
  EXPECT_EQ(ucx::plan_settings({}, facts, {}).defaults.at("UCX_TCP_BRIDGE_ENABLE"), "y");
  EXPECT_FALSE(is_ignored("UCX_PROTO_ENABLE", "y", facts));
}

}  // namespace
}  // namespace obj::settings_plan_test
