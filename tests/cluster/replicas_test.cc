// SPDX-License-Identifier: Apache-2.0
// tests/cluster/replicas_test.cc -- replicated objects outlive every node of a real cluster.
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <deque>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include "tests/cluster/cluster.hh"
#include "tests/loopback/support/objdir_process.hh"

namespace obj::replicas_test {
namespace {

constexpr uint32_t kObjects = 24;
constexpr size_t kBytes = 1 << 20;  // together more than an arena, so that readers keep pulling
constexpr int32_t kGetMs = 30'000;

obj_id replicated(uint32_t number) { return id_of("replicated " + std::to_string(number)); }

int put_replicated(const Client& client, uint32_t number, uint32_t replicas) {
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.replicas = replicas;
  const obj_id id = replicated(number);
  const std::string data = pattern(kBytes, number);
  return obj_put_with(client.get(), &id, data.data(), data.size(), nullptr, 0, kGetMs, &options);
}

// Six readers must leave some of a guest's one CPU, or its kernel reports a soft lockup.
std::chrono::milliseconds pause_between_reads() {
  return std::chrono::milliseconds(std::getenv("OBJ_RXE_GUEST") != nullptr ? 150 : 10);
}

// A node with a client that reads all objects, round and round.
class ReadingNode {
 public:
  ReadingNode(const ObjdirProcess& directory, const std::string& secret_file)
      : node({"--listen", "127.0.0.1:0", "--net-devices", "lo", "--same-host", "off", "--directory",
              directory.address(), "--secret-file", secret_file, "--object-store-memory", "20M"}) {}

  void start_reading(const std::vector<std::string>& contents) {
    reader_ = std::jthread([this, &contents, client = node.objd->open()](std::stop_token stop) {
      for (uint32_t turn = 0; !stop.stop_requested(); turn++) {
        const uint32_t number = turn % kObjects;
        obj_view view{};
        ASSERT_THAT(get(client, replicated(number), view, kGetMs), Gives(OBJ_OK)) << number;
        EXPECT_TRUE(data_of(view) == contents[number]) << number;
        obj_release(client.get(), &view);
        reads++;
        std::this_thread::sleep_for(pause_between_reads());
      }
    });
  }

  void stop_reading() { reader_ = {}; }

  ClusterNode node;
  std::atomic<uint32_t> reads = 0;

 private:
  std::jthread reader_;
};

bool has_two_copies_without(const Client& client, uint32_t number, uint32_t dead_node) {
  size_t primaries = 0;
  for (const auto& copy : copies_of(client, replicated(number)).value("copies", nlohmann::json())) {
    if (copy.at("node") == dead_node) return false;
    if (copy.at("role") == "primary") primaries++;
  }
  return primaries == 2;
}

TEST(Replicas, no_get_fails_while_all_nodes_are_killed_or_drained_in_turn) {
  constexpr uint32_t kNodes = 5;
  const ObjdirProcess directory({"--node-loss-timeout-s", "2"});
  const TempDir folder;
  const std::string secret_file = folder.file("secret");
  std::ofstream(secret_file) << ObjdirProcess::kSecret << "\n";
  ASSERT_EQ(::chmod(secret_file.c_str(), 0600), 0);
  std::vector<std::string> contents;
  std::deque<ReadingNode> nodes;
  for (uint32_t count = 0; count < kNodes; count++) nodes.emplace_back(directory, secret_file);
  for (uint32_t number = 0; number < kObjects; number++) {
    contents.push_back(pattern(kBytes, number));
    ASSERT_THAT(put_replicated(nodes[number % kNodes].node.client, number, 2), Gives(OBJ_OK));
  }
  for (ReadingNode& each : nodes) each.start_reading(contents);

  for (uint32_t round = 0; round < kNodes; round++) {
    nodes.emplace_back(directory, secret_file).start_reading(contents);
    ReadingNode& leaving = nodes.front();
    const uint32_t dead_node = leaving.node.number();
    if (round % 2 == 1) {
      ASSERT_THAT(obj_drain_start(leaving.node.client.get()), Gives(OBJ_OK));
      ASSERT_THAT(obj_drain_wait(leaving.node.client.get(), kGetMs), Gives(OBJ_OK));
    }
    leaving.stop_reading();
    leaving.node.objd->kill();
    nodes.pop_front();
    for (uint32_t number = 0; number < kObjects; number++) {
      ASSERT_TRUE(wait_until([&] {
        std::this_thread::sleep_for(std::chrono::milliseconds(5));
        return has_two_copies_without(nodes.back().node.client, number, dead_node);
      })) << "round "
          << round << ", object " << number;
    }
  }
  for (ReadingNode& each : nodes) {
    const uint32_t before = each.reads;
    EXPECT_TRUE(wait_until([&] { return each.reads >= before + kObjects; }));
    each.stop_reading();
  }
}

}  // namespace
}  // namespace obj::replicas_test
