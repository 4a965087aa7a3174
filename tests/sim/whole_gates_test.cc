// SPDX-License-Identifier: Apache-2.0
// The ports of a cluster close when its last old daemon is upgraded, and not before.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <set>

#include "tests/sim/whole_cluster.hh"

namespace obj::sim {
namespace {

// Daemons 0 and 1 are directories, and 2 and 3 are nodes. All begin without a gate.
struct UpgradedSite {
  static constexpr uint32_t kLossMs = 3000;

  UpgradedSite() {
    cluster.step_ns = 5'000'000;
    cluster.start_node(2);
    cluster.start_node(3);
    EXPECT_TRUE(cluster.settle());
    run_long();
  }

  void upgrade(uint32_t daemon) {
    WholeNodeOptions options;
    options.close_gate = [this, daemon] { closed.insert(daemon); };
    if (daemon >= 2) {
      cluster.start_node(daemon, options);
    } else {
      directory::DirectoryOptions quick;
      quick.loss_timeout_ms = kLossMs;
      cluster.start_directory(daemon, quick);
      cluster.offer_gate(daemon, options.close_gate);
    }
  }
  void run_long() { cluster.run_ms(30'000); }

  std::set<uint32_t> closed;
  WholeCluster cluster{1, 2, /*is_elected=*/true};
};

TEST(Gates, close_after_the_last_upgrade_in_each_order) {
  std::array<uint32_t, 4> order{0, 1, 2, 3};
  do {
    SCOPED_TRACE(testing::PrintToString(order));
    UpgradedSite site;
    for (const uint32_t daemon : order) {
      ASSERT_TRUE(site.closed.empty()) << "before " << daemon;
      site.upgrade(daemon);
      site.run_long();
    }
    ASSERT_EQ(site.closed.size(), order.size());
  } while (std::ranges::next_permutation(order).found);
}

TEST(Gates, stay_open_for_an_old_member_that_is_away_and_for_the_loss_timeout) {
  UpgradedSite site;
  site.cluster.kill_node(3);
  for (const uint32_t daemon : {0U, 1U, 2U}) site.upgrade(daemon);
  site.run_long();
  site.upgrade(3);
  site.cluster.run_ms(UpgradedSite::kLossMs);
  EXPECT_TRUE(site.closed.empty());
  site.run_long();
  EXPECT_EQ(site.closed.size(), 4U);
}

}  // namespace
}  // namespace obj::sim
