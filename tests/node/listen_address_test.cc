// SPDX-License-Identifier: Apache-2.0
// Goal: nobody listens, without knowing it, where no other machine can connect.
// Method: a name server of the test's own gives names the addresses that /etc/hosts has on Debian.
#include "fabric/listen_address.hh"

#include <gtest/gtest.h>

#include <string>

#include "directory/host/directory_host.hh"
#include "node/node.hh"
#include "tests/fabric/ucx/name_server.hh"
#include "tests/temp_dir.hh"

namespace obj {
namespace {

TEST(ListenAddress, is_refused_if_it_is_a_name_for_a_loopback_address) {
  for (const char* const loopback : {"127.0.1.1", "127.0.0.1", "::1"}) {
    name_server().set_answer(loopback);
    const std::string trouble = hidden_loopback("one.test:7461").value_or("none");
    for (const char* const part : {"one.test:7461", loopback, "/etc/hosts", "numeric"}) {
      EXPECT_NE(trouble.find(part), std::string::npos) << part << " in: " << trouble;
    }
  }
  for (const char* const real : {"10.0.0.7", "126.0.0.1", "fd00::7"}) {
    name_server().set_answer(real);
    EXPECT_EQ(hidden_loopback("one.test:7461"), std::nullopt) << real;
  }
}

TEST(ListenAddress, may_be_for_this_machine_if_it_says_so) {
  name_server().set_answer("127.0.0.1");
  for (const char* const address :
       {"127.0.0.1:0", "127.0.1.1:7461", "[::1]:7461", "localhost:7461", "a.localhost:0"}) {
    EXPECT_EQ(hidden_loopback(address), std::nullopt) << address;
  }
  for (const char* const none : {"", "7461", ":7461", "one.test", "one.test:x"}) {
    EXPECT_EQ(hidden_loopback(none), std::nullopt) << none;
  }
}

TEST(ListenAddress, is_looked_at_by_whoever_listens) {
  name_server().set_answer("127.0.1.1");
  DirectoryHostOptions directory;
  directory.fabric.listen = "one.test:0";
  const auto host = DirectoryHost::start(directory);
  ASSERT_FALSE(host.has_value());
  EXPECT_NE(host.error().find("/etc/hosts"), std::string::npos) << host.error();

  const TempDir dir;
  NodeConfig config;
  config.socket_path = dir.file("objd.sock");
  config.object_store_memory_bytes = 2 << 20;
  config.huge_pages = HugePages::kOff;
  config.objects_max = 16;
  config.cluster.listen = "one.test:0";
  config.cluster.directories = {"127.0.0.1:1"};
  const auto node = Node::start(config);
  ASSERT_FALSE(node.has_value());
  EXPECT_NE(node.error().find("/etc/hosts"), std::string::npos) << node.error();
}

}  // namespace
}  // namespace obj
