// SPDX-License-Identifier: Apache-2.0
// The version and the options of a put reach the directory and every copy, however long the names.
#include <gtest/gtest.h>

#include <string>

#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_attributes_test {
namespace {

Attributes named(uint32_t number) {
  std::string name = std::to_string(number);
  name.resize(kNameBytesMax, '.');
  return {.scope = 7, .name = name};
}

TEST(WholeAttributes, a_pulled_copy_has_the_version_and_options_of_its_put) {
  WholeCluster cluster;
  WholeNode& holder = cluster.start_node(1, {.clock_skew_ns = 3'600'000'000'000});
  WholeNode& reader = cluster.start_node(2);
  ASSERT_TRUE(holder.put(whole_id(1), whole_content(1, 100), named(1)));
  const uint32_t get = reader.ask(op::Get{.id = whole_id(1), .timeout_ms = 5000, .pin_cell = 0});
  ASSERT_TRUE(cluster.run_until([&] { return reader.answer(get) != nullptr; }));

  const Placement put = holder.store.find_sealed(whole_id(1)).value();
  const Placement copy = reader.store.find_sealed(whole_id(1)).value();
  EXPECT_GT(put.version, kWallClockStartNs);
  EXPECT_EQ(copy.version, put.version);
  EXPECT_EQ(*copy.attributes, named(1));
}

TEST(WholeAttributes, a_fast_clock_reaches_other_nodes_through_the_directory) {
  WholeCluster cluster;
  WholeNode& fast = cluster.start_node(1, {.clock_skew_ns = 3'600'000'000'000});
  ASSERT_TRUE(cluster.settle());
  const Version seen = fast.store.clock().stamp();
  cluster.run_ms(500);
  WholeNode& slow = cluster.start_node(2);
  ASSERT_TRUE(cluster.settle());
  EXPECT_GT(slow.store.clock().stamp(), seen);
}

TEST(WholeAttributes, long_names_survive_reports_an_inventory_and_lookups) {
  constexpr uint32_t kObjects = 700;
  WholeCluster cluster;
  WholeNode& holder = cluster.start_node(1, {.slots = 1024});
  WholeNode& asker = cluster.start_node(2);
  ASSERT_TRUE(cluster.settle());
  for (uint32_t i = 0; i < kObjects; i++) ASSERT_TRUE(holder.put(whole_id(i), {}, named(i)));
  ASSERT_TRUE(cluster.settle());
  for (const bool restarts : {false, true}) {
    if (restarts) {
      cluster.kill_directory();
      cluster.start_directory(0, {.rebuild_grace_ms = 500});
    }
    uint32_t answers = 0;
    for (uint32_t i = 0; i < kObjects; i++) {
      const auto check = [&answers, i](const Result<directory::Located>& located) {
        answers++;
        EXPECT_TRUE(located && *located->shape.attributes == named(i)) << i;
      };
      ASSERT_TRUE(asker.objects.directory.lookup(
          whole_id(i), cluster.now_ns() + directory::kQueryTimeoutNs, check));
    }
    ASSERT_TRUE(cluster.run_until([&] { return answers == kObjects; }));
  }
}

}  // namespace
}  // namespace obj::sim::whole_attributes_test
