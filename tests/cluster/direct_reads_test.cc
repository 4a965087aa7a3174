// SPDX-License-Identifier: Apache-2.0
// Goal: a client reads straight from the holder, and gets what its daemon would have given it.
// Method: real daemons, and the reader's count of direct reads. tests/verbs/ runs this file over
// RDMA too.
#include <dlfcn.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "tests/cards/mock_cards.h"
#include "tests/cluster/cluster.hh"
#include "tests/loopback/support/child.hh"

namespace obj::direct_reads_test {

constexpr size_t kMiB = size_t{1} << 20;
const bool kIsOverVerbs = std::getenv("OBJ_TEST_TRANSPORT") != nullptr;

int put_with(const Client& client, const std::string& name, const std::string& data,
             uint32_t flags = 0) {
  obj_put_options options = OBJ_PUT_OPTIONS_INIT;
  options.flags = flags;
  const obj_id id = id_of(name);
  return obj_put_with(client.get(), &id, data.data(), data.size(), nullptr, 0, 20'000, &options);
}

obj_range range_of(const std::string& name, uint64_t offset, std::string& into) {
  return {id_of(name), offset, into.size(), into.data(), 0, 0, 0};
}

// The object's first bytes, or the name of the status.
std::string read(const Client& client, const std::string& name, size_t size_bytes = 100,
                 int32_t timeout_ms = 20'000, obj_range_options options = OBJ_RANGE_OPTIONS_INIT) {
  std::string bytes(size_bytes, '?');
  obj_range range = range_of(name, 0, bytes);
  options.flags |= OBJ_RANGE_NO_WAIT | OBJ_RANGE_CLIP;
  const int status = obj_read_ranges(client.get(), &range, 1, timeout_ms, &options);
  return status == OBJ_OK ? bytes.substr(0, obj_range_bytes(&range)) : obj_status_name(status);
}

const std::string kNotFound = obj_status_name(OBJ_ENOTFOUND);

class DirectReads : public testing::Test {
 protected:
  explicit DirectReads(const Flags& flags = {"--object-store-memory", "32M"})
      : cluster_(3, flags) {}

  ClusterNode& other() { return cluster_[0]; }
  ClusterNode& holder() { return cluster_[1]; }
  ClusterNode& reader() { return cluster_[2]; }
  nlohmann::json counts() { return reader().cluster().at("direct"); }
  uint64_t direct_reads() { return counts().at("reads"); }

  // Afterwards the reader has a connection to that node, and guesses that objects are there.
  void connect(ClusterNode& node, const Client& client) {
    const std::string name = "first of " + std::to_string(node.number());
    put_with(node.client, name, "first");
    int in_a_row = 0;
    ASSERT_TRUE(wait_until([&] {
      const uint64_t before = direct_reads();
      EXPECT_EQ(read(client, name), "first");
      in_a_row = direct_reads() > before ? in_a_row + 1 : 0;
      return in_a_row == 4;
    })) << counts();
  }
  void connect() { connect(holder(), reader().client); }
  // A busy machine may make a direct read give up, so it has several tries.
  bool is_direct(size_t count, const std::function<void()>& call) {
    return wait_until([&] {
      const uint64_t before = direct_reads();
      call();
      return direct_reads() == before + count;
    });
  }

  TestCluster cluster_;
};

TEST_F(DirectReads, need_neither_core_and_count_as_traffic) {
  connect();
  const std::string data = pattern(5000, 1);
  ASSERT_THAT(put_with(holder().client, "x", data), Gives(OBJ_OK));
  connect();
  const uint64_t before = reader().cluster().at("pulled_bytes");
  reader().stop();
  if (kIsOverVerbs) holder().stop();
  const std::string got = read(reader().client, "x", 8000);
  reader().go_on();
  holder().go_on();
  EXPECT_EQ(got, data);
  EXPECT_EQ(reader().cluster().at("pulled_bytes"), before + data.size());
  EXPECT_GT(counts().at(kIsOverVerbs ? "verbs_bytes" : "tcp_bytes"), data.size());
}

TEST_F(DirectReads, bring_many_ranges_from_several_holders_into_any_memory) {
  connect(other(), reader().client);
  connect();
  constexpr size_t kCount = 600;
  std::vector<std::string> got(kCount, std::string(50, '?'));
  std::vector<obj_range> ranges;
  for (size_t i = 0; i < kCount; i++) {
    const std::string name = "many " + std::to_string(i / 2);
    if (i % 2 == 0) put_with((i % 40 == 0 ? other() : holder()).client, name, pattern(200, i));
    ranges.push_back(range_of(name, i % 2 == 0 ? 7 : static_cast<uint64_t>(-50), got[i]));
  }
  obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
  options.flags = OBJ_RANGE_FROM_END;
  EXPECT_TRUE(is_direct(kCount, [&] {
    std::ranges::fill(got, std::string(50, '?'));
    for (size_t i = 0; i < kCount; i++) ranges[i].buffer = got[i].data();
    EXPECT_THAT(obj_read_ranges(reader().client.get(), ranges.data(), kCount, 20'000, &options),
                Gives(OBJ_OK));
    for (size_t i = 0; i < kCount; i++) {
      ASSERT_EQ(got[i], pattern(200, i / 2 * 2).substr(i % 2 == 0 ? 7 : 150, 50)) << i;
    }
  }));

  const std::string large = pattern(5 * kMiB + 3, 2);
  ASSERT_THAT(put_with(holder().client, "large", large), Gives(OBJ_OK));
  void* registered = nullptr;
  ASSERT_THAT(obj_alloc(reader().client.get(), large.size(), &registered), Gives(OBJ_OK));
  std::string ordinary(large.size(), '?');
  for (void* const into : {registered, static_cast<void*>(ordinary.data())}) {
    EXPECT_TRUE(is_direct(1, [&] {
      std::memset(into, '?', large.size());
      obj_range range{id_of("large"), 0, large.size(), into, 0, 0, 0};
      EXPECT_THAT(obj_read_ranges(reader().client.get(), &range, 1, 60'000, nullptr),
                  Gives(OBJ_OK));
      EXPECT_EQ(std::memcmp(into, large.data(), large.size()), 0);
    }));
  }
  EXPECT_THAT(obj_free(reader().client.get(), registered), Gives(OBJ_OK));
}

TEST_F(DirectReads, fill_several_registered_buffers_and_other_memory_in_one_call) {
  constexpr size_t kPartBytes = 100'000;
  const std::string data = pattern(6 * kPartBytes, 3);
  ASSERT_THAT(put_with(holder().client, "x", data), Gives(OBJ_OK));
  connect();
  std::string ordinary(data.size(), '?');
  std::vector<void*> buffers{nullptr, nullptr, ordinary.data()};
  for (void*& each : std::span(buffers).first(2)) {
    ASSERT_THAT(obj_alloc(reader().client.get(), data.size(), &each), Gives(OBJ_OK));
  }
  std::vector<obj_range> ranges;
  for (const size_t buffer : {0U, 0U, 1U, 2U, 1U, 0U}) {
    const size_t offset = ranges.size() * kPartBytes;
    void* const into = static_cast<char*>(buffers[buffer]) + offset;
    ranges.push_back({id_of("x"), offset, kPartBytes, into, 0, 0, 0});
  }
  EXPECT_TRUE(is_direct(ranges.size(), [&] {
    for (void* const each : buffers) std::memset(each, '?', data.size());
    EXPECT_THAT(
        obj_read_ranges(reader().client.get(), ranges.data(), ranges.size(), 20'000, nullptr),
        Gives(OBJ_OK));
    for (const obj_range& each : ranges) {
      EXPECT_EQ(std::memcmp(each.buffer, &data[each.offset], kPartBytes), 0) << each.offset;
    }
  }));
  for (void* const each : std::span(buffers).first(2)) {
    EXPECT_THAT(obj_free(reader().client.get(), each), Gives(OBJ_OK));
  }
}

TEST_F(DirectReads, leave_every_failure_to_the_daemon) {
  ASSERT_THAT(put_with(holder().client, "x", "12345"), Gives(OBJ_OK));
  connect();
  std::string bytes(6, '?');
  obj_range range = range_of("x", 0, bytes);
  EXPECT_THAT(obj_read_ranges(reader().client.get(), &range, 1, 20'000, nullptr),
              Gives(OBJ_ERANGE));
  EXPECT_EQ(range.object_bytes, 5U);

  obj_presence found{};
  uint64_t version = 0;
  ASSERT_THAT(obj_lookup_versions(reader().client.get(), &range.id, 1, 20'000, &found, &version),
              Gives(OBJ_OK));
  obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
  options.if_versions = &version;
  EXPECT_TRUE(
      is_direct(1, [&] { EXPECT_EQ(read(reader().client, "x", 9, 20'000, options), "12345"); }));
  version++;
  EXPECT_EQ(read(reader().client, "x", 9, 20'000, options), obj_status_name(OBJ_EEXISTS));
  EXPECT_EQ(read(reader().client, "x", 9, 0), kNotFound);
}

TEST_F(DirectReads, give_no_put_that_is_deleted_or_replaced) {
  std::vector<obj_view> views;
  for (const char* const name : {"other", "deleted", "replaced"}) {
    ASSERT_THAT(put_with(holder().client, name, "stale"), Gives(OBJ_OK));
    ASSERT_THAT(get(holder().client, id_of(name), views.emplace_back()), Gives(OBJ_OK));
  }
  connect();
  for (const char* const name : {"deleted", "replaced"}) {
    EXPECT_TRUE(is_direct(1, [&] { EXPECT_EQ(read(reader().client, name), "stale"); }));
  }
  const obj_id deleted = id_of("deleted");
  ASSERT_THAT(obj_delete(other().client.get(), &deleted), Gives(OBJ_OK));
  ASSERT_THAT(put_with(other().client, "replaced", "newer", OBJ_PUT_REPLACE), Gives(OBJ_OK));
  EXPECT_EQ(read(reader().client, "deleted"), kNotFound);
  EXPECT_EQ(read(reader().client, "replaced"), "newer");

  obj_ticket ticket{};
  const obj_id of_ticket = id_of("other");
  ASSERT_THAT(obj_ticket_make(holder().client.get(), &of_ticket, &ticket), Gives(OBJ_OK));
  obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
  options.tickets = &ticket;
  EXPECT_EQ(read(reader().client, "deleted", 9, 20'000, options), obj_status_name(OBJ_EINVAL));
  const Client fresh = reader().objd->open();
  connect(holder(), fresh);
  EXPECT_EQ(read(fresh, "other", 9, 20'000, options), "stale");
}

// The negative control of the check: the buffer shows that the card has read the next object.
TEST_F(DirectReads, refuse_the_bytes_of_an_object_that_has_taken_the_memory) {
  if (!kIsOverVerbs) return;
  ASSERT_THAT(put_with(holder().client, "old", std::string(100'000, 'o')), Gives(OBJ_OK));
  connect();
  const obj_id id = id_of("old");
  ASSERT_THAT(obj_delete(holder().client.get(), &id), Gives(OBJ_OK));
  obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
  options.flags = OBJ_RANGE_NO_WAIT;
  // A location is kept for a second, which a slow machine may miss.
  EXPECT_TRUE(wait_until([&] {
    put_with(holder().client, "old", std::string(100'000, 'o'));
    read(reader().client, "old");
    read(reader().client, "old");
    obj_delete(holder().client.get(), &id);
    put_with(holder().client, "new", std::string(100'000, 'n'));
    std::string bytes(100, '?');
    obj_range range = range_of("old", 0, bytes);
    EXPECT_THAT(obj_read_ranges(reader().client.get(), &range, 1, 20'000, &options),
                Gives(OBJ_ENOTFOUND));
    const obj_id next = id_of("new");
    obj_delete(holder().client.get(), &next);
    return bytes == std::string(100, 'n');
  }));
}

TEST_F(DirectReads, give_no_wrong_byte_while_the_holder_reuses_its_memory) {
  connect();
  constexpr size_t kBytes = 4 * kMiB;  // so that the holder sends it without a pin
  std::atomic<int> number = 0;
  std::atomic<bool> is_over = false;
  std::atomic<uint64_t> direct_bytes = 0;
  std::jthread writer([&] {
    for (int next = 1; !is_over; next++) {
      put_with(holder().client, std::to_string(next), std::string(kBytes, static_cast<char>(next)));
      number = next;
      std::this_thread::sleep_for(
          std::chrono::microseconds(next % 8 * next % 8 * 1000 * (kIsOverVerbs ? 10 : 1)));
      // One object outlasts a direct read, however slow the build is.
      while (next == 8 && direct_bytes <= kBytes && !is_over)
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
      const obj_id id = id_of(std::to_string(next));
      obj_delete(holder().client.get(), &id);
    }
  });
  for (int round = 0; round < (kIsOverVerbs ? 30 : 200);) {
    const int asked = number;
    const std::string got = read(reader().client, std::to_string(asked), kBytes, 1000);
    EXPECT_TRUE(got.size() < kBytes || got == std::string(kBytes, static_cast<char>(asked)));
    for (int i = 0; i < 3; i++)
      read(reader().client, "first of " + std::to_string(holder().number()));
    round += number != asked || got.size() == kBytes ? 1 : 0;
    direct_bytes = counts().at(kIsOverVerbs ? "verbs_bytes" : "tcp_bytes").get<uint64_t>();
  }
  is_over = true;
  EXPECT_GT(direct_bytes, kBytes) << "none was direct";
}

TEST_F(DirectReads, of_a_frozen_holder_end_before_a_delete_that_skips_it) {
  ASSERT_THAT(put_with(holder().client, "x", "stale"), Gives(OBJ_OK));
  connect();
  holder().stop();
  const obj_id id = id_of("x");
  EXPECT_TRUE(wait_until([&] {
    const int status = obj_delete(other().client.get(), &id);
    return status == OBJ_OK || status == OBJ_ENOTFOUND;
  }));
  const uint64_t before = direct_reads();
  // Over TCP the holder would answer as soon as it runs, before it has heard of the delete.
  if (!kIsOverVerbs) holder().go_on();
  EXPECT_NE(read(reader().client, "x", 100, 1000), "stale");
  EXPECT_EQ(direct_reads(), before);
  holder().go_on();
  EXPECT_TRUE(wait_until([&] { return other().cluster().at("nodes_absent") == 0; }));
  connect();
  EXPECT_EQ(read(reader().client, "x"), kNotFound);
}

TEST_F(DirectReads, write_nothing_after_a_call_that_has_given_up) {
  if (kIsOverVerbs) return;  // there a frozen holder is read
  ASSERT_THAT(put_with(holder().client, "x", "bytes"), Gives(OBJ_OK));
  for (const bool cancels : {false, true}) {
    connect();
    holder().stop();
    std::string bytes(5, '?');
    obj_range range = range_of("x", 0, bytes);
    obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
    if (cancels) options.is_cancelled = [](void*) { return 1; };
    EXPECT_THAT(obj_read_ranges(reader().client.get(), &range, 1, cancels ? -1 : 50, &options),
                Gives(cancels ? OBJ_ECANCELLED : OBJ_ETIMEOUT));
    holder().go_on();
    connect();
    EXPECT_EQ(bytes, "?????");
  }
}

TEST_F(DirectReads, write_nothing_after_a_deadline_in_the_middle_of_their_bytes) {
  constexpr size_t kBytes = 16 * kMiB;
  ASSERT_THAT(put_with(holder().client, "x", std::string(kBytes, 'x')), Gives(OBJ_OK));
  void* memory = nullptr;
  ASSERT_THAT(obj_alloc(reader().client.get(), kBytes, &memory), Gives(OBJ_OK));
  const std::span bytes(static_cast<char*>(memory), kBytes);
  for (const int32_t timeout_ms : {1, 4, 40}) {
    connect();
    obj_range range{id_of("x"), 0, kBytes, memory, 0, 0, 0};
    obj_read_ranges(reader().client.get(), &range, 1, timeout_ms, nullptr);
    std::fill(bytes.rbegin(), bytes.rend(), '?');
    connect();
    EXPECT_EQ(std::ranges::count(bytes, '?'), kBytes);
  }
}

// False: there are no mock cards.
bool let_mock_cards_limit_memory(bool limits) {
  auto* const set =
      reinterpret_cast<decltype(&mock_cards_set)>(::dlsym(RTLD_DEFAULT, "mock_cards_set"));
  if (set != nullptr) set(::getpid(), "limits_memory", limits ? 1 : 0);
  return set != nullptr;
}

TEST_F(DirectReads, need_locked_memory_only_over_verbs_and_are_otherwise_left_to_the_daemon) {
  ASSERT_THAT(put_with(holder().client, "x", "bytes"), Gives(OBJ_OK));
  rlimit locked{};
  ::prlimit(0, RLIMIT_MEMLOCK, nullptr, &locked);
  const rlimit none{0, locked.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_MEMLOCK, &none), 0);
  const bool was_root =
      !let_mock_cards_limit_memory(true) && ::geteuid() == 0 && ::seteuid(65534) == 0;
  for (int i = 0; i < 50; i++) {
    EXPECT_EQ(read(reader().client, "x"), "bytes");
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  EXPECT_TRUE(!was_root || ::seteuid(0) == 0);
  ::setrlimit(RLIMIT_MEMLOCK, &locked);
  let_mock_cards_limit_memory(false);
  EXPECT_GT(counts().at("granted"), 0);
  if (kIsOverVerbs) {
    EXPECT_EQ(direct_reads(), 0U);
  }
}

TEST_F(DirectReads, end_with_a_reload_that_limits_the_bandwidth) {
  ASSERT_THAT(put_with(holder().client, "x", "bytes"), Gives(OBJ_OK));
  connect();
  std::ofstream(std::filesystem::path(reader().objd->socket()).replace_filename("objd.conf"))
      << "pull_bandwidth = 1G\n";
  ::kill(reader().objd->pid(), SIGHUP);
  ASSERT_TRUE(wait_until([&] { return counts().at("trouble").is_string(); }));
  const uint64_t before = direct_reads();
  EXPECT_EQ(read(reader().client, "x"), "bytes");
  EXPECT_EQ(direct_reads(), before);
}

TEST_F(DirectReads, outlast_a_fork_and_a_restart_of_either_daemon) {
  connect();
  Child child([&](TalkLine&) {
    const bool is_refused = read(reader().client, "x") == obj_status_name(OBJ_EFORKED);
    reader().client.reset();
    return is_refused ? 0 : 1;
  });
  EXPECT_EQ(child.wait(), 0);
  const uint64_t granted = counts().at("granted");
  connect();
  EXPECT_EQ(counts().at("granted"), granted);
  for (ClusterNode* const node : {&holder(), &reader()}) {
    ASSERT_THAT(obj_restart(node->client.get(), 60'000), Gives(OBJ_OK));
    connect();
  }
  EXPECT_GE(counts().at("granted"), 1);
}

TEST_F(DirectReads, keep_their_objects_from_eviction) {
  const std::string data = pattern(3 * kMiB, 3);
  ASSERT_THAT(put_with(holder().client, "used", data, OBJ_PUT_CACHE), Gives(OBJ_OK));
  for (int i = 0; i < 14; i++) {
    connect();
    // Over verbs, a client tells its uses ten times a second.
    const uint64_t until_ns = monotonic_ns() + (kIsOverVerbs ? 120'000'000 : 0);
    do {
      ASSERT_EQ(read(reader().client, "used"), data.substr(0, 100)) << i;
    } while (monotonic_ns() < until_ns);
    ASSERT_THAT(put_with(holder().client, "filler " + std::to_string(i), data, OBJ_PUT_CACHE),
                Gives(OBJ_OK));
  }
  EXPECT_FALSE(contains(holder().client, id_of("filler 0")));
}

int internet_sockets_of_this_process() {
  int count = 0;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    int domain = 0;
    socklen_t size = sizeof domain;
    ::getsockopt(std::stoi(entry.path().filename()), SOL_SOCKET, SO_DOMAIN, &domain, &size);
    count += domain == AF_INET || domain == AF_INET6 ? 1 : 0;
  }
  return count;
}

// The daemon's count of grants will not do: it includes those that a client has given up.
TEST_F(DirectReads, are_bounded_for_a_process) {
  if (kIsOverVerbs) return;
  const int before = internet_sockets_of_this_process();
  ASSERT_THAT(put_with(holder().client, "x", pattern(kMiB, 1)), Gives(OBJ_OK));
  std::vector<Client> clients;
  obj_open_options small = OBJ_OPEN_OPTIONS_INIT;
  small.requests_max = 16;
  small.pins_max = 16;
  clients.reserve(66);
  for (int i = 0; i < 66; i++) clients.push_back(reader().objd->open(small));
  int rounds = 0;
  EXPECT_TRUE(wait_until([&] {
    for (const Client& client : clients) EXPECT_EQ(read(client, "x", kMiB).size(), kMiB);
    const int held = internet_sockets_of_this_process() - before;
    EXPECT_LE(held, 64);
    return ++rounds >= 3 && held >= 60;
  })) << counts();
}

TEST(DirectReadSettings, keep_clients_from_connections_and_say_so) {
  TestCluster cluster(1);
  ClusterNode& closed = cluster.add({"--direct-reads", "off"});
  ClusterNode& paced = cluster.add({"--pull-bandwidth", "1G"});
  ASSERT_THAT(put_with(cluster[0].client, "open", "bytes"), Gives(OBJ_OK));
  ASSERT_THAT(put_with(closed.client, "closed", "bytes"), Gives(OBJ_OK));
  EXPECT_TRUE(wait_until([&] {
    EXPECT_EQ(read(closed.client, "open"), "bytes");
    EXPECT_EQ(read(paced.client, "open"), "bytes");
    EXPECT_EQ(read(cluster[0].client, "closed"), "bytes");
    const nlohmann::json trouble = cluster[0].cluster().at("direct").at("trouble");
    return trouble.is_string() && trouble.get<std::string>().contains("direct_reads");
  }));
  for (ClusterNode* const node : {&cluster[0], &closed, &paced}) {
    const nlohmann::json direct = node->cluster().at("direct");
    EXPECT_EQ(direct.at("granted"), 0);
    EXPECT_TRUE(direct.at("trouble").is_string());
  }
}

}  // namespace obj::direct_reads_test
