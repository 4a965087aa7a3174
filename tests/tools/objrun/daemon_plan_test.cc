// SPDX-License-Identifier: Apache-2.0
// The daemon's arguments, above all the size of its arena.
#include <gtest/gtest.h>

#include <algorithm>

#include "tools/objrun/daemon.hh"

namespace objrun::daemon_plan_test {

constexpr uint64_t kGiB = uint64_t{1} << 30;

std::string value_of(const DaemonPlan& plan, const std::string& flag) {
  const auto arguments = daemon_arguments(plan).value();
  const auto found = std::ranges::find(arguments, flag);
  return found == arguments.end() ? "absent" : *(found + 1);
}

DaemonPlan limited_to(uint64_t limit_gib, uint64_t available_gib = 100) {
  DaemonPlan plan;
  plan.memory = {100 * kGiB, limit_gib * kGiB, available_gib * kGiB};
  return plan;
}

uint64_t arena_gib(const DaemonPlan& plan) {
  return (std::stoull(value_of(plan, "--object-store-memory")) + kGiB / 2) / kGiB;
}

TEST(DaemonPlan, takes_a_share_of_the_limit_and_of_what_is_free) {
  EXPECT_EQ(arena_gib(limited_to(50)), 15u);
  EXPECT_EQ(arena_gib(limited_to(50, 8)), 4u);
}

TEST(DaemonPlan, grows_with_the_ranks_where_there_is_no_limit) {
  DaemonPlan plan = limited_to(100);
  plan.local_ranks = 4;
  EXPECT_EQ(arena_gib(plan), 4u);
  plan.local_ranks = 64;
  EXPECT_EQ(arena_gib(plan), 30u);
}

TEST(DaemonPlan, reads_the_users_size_against_the_limit) {
  DaemonPlan plan = limited_to(10);
  plan.settings["object_store_memory"] = "50 %";
  EXPECT_EQ(arena_gib(plan), 5u);
  for (const char* bad : {"10G", "96%", "5x%", "nan%", "much"}) {
    plan.settings["object_store_memory"] = bad;
    EXPECT_FALSE(daemon_arguments(plan)) << bad;
  }
}

TEST(DaemonPlan, shrinks_the_table_under_a_small_limit) {
  EXPECT_EQ(value_of(limited_to(1), "--objects-max"), "524288");
  EXPECT_EQ(value_of(limited_to(2), "--objects-max"), "absent");
}

TEST(DaemonPlan, listens_only_with_an_address) {
  DaemonPlan plan = limited_to(10);
  EXPECT_EQ(value_of(plan, "--listen"), "absent");
  plan.address = "fd00::1";
  plan.secret_file = "/s";
  EXPECT_EQ(value_of(plan, "--directory-listen"), "[fd00::1]:0");
  EXPECT_EQ(value_of(plan, "--secret-file"), "/s");
}

TEST(DaemonPlan, a_jobs_daemons_stop_at_once) {
  DaemonPlan plan = limited_to(10);
  plan.address = "fd00::1";
  EXPECT_EQ(value_of(plan, "--stop-timeout-s"), "0");
}

TEST(DaemonPlan, a_daemon_that_joins_takes_no_objects_of_full_nodes) {
  DaemonPlan plan = limited_to(10);
  plan.address = "fd00::1";
  EXPECT_EQ(value_of(plan, "--pool"), "absent");
  plan.is_visitor = true;
  EXPECT_EQ(value_of(plan, "--pool"), "give");
  plan.settings["pool"] = "off";
  EXPECT_EQ(value_of(plan, "--pool"), "off");
}

}  // namespace objrun::daemon_plan_test
