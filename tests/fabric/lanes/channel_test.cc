// SPDX-License-Identifier: Apache-2.0
// Goal: no fault of a lane loses, repeats, reorders or long delays a message, and a peer's
// impossible frame ends its connection.
// Method: two real channels on the fakes of fake_ends.hh, with directed and with random faults.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <random>

#include "base/fields.hh"
#include "fabric/message_transport.hh"
#include "tests/fabric/lanes/fake_ends.hh"
#include "tests/seed.hh"

namespace obj::lanes::channel_test {

using testing::HasSubstr;

class Lanes : public testing::Test, protected FakeEnds {
 protected:
  // Each of its bytes depends on its number.
  static Bytes message(uint64_t number, size_t size_bytes = 40) {
    Bytes bytes(size_bytes);
    for (size_t i = 0; i < size_bytes; i++) bytes[i] = static_cast<std::byte>(number * 31 + i);
    return bytes;
  }
  bool send(FakeEnd& from, size_t size_bytes = 40) {
    Direction& way = of(from);
    if (!from.channel.send(message(way.sent, size_bytes))) return false;
    way.sent++;
    way.open.emplace_back(size_bytes, now_ns);
    return true;
  }
  void check_deliveries() {
    for (FakeEnd* const from : {&dialler, &listener}) {
      Direction& way = of(*from);
      for (auto& got = other(*from).delivered; !got.empty(); got.pop_front()) {
        ASSERT_FALSE(way.open.empty()) << "a message came twice";
        ASSERT_EQ(got.front(), message(way.sent - way.open.size(), way.open.front().first));
        longest_ns = std::max(longest_ns, now_ns - way.open.front().second);
        way.open.pop_front();
      }
      ASSERT_EQ(from->broken_off, "");
    }
  }
  void talk(uint64_t ms) {
    for (; ms > 0; ms--) {
      send(dialler);
      send(listener);
      turn();
      check_deliveries();
    }
  }
  void expect_all_delivered() {
    for (int ms = 0; ms < 200; ms++) {
      turn();
      check_deliveries();
    }
    EXPECT_EQ(ways[0].open.size() + ways[1].open.size(), 0U);
  }
  static Bytes frame(Kind kind, uint64_t number, uint64_t delivered = 0, uint32_t size_bytes = 0) {
    const Header header{size_bytes, kind, {}, 0, number, delivered};
    const auto bytes = std::as_bytes(std::span(&header, 1));
    return {bytes.begin(), bytes.end()};
  }

  struct Direction {
    uint64_t sent = 0;
    std::deque<std::pair<size_t, uint64_t>> open;  // the size, and when it was sent
  };
  Direction& of(const FakeEnd& from) { return ways.at(&from == &dialler ? 0 : 1); }
  std::array<Direction, 2> ways;
  uint64_t longest_ns = 0;
};

TEST_F(Lanes, are_only_for_busy_connections_and_close_after_a_quiet_minute) {
  for (int i = 0; i < 100; i++) {
    send(dialler);
    run(70);
  }
  EXPECT_EQ(dialler.queues, 0U);
  talk(50);
  EXPECT_TRUE(dialler.channel.is_on_lane() && listener.channel.is_on_lane());
  run(59'000);
  EXPECT_TRUE(dialler.channel.has_lane());
  run(1100);
  EXPECT_TRUE(dialler.queue == nullptr && listener.queue == nullptr);
  talk(3000);
  EXPECT_TRUE(listener.channel.is_on_lane());
  expect_all_delivered();
}

TEST_F(Lanes, keep_messages_of_any_size_and_their_confirmations_off_tcp) {
  ASSERT_TRUE(bring_up());
  const uint64_t tcp_frames = dialler.tcp_frames + listener.tcp_frames;
  for (const size_t size_bytes :
       {size_t{0}, size_t{2020}, size_t{2021}, MessageTransport::kMessageBytesMax}) {
    for (int i = 0; i < 12; i++) ASSERT_TRUE(send(dialler, size_bytes));
    expect_all_delivered();
  }
  dialler.channel.ping();
  run(3);
  EXPECT_EQ(dialler.echoes, 1U);
  EXPECT_EQ(dialler.tcp_frames + listener.tcp_frames, tcp_frames);
}

TEST_F(Lanes, that_stall_delay_a_message_by_100_ms_and_are_used_again) {
  ASSERT_TRUE(bring_up());
  dialler.lane_stalled_until_ns = now_ns + 300 * kMs;
  talk(3000);
  EXPECT_LE(longest_ns, Channel::kStallNs + 2 * kMs);
  EXPECT_EQ(dialler.troubles[Reason::kStall], 1U);
  EXPECT_EQ(dialler.queues, 1U);
  EXPECT_TRUE(dialler.channel.is_on_lane() && listener.channel.is_on_lane());
}

TEST_F(Lanes, that_lead_nowhere_are_tried_ever_less_often_and_on_other_addresses) {
  dialler.lane_stalled_until_ns = kForeverNs;
  talk(200'000);
  EXPECT_THAT(dialler.attempts.size(), testing::AllOf(testing::Ge(7U), testing::Le(12U)));
  EXPECT_EQ(dialler.attempts.back(), dialler.attempts.size() - 1);
  EXPECT_LE(longest_ns, kMs);
  dialler.lane_stalled_until_ns = 0;
  talk(130'000);  // with a good minute
  dialler.channel.on_completion(false, std::unexpected(Error{ErrorCode::kDisconnected}));
  talk(1100);
  EXPECT_TRUE(dialler.channel.is_on_lane());
  EXPECT_EQ(dialler.attempts.back(), 0U);
}

TEST_F(Lanes, that_the_listener_cannot_make_cost_no_message) {
  listener.has_port = false;
  talk(400);
  EXPECT_EQ(dialler.troubles[Reason::kNoPort], 1U);
  listener.has_port = listener.is_card_stuck = true;
  talk(11'500);
  EXPECT_EQ(dialler.troubles[Reason::kSetUp], 1U);
  EXPECT_LE(longest_ns, kMs);
}

TEST_F(Lanes, refuse_messages_beyond_the_queue_and_hand_the_others_to_tcp_at_the_end) {
  ASSERT_TRUE(bring_up());
  dialler.lane_stalled_until_ns = kForeverNs;
  while (send(dialler, 1024)) {
  }
  EXPECT_EQ(of(dialler).sent, FakeEnd::kQueueBytesMax / 1024);
  dialler.channel.end();
  turn();
  check_deliveries();
  EXPECT_TRUE(of(dialler).open.empty());
  ASSERT_TRUE(send(listener));
  run(200);
  EXPECT_TRUE(dialler.delivered.empty());
}

TEST_F(Lanes, end_the_connection_at_each_impossible_frame) {
  const auto after_control = [](const Bytes& bytes) {
    FakeEnds ends;
    ends.bring_up();
    ends.listener.channel.on_control(bytes);
    return ends.listener.broken_off;
  };
  EXPECT_EQ(after_control(frame(Kind::kDrop, 77)), "") << "it is of another lane";
  EXPECT_THAT(after_control({}), HasSubstr("malformed"));
  EXPECT_THAT(after_control(frame(Kind::kConfirm, 1, 0, 5)), HasSubstr("malformed"));
  EXPECT_THAT(after_control(frame(Kind::kMessage, 0)), HasSubstr("malformed"));
  EXPECT_THAT(after_control(frame(Kind::kConfirm, 1, 1)), HasSubstr("confirmation"));
  EXPECT_THAT(after_control(frame(Kind::kResume, 1)), HasSubstr("resumes"));
  EXPECT_THAT(after_control(frame(Kind::kOffer, 2)), HasSubstr("an offer"));
  EXPECT_THAT(after_control(frame(Kind::kAnswer, 1)), HasSubstr("an answer"));

  const auto after_send = [](SlotHeader slot, const Bytes& bytes) {
    FakeEnds ends;
    ends.bring_up();
    ends.listener.arrive(ByteWriter().fixed(slot).raw(bytes).bytes());
    EXPECT_TRUE(ends.listener.delivered.empty());
    return ends.listener.broken_off;
  };
  EXPECT_THAT(after_send({33, 0}, {}), HasSubstr("credit"));
  EXPECT_THAT(after_send({0, 2045}, {}), HasSubstr("size"));
  EXPECT_THAT(after_send({0, 24}, frame(Kind::kMessage, 1)), HasSubstr("skipped"));
  EXPECT_THAT(after_send({0, 24}, frame(Kind::kMessage, 0, 1)), HasSubstr("confirmation"));
  EXPECT_THAT(after_send({0, 24}, frame(Kind::kMessage, 0, 0, 65'537)), HasSubstr("too long"));
  EXPECT_THAT(after_send({0, 24}, frame(Kind::kOffer, 1)), HasSubstr("unknown kind"));
}

TEST_F(Lanes, golden_offer) {
  dialler.channel.want_lane();
  dialler.turn();
  dialler.turn();
  ASSERT_EQ(dialler.tcp.size(), 1U);
  const Bytes& offer = dialler.tcp.front().second;
  const std::array<uint8_t, 24> header{42, 0, 0, 0, 5, 0, 0, 0, 1};
  ASSERT_EQ(offer.size(), 24U + 42);
  EXPECT_EQ(std::memcmp(offer.data(), header.data(), header.size()), 0);
}

// Each life is a connection of its own, since the pauses between its lanes grow.
class LanesUnderFaults : public Lanes, public testing::WithParamInterface<uint64_t> {};

TEST_P(LanesUnderFaults, deliver_each_message_once_in_order_and_soon) {
  constexpr uint64_t kTcpStallMs = 30;
  std::mt19937_64 random(test_seed() + GetParam());
  const auto happens = [&](uint64_t one_in) { return random() % one_in == 0; };
  const bool trickles = GetParam() % 4 == 0;
  for (int ms = 0; ms < 60'000 && !HasFatalFailure(); ms++) {
    for (FakeEnd* const end : {&dialler, &listener}) {
      if (happens(2)) send(*end, happens(200) ? random() % 65'537 : random() % 100);
      for (int i = happens(3000) ? 10 : 0; i > 0; i--) send(*end, 50'000);
      if (now_ns > end->tcp_stalled_until_ns && happens(50)) {
        end->tcp_stalled_until_ns = now_ns + random() % kTcpStallMs * kMs;
      }
      if (happens(1500)) end->lane_stalled_until_ns = now_ns + random() % 300 * kMs;
      if (end->queue != nullptr && happens(5000)) {
        end->channel.on_completion(happens(2), std::unexpected(Error{ErrorCode::kDisconnected}));
      }
      if (happens(50'000)) end->channel.drop({Reason::kRestart, ""});
    }
    turn(trickles ? random() % 2 : random() % 40);
    check_deliveries();
  }
  expect_all_delivered();
  EXPECT_LE(longest_ns, Channel::kStallNs + (kTcpStallMs + 3) * kMs);
  EXPECT_FALSE(dialler.troubles.empty());
  EXPECT_GT(dialler.queues, 0U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, LanesUnderFaults, testing::Range<uint64_t>(0, 16));

}  // namespace obj::lanes::channel_test
