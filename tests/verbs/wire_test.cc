// SPDX-License-Identifier: Apache-2.0
// Two real objd whose reads cross a wire that loses, delays and breaks: every byte is right or the
// get ends with an error, soon, and reads go on once the wire is mended. Messages take another way,
// as over a management network, so that no heartbeat tells of the wire. Changes interfaces: only
// with ci/rxe/run --two-devices.
#include <gtest/gtest.h>

#include <chrono>
#include <thread>

#include "fabric/verbs/device/device_list.hh"
#include "fabric/verbs/device/ibv_adapter.hh"
#include "tests/base/shared_workers.hh"
#include "tests/cluster/cluster.hh"
#include "tests/cluster/slow_pull.hh"
#include "tests/fabric/verbs/test_table.hh"
#include "tests/verbs/wire.hh"

namespace obj {
namespace {

using namespace std::chrono_literals;

constexpr int kPatienceMs = 20'000;
constexpr size_t kBytes = 8'000'000;
constexpr uint64_t kPacketBytes = 4096;  // of data, at most

// The kernel asks the network for a partner's address and waits for a second, as after a cut. The
// reactor thread must not: its node would be dead to all others.
TEST(Wire, whose_far_end_is_silent_does_not_hold_the_reactor_thread_up) {
  TestTable table({1, 10});
  const Mapping scratch = test_memory(4096);
  struct : verbs::AdapterEvents {
    void on_work_done(uint64_t, const Result<void>&) override {}
    void on_port_changed() override {}
    void on_lost(const Error&) override {}
  } events;
  const auto port = verbs::choose_ports(verbs::list_devices(), {.devices = "rxa", .address = {}});
  ASSERT_TRUE(port.has_value()) << port.error();
  auto adapter = verbs::IbvAdapter::open(
      port->front(), {table.arena(), table.table(), scratch.bytes()}, {}, events, shared_workers());
  ASSERT_TRUE(adapter.has_value()) << adapter.error();
  const auto& gids = (*adapter)->facts().gids;
  const auto gid =
      std::ranges::find(gids, verbs::GidKind::kRoceV2LinkLocal, &verbs::GidEntry::kind);
  ASSERT_NE(gid, gids.end());
  verbs::QueueAddress nobody{.gid = gid->gid, .kind = gid->kind};
  nobody.gid.back() ^= 0x55;
  nobody.mtu_bytes = 1024;
  nobody.reads_max = 1;
  constexpr int kPartners = 200;
  std::vector<std::unique_ptr<verbs::ServingQueue>> queues;
  const uint64_t begin_ns = monotonic_ns();
  for (int i = 0; i < kPartners; i++) {
    auto queue = (*adapter)->make_serving(*gid, nobody);
    ASSERT_TRUE(queue.has_value()) << queue.error().where;
    queues.push_back(std::move(*queue));
  }
  // Each is system calls and a thread; to wait 100 ms for each would take 20 s.
  std::printf("%d queue pairs made in %.0f ms\n", kPartners, ms_since(begin_ns));
  EXPECT_LT(ms_since(begin_ns), 10'000);
  for (const auto& queue : queues) {
    std::optional<Result<void>> connected;
    ASSERT_TRUE(wait_until([&] { return (connected = queue->connected()).has_value(); }));
    EXPECT_FALSE(connected->has_value());
  }
  EXPECT_LT(ms_since(begin_ns), 20'000) << "they wait for one another";
}

class WireCluster : public testing::Test {
 protected:
  ClusterNode& owner() { return cluster_[0]; }
  ClusterNode& add_reader(const Flags& more = {}) {
    Flags flags{"--rdma-device", "rxb"};
    flags.insert(flags.end(), more.begin(), more.end());
    return cluster_.add(flags);
  }

  // Whole and right, in time, and over the wire.
  void expect_pull(ClusterNode& reader, size_t bytes) {
    const obj_id id = id_of("a");
    const std::string data = pattern(bytes, 1);
    ASSERT_THAT(put(owner().client, id, data), Gives(OBJ_OK));
    const uint64_t sent_before = packets_sent();
    const uint64_t begin_ns = monotonic_ns();
    obj_view view{};
    ASSERT_THAT(get(reader.client, id, view, kPatienceMs), Gives(OBJ_OK));
    const double took_ms = ms_since(begin_ns);
    const uint64_t sent = packets_sent() - sent_before;
    std::printf("%zu bytes in %.0f ms and %llu packets\n", bytes, took_ms,
                static_cast<unsigned long long>(sent));
    EXPECT_TRUE(data_of(view) == data);
    EXPECT_THAT(obj_release(reader.client.get(), &view), Gives(OBJ_OK));
    EXPECT_GE(sent, bytes / kPacketBytes) << "the reads did not cross the wire";
  }

  TestCluster cluster_{1, {"--transport", "verbs", "--rdma-device", "rxa"}};
};

TEST_F(WireCluster, that_loses_one_packet_in_a_hundred_brings_every_byte) {
  ClusterNode& reader = add_reader();
  const Impairment lossy("loss 1%");
  expect_pull(reader, kBytes);
  EXPECT_GT(Impairment::packets_dropped(), 0u);
}

TEST_F(WireCluster, that_loses_one_packet_in_twenty_brings_every_byte) {
  ClusterNode& reader = add_reader();
  const Impairment lossy("loss 5%");
  expect_pull(reader, kBytes / 4);
  EXPECT_GT(Impairment::packets_dropped(), 0u);
}

// A pull of several seconds that `cut` interrupts and `mend` allows to go on.
class CutWire : public WireCluster {
 protected:
  void expect_right_bytes_or_an_error(const std::function<void()>& cut,
                                      const std::function<void()>& mend) {
    ClusterNode& reader = add_reader({"--object-chunk-size", "64K", "--pull-bandwidth", "1M"});
    const std::string data = pattern(kBytes, 1);
    const obj_id id = id_of("a");
    ASSERT_THAT(put(owner().client, id, data), Gives(OBJ_OK));
    AsyncGet interrupted(reader.client, id);
    ASSERT_TRUE(wait_until([&] { return reader.cluster().at("pulled_bytes") > 500'000; }));
    cut();
    const uint64_t pulled_before = reader.cluster().at("pulled_bytes");
    std::this_thread::sleep_for(3s);
    // What had arrived may have been counted since.
    EXPECT_LT(reader.cluster().at("pulled_bytes"), pulled_before + 1'000'000) << "is not cut";
    const uint64_t sent_before = packets_sent();
    mend();
    const uint64_t begin_ns = monotonic_ns();
    const int status = interrupted.finish();
    std::printf("%s %.0f ms after the mend\n", obj_status_name(status), ms_since(begin_ns));
    EXPECT_LT(ms_since(begin_ns), 15'000);
    if (status != OBJ_OK) {
      EXPECT_EQ(status, OBJ_EUNAVAILABLE) << interrupted.reason();
    }
    obj_view view{};
    ASSERT_THAT(get(reader.client, id, view, kPatienceMs), Gives(OBJ_OK));
    EXPECT_TRUE(data_of(view) == data);
    EXPECT_GE(packets_sent() - sent_before, kBytes / 4 / kPacketBytes);
  }
};

TEST_F(CutWire, that_drops_all_for_three_seconds) {
  std::optional<Impairment> dead;
  expect_right_bytes_or_an_error([&] { dead.emplace("loss 100%"); }, [&] { dead.reset(); });
}

// The kernel forgets the route with the link.
TEST_F(CutWire, whose_link_is_down_for_three_seconds) {
  expect_right_bytes_or_an_error([] { run("ip link set va down"); },
                                 [] {
                                   run("ip link set va up");
                                   run("ip route replace 10.77.0.2 dev va src 10.77.0.1");
                                 });
}

TEST_F(WireCluster, of_twenty_milliseconds_brings_every_byte) {
  ClusterNode& reader = add_reader();
  const Impairment slow("delay 20ms");
  expect_pull(reader, kBytes);
}

}  // namespace
}  // namespace obj
