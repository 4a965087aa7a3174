// SPDX-License-Identifier: Apache-2.0
// Goal: the arena and the reactor go beside the RDMA ports, and only a wrong setting stops objd.
// Method: made-up hosts for the decision, and a made-up /sys for the ports.
#include "node/base/numa_plan.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>

#include "node/network/numa_host.hh"
#include "tests/store/fake_system.hh"

namespace obj::numa_plan_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr uint64_t kGiB = uint64_t{1} << 30;

NumaHost three_nodes() {
  return {.nodes = {{0, {{0, 1}, 64 * kGiB}}, {1, {{2, 3}, 64 * kGiB}}, {4, {{4}, 64 * kGiB}}}};
}

NumaPlan plan_for(int32_t setting, const std::set<int>& ports, const NumaHost& host = three_nodes(),
                  uint64_t arena_bytes = kGiB) {
  return plan_numa(setting, ports, host, arena_bytes).value();
}

bool changes_nothing(const NumaPlan& plan) {
  return plan.memory_nodes.empty() && plan.cpus.empty() && plan.warning.empty();
}

TEST(NumaPlan, puts_arena_and_reactor_on_the_node_of_the_ports) {
  const NumaPlan plan = plan_for(kNumaAuto, {1});
  EXPECT_THAT(plan.memory_nodes, ElementsAre(1));
  EXPECT_THAT(plan.cpus, ElementsAre(2, 3));
  EXPECT_EQ(plan.warning, "");
}

TEST(NumaPlan, spreads_the_arena_over_the_nodes_of_the_ports_and_leaves_the_reactor) {
  const NumaPlan plan = plan_for(kNumaAuto, {0, 4}, three_nodes(), 100 * kGiB);
  EXPECT_THAT(plan.memory_nodes, ElementsAre(0, 4));
  EXPECT_THAT(plan.cpus, IsEmpty());
  EXPECT_EQ(plan.warning, "");
}

TEST(NumaPlan, changes_nothing_without_a_reason) {
  EXPECT_TRUE(changes_nothing(plan_for(kNumaOff, {1})));
  EXPECT_TRUE(changes_nothing(plan_for(kNumaAuto, {})));
  EXPECT_TRUE(changes_nothing(plan_for(kNumaAuto, {7})));
  EXPECT_TRUE(changes_nothing(plan_for(kNumaAuto, {0}, {.nodes = {{0, {{0}, kGiB}}}})));
  EXPECT_TRUE(changes_nothing(plan_for(kNumaAuto, {0}, {})));
  EXPECT_TRUE(changes_nothing(plan_for(0, {}, {})));
}

TEST(NumaPlan, keeps_an_inherited_policy_unless_a_node_is_named) {
  NumaHost host = three_nodes();
  host.has_inherited_policy = true;
  EXPECT_TRUE(changes_nothing(plan_for(kNumaAuto, {1}, host)));
  EXPECT_THAT(plan_for(4, {1}, host).memory_nodes, ElementsAre(4));
}

TEST(NumaPlan, still_prefers_a_node_that_is_too_small) {
  const NumaPlan plan = plan_for(kNumaAuto, {1}, three_nodes(), 100 * kGiB);
  EXPECT_THAT(plan.memory_nodes, ElementsAre(1));
  EXPECT_THAT(plan.warning, HasSubstr("does not fit"));
}

TEST(NumaPlan, stays_within_the_cpuset_and_warns) {
  NumaHost host = three_nodes();
  host.nodes[0].cpus.clear();
  host.nodes[1].memory_bytes = 0;
  const NumaPlan without_cpus = plan_for(kNumaAuto, {0}, host);
  EXPECT_THAT(without_cpus.memory_nodes, ElementsAre(0));
  EXPECT_THAT(without_cpus.warning, HasSubstr("no CPU"));
  const NumaPlan without_memory = plan_for(kNumaAuto, {1}, host);
  EXPECT_THAT(without_memory.memory_nodes, IsEmpty());
  EXPECT_THAT(without_memory.cpus, ElementsAre(2, 3));
  EXPECT_THAT(without_memory.warning, HasSubstr("no memory"));
}

TEST(NumaPlan, refuses_a_node_that_the_host_lacks) {
  const auto plan = plan_numa(2, {}, three_nodes(), kGiB);
  ASSERT_FALSE(plan.has_value());
  EXPECT_THAT(plan.error(), HasSubstr("0,1,4"));
}

TEST(NumaHost, reads_the_nodes_of_devices_and_skips_unknown_ones) {
  const FakeSystem system;
  system.write("/sys/class/infiniband/mlx5_0/device/numa_node", "3\n");
  system.write("/sys/class/infiniband/mlx5_1/device/numa_node", "-1\n");
  EXPECT_THAT(numa_nodes_of({"mlx5_0", "mlx5_1", "rxe0"}, system.files()), ElementsAre(3));
}

TEST(NumaHost, turns_a_forbidden_mbind_into_a_warning) {
  NumaPlan plan{.memory_nodes = {0}};
  finish_numa_placement(plan, EPERM);
  EXPECT_THAT(plan.warning, HasSubstr("CAP_SYS_NICE"));
}

}  // namespace
}  // namespace obj::numa_plan_test
