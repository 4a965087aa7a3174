// SPDX-License-Identifier: Apache-2.0
// Goal: lanes keep to their bounds, and the connections beyond those work over TCP.
// Method: two real fabrics on mock cards in one process, with many busy connections between them.
#include "fabric/lanes/message_lanes.hh"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "base/loop/worker_pool.hh"
#include "tests/cards/mock_cards.h"
#include "tests/fabric/ucx/test_node.hh"

namespace obj::message_lanes_test {

using testing::HasSubstr;

std::unique_ptr<UcxFabric> listening_fabric() {
  UcxFabricOptions options;
  options.listen = "127.0.0.1:0";
  return UcxFabric::create(options).value();
}

struct End {
  explicit End(const LaneOptions& options) : lanes(*fabric, options, timers, *workers) {
    lanes.attach(Service::kNode, handler);
    handler.when_message = [this](PeerId, std::span<const std::byte>) { received++; };
  }
  void turn() {
    fabric->progress(64);
    fabric->step(monotonic_ns());
    workers->progress(64);
    lanes.progress(64);
    timers.run(monotonic_ns());
  }
  [[nodiscard]] uint64_t refusals() const {
    return lanes.report().fallbacks.at(static_cast<size_t>(lanes::Reason::kLimit));
  }

  RecordingHandler handler;
  std::unique_ptr<UcxFabric> fabric = listening_fabric();
  TimerQueue timers;
  std::unique_ptr<WorkerPool> workers = WorkerPool::create(1).value();
  MessageLanes lanes;
  uint64_t received = 0;
};

class Pair {
 public:
  Pair(size_t connections, const LaneOptions& of_dialler, const LaneOptions& of_listener)
      : dialler(of_dialler), listener(of_listener) {
    await_ports();
    for (peers_.reserve(connections); peers_.size() < connections;) {
      peers_.push_back(transport().dial(listener.fabric->listen_address()).value());
    }
  }
  // Each round sends a message on each connection, and waits for all of them.
  bool talk_until(const std::function<bool()>& is_done) {
    const uint64_t until_ns = monotonic_ns() + 60'000'000'000;
    while (!is_done() && monotonic_ns() < until_ns) {
      const uint64_t goal = listener.received + peers_.size();
      for (const PeerId peer : peers_) EXPECT_TRUE(transport().send(peer, bytes_of("message")));
      while (listener.received < goal && monotonic_ns() < until_ns) {
        dialler.turn();
        listener.turn();
      }
      most_lanes = std::max(most_lanes, listener.lanes.report().lanes);
    }
    return is_done();
  }

  End dialler;
  End listener;
  uint32_t most_lanes = 0;  // of the listener

 private:
  // Offers before that would be repeated at random times.
  void await_ports() {
    std::optional<LaneTest> result;
    for (int attempt = 0; attempt < 10 && result.value_or(LaneTest{}).latency_ns == 0; attempt++) {
      result.reset();
      dialler.lanes.test(listener.fabric->listen_address(),
                         [&](const LaneTest& its) { result = its; });
      while (!result || listener.lanes.report().lanes + dialler.lanes.report().lanes > 0) {
        dialler.turn();
        listener.turn();
      }
    }
  }
  MessageTransport& transport() { return dialler.lanes.transport(Service::kNode); }

  std::vector<PeerId> peers_;
};

TEST(MessageLanes, are_no_more_than_their_limit) {
  Pair pair(5, {}, {.lanes_max = 3});
  EXPECT_TRUE(pair.talk_until(
      [&] { return pair.dialler.lanes.report().in_use == 3 && pair.listener.refusals() >= 4; }));
  EXPECT_EQ(pair.most_lanes, 3U);
}

TEST(MessageLanes, are_made_sixteen_at_a_time) {
  Pair pair(20, {}, {});
  mock_cards_set(::getpid(), "pair_us", 100'000);
  EXPECT_TRUE(pair.talk_until([&] { return pair.dialler.refusals() > 0; }));
  mock_cards_set(::getpid(), "pair_us", 0);
  EXPECT_THAT(pair.dialler.lanes.report().trouble, HasSubstr("many lanes are being made"));
  EXPECT_EQ(pair.dialler.lanes.report().lanes, 16U);
  EXPECT_TRUE(pair.talk_until([&] { return pair.dialler.lanes.report().in_use == 20; }));
}

struct FixedGauge final : MemoryGauge {
  uint64_t private_bytes() override { return bytes; }
  void trim() override {}
  uint64_t bytes = 0;
};

TEST(MessageLanes, take_an_eighth_of_the_memory_that_is_left) {
  FixedGauge gauge;
  MemoryLimit limit(gauge, 64 << 20, 0);
  gauge.bytes = limit.mark_bytes() - (2 << 20);
  Pair pair(4, {}, {.memory_limit = &limit});
  EXPECT_TRUE(pair.talk_until(
      [&] { return pair.dialler.lanes.report().in_use == 2 && pair.listener.refusals() >= 4; }));
  EXPECT_EQ(pair.most_lanes, 2U);
  gauge.bytes = 0;
  EXPECT_TRUE(pair.talk_until([&] { return pair.dialler.lanes.report().in_use == 4; }));
}

}  // namespace obj::message_lanes_test
