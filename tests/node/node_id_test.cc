// SPDX-License-Identifier: Apache-2.0
// The number of a node tells it from all others that write where it writes, or it does not start.

#include <gtest/gtest.h>

#include "node/members/node_id_files.hh"

namespace obj {
namespace {

NodeConfig alone_with(const std::vector<SpillPath>& directories) {
  NodeConfig config;
  config.socket_path = "/run/objd/objd.sock";
  config.spill.directories = directories;
  return config;
}

TEST(NodeId, of_a_node_alone_is_of_its_machine_and_socket) {
  NodeConfig config = alone_with({{"s3://bucket", true}});
  const auto id = node_id_for(config, "one");
  ASSERT_TRUE(id.has_value());
  EXPECT_EQ(node_id_for(config, "one"), id);
  EXPECT_NE(node_id_for(config, "other"), id);
  config.socket_path += '2';
  EXPECT_NE(node_id_for(config, "one"), id);
}

TEST(NodeId, must_be_set_where_others_write_and_the_machine_has_none) {
  for (const SpillPath& shared : {SpillPath{"s3://bucket", true}, SpillPath{"/mnt/nfs", true}}) {
    NodeConfig config = alone_with({{"/nvme0", false}, shared});
    const auto refused = node_id_for(config, "");
    ASSERT_FALSE(refused.has_value());
    EXPECT_NE(refused.error().find(shared.path), std::string::npos) << refused.error();
    EXPECT_NE(refused.error().find("set node_id"), std::string::npos) << refused.error();
    config.cluster.node_id = 42;
    EXPECT_EQ(node_id_for(config, ""), 42);
    config.cluster.node_id = 0;
    config.cluster.listen = "host:7000";
    EXPECT_TRUE(node_id_for(config, "").has_value());
  }
  EXPECT_TRUE(node_id_for(alone_with({{"/nvme0", false}}), "").has_value());
}

}  // namespace
}  // namespace obj
