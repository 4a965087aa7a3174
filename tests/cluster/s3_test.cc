// SPDX-License-Identifier: Apache-2.0
// tests/cluster/s3_test.cc -- nodes that share a bucket: what a dead one wrote, another one reads.
//
// Method: real daemons with one prefix of a real S3 server, of which one is killed.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/cluster/cluster.hh"
#include "tests/loopback/support/wait_until.hh"
#include "tests/spill/s3/support/s3_server.hh"

namespace obj::s3_test {
namespace {

constexpr size_t kMiB = size_t{1} << 20;
constexpr int32_t kPatienceForS3Ms = 60'000;

TEST(SharedBucket, what_a_killed_node_wrote_is_read_by_another_one) {
  S3Server server;
  if (!server.is_running()) GTEST_SKIP() << server.greeting();
  const Flags flags{"--spill-directory", server.url("shared")};
  TestCluster cluster(1);
  ClusterNode& writer = cluster.add(flags);
  ClusterNode& reader = cluster.add(flags);
  const std::vector<size_t> sizes{777, 3 * kMiB + 5};
  for (const size_t size : sizes) {
    const obj_id id = id_of(std::to_string(size));
    ASSERT_THAT(put(writer.client, id, pattern(size, size)), Gives(OBJ_OK));
    ASSERT_THAT(obj_spill(writer.client.get(), &id), Gives(OBJ_OK));
    EXPECT_TRUE(wait_until([&] {
      return copies_of(reader.client, id).at("copies").dump().find("s3://bucket/shared/") !=
             std::string::npos;
    }));
  }
  writer.objd->kill();
  for (const size_t size : sizes) {
    obj_view view{};
    ASSERT_THAT(get(reader.client, id_of(std::to_string(size)), view, kPatienceForS3Ms),
                Gives(OBJ_OK));
    EXPECT_TRUE(data_of(view) == pattern(size, size));
    EXPECT_THAT(obj_release(reader.client.get(), &view), Gives(OBJ_OK));
  }
}

}  // namespace
}  // namespace obj::s3_test
