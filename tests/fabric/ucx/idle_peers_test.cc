// SPDX-License-Identifier: Apache-2.0
// Goal: idle connections give way, busy ones stay, and a frozen peer is noticed once there is work.
// Method: fabrics of one process. One that gets no turns is frozen.
#include <gtest/gtest.h>

#include <vector>

#include "tests/fabric/manual_records.hh"
#include "tests/fabric/ucx/read_peer.hh"
#include "tests/fabric/ucx/test_node.hh"

namespace obj::idle_peers_test {
namespace {

constexpr uint32_t kKept = 3;  // of four places
constexpr uint64_t kUntilSilentMs = 800;

// A silence outlasts the test.
UcxFabricOptions resting(uint32_t peers_max = 100) {
  return {.heartbeat_period_ms = 20,
          .heartbeat_misses = 10,
          .rest_after_ms = 100,
          .rest_ms = 600'000,
          .peers_max = peers_max};
}

// The parameter says whether the dialler is short of places, or else the listener.
class IdlePeers : public testing::TestWithParam<bool> {
 protected:
  PeerId connect() {
    const PeerId peer = dialler.dial(listener);
    EXPECT_TRUE(run([&] { return dialler.handler.up.contains(peer); }));
    return peer;
  }
  std::vector<PeerId> fill() {
    std::vector<PeerId> peers(kKept);
    for (PeerId& peer : peers) peer = connect();
    return peers;
  }
  bool run(const std::function<bool()>& done, uint64_t ms_max = 20'000) {
    return run_until({&dialler, &listener}, done, ms_max);
  }
  void rest() {
    run([] { return false; }, kUntilSilentMs);
  }

  TestNode dialler{resting(GetParam() ? 4 : 100)};
  TestNode listener{resting(GetParam() ? 100 : 4)};
};

TEST_P(IdlePeers, give_way_one_for_each_new_one_and_the_longest_idle_first) {
  const std::vector<PeerId> peers = fill();
  rest();
  ASSERT_TRUE(dialler.send(peers[0], "work") && dialler.send(peers[2], "work"));
  rest();
  ASSERT_TRUE(dialler.handler.down.empty());
  connect();
  ASSERT_TRUE(run([&] { return !listener.handler.down.empty(); }));
  rest();
  ASSERT_EQ(dialler.handler.down.size(), 1U);
  EXPECT_EQ(dialler.handler.down[peers[1]].where, kGaveWay.where);
}

TEST_P(IdlePeers, stay_while_either_end_has_work_that_no_frame_shows) {
  for (TestNode* const worker : {&dialler, &listener}) {
    const size_t downs = dialler.handler.down.size();
    for (PeerId peer = 1; peer < 10; peer++) worker->handler.busy.insert(peer);
    if (downs == 0) fill();
    rest();
    connect();
    rest();
    EXPECT_EQ(dialler.handler.down.size(), downs);
    worker->handler.busy.clear();
    ASSERT_TRUE(run([&] { return listener.handler.down.size() == downs + 1; }));
  }
}

TEST_P(IdlePeers, stay_if_the_diallers_work_has_only_just_begun) {
  const std::vector<PeerId> peers = fill();
  rest();
  dialler.handler.busy.insert(peers.begin(), peers.end());
  dialler.handler.busy.insert(peers.back() + 1);
  dialler.dial(listener);
  // Without steps, no tick tells of the work.
  const uint64_t until_ns = monotonic_ns() + 50'000'000;
  while (monotonic_ns() < until_ns) {
    dialler.fabric->progress(64);
    listener.fabric->progress(64);
  }
  rest();
  EXPECT_TRUE(dialler.handler.down.empty());
}

INSTANTIATE_TEST_SUITE_P(Ends, IdlePeers, testing::Bool());

class FrozenPeer : public testing::Test {
 protected:
  void SetUp() override {
    run_until({&own, &frozen}, [] { return false; }, kUntilSilentMs);
    ASSERT_FALSE(is_noticed(kUntilSilentMs)) << "it has promised silence";
  }
  bool is_noticed(uint64_t ms_max = 20'000) {
    return run_until({&own}, [&] { return !own.handler.down.empty(); }, ms_max);
  }

  TestNode own{resting(4)};
  TestNode frozen{resting()};
  const PeerId peer = frozen.dial(own);
};

TEST_F(FrozenPeer, is_noticed_after_a_message) {
  ASSERT_TRUE(own.send(own.handler.up.begin()->first, "work"));
  EXPECT_TRUE(is_noticed());
}

TEST_F(FrozenPeer, is_noticed_when_a_service_waits_for_it) {
  own.handler.busy.insert(own.handler.up.begin()->first);
  EXPECT_TRUE(is_noticed());
}

TEST_F(FrozenPeer, loses_its_place_when_that_is_needed) {
  TestNode other(resting());
  for (PeerId each = 1; each <= kKept; each++) other.handler.busy.insert(other.dial(own));
  EXPECT_TRUE(run_until({&own, &other}, [&] { return !own.handler.down.empty(); }));
  EXPECT_TRUE(other.handler.down.empty());
}

TEST(FrozenHolder, is_noticed_by_a_read_that_has_long_been_unanswered) {
  ManualRecords records;
  std::byte got{};
  ReadPeer holder({1, 10}, 4096, resting());
  ReadPeer reader({2, 20}, 4096, resting());
  holder.source.record_source = &records;
  reader.connect(holder);
  reader.read(holder.node, 1, 0, {&got, 1}, kRecordSlot);
  ASSERT_TRUE(run_until({&holder, &reader}, [&] { return records.last == 1; }));
  ASSERT_FALSE(
      run_until({&holder, &reader}, [&] { return reader.completions.done > 0; }, kUntilSilentMs));
  ASSERT_TRUE(run_until({&reader}, [&] { return reader.completions.done > 0; }));
  EXPECT_EQ(reader.completions.reads.at(1).error().code, ErrorCode::kDisconnected);
}

}  // namespace
}  // namespace obj::idle_peers_test
