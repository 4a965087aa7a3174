// SPDX-License-Identifier: Apache-2.0
// tests/cluster/storage_test.cc -- objects that one node spilled, read on another.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/cluster/cluster.hh"
#include "tests/temp_dir.hh"

namespace obj::storage_test {
namespace {

constexpr int32_t kPatienceMs = 20'000;
constexpr uint64_t kMiB = uint64_t{1} << 20;

obj_id numbered(uint64_t number) { return id_of("object " + std::to_string(number)); }

void expect_content(const Client& client, uint64_t number, size_t size) {
  obj_view view{};
  ASSERT_THAT(get(client, numbered(number), view, kPatienceMs), Gives(OBJ_OK)) << number;
  EXPECT_TRUE(data_of(view) == pattern(size, number)) << number;
  EXPECT_THAT(obj_release(client.get(), &view), Gives(OBJ_OK));
}

TEST(SpilledElsewhere, three_arenas_of_one_node_are_read_on_another) {
  TempDir directory;
  TestCluster cluster(1);
  ClusterNode& owner = cluster.add({"--spill-directory", directory.path()});
  for (uint64_t number = 0; number < 48; number++) {
    ASSERT_THAT(put(owner.client, numbered(number), pattern(kMiB, number), {}, kPatienceMs),
                Gives(OBJ_OK));
  }
  for (uint64_t number = 0; number < 48; number++) {
    expect_content(cluster[0].client, number, kMiB);
  }
}

// Behaviour 44: a get of 40 of 75 where a primary takes 40 already; in 16 MiB.
TEST(SpilledElsewhere, a_primary_makes_room_for_a_pull) {
  TempDir directory;
  TestCluster cluster(1);
  ClusterNode& reader = cluster.add({"--spill-directory", directory.path()});
  ASSERT_THAT(put(cluster[0].client, numbered(1), pattern(9 * kMiB, 1)), Gives(OBJ_OK));
  ASSERT_THAT(put(reader.client, numbered(2), pattern(9 * kMiB, 2)), Gives(OBJ_OK));
  expect_content(reader.client, 1, 9 * kMiB);
  expect_content(reader.client, 2, 9 * kMiB);
  expect_content(reader.client, 1, 9 * kMiB);
}

// Each reader takes another way: shared memory for what is in the arena, chunks that are split for
// the window, and chunks that travel inside answers.
TEST(SpilledElsewhere, a_node_whose_arena_is_all_viewed_serves_its_records) {
  TempDir directory;
  TestCluster cluster(1, {"--same-host", "auto"});
  ClusterNode& owner =
      cluster.add({"--spill-directory", directory.path(), "--spill-compression", "lz4"});
  const std::vector<size_t> sizes = {100, 300'000, 3 * kMiB + 5, 13 * kMiB};
  uint64_t number = 0;
  for (; number < 3 * sizes.size(); number++) {
    const std::string content = pattern(sizes[number % sizes.size()], number);
    ASSERT_THAT(put(owner.client, numbered(number), content, {}, kPatienceMs), Gives(OBJ_OK));
  }
  obj_view view{};
  ASSERT_THAT(put(owner.client, numbered(100), pattern(16 * kMiB, 100), {}, kPatienceMs),
              Gives(OBJ_OK));
  ASSERT_THAT(get(owner.client, numbered(100), view), Gives(OBJ_OK));
  number = 0;
  for (const char* const chunk : {"1M", "9M", "8K"}) {
    const ClusterNode& reader = cluster.add({"--object-chunk-size", chunk});
    for (const size_t size : sizes) expect_content(reader.client, number++, size);
  }
  EXPECT_THAT(obj_release(owner.client.get(), &view), Gives(OBJ_OK));
}

TEST(SpilledElsewhere, its_url_is_told_where_it_means_something) {
  TempDir directory;
  TestCluster cluster(1);
  ClusterNode& owner = cluster.add({"--spill-directory", directory.path()});
  const obj_id id = numbered(1);
  ASSERT_THAT(put(owner.client, id, pattern(kMiB, 1)), Gives(OBJ_OK));
  ASSERT_THAT(obj_spill(owner.client.get(), &id), Gives(OBJ_OK));
  ASSERT_TRUE(wait_until([&] { return copies_of(owner.client, id).at("copies").size() == 1; }));
  const std::string url = copies_of(owner.client, id)["copies"][0].value("url", "");
  EXPECT_TRUE(url.starts_with("file://" + directory.path() + "/")) << url;
  EXPECT_FALSE(copies_of(cluster[0].client, id)["copies"][0].contains("url"));
}

TEST(SpilledElsewhere, what_a_killed_node_had_spilled_is_read_when_it_is_back) {
  TempDir directory;
  TestCluster cluster(1);
  ClusterNode& owner = cluster.add({"--spill-directory", directory.path(), "--node-id", "4711"});
  const obj_id id = numbered(1);
  ASSERT_THAT(put(owner.client, id, pattern(kMiB, 1)), Gives(OBJ_OK));
  ASSERT_THAT(obj_spill(owner.client.get(), &id), Gives(OBJ_OK));
  owner.objd->kill();
  owner.objd->restart();
  owner.client = owner.objd->open();
  expect_content(cluster[0].client, 1, kMiB);
}

TEST(SpilledElsewhere, what_was_replaced_while_its_node_was_dead_is_not_seen_when_that_is_back) {
  TempDir directory;
  TestCluster cluster(1, {"--node-loss-timeout-s", "2"});
  ClusterNode& owner = cluster.add({"--spill-directory", directory.path(), "--node-id", "4711"});
  for (uint64_t number = 1; number <= 5; number++) {
    const obj_id id = numbered(number);
    ASSERT_THAT(put(owner.client, id, "old"), Gives(OBJ_OK));
    ASSERT_THAT(obj_spill(owner.client.get(), &id), Gives(OBJ_OK));
    ASSERT_FALSE(copies_of(cluster[0].client, id).at("copies").empty());
    owner.objd->kill();
    ASSERT_THAT(obj_delete(cluster[0].client.get(), &id), Gives(OBJ_OK));
    ASSERT_THAT(put(cluster[0].client, id, "new"), Gives(OBJ_OK));
    owner.objd->restart();
    owner.client = owner.objd->open();
    obj_view view{};
    ASSERT_THAT(get(owner.client, id, view, kPatienceMs), Gives(OBJ_OK));
    EXPECT_EQ(data_of(view), "new") << number;
    EXPECT_THAT(obj_release(owner.client.get(), &view), Gives(OBJ_OK));
  }
}

// ---- a directory that all nodes share -----------------------------------------------------------

class SharedStorage : public testing::Test {
 protected:
  Flags shared(const Flags& more = {}) const {
    Flags flags = {"--spill-directory", directory_.path() + "?shared=true"};
    flags.insert(flags.end(), more.begin(), more.end());
    return flags;
  }
  // Durable, and the directory knows of the record.
  static void put_and_spill(const ClusterNode& node, uint64_t number, size_t size) {
    const obj_id id = numbered(number);
    ASSERT_THAT(put(node.client, id, pattern(size, number)), Gives(OBJ_OK));
    ASSERT_THAT(obj_spill(node.client.get(), &id), Gives(OBJ_OK));
    EXPECT_TRUE(wait_until([&] { return url_of(node.client, number) != ""; })) << number;
  }
  // Of its record on shared storage, as `obj_locate()` says it.
  static std::string url_of(const Client& client, uint64_t number) {
    const nlohmann::json report = copies_of(client, numbered(number));
    for (const auto& copy : report.at("copies")) {
      if (copy.at("state") == "shared") return copy.at("url");
    }
    return "";
  }

  TempDir directory_;
};

TEST_F(SharedStorage, what_a_killed_node_wrote_is_read_by_another_one) {
  TempDir own;
  TestCluster cluster(1);
  ClusterNode& writer = cluster.add(shared());
  ClusterNode& reader = cluster.add(shared());
  ClusterNode& loner = cluster.add({"--spill-directory", own.path()});
  put_and_spill(writer, 1, 3 * kMiB + 5);
  put_and_spill(writer, 2, 777);
  const obj_id lost = numbered(3);
  ASSERT_THAT(put(loner.client, lost, pattern(kMiB, 3)), Gives(OBJ_OK));
  ASSERT_THAT(obj_spill(loner.client.get(), &lost), Gives(OBJ_OK));
  EXPECT_FALSE(copies_of(reader.client, lost).at("copies").empty());

  writer.objd->kill();
  loner.objd->kill();
  expect_content(reader.client, 1, 3 * kMiB + 5);
  expect_content(reader.client, 2, 777);
  EXPECT_TRUE(url_of(reader.client, 1).starts_with("file:///"));
  obj_view view{};
  EXPECT_THAT(get(reader.client, lost, view, 4000), testing::Not(Gives(OBJ_OK)));
  EXPECT_TRUE(copies_of(reader.client, lost).at("copies").empty());
}

TEST_F(SharedStorage, what_a_node_drains_as_it_ends_is_read_by_another_one) {
  TestCluster cluster(1);
  ClusterNode& writer = cluster.add(shared({"--drain-to-disk", "true"}));
  ClusterNode& reader = cluster.add(shared());
  for (uint64_t number = 1; number <= 5; number++) {
    const obj_id id = numbered(number);
    ASSERT_THAT(put(writer.client, id, pattern(kMiB, number)), Gives(OBJ_OK));
  }
  EXPECT_EQ(writer.objd->terminate(), 0);
  for (uint64_t number = 1; number <= 5; number++) expect_content(reader.client, number, kMiB);
}

TEST_F(SharedStorage, what_is_deleted_while_its_writer_is_dead_stays_deleted) {
  TestCluster cluster(1, {"--node-loss-timeout-s", "2"});
  ClusterNode& writer = cluster.add(shared({"--node-id", "4711"}));
  ClusterNode& other = cluster.add(shared());
  put_and_spill(writer, 1, kMiB);
  put_and_spill(writer, 2, kMiB);
  writer.objd->kill();
  const obj_id id = numbered(1);
  expect_content(other.client, 1, kMiB);
  EXPECT_THAT(obj_delete(other.client.get(), &id), Gives(OBJ_OK));
  EXPECT_TRUE(wait_until([&] { return copies_of(other.client, id).at("copies").empty(); }));
  writer.objd->restart();
  writer.client = writer.objd->open();
  expect_content(writer.client, 2, kMiB);
  obj_view view{};
  EXPECT_THAT(get(writer.client, id, view, 200), testing::Not(Gives(OBJ_OK)));
}

// The node that deletes has no storage, and runs the directory.
TEST(SpilledElsewhere, a_delete_outlives_a_kill_of_the_holder_and_then_of_the_directory) {
  const TempDir directory;
  TestCluster cluster(1, {"--node-id", "1", "--node-loss-timeout-s", "2"});
  const auto start_holder = [&](const std::string& address) {
    return ClusterNode({"--listen", "127.0.0.1:0", "--net-devices", "lo", "--node-id", "2",
                        "--directory", address, "--spill-directory", directory.path()});
  };
  ClusterNode& head = cluster[0];
  {
    const ClusterNode holder = start_holder(cluster.directory());
    for (uint64_t number = 1; number <= 2; number++) {
      const obj_id id = numbered(number);
      ASSERT_THAT(put(holder.client, id, pattern(100, number)), Gives(OBJ_OK));
      ASSERT_THAT(obj_spill(holder.client.get(), &id), Gives(OBJ_OK));
    }
    expect_content(head.client, 1, 100);
    holder.objd->kill();
  }
  const obj_id id = numbered(1);
  ASSERT_THAT(obj_delete(head.client.get(), &id), Gives(OBJ_OK));
  head.objd->kill();
  head.objd->restart();
  head.client = head.objd->open();
  const ClusterNode holder = start_holder(head.directory_address());
  expect_content(holder.client, 2, 100);
  EXPECT_FALSE(contains(holder.client, id));
  EXPECT_EQ(status_of(holder.client).at("storage").at("withheld_objects"), 0);
}

TEST(InTheFallbackFile, an_object_comes_to_another_node_while_its_own_has_no_memory) {
  TempDir directory;
  TestCluster cluster(1);
  ClusterNode& owner =
      cluster.add({"--fallback-directory", directory.path(), "--oom-grace-period-s", "0"});
  std::vector<obj_view> views(16);
  for (uint64_t number = 0; number < 16; number++) {
    ASSERT_THAT(put(owner.client, numbered(number), pattern(kMiB, number)), Gives(OBJ_OK));
    ASSERT_THAT(get(owner.client, numbered(number), views[number]), Gives(OBJ_OK));
  }
  ASSERT_THAT(put(owner.client, numbered(100), pattern(3 * kMiB, 100), {}, kPatienceMs),
              Gives(OBJ_OK));
  const obj_id id = numbered(100);
  expect_content(cluster[0].client, 100, 3 * kMiB);
  ASSERT_THAT(obj_delete(owner.client.get(), &id), Gives(OBJ_OK));
  EXPECT_TRUE(wait_until([&] { return !contains(cluster[0].client, id); }));
}

}  // namespace
}  // namespace obj::storage_test
