// SPDX-License-Identifier: Apache-2.0
// Real objd processes that read over RDMA: which transport they use, and what they say where they
// cannot have the one that was asked for. Runs as root in a guest.
#include "tests/cluster/cluster.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <thread>

#include "tests/cluster/slow_pull.hh"
#include "tests/loopback/support/program.hh"
#include "tests/temp_dir.hh"

namespace obj::cluster_test {
namespace {

constexpr int kPatienceMs = 20'000;

void expect_content(const Client& client, const obj_id& id, const std::string& data) {
  obj_view view{};
  ASSERT_THAT(get(client, id, view, kPatienceMs), Gives(OBJ_OK));
  EXPECT_TRUE(data_of(view) == data);
  EXPECT_THAT(obj_release(client.get(), &view), Gives(OBJ_OK));
}

// What `node` reads the other one over, and the text beside it.
nlohmann::json entry_of(const ClusterNode& node, uint32_t other) {
  const auto report = nodes_of(node.client);
  for (const auto& entry : report.at("nodes")) {
    if (entry.at("node") == other) return entry;
  }
  return {};
}
std::string transport_to(const ClusterNode& node, const ClusterNode& other) {
  const auto entry = entry_of(node, other.number());
  return entry.is_null() || entry.at("transport").is_null() ? "" : entry.at("transport");
}

void pull(TestCluster& cluster, const char* name) {
  ASSERT_THAT(put(cluster[0].client, id_of(name), pattern(3'000'000, 5)), Gives(OBJ_OK));
  expect_content(cluster[1].client, id_of(name), pattern(3'000'000, 5));
}

TEST(VerbsCluster, reads_over_verbs_by_itself_where_a_port_is_there) {
  TestCluster cluster(2);
  pull(cluster, "a");
  EXPECT_EQ(transport_to(cluster[1], cluster[0]), "verbs") << nodes_of(cluster[1].client);
  const std::string text = cluster[1].cluster().at("transport");
  EXPECT_EQ(text.find("verbs over "), 0u) << text;
  const auto traffic = cluster[1].cluster().at("traffic");
  EXPECT_GE(traffic.at("verbs").at("received_bytes"), 3'000'000) << traffic;
}

uint64_t number_in(const std::string& path, const std::string& label = "") {
  std::ifstream file(path);
  for (std::string word; !label.empty() && file >> word && word != label;) {
  }
  uint64_t number = 0;
  file >> number;
  return number;
}

// Soft-RoCE rings a doorbell by write(2), and sends two packets for a small READ. The device also
// carries the daemons' probes, so the least of several reads counts.
TEST(VerbsCluster, a_direct_read_takes_few_reads_and_doorbells) {
  TestCluster cluster(2, {"--transport", "verbs"});
  const auto direct_reads = [&]() -> uint64_t {
    return cluster[1].cluster().at("direct").at("reads");
  };
  const auto read = [&](const std::string& name) {
    std::string bytes(5, '?');
    obj_range range{id_of(name), 0, bytes.size(), bytes.data(), 0, 0, 0};
    EXPECT_THAT(obj_read_ranges(cluster[1].client.get(), &range, 1, kPatienceMs, nullptr),
                Gives(OBJ_OK));
    EXPECT_EQ(bytes, "bytes");
  };
  std::vector<std::string> names{"first"};
  while (names.size() < 40) names.push_back(std::to_string(names.size()));
  for (const std::string& name : names) {
    ASSERT_THAT(put(cluster[0].client, id_of(name), "bytes"), Gives(OBJ_OK));
  }
  ASSERT_TRUE(wait_until([&] {
    read("first");
    return direct_reads() >= 4;
  }));
  using Counts = std::pair<uint64_t, uint64_t>;
  const auto count = [] {
    return Counts(number_in("/sys/class/infiniband/rxe0/ports/1/hw_counters/rcvd_pkts") / 2,
                  number_in("/proc/thread-self/io", "syscw:"));
  };
  const auto cost_of = [&](const std::string& name) {
    std::this_thread::sleep_for(std::chrono::milliseconds(30));  // the kernel caches the counter
    const Counts before = count();
    read(name);
    std::this_thread::sleep_for(std::chrono::milliseconds(30));
    const Counts after = count();
    return Counts(after.first - before.first, after.second - before.second);
  };
  std::vector<Counts> first;
  std::vector<Counts> again;
  // On a busy machine, many reads give up their direct path or last long enough to meet a probe.
  for (size_t i = 1; i < names.size(); i++) {
    if (first.size() >= 5 && std::ranges::min(first).first <= 5 &&
        std::ranges::min(again).first <= 2)
      break;
    const uint64_t before = direct_reads();
    const std::array costs{cost_of(names[i]), cost_of(names[i])};
    if (direct_reads() != before + 2) continue;
    first.push_back(costs[0]);
    again.push_back(costs[1]);
  }
  ASSERT_FALSE(first.empty());
  EXPECT_EQ(std::ranges::min(first).first, 5U);
  EXPECT_EQ(std::ranges::min(again).first, 2U);
  // User-Mode Linux counts no system calls, so the test also runs in QEMU.
  if (!std::filesystem::exists("/proc/thread-self/io")) return;
  EXPECT_EQ(std::ranges::min(first).second, 3U);
  EXPECT_EQ(std::ranges::min(again).second, 1U);
}

TEST(VerbsCluster, reads_ranges_over_verbs_and_keeps_no_copy) {
  TestCluster cluster(2, {"--transport", "verbs"});
  const std::string data = pattern(6'000'000, 3);
  ASSERT_THAT(put(cluster[0].client, id_of("a"), data), Gives(OBJ_OK));
  const std::pair<size_t, size_t> places[] = {{1, 5'500'000}, {4095, 2}, {5'999'000, 1000}};
  std::vector<std::string> buffers(std::size(places));
  std::vector<obj_range> ranges(std::size(places));
  for (size_t i = 0; i < ranges.size(); i++) {
    buffers[i].resize(places[i].second);
    ranges[i].id = id_of("a");
    ranges[i].offset = places[i].first;
    ranges[i].size_bytes = places[i].second;
    ranges[i].buffer = buffers[i].data();
  }
  ASSERT_THAT(
      obj_read_ranges(cluster[1].client.get(), ranges.data(), ranges.size(), kPatienceMs, nullptr),
      Gives(OBJ_OK));
  for (size_t i = 0; i < ranges.size(); i++) {
    EXPECT_TRUE(buffers[i] == data.substr(places[i].first, places[i].second)) << i;
  }
  const auto traffic = cluster[1].cluster().at("traffic");
  EXPECT_EQ(traffic.at("verbs").at("received_bytes"), 5'501'002) << traffic;
  const auto ways = status_of(cluster[1].client).at("buffers");
  EXPECT_EQ(ways.at("rdma_staged_bytes"), 5'501'002) << ways;
  EXPECT_EQ(ways.at("rdma_bypassed_bytes"), 0) << ways;
  obj_view view{};
  EXPECT_NE(get(cluster[1].client, id_of("a"), view, 0), OBJ_OK);
}

TEST(VerbsCluster, copies_no_byte_of_a_read_into_a_registered_buffer) {
  TestCluster cluster(2, {"--transport", "verbs"});
  const std::string data = pattern(9'000'001, 3);
  ASSERT_THAT(put(cluster[0].client, id_of("a"), data), Gives(OBJ_OK));
  obj_client* const reader = cluster[1].client.get();
  obj_range range{};
  range.id = id_of("a");
  range.size_bytes = data.size();
  ASSERT_THAT(obj_alloc(reader, data.size(), &range.buffer), Gives(OBJ_OK));
  ASSERT_THAT(obj_read_ranges(reader, &range, 1, kPatienceMs, nullptr), Gives(OBJ_OK));
  EXPECT_TRUE(std::string_view(static_cast<char*>(range.buffer), data.size()) == data);
  const auto ways = status_of(cluster[1].client).at("buffers");
  EXPECT_EQ(ways.at("rdma_direct_bytes"), data.size()) << ways;
  EXPECT_EQ(ways.at("rdma_staged_bytes"), 0) << ways;
  EXPECT_EQ(ways.at("rdma_bypassed_bytes"), 0) << ways;
  EXPECT_THAT(obj_free(reader, range.buffer), Gives(OBJ_OK));
}

ProgramEnd doctor_peer(const ClusterNode& node, const ClusterNode& peer) {
  const char* const objctl = std::getenv("OBJCTL");
  OBJ_CHECK(objctl != nullptr);
  const std::string address = peer.cluster().at("address");
  return run_program({objctl, "--socket", node.objd->socket(), "doctor", "--peer", address});
}

// The reader has a registered buffer, which its successor must give to the card again.
void read_across_restarts(const char* transport) {
  TestCluster cluster(2, {"--transport", transport, "--direct-reads", "off"});
  const std::string data = pattern(100'000, 3);
  ASSERT_THAT(put(cluster[0].client, id_of("a"), data), Gives(OBJ_OK));
  obj_client* const reader = cluster[1].client.get();
  obj_range range{};
  range.id = id_of("a");
  range.size_bytes = data.size();
  ASSERT_THAT(obj_alloc(reader, data.size(), &range.buffer), Gives(OBJ_OK));
  const auto reads_directly = [&] {
    const auto direct = [&] {
      return status_of(cluster[1].client)["buffers"]["rdma_direct_bytes"];
    };
    const uint64_t before = direct();
    std::memset(range.buffer, 0, data.size());
    EXPECT_THAT(obj_read_ranges(reader, &range, 1, kPatienceMs, nullptr), Gives(OBJ_OK));
    EXPECT_TRUE(std::string_view(static_cast<char*>(range.buffer), data.size()) == data);
    return direct() > before;
  };
  for (const size_t node : {0U, 1U}) {
    ASSERT_TRUE(wait_until(reads_directly, 30'000)) << node;
    const ProgramEnd end =
        run_program({std::getenv("OBJCTL"), "--socket", cluster[node].objd->socket(), "restart"});
    ASSERT_EQ(end.exit_code, 0) << end.output;
  }
  EXPECT_TRUE(wait_until(reads_directly, 30'000));
}

TEST(VerbsCluster, reads_while_a_successor_opens_its_port_and_over_verbs_afterwards) {
  read_across_restarts("auto");
}

TEST(VerbsCluster, without_fallback_has_its_port_again_when_a_restart_ends) {
  read_across_restarts("verbs");
}

TEST(VerbsCluster, doctor_measures_the_rail_to_an_empty_peer) {
  TestCluster cluster(2);
  const ProgramEnd end = doctor_peer(cluster[1], cluster[0]);
  EXPECT_EQ(end.exit_code, 0) << end.output;
  EXPECT_TRUE(end.output.contains("gets use verbs")) << end.output;
  EXPECT_FALSE(end.output.contains("rate 0 B/s")) << end.output;
  pull(cluster, "a");
  EXPECT_EQ(transport_to(cluster[1], cluster[0]), "verbs");
}

TEST(VerbsCluster, doctor_fails_for_a_peer_without_verbs_and_names_the_setting) {
  TestCluster cluster(1, {"--transport", "auto"});
  TestCluster other(1, {"--transport", "ucx"});
  const ProgramEnd end = doctor_peer(cluster[0], other[0]);
  EXPECT_EQ(end.exit_code, 1) << end.output;
  EXPECT_TRUE(end.output.contains("transport = ucx is set")) << end.output;
}

TEST(VerbsCluster, connects_before_anything_is_read) {
  TestCluster cluster(2, {"--warm-connections", "64"});
  EXPECT_TRUE(wait_until([&] { return transport_to(cluster[0], cluster[1]) == "verbs"; }, 30'000));
  EXPECT_TRUE(wait_until([&] { return transport_to(cluster[1], cluster[0]) == "verbs"; }, 30'000));
}

TEST(VerbsCluster, falls_back_to_an_owner_without_verbs_and_says_why) {
  TestCluster cluster(1, {"--transport", "ucx"});
  cluster.add({"--transport", "auto"});
  ASSERT_TRUE(wait_until([&] { return cluster[1].is_connected(); }));
  pull(cluster, "a");
  EXPECT_EQ(transport_to(cluster[1], cluster[0]), "ucx");
  const std::string why = entry_of(cluster[1], cluster[0].number()).at("transport_text");
  EXPECT_NE(why.find("transport = ucx"), std::string::npos) << why;
  EXPECT_NE(cluster[1].objd->output().find("transport_downgrade"), std::string::npos);
  const auto downgrades = cluster[1].cluster().at("downgrades");
  EXPECT_EQ(downgrades.at("nodes"), 1);
  EXPECT_EQ(downgrades.at("last").at("node"), cluster[0].number());
  const std::string last = downgrades.at("last").at("why");
  EXPECT_NE(last.find("transport = ucx"), std::string::npos) << last;
}

TEST(VerbsCluster, without_fallback_the_get_ends_with_the_owners_name) {
  TestCluster cluster(1, {"--transport", "ucx"});
  cluster.add({"--transport", "verbs"});
  ASSERT_TRUE(wait_until([&] { return cluster[1].is_connected(); }));
  ASSERT_THAT(put(cluster[0].client, id_of("a"), pattern(100'000, 1)), Gives(OBJ_OK));
  obj_view view{};
  EXPECT_THAT(get(cluster[1].client, id_of("a"), view, kPatienceMs), Gives(OBJ_EUNAVAILABLE));
  EXPECT_EQ(transport_to(cluster[1], cluster[0]), "none");
}

// Its device answers reads as if nothing were: only its silence tells.
TEST(VerbsCluster, a_frozen_owner_is_noticed_within_two_seconds_and_read_from_again_later) {
  TestCluster cluster(2, {"--transport", "verbs"});
  ClusterNode& owner = cluster[1];
  ClusterNode& reader = cluster.add(kSlowPulls);
  const uint32_t number = owner.number();
  const std::string data = pattern(12'000'000, 1);
  ASSERT_THAT(put(owner.client, id_of("a"), data), Gives(OBJ_OK));
  AsyncGet interrupted(reader.client, id_of("a"));
  ASSERT_TRUE(wait_until([&] { return reader.cluster().at("pulled_bytes") > 1'000'000; }));
  ASSERT_EQ(entry_of(reader, number).at("transport"), "verbs");
  owner.stop();
  EXPECT_TRUE(
      wait_until([&] { return entry_of(reader, number).at("transport") != "verbs"; }, 2000));
  EXPECT_LT(reader.cluster().at("pulled_bytes"), data.size()) << "was over before";
  owner.go_on();
  if (interrupted.finish() == OBJ_OK) {
    EXPECT_TRUE(data_of(interrupted.view()) == data);
  }
  ASSERT_TRUE(wait_until([&] { return owner.is_connected(); }));
  expect_content(reader.client, id_of("a"), data);
  EXPECT_EQ(entry_of(reader, number).at("transport"), "verbs");
}

// How objd ends that cannot start with these flags on top of --transport verbs.
ProgramEnd failed_start(const Flags& before, const Flags& flags) {
  const TempDir dir;
  Flags argv = before;
  argv.insert(argv.end(),
              {objd_path(), "--config", "/dev/null", "--socket", dir.file("objd.sock"),
               "--object-store-memory", "16M", "--objects-max", "4096", "--huge-pages", "off",
               "--listen", "127.0.0.1:0", "--net-devices", "lo", "--transport", "verbs"});
  argv.insert(argv.end(), flags.begin(), flags.end());
  return run_program(argv);
}

TEST(VerbsCluster, a_port_that_is_not_there_is_named_with_the_candidates) {
  const ProgramEnd end = failed_start({}, {"--rdma-device", "mlx5_9"});
  EXPECT_NE(end.exit_code, 0);
  EXPECT_NE(end.output.find("mlx5_9"), std::string::npos) << end.output;
  EXPECT_NE(end.output.find("candidates"), std::string::npos) << end.output;
}

// Root has CAP_IPC_LOCK, which lifts the limit: it is taken away together with the memory.
const Flags kLittleLockedMemory{"/usr/bin/prlimit", "--memlock=1048576", "/usr/bin/setpriv",
                                "--bounding-set=-ipc_lock", "--inh-caps=-ipc_lock"};

TEST(VerbsCluster, too_little_locked_memory_is_told_with_what_mends_it) {
  const ProgramEnd end = failed_start(kLittleLockedMemory, {});
  EXPECT_NE(end.exit_code, 0);
  for (const char* mend : {"LimitMEMLOCK=infinity", "ulimit -l unlimited", "memlock=-1"}) {
    EXPECT_NE(end.output.find(mend), std::string::npos) << end.output;
  }
}

// Stands for objd, while it lives, and starts it with little locked memory.
class LittleLockedMemory {
 public:
  LittleLockedMemory() : objd_(objd_path()) {
    const std::string script = dir_.file("objd");
    std::ofstream file(script);
    file << "#!/bin/sh\nexec";
    for (const std::string& word : kLittleLockedMemory) file << " " << word;
    file << " '" << objd_ << "' \"$@\"\n";
    file.close();
    std::filesystem::permissions(script, std::filesystem::perms::owner_all);
    ::setenv("OBJD", script.c_str(), 1);
  }
  ~LittleLockedMemory() { ::setenv("OBJD", objd_.c_str(), 1); }

 private:
  const std::string objd_;
  const TempDir dir_;
};

TEST(VerbsCluster, with_too_little_locked_memory_auto_reads_over_ucx_and_is_loud_about_it) {
  const LittleLockedMemory little;
  TestCluster cluster(2, {"--transport", "auto"});
  pull(cluster, "a");
  const auto report = cluster[1].cluster();
  EXPECT_EQ(report.at("downgrades").at("everywhere"), true);
  const std::string why = report.at("downgrades").at("last").at("why");
  EXPECT_NE(why.find("LimitMEMLOCK=infinity"), std::string::npos) << why;
  EXPECT_NE(cluster[1].objd->output().find("transport_downgrade"), std::string::npos);
}

}  // namespace
}  // namespace obj::cluster_test
