// SPDX-License-Identifier: Apache-2.0
// tests/cluster/faults_test.cc -- nodes and directories that die, freeze, or are not what they
// seem.
#include <gtest/gtest.h>

#include <netinet/in.h>
#include <sys/socket.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <random>
#include <thread>

#include "tests/cluster/cluster.hh"
#include "tests/cluster/slow_pull.hh"
#include "tests/temp_dir.hh"
#include "tests/counts.hh"

namespace obj::faults_test {
namespace {

using std::chrono::steady_clock;
using namespace std::chrono_literals;

constexpr int32_t kPatienceMs = 20'000;

// Readable by its owner alone, as objd demands.
void write_secret(const std::string& path, const std::string& secret) {
  std::ofstream(path) << secret << "\n";
  std::filesystem::permissions(path, std::filesystem::perms::owner_read);
}

TEST(ClusterFaults, a_source_killed_in_the_middle_is_replaced_by_another_holder) {
  TestCluster cluster(3);
  const obj_id id = id_of("a");
  const std::string data = pattern(8'000'000, 1);
  ASSERT_THAT(put(cluster[1].client, id, data), Gives(OBJ_OK));
  obj_view view{};
  ASSERT_THAT(get(cluster[0].client, id, view, kPatienceMs), Gives(OBJ_OK));
  ASSERT_THAT(obj_release(cluster[0].client.get(), &view), Gives(OBJ_OK));
  ClusterNode& reader = cluster.add(kSlowPulls);
  AsyncGet slow(reader.client, id);
  ASSERT_TRUE(wait_until([&] { return is_pulling(reader); }));
  cluster[1].objd->kill();
  ASSERT_EQ(slow.finish(), OBJ_OK) << slow.reason();
  EXPECT_TRUE(data_of(slow.view()) == data);
}

TEST(ClusterFaults, the_death_of_a_cache_objects_only_source_is_told_soon_and_by_name) {
  TestCluster cluster(2, {"--pool", "off"});
  const obj_id id = id_of("a");
  ASSERT_THAT(put_cache(cluster[1].client, id, pattern(8'000'000, 1)), Gives(OBJ_OK));
  const std::string name = "node " + std::to_string(cluster[1].number());
  ClusterNode& reader = cluster.add(kSlowPulls);
  AsyncGet get(reader.client, id);
  ASSERT_TRUE(wait_until([&] { return is_pulling(reader); }));
  const auto killed_at = steady_clock::now();
  cluster[1].objd->kill();
  EXPECT_EQ(get.finish(), OBJ_EUNAVAILABLE) << get.reason();
  // The lease of 1 s, then at most 2 s.
  EXPECT_LT(steady_clock::now() - killed_at, time_limit_ms(4000) * 1ms);
  EXPECT_NE(get.reason().find(name), std::string::npos) << get.reason();
}

TEST(ClusterFaults, a_get_of_many_ends_for_each_object_that_died_with_its_node) {
  TestCluster cluster(3, {"--node-loss-timeout-s", "3"});
  std::vector<obj_id> ids;
  std::vector<int> expected;
  for (int i = 0; i < 3; i++) {
    ids.push_back(id_of("cache " + std::to_string(i)));
    ASSERT_THAT(put_cache(cluster[1].client, ids.back(), "x"), Gives(OBJ_OK));
    ids.push_back(id_of("kept " + std::to_string(i)));
    ASSERT_THAT(put(cluster[1].client, ids.back(), "x"), Gives(OBJ_OK));
    expected.insert(expected.end(), {OBJ_EUNAVAILABLE, OBJ_ELOST});
  }
  const auto is_known = [&](const obj_id& id) {
    return !copies_of(cluster[0].client, id).at("copies").empty();
  };
  ASSERT_TRUE(std::ranges::all_of(ids, is_known));
  ids.push_back(id_of("elsewhere"));
  ASSERT_THAT(put(cluster[0].client, ids.back(), "y"), Gives(OBJ_OK));
  expected.push_back(OBJ_OK);
  cluster[1].objd->kill();
  std::vector<obj_view> views(ids.size());
  std::vector<int> statuses(ids.size());
  EXPECT_THAT(obj_get_many(cluster[2].client.get(), ids.data(), ids.size(), OBJ_FOREVER,
                           views.data(), statuses.data()),
              Gives(OBJ_EUNAVAILABLE));
  EXPECT_EQ(statuses, expected);
}

// What the reader knows of the source leads to another life of it, which has other bytes there.
TEST(ClusterFaults, a_source_that_restarts_at_its_address_in_the_middle_brings_no_wrong_byte) {
  TestCluster cluster(1, {"--pool", "off"});
  ClusterNode& source = cluster.add({"--node-id", "77"});
  ClusterNode& reader = cluster.add(kSlowPulls);
  const std::string address = source.cluster().at("address");
  const std::string data = pattern(8'000'000, 1);
  ASSERT_THAT(put_cache(source.client, id_of("a"), data), Gives(OBJ_OK));
  AsyncGet get_a(reader.client, id_of("a"));
  ASSERT_TRUE(wait_until([&] { return reader.cluster().at("pulled_bytes") > 1'000'000; }));
  source.objd->kill();
  ClusterNode& again = cluster.add({"--node-id", "77", "--listen", address});
  const auto restarted_at = steady_clock::now();
  const std::string other = pattern(8'000'000, 2);
  ASSERT_THAT(put(again.client, id_of("b"), other), Gives(OBJ_OK));
  EXPECT_EQ(get_a.finish(), OBJ_EUNAVAILABLE) << get_a.reason();
  EXPECT_LT(steady_clock::now() - restarted_at, time_limit_ms(5000) * 1ms);
  obj_view view{};
  ASSERT_THAT(get(reader.client, id_of("b"), view, kPatienceMs), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == other);
}

TEST(ClusterFaults, a_frozen_source_is_noticed_and_another_one_takes_over) {
  TestCluster cluster(3);
  const obj_id id = id_of("a");
  const std::string data = pattern(4'000'000, 1);
  ASSERT_THAT(put(cluster[1].client, id, data), Gives(OBJ_OK));
  obj_view view{};
  ASSERT_THAT(get(cluster[0].client, id, view, kPatienceMs), Gives(OBJ_OK));
  ASSERT_THAT(obj_release(cluster[0].client.get(), &view), Gives(OBJ_OK));
  ClusterNode& reader = cluster.add(kSlowPulls);
  AsyncGet slow(reader.client, id);
  ASSERT_TRUE(wait_until([&] { return is_pulling(reader); }));
  cluster[1].stop();
  EXPECT_EQ(slow.finish(), OBJ_OK) << slow.reason();
  EXPECT_TRUE(data_of(slow.view()) == data);
  cluster[1].go_on();
  EXPECT_TRUE(wait_until([&] { return cluster[1].is_connected(); }));
}

TEST(ClusterFaults, a_reader_that_was_frozen_goes_on_and_sees_right_bytes) {
  TestCluster cluster(1);
  ClusterNode& reader = cluster.add(kSlowPulls);
  const obj_id id = id_of("a");
  const std::string data = pattern(4'000'000, 1);
  ASSERT_THAT(put(cluster[0].client, id, data), Gives(OBJ_OK));
  AsyncGet slow(reader.client, id);
  ASSERT_TRUE(wait_until([&] { return is_pulling(reader); }));
  reader.stop();
  std::this_thread::sleep_for(2s);
  reader.go_on();
  EXPECT_EQ(slow.finish(), OBJ_OK) << slow.reason();
  EXPECT_TRUE(data_of(slow.view()) == data);
}

// The reuse hazard: the puller stands still while the source deletes the object and fills its
// memory with others, again and again. Some gets are done before, some never; no other answer
// counts.
TEST(ClusterFaults, no_wrong_byte_when_memory_is_reused_under_a_puller_that_stands_still) {
  TestCluster cluster(
      1, {"--object-store-memory", "8M", "--pool", "off", "--node-loss-timeout-s", "1"});
  // Slow enough to be stopped in the middle.
  ClusterNode& reader = cluster.add({"--object-chunk-size", "64K", "--pull-bandwidth", "20M"});
  constexpr int32_t kGetMs = 1'000;
  std::mt19937_64 random(1);
  uint32_t whole = 0;
  uint32_t lost = 0;
  for (uint64_t round = 0; round < 20 || (round < 100 && (whole == 0 || lost < 5)); round++) {
    // Who stood still for long was given up by the directory, and joins it again.
    ASSERT_TRUE(wait_until([&] { return reader.is_connected(); }));
    const uint64_t pulled_before = reader.cluster().at("pulled_bytes");
    const obj_id id = id_of("round " + std::to_string(round));
    const std::string data = pattern(3'000'000, round);
    ASSERT_THAT(put(cluster[0].client, id, data, {}, kPatienceMs), Gives(OBJ_OK));
    AsyncGet get(reader.client, id, kGetMs);
    const auto has_begun = [&] { return reader.cluster().at("pulled_bytes") > pulled_before; };
    if (!wait_until(has_begun, kGetMs)) {  // on a slow machine its time is over before that
      if (get.finish() == OBJ_OK) {
        obj_view view = get.view();
        EXPECT_THAT(obj_release(reader.client.get(), &view), Gives(OBJ_OK));
      }
      ASSERT_THAT(obj_delete(cluster[0].client.get(), &id), Gives(OBJ_OK));
      continue;
    }
    // Every fourth has a chance to be done.
    const uint64_t pause_us = random() % (round % 4 == 0 ? 400'000 : 3'000);
    std::this_thread::sleep_for(std::chrono::microseconds(pause_us));
    reader.stop();
    ASSERT_THAT(obj_delete(cluster[0].client.get(), &id), Gives(OBJ_OK));
    const obj_id filler = id_of("filler " + std::to_string(round));
    ASSERT_THAT(put(cluster[0].client, filler, pattern(3'000'000, 1'000 + round), {}, kPatienceMs),
                Gives(OBJ_OK));
    std::this_thread::sleep_for(std::chrono::milliseconds(random() % 30));
    reader.go_on();
    if (get.finish() == OBJ_OK) {
      whole++;
      EXPECT_TRUE(data_of(get.view()) == data) << "round " << round;
      obj_view view = get.view();
      EXPECT_THAT(obj_release(reader.client.get(), &view), Gives(OBJ_OK));
    } else {
      lost++;
    }
    ASSERT_THAT(obj_delete(cluster[0].client.get(), &filler), Gives(OBJ_OK));
  }
  EXPECT_GT(whole, 0u);
  if (counts_are_checked()) {
    EXPECT_GE(lost, 5u) << "memory was hardly ever reused under a pull";
  }
}

// A node that only runs a directory.
std::unique_ptr<ObjdProcess> start_directory(const std::string& address = "127.0.0.1:0") {
  return std::make_unique<ObjdProcess>(with_test_transport(
      {"--listen", "127.0.0.1:0", "--directory-listen", address, "--node-loss-timeout-s", "3"}));
}

TEST(ClusterFaults, a_directory_that_dies_and_returns_learns_everything_again) {
  TestCluster cluster(1);
  // A directory of its own, so that it can die alone.
  auto directory = start_directory();
  Client to_directory = directory->open();
  const std::string address = status_of(to_directory).at("cluster").at("directory");
  const Flags flags{"--listen", "127.0.0.1:0", "--directory", address};
  ClusterNode one(flags);
  ClusterNode two(flags);
  ASSERT_TRUE(wait_until([&] { return one.is_connected() && two.is_connected(); }));
  const std::string data = pattern(100'000, 1);
  ASSERT_THAT(put(one.client, id_of("before"), data), Gives(OBJ_OK));
  to_directory.reset();
  directory->kill();
  ASSERT_TRUE(wait_until([&] { return !one.is_connected() && !two.is_connected(); }));
  // Local gets go on, and a put waits.
  obj_view view{};
  EXPECT_THAT(get(one.client, id_of("before"), view), Gives(OBJ_OK));
  const std::jthread writer([&] {
    EXPECT_THAT(put(one.client, id_of("meanwhile"), data, {}, kPatienceMs), Gives(OBJ_OK));
  });
  EXPECT_THAT(get(two.client, id_of("before"), view, 200), Gives(OBJ_ETIMEOUT));
  AsyncGet waiting(two.client, id_of("meanwhile"));
  directory = start_directory(address);
  EXPECT_EQ(waiting.finish(), OBJ_OK) << waiting.reason();
  ASSERT_THAT(get(two.client, id_of("before"), view, kPatienceMs), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == data);
}

TEST(ClusterFaults, a_frozen_directory_stops_nobody_who_has_what_he_needs) {
  auto directory = start_directory();
  const Client to_directory = directory->open();
  const std::string address = status_of(to_directory).at("cluster").at("directory");
  ClusterNode one({"--listen", "127.0.0.1:0", "--directory", address});
  ASSERT_TRUE(wait_until([&] { return one.is_connected(); }));
  ASSERT_THAT(put(one.client, id_of("a"), "x"), Gives(OBJ_OK));
  ::kill(directory->pid(), SIGSTOP);
  obj_view view{};
  EXPECT_THAT(get(one.client, id_of("a"), view, 0), Gives(OBJ_OK));
  EXPECT_TRUE(wait_until([&] { return !one.is_connected(); }));
  ::kill(directory->pid(), SIGCONT);
  EXPECT_TRUE(wait_until([&] { return one.is_connected(); }));
}

TEST(ClusterFaults, with_two_directories_stale_reads_miss_nothing_while_one_is_away) {
  std::vector<std::unique_ptr<ObjdProcess>> directories;
  std::vector<std::string> addresses;
  for (int i = 0; i < 2; i++) {
    directories.push_back(start_directory());
    const Client client = directories.back()->open();
    addresses.push_back(status_of(client).at("cluster").at("directory"));
  }
  const Flags flags{"--listen",      "127.0.0.1:0",
                    "--directory",   addresses[0] + "," + addresses[1],
                    "--stale-reads", "allow"};
  const ClusterNode one(flags);
  const ClusterNode two(flags);
  const auto asks = [](const ClusterNode& node, size_t index) {
    return node.cluster().at("directories").at(index).at("asked") == true;
  };
  const auto both_connected = [](const ClusterNode& node) {
    return std::ranges::all_of(node.cluster().at("directories"),
                               [](const auto& each) { return each.at("connected") == true; });
  };
  ASSERT_TRUE(wait_until([&] { return both_connected(one) && both_connected(two); }));
  ASSERT_TRUE(wait_until([&] { return asks(one, 0) && asks(two, 0); }));
  const std::string data = pattern(100'000, 1);
  for (const char* const name : {"killed", "frozen", "deleted"}) {
    ASSERT_THAT(put(one.client, id_of(name), data), Gives(OBJ_OK));
  }

  directories[0]->kill();
  obj_view view{};
  ASSERT_THAT(get(two.client, id_of("killed"), view, kSureMs), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == data);
  const obj_id deleted = id_of("deleted");
  // Without etcd, only the first directory decides.
  EXPECT_THAT(put(two.client, id_of("new"), "data", {}, 0), Gives(OBJ_EUNAVAILABLE));

  // The first one is back, knows all by itself, and the second freezes.
  directories[0] = start_directory(addresses[0]);
  ASSERT_TRUE(wait_until([&] { return both_connected(one) && both_connected(two); }));
  EXPECT_THAT(obj_delete(two.client.get(), &deleted), Gives(OBJ_OK));
  EXPECT_THAT(get(one.client, deleted, view, kSureMs), Gives(OBJ_ENOTFOUND));
  ::kill(directories[1]->pid(), SIGSTOP);
  ASSERT_THAT(get(two.client, id_of("frozen"), view, kSureMs), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == data);
  EXPECT_TRUE(wait_until([&] { return asks(one, 0) && asks(two, 0); }));
  ::kill(directories[1]->pid(), SIGCONT);
}

TEST(ClusterFaults, who_does_not_know_the_secret_stays_outside_and_is_told_why) {
  const TempDir dir;
  write_secret(dir.file("right"), "correct horse battery staple");
  write_secret(dir.file("wrong"), "wrong horse battery staple");
  TestCluster cluster(1, {"--secret-file", dir.file("right")});
  ClusterNode& friendly = cluster.add();
  EXPECT_TRUE(wait_until([&] { return friendly.is_connected(); }));
  const ClusterNode stranger({"--listen", "127.0.0.1:0", "--directory", cluster.directory(),
                              "--secret-file", dir.file("wrong")});
  const auto trouble = [&] { return stranger.cluster().at("directory_trouble").dump(); };
  EXPECT_TRUE(wait_until([&] {
    return trouble().find("another cluster secret") != std::string::npos;
  })) << trouble();
  EXPECT_FALSE(stranger.is_connected());
  EXPECT_EQ(nodes_of(cluster[0].client).at("nodes").size(), 2u);
}

TEST(ClusterFaults, garbage_on_every_port_harms_nobody) {
  TestCluster cluster(2);
  std::mt19937_64 random(1);
  std::vector<UniqueFd> strangers;  // some stay on the line
  const auto throw_at = [&](const std::string& address, const std::string& garbage) {
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    to.sin_port = htons(static_cast<uint16_t>(std::stoi(address.substr(address.rfind(':') + 1))));
    UniqueFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (::connect(socket.get(), reinterpret_cast<sockaddr*>(&to), sizeof to) != 0) return;
    [[maybe_unused]] const ssize_t sent =
        ::send(socket.get(), garbage.data(), garbage.size(), MSG_NOSIGNAL);
    if (random() % 2 == 0) strangers.push_back(std::move(socket));
  };
  for (int i = 0; i < 50; i++) {
    std::string noise(1 + random() % 5'000, '\0');
    for (char& byte : noise) byte = static_cast<char>(random());
    const std::string zeros(16, '\0');  // a message of UCX's own, but never the first
    for (const std::string& garbage : {noise, zeros}) {
      throw_at(cluster.directory(), garbage);
      throw_at(cluster[0].cluster().at("address"), garbage);
      throw_at(cluster[1].cluster().at("address"), garbage);
    }
  }
  const std::string data = pattern(100'000, 1);
  ASSERT_THAT(put(cluster[0].client, id_of("a"), data), Gives(OBJ_OK));
  obj_view view{};
  ASSERT_THAT(get(cluster[1].client, id_of("a"), view, kPatienceMs), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == data);
}

TEST(ClusterFaults, a_node_that_restarts_is_a_new_one_and_its_old_copies_are_lost) {
  TestCluster cluster(1, {"--node-loss-timeout-s", "2"});
  ClusterNode& two = cluster.add({"--node-id", "77"});
  ASSERT_THAT(put(two.client, id_of("a"), "x"), Gives(OBJ_OK));
  ASSERT_EQ(copies_of(cluster[0].client, id_of("a")).value("copies_known", 0), 1);
  two.client.reset();
  two.objd->kill();
  two.objd->restart();
  two.client = two.objd->open();
  ASSERT_TRUE(wait_until([&] { return two.is_connected(); }));
  EXPECT_TRUE(wait_until(
      [&] { return copies_of(cluster[0].client, id_of("a")).value("copies_known", 1) == 0; }));
  obj_view view{};
  EXPECT_THAT(get(cluster[0].client, id_of("a"), view, kPatienceMs), Gives(OBJ_ELOST));
}

TEST(ClusterFaults, a_thousand_gets_of_one_object_are_one_transfer) {
  TestCluster cluster(2);
  const obj_id id = id_of("hot");
  ASSERT_THAT(put(cluster[0].client, id, pattern(2'000'000, 1)), Gives(OBJ_OK));
  std::vector<obj_view> views(1000);
  std::vector<obj_request*> requests(views.size());
  for (size_t i = 0; i < views.size(); i++) {
    ASSERT_THAT(obj_get_async(cluster[1].client.get(), &id, kPatienceMs, &views[i], &requests[i]),
                Gives(OBJ_OK));
  }
  ASSERT_THAT(
      obj_wait_all(cluster[1].client.get(), requests.data(), requests.size(), kPatienceMs, nullptr),
      Gives(OBJ_OK));
  for (const obj_view& view : views) EXPECT_EQ(view.data, views.front().data);
  EXPECT_EQ(cluster[1].cluster().at("pulled_bytes"), 2'000'000u);
}

}  // namespace
}  // namespace obj::faults_test
