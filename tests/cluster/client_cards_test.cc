// SPDX-License-Identifier: Apache-2.0
// Goal: a client uses its cards as well as its daemon does, and a slow holder or a replace costs a
// direct read no more than one through objd.
// Method: real daemons, and the counters and conditions of mock cards. mock0 and mock1 are fast,
// mock1 is on another NUMA node than any CPU, and mock2 is slow and has the address of `listen`.
#include <dlfcn.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/resource.h>

#include <array>
#include <chrono>
#include <set>
#include <thread>
#include <utility>

#include "tests/cards/mock_cards.h"
#include "tests/cluster/range_set.hh"
#include "tests/loopback/support/child.hh"
#include "tests/counts.hh"

extern "C" int ibv_fork_init();

namespace obj::client_cards_test {

using namespace std::chrono_literals;
constexpr size_t kPage = 4096;
constexpr size_t kMiB = size_t{1} << 20;

int64_t count(const char* name) { return mock_cards_count(::getpid(), name); }

int64_t counted(const char* name, const std::function<void()>& work) {
  const int64_t before = count(name);
  work();
  return count(name) - before;
}

// A bit for each card over which this process reads the set.
int cards_of(RangeSet& set) {
  const auto bytes = [](int card) { return mock_cards_bytes(::getpid(), card); };
  const std::array before{bytes(0), bytes(1), bytes(2)};
  EXPECT_EQ(set.read(), set.ranges.size());
  return (bytes(0) > before[0] ? 1 : 0) | (bytes(1) > before[1] ? 2 : 0) |
         (bytes(2) > before[2] ? 4 : 0);
}

// With several rails, objd reads a large object itself.
Flags one_rail() { return {"--rdma-device", "mock0"}; }

// Node 0 reads, and the others hold.
struct Site {
  explicit Site(uint32_t holders = 1, const Flags& flags = {})
      : nodes(holders + 1, complete(flags)) {}
  ~Site() {
    for (const char* const name :
         {"delay_us", "us_per_mib", "limits_memory", "register_us_per_mib"}) {
      mock_cards_set(0, name, 0);
    }
  }
  static Flags complete(Flags flags) {
    for (const auto& [flag, value] : {std::pair("--object-store-memory", "64M"),
                                      {"--objects-max", "16384"},
                                      {"--poll-us", "0"},
                                      {"--pool", "off"}}) {
      if (std::ranges::count(flags, flag) == 0) flags.insert(flags.end(), {flag, value});
    }
    return flags;
  }
  char* allocate(size_t size_bytes) {
    void* memory = nullptr;
    EXPECT_THAT(obj_alloc(client.get(), size_bytes, &memory), Gives(OBJ_OK));
    return static_cast<char*>(memory);
  }

  TestCluster nodes;
  Client client = nodes[0].objd->open();
  RangeSet set{client};
};

// The round trips of a direct call that remembers no location.
int64_t waits_of(RangeSet& set) {
  int64_t waits = 0;
  bool is_direct = false;
  while (!is_direct && set.becomes_direct()) {
    std::this_thread::sleep_for(1100ms);
    mock_cards_set(0, "delay_us", 30'000);
    waits = counted("waits", [&] { is_direct = set.reads_directly(); });
    mock_cards_set(0, "delay_us", 0);
  }
  EXPECT_TRUE(is_direct);
  return waits;
}

TEST(ClientCards, wait_for_all_holders_together) {
  // More sanitized daemons than that overload two cores.
  constexpr uint32_t kHolders = OBJ_TEST_IS_SANITIZED ? 8 : 64;
  Site site(kHolders, {"--object-store-memory", "4M", "--objects-max", "1024", "--workers", "1",
                       "--rdma-device", "mock2"});
  std::vector<int64_t> waits;
  for (size_t key = 0; key < 128; key++) {
    site.set.add(site.nodes[1 + key / 2 % kHolders], std::to_string(key), kPage);
    if (key == 1 || key == 7 || key == 127) waits.push_back(waits_of(site.set));
  }
  RecordProperty("waits", testing::PrintToString(waits));
  if (counts_are_checked()) {
    EXPECT_GE(waits[0], 3);
    EXPECT_LE(2 * waits[1], 3 * waits[0]);
    EXPECT_LE(waits[2], 10);
  }
}

TEST(ClientCards, keep_a_window_of_a_large_read_in_flight) {
  Site site(1, one_rail());
  site.set.add(site.nodes[1], "x", 32 * kMiB);
  const int64_t waits = waits_of(site.set);
  if (counts_are_checked()) {
    EXPECT_LE(waits, 16);
  }
}

TEST(ClientCards, read_a_remembered_location_with_one_doorbell_and_two_reads) {
  Site site;
  site.set.add(site.nodes[1], "x", kPage);
  ASSERT_TRUE(site.set.becomes_direct());
  EXPECT_TRUE(wait_until([&] {
    const int64_t reads = count("reads");
    return counted("doorbells", [&] { site.set.read(); }) == 1 && count("reads") == reads + 2;
  }));
}

// A view keeps the memory and the generation, so only the rule for a new read refuses it.
TEST(ClientCards, read_nothing_deleted_or_replaced_at_a_remembered_location) {
  Site site;
  for (size_t round = 0; round < 4; round++) {
    const std::string name = std::to_string(round);
    const obj_id id = id_of(name);
    RangeSet set(site.client);
    const size_t size_bytes = round < 2 ? kPage : kMiB;
    set.add(site.nodes[1], name, size_bytes);
    obj_view view{};
    ASSERT_THAT(get(site.nodes[1].client, id, view), Gives(OBJ_OK));
    ASSERT_TRUE(set.becomes_direct());
    if (round % 2 == 0) {
      ASSERT_THAT(obj_delete(site.nodes[1].client.get(), &id), Gives(OBJ_OK));
    } else {
      RangeSet::write(site.nodes[1], name, std::string(size_bytes, 'n'), OBJ_PUT_REPLACE);
    }
    EXPECT_EQ(set.read(), 0U) << round;
    EXPECT_THAT(set.ranges[0].status, Gives(round % 2 == 0 ? OBJ_ENOTFOUND : OBJ_OK));
  }
}

TEST(ClientCards, count_every_object_of_a_call_as_used) {
  for (const auto& [objects, parts] : {std::pair<size_t, size_t>(1024, 1), {64, 32}}) {
    Site site(1, {"--object-store-memory", "16M"});
    for (size_t i = 0; i < objects; i++) {
      site.set.add(site.nodes[1], std::to_string(i), 4 * kMiB / objects, parts, OBJ_PUT_CACHE);
    }
    ASSERT_TRUE(site.set.becomes_direct());
    for (int i = 0; i < 96; i++) {
      RangeSet::write(site.nodes[1], "cold " + std::to_string(i), std::string(kMiB / 4, 'c'),
                      OBJ_PUT_CACHE);
      if (i % 8 != 0) continue;
      ASSERT_EQ(site.set.read(), objects * parts) << i;
    }
    EXPECT_FALSE(contains(site.nodes[1].client, id_of("cold 0")));
  }
}

// The client and then objd read the slow holder over one queue pair, which brings 24 MiB in 6 s.
TEST(ClientCards, keep_what_has_arrived_and_leave_objd_time_beside_a_slow_holder) {
  Site site(2, {"--rdma-device", "mock0", "--rdma-lanes", "1"});
  site.set.add(site.nodes.add({"--direct-reads", "off"}), "by objd", kPage);
  for (int i = 0; i < 32; i++) site.set.add(site.nodes[1], std::to_string(i), kMiB);
  site.set.add(site.nodes[2], "direct", kPage);
  ASSERT_TRUE(wait_until([&] {
    const uint64_t before = site.set.direct_reads();
    return site.set.read() == 34 && site.set.direct_reads() == before + 33;
  }));
  const std::vector<obj_range>& ranges = site.set.ranges;
  mock_cards_set(site.nodes[1].objd->pid(), "us_per_mib", 250'000);
  const size_t read = site.set.read(6000);
  EXPECT_THAT(ranges[0].status, Gives(OBJ_OK));
  EXPECT_THAT(ranges[33].status, Gives(OBJ_OK));
  if (counts_are_checked()) {
    EXPECT_GE(read, 10U);
  }
  EXPECT_LT(read, ranges.size());
}

TEST(ClientSockets, read_a_healthy_holder_while_another_is_silent) {
  Site site(2, {"--direct-reads", "tcp"});
  for (const size_t node : {1U, 2U}) site.set.add(site.nodes[node], std::to_string(node), kPage);
  for (const size_t silent : {1U, 2U}) {
    EXPECT_TRUE(wait_until([&] {
      if (!site.set.reads_directly()) return false;
      site.nodes[silent].stop();
      const size_t read = site.set.read(-1, [] { return true; });
      site.nodes[silent].go_on();
      return read == 1;
    })) << silent;
  }
}

// The holder is stopped at first, so that the call looks for a cancel before any byte has come.
TEST(ClientSockets, finish_a_replaced_put_themselves_or_through_objd) {
  for (const bool gives_up : {false, true}) {
    Site site(1, {"--direct-reads", "tcp"});
    const ClusterNode& holder = site.nodes[1];
    site.set.add(holder, "x", 48 * kMiB, 384);  // pinned, and more than the sockets hold
    ASSERT_TRUE(site.set.becomes_direct());
    const auto sent = [&] { return holder.cluster().at("traffic").at("ucx").at("sent_bytes"); };
    const auto sent_before = sent();
    const uint64_t before = site.set.direct_reads();
    int looks = 0;
    holder.stop();
    const size_t read = site.set.read(60'000, [&] {
      if (looks % 16 == 0) holder.go_on();
      if (looks++ > 0) return false;
      wait_until([&] { return sent() != sent_before; });
      RangeSet::write(holder, "x", "new", OBJ_PUT_REPLACE);
      if (gives_up) holder.stop();
      return false;
    });
    EXPECT_EQ(read, site.set.ranges.size()) << gives_up;
    EXPECT_TRUE(!gives_up || site.set.direct_reads() == before);
  }
}

// The read lasts longer than one lease and the time for which a replaced copy is kept.
TEST(ClientCards, finish_a_long_read_however_often_it_is_replaced) {
  for (const size_t parts : {1U, 2048U}) {
    Site site(1, one_rail());
    site.set.add(site.nodes[1], "x", 16 * kMiB, parts);
    ASSERT_TRUE(site.set.becomes_direct());
    mock_cards_set(0, "us_per_mib", 350'000);
    const int64_t begun_bytes = count("bytes") + int64_t{kMiB};
    int replaces = 0;
    std::jthread writer([&](const std::stop_token& stop) {
      wait_until([&] { return count("bytes") > begun_bytes; });
      for (; !stop.stop_requested(); replaces++) {
        RangeSet::write(site.nodes[1], "x", std::string(kMiB, 'n'), OBJ_PUT_REPLACE);
        std::this_thread::sleep_for(200ms);
      }
    });
    EXPECT_TRUE(site.set.reads_directly()) << parts;
    writer = {};
    EXPECT_GT(replaces, 1);
  }
}

TEST(ClientCards, hand_a_replaced_put_to_objd_when_they_give_up) {
  Site site(1, one_rail());
  site.set.add(site.nodes[1], "x", 16 * kMiB);
  ASSERT_TRUE(site.set.becomes_direct());
  mock_cards_set(::getpid(), "us_per_mib", 100'000);
  const int64_t begun_bytes = count("bytes") + int64_t{kMiB};
  const uint64_t before = site.set.direct_reads();
  bool is_replaced = false;
  const size_t read = site.set.read(60'000, [&] {
    if (count("bytes") < begun_bytes || std::exchange(is_replaced, true)) return false;
    RangeSet::write(site.nodes[1], "x", "new", OBJ_PUT_REPLACE);
    mock_cards_set(::getpid(), "silent", 7);
    return false;
  });
  for (const char* const name : {"silent", "us_per_mib"}) mock_cards_set(::getpid(), name, 0);
  EXPECT_EQ(read, 1U);
  EXPECT_TRUE(is_replaced);
  EXPECT_EQ(site.set.direct_reads(), before);
}

TEST(ClientCards, use_the_spare_only_while_the_fast_ports_are_down) {
  Site site;
  site.set.add(site.nodes[1], "x", kPage);
  ASSERT_TRUE(wait_until([&] { return cards_of(site.set) == 1; }));
  for (int i = 0; i < 6; i++) {
    site.client = site.nodes[0].objd->open();
    ASSERT_TRUE(site.set.becomes_direct());
    EXPECT_EQ(cards_of(site.set) & 4, 0);
  }
  mock_cards_set(0, "down", 1);
  EXPECT_TRUE(wait_until([&] { return cards_of(site.set) == 2; }, 60'000));
  mock_cards_set(0, "down", 3);
  EXPECT_TRUE(wait_until([&] { return cards_of(site.set) == 4; }, 60'000));
  mock_cards_set(0, "down", 0);
  EXPECT_TRUE(wait_until([&] { return cards_of(site.set) == 1; }, 60'000));
}

TEST(ClientCards, avoid_a_far_card_and_leave_large_reads_to_all_rails) {
  Site site(1, {"--rdma-device", "mock0,mock1"});
  site.set.add(site.nodes[1], "x", kPage);
  ASSERT_TRUE(wait_until([&] { return cards_of(site.set) == 1; }));
  for (int i = 0; i < 6; i++) {
    site.client = site.nodes[0].objd->open();
    ASSERT_TRUE(site.set.becomes_direct());
    EXPECT_EQ(cards_of(site.set) & 2, 0);
  }
  RangeSet large(site.client);
  large.add(site.nodes[1], "large", 12 * kMiB);
  for (int i = 0; i < 2; i++) EXPECT_EQ(cards_of(large), 0);
}

TEST(ClientCards, read_many_objects_themselves_however_large_the_call_is) {
  Site site;
  char* const buffer = site.allocate(24 * kMiB);
  for (size_t i = 0; i < 24; i++) site.set.add(site.nodes[1], std::to_string(i), kMiB);
  ASSERT_TRUE(site.set.becomes_direct());
  for (size_t i = 0; i < 24; i++) site.set.ranges[i].buffer = buffer + i * kMiB;
  EXPECT_TRUE(site.set.becomes_direct());
}

TEST(ClientCards, make_one_slow_queue_pair_in_a_call) {
  Site site(4, {"--object-store-memory", "4M", "--objects-max", "1024", "--rdma-device", "mock2"});
  for (size_t node = 1; node <= 4; node++)
    site.set.add(site.nodes[node], std::to_string(node), kPage);
  mock_cards_set(::getpid(), "pair_us", 20'000);
  int64_t most = 0;
  EXPECT_TRUE(wait_until(
      [&] {
        std::this_thread::sleep_for(200ms);  // so that all grants are there together
        bool is_direct = false;
        most =
            std::max(most, counted("pairs_made", [&] { is_direct = site.set.reads_directly(); }));
        return is_direct;
      },
      60'000));
  mock_cards_set(::getpid(), "pair_us", 0);
  EXPECT_EQ(most, 1);
}

TEST(ClientCards, get_a_queue_pair_although_all_their_timeouts_are_short) {
  Site site;
  site.set.add(site.nodes[1], "x", kPage);
  const int64_t before = count("reads");
  EXPECT_TRUE(wait_until(
      [&] {
        site.set.read(20);
        return count("reads") > before;
      },
      60'000));
}

TEST(ClientCards, that_cannot_connect_pause_ever_longer_and_tell_objd) {
  Site site;
  site.set.add(site.nodes[1], "x", kPage);
  mock_cards_set(::getpid(), "foreign_gids", 1);
  const int64_t before = count("pairs_made");
  const auto began = std::chrono::steady_clock::now();
  EXPECT_TRUE(wait_until([&] { return site.set.read() == 1 && count("pairs_made") >= before + 4; },
                         60'000));
  EXPECT_GE(std::chrono::steady_clock::now() - began, 1s + 2s + 4s);
  mock_cards_set(::getpid(), "foreign_gids", 0);
  const auto direct = site.nodes[0].cluster().at("direct");
  EXPECT_GE(direct.at("failed_set_ups"), 3);
  EXPECT_EQ(direct.at("set_ups_failing"), true);
  EXPECT_TRUE(site.set.becomes_direct());
}

// As in a pod whose own address is not routed.
TEST(ClientCards, that_lead_nowhere_get_a_probe_and_no_read) {
  Site site;
  site.set.add(site.nodes[1], "x", kPage);
  mock_cards_set(::getpid(), "silent", 7);
  const int64_t before = count("failed_reads");
  EXPECT_TRUE(wait_until(
      [&] {
        EXPECT_EQ(site.set.read(), 1U);
        return site.nodes[0].cluster().at("direct").at("failed_set_ups") > 0;
      },
      60'000));
  EXPECT_EQ(count("failed_reads"), before + 1);
  mock_cards_set(::getpid(), "silent", 0);
  EXPECT_TRUE(site.set.becomes_direct());
}

TEST(ClientCards, register_a_buffer_in_pieces_and_with_the_ordering_of_objd) {
  for (const bool is_relaxed : {true, false}) {
    Site site(
        1, {"--rdma-relaxed-ordering", is_relaxed ? "on" : "off", "--registered-memory-max", "1G"});
    char* const buffer = site.allocate(64 * kMiB);
    site.set.add(site.nodes[1], "small", kPage);
    site.set.ranges[0].buffer = buffer;
    EXPECT_LT(counted("registered_bytes", [&] { ASSERT_TRUE(site.set.becomes_direct()); }), kMiB);

    // It lies in two pieces, each of which takes longer than a holder may be silent.
    RangeSet large(site.client);
    large.add(site.nodes[1], "large", kMiB);
    ASSERT_TRUE(large.becomes_direct());
    large.ranges[0].buffer = buffer + 16 * kMiB - 400'000;
    mock_cards_set(0, "register_us_per_mib", 100'000);
    const int64_t relaxed_bytes = count("relaxed_bytes");
    for (const size_t size_bytes : {8 * kMiB, 8 * kMiB, size_t{0}}) {
      EXPECT_EQ(counted("registered_bytes", [&] { EXPECT_TRUE(large.reads_directly()); }),
                size_bytes);
    }
    EXPECT_EQ(count("relaxed_bytes") - relaxed_bytes, is_relaxed ? 16 * kMiB : 0);
    EXPECT_EQ(-counted("pinned_bytes", [&] { obj_free(site.client.get(), buffer); }), 16 * kMiB);
    mock_cards_set(0, "register_us_per_mib", 0);
    large.ranges[0].buffer = site.allocate(64 * kMiB) + 16 * kMiB;
    EXPECT_TRUE(large.reads_directly());
  }
}

TEST(ClientCards, read_large_objects_of_several_holders_with_little_locked_memory) {
  Site site(4);
  for (size_t node = 1; node <= 4; node++)
    site.set.add(site.nodes[node], std::to_string(node), 3 * kMiB);
  site.set.ranges[0].buffer = site.allocate(3 * kMiB);
  rlimit locked{};
  ::prlimit(0, RLIMIT_MEMLOCK, nullptr, &locked);
  const rlimit little{std::min<rlim_t>(kMiB, locked.rlim_max), locked.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_MEMLOCK, &little), 0);
  RangeSet first(site.client);
  first.add(site.nodes[1], "first", kPage);
  EXPECT_TRUE(first.becomes_direct());
  mock_cards_set(::getpid(), "limits_memory", 1);
  EXPECT_TRUE(site.set.becomes_direct());
  EXPECT_LE(count("pinned_bytes"), kMiB);
  mock_cards_set(::getpid(), "limits_memory", 0);
  ::setrlimit(RLIMIT_MEMLOCK, &locked);
}

// As NCCL does. It must precede all registrations of the process.
const int kForkInit = ibv_fork_init();

TEST(ClientCards, leave_a_registered_buffer_to_a_forked_child) {
  ASSERT_EQ(kForkInit, 0);
  Site site;
  site.set.add(site.nodes[1], "x", 2 * kMiB);
  char* const buffer = site.allocate(2 * kMiB);
  site.set.ranges[0].buffer = buffer;
  ASSERT_GE(counted("pinned_bytes", [&] { site.set.becomes_direct(); }), 2 * kMiB);
  const std::string read(buffer, 2 * kMiB);
  Child child([&](TalkLine&) { return std::string_view(buffer, read.size()) == read ? 0 : 1; });
  EXPECT_EQ(child.wait(), 0);
}

// 256 descriptors let the holder have 32 direct connections.
TEST(ClientCards, do_not_wait_for_a_holder_that_has_displaced_them) {
  Site site;
  site.set.add(site.nodes[1], "x", kPage);
  ASSERT_TRUE(site.set.becomes_direct());
  const rlimit few{256, 256};
  ASSERT_EQ(::prlimit(site.nodes[1].objd->pid(), RLIMIT_NOFILE, &few, nullptr), 0);
  std::vector<Client> clients;
  for (int i = 0; i < 32; i++) {
    clients.push_back(std::exchange(site.client, site.nodes[0].objd->open()));
    ASSERT_TRUE(site.set.becomes_direct());
  }
  std::swap(site.client, clients.front());
  const int64_t pairs = count("pairs");
  int looks_with_pair = 0;
  EXPECT_EQ(site.set.read(60'000,
                          [&] {
                            looks_with_pair += count("pairs") == pairs ? 1 : 0;
                            return false;
                          }),
            1U);
  EXPECT_EQ(count("pairs"), pairs - 1);
  if (counts_are_checked()) {
    EXPECT_LE(looks_with_pair, 1);
  }
}

TEST(ClientCards, outwait_the_retransmission_of_a_packet) {
  Site site;
  site.set.add(site.nodes[1], "x", kPage);
  EXPECT_TRUE(wait_until([&] {
    mock_cards_set(0, "delay_us", 0);
    if (!site.set.reads_directly()) return false;
    mock_cards_set(0, "delay_us", 270'000);
    return site.set.reads_directly();
  }));
}

TEST(ClientCards, close_a_removed_device_in_any_call_to_objd_and_use_its_successor) {
  Site site(1, {"--rdma-device", "mock2"});
  site.set.add(site.nodes[1], "x", kMiB);
  site.set.ranges[0].buffer = site.allocate(kMiB);
  ASSERT_TRUE(site.set.becomes_direct());
  EXPECT_EQ(count("devices"), 1);
  mock_cards_set(0, "removed", 4);
  int puts = 0;
  EXPECT_TRUE(wait_until([&] {
    put(site.client, id_of(std::to_string(puts++)), "local");
    return count("devices") == 0;
  }));
  EXPECT_EQ(count("pinned_bytes"), 0);
  mock_cards_set(0, "removed", 0);
  EXPECT_TRUE(wait_until([&] { return cards_of(site.set) == 4; }, 50'000));
}

TEST(ClientCards, close_with_the_session) {
  Site site;
  site.set.add(site.nodes[1], "x", kMiB);
  ASSERT_TRUE(site.set.becomes_direct());
  site.nodes[0].objd.reset();
  EXPECT_EQ(site.set.read(100), 0U);
  EXPECT_EQ(count("devices"), 0);
  EXPECT_EQ(count("pinned_bytes"), 0);
}

// ThreadSanitizer must see the locks itself.
#if !defined(__SANITIZE_THREAD__)
thread_local std::set<const void*>* taken_locks = nullptr;

extern "C" [[gnu::visibility("default")]] int pthread_mutex_lock(pthread_mutex_t* mutex) {
  if (auto* const locks = std::exchange(taken_locks, nullptr)) {
    Dl_info caller{};
    ::dladdr(__builtin_return_address(0), &caller);
    if (!std::string_view(caller.dli_fname).contains("libmock_cards")) locks->insert(mutex);
    taken_locks = locks;
  }
  const timespec never{.tv_sec = INT64_MAX, .tv_nsec = 0};
  return ::pthread_mutex_timedlock(mutex, &never);
}

TEST(ClientCards, take_no_lock_that_another_thread_takes) {
  Site site;
  site.set.add(site.nodes[1], "plain", 100'000);
  site.set.add(site.nodes[1], "registered", kMiB);
  site.set.ranges[1].buffer = site.allocate(kMiB);
  ASSERT_TRUE(site.set.becomes_direct());
  std::array<std::set<const void*>, 2> locks;
  for (auto& own : locks) {
    std::thread([&] {
      site.set.read();
      taken_locks = &own;
      for (obj_range& each : site.set.ranges)
        obj_read_ranges(site.client.get(), &each, 1, -1, nullptr);
      taken_locks = nullptr;
    }).join();
  }
  EXPECT_FALSE(locks[0].empty()) << "the lock of the thread's own lane was not seen";
  for (const void* const lock : locks[0]) EXPECT_FALSE(locks[1].contains(lock));
}
#endif

}  // namespace obj::client_cards_test
