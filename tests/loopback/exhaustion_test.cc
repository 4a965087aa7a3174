// SPDX-License-Identifier: Apache-2.0
// tests/loopback/exhaustion_test.cc -- what clients are told when a node runs out of descriptors or
// of memory.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <string>
#include <vector>

#include "tests/loopback/support/in_process_node.hh"

namespace obj::exhaustion_test {
namespace {

using testing::HasSubstr;
using testing::Not;

// How many clients a node admits that was started under this limit of open files.
size_t sessions_under(rlim_t limit, const NodeConfig& config) {
  rlimit usual{};
  EXPECT_EQ(::getrlimit(RLIMIT_NOFILE, &usual), 0);
  const rlimit low{limit, usual.rlim_max};
  EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
  const InProcessNode node(config);
  const rlimit high{usual.rlim_max, usual.rlim_max};  // the clients are in this process too
  EXPECT_EQ(::setrlimit(RLIMIT_NOFILE, &high), 0);

  std::vector<Client> clients;
  obj_client* client = nullptr;
  while (clients.size() < limit && obj_open(node.socket().c_str(), nullptr, &client) == OBJ_OK) {
    clients.emplace_back(client);
  }
  EXPECT_THAT(obj_last_error(), HasSubstr("LimitNOFILE"));
  return clients.size();
}

TEST(Exhaustion, sessions_leave_128_descriptors_to_the_daemon) {
  EXPECT_EQ(sessions_under(200, InProcessNode::small_config()), (200u - 128) / 5);
}

TEST(Exhaustion, sessions_leave_a_quarter_of_the_descriptors_to_a_daemon_with_storage) {
  const TempDir folder;
  NodeConfig config = InProcessNode::small_config();
  config.spill.directories = {{folder.path(), false}};
  EXPECT_EQ(sessions_under(640, config), (640u - 160) / 5);
}

TEST(Exhaustion, a_get_says_that_its_object_was_evicted) {
  const InProcessNode node;
  const Client client = node.open();
  const obj_id first{{1}};
  const obj_id second{{2}};
  const obj_id never_put{{3}};
  const std::string data(InProcessNode::kArenaBytes * 5 / 8, 'x');
  ASSERT_THAT(put_cache(client, first, data), Gives(OBJ_OK));
  ASSERT_THAT(put(client, second, data), Gives(OBJ_OK));
  obj_view view{};
  for (const int32_t timeout_ms : {0, 1}) {
    EXPECT_THAT(get(client, first, view, timeout_ms), Gives(OBJ_ENOTFOUND));
    EXPECT_THAT(obj_last_error(), HasSubstr("evicted"));
    EXPECT_THAT(get(client, never_put, view, timeout_ms), Gives(OBJ_ENOTFOUND));
    EXPECT_THAT(obj_last_error(), Not(HasSubstr("evicted")));
  }
}

}  // namespace
}  // namespace obj::exhaustion_test
