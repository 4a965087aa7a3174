// SPDX-License-Identifier: Apache-2.0
// Hints, read-ahead, tickets and waiting in the daemon's reads: whole nodes in one thread. The
// workload checks under random faults that hints change no result.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/calls/range_batch.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_hints_test {

class Hinted : public ::testing::Test {
 protected:
  static constexpr uint32_t kReader = 1;
  static constexpr uint32_t kHolder = 2;
  static constexpr uint32_t kOther = 3;
  static constexpr uint64_t kMs = 1'000'000;
  static constexpr size_t kBytes = 8;

  void start() {
    for (const uint32_t number : {kReader, kHolder, kOther}) {
      cluster.start_node(number, {.arena_bytes = 4 << 20, .slots = 32'768});
    }
    reader().range_lanes = std::make_shared<session::RangeLane[]>(1);
    ASSERT_TRUE(cluster.settle());
    cluster.network.on_send = [this](const std::string&, std::span<const std::byte> bytes) {
      const auto message = directory::wire::decode(bytes);
      if (message && (std::holds_alternative<directory::wire::Lookup>(*message) ||
                      std::holds_alternative<directory::wire::Subscribe>(*message))) {
        questions++;
      }
    };
  }
  WholeNode& reader() { return cluster.node(kReader); }
  uint32_t hint_of(uint32_t id) { return reader().parts().hints.holder_of(HintKey(whole_id(id))); }

  // Each object of a node has that node's number as its bytes.
  void put(uint32_t node, uint32_t first, uint32_t count = 1, const Attributes& attributes = {}) {
    for (uint32_t id = first; id < first + count; id++) {
      ASSERT_TRUE(cluster.node(node).put(
          whole_id(id), std::vector(kBytes, static_cast<std::byte>(node)), attributes));
    }
    cluster.run_ms(30);
  }
  session::Outcome ask(uint32_t node, const Operation& operation) {
    const uint32_t tag = cluster.node(node).ask(operation);
    EXPECT_TRUE(cluster.run_until([&] { return cluster.node(node).answer(tag) != nullptr; }));
    return cluster.node(node).answer(tag)->completion.outcome;
  }

  struct How {
    uint32_t flags = OBJ_RANGE_NO_WAIT;
    uint32_t ticket = 0;
    Version if_version = 0;
    uint32_t count = 1;  // of ids
  };
  // Returns the node that has put the last id, or else its status.
  int read(uint32_t id) { return read(id, How{}); }
  int read(uint32_t first, const How& how) {
    client::RangeBatch batch(cluster.now_ns() + 2'000 * kMs, false, how.flags);
    std::vector<uint8_t> bytes(how.count);
    std::vector<obj_range> ranges(how.count);
    for (uint32_t i = 0; i < how.count; i++) {
      ranges[i] = {std::bit_cast<obj_id>(whole_id(first + i)), 0, 1, &bytes[i], 0, 0, 0};
      batch.add(ranges[i], {}, how.if_version);
      batch.advise(how.ticket);
    }
    session::RangeLane& lane = reader().range_lanes[0];
    std::vector<client::RangeBatch::Piece> pieces;
    while (batch.has_open() && cluster.now_ns() + kMs < batch.deadline_ns()) {
      batch.fill(lane, pieces);
      ask(kReader,
          op::ReadRanges{0, static_cast<uint32_t>(pieces.size()),
                         static_cast<int32_t>((batch.deadline_ns() - cluster.now_ns()) / kMs), 0,
                         (how.flags & OBJ_RANGE_MISS_FAST) != 0, session::kRangeLanesMax,
                         batch.request_flags()});
      batch.copy(lane, pieces);
      batch.take(lane.results, pieces);
      cluster.run_ms(1);
      batch.next_round(cluster.now_ns());
    }
    return ranges.back().status == OBJ_OK ? bytes.back() : ranges.back().status;
  }

  uint32_t questions = 0;  // lookups and subscriptions
  WholeCluster cluster;
};

TEST_F(Hinted, one_lookup_for_each_holder_serves_the_reads_and_gets_of_its_neighbours) {
  start();
  put(kHolder, 100, 100);
  put(kOther, 200, 100);
  for (uint32_t i = 0; i < 50; i++) {
    ASSERT_EQ(read(100 + i), kHolder);
    ASSERT_EQ(ask(kReader, op::Get{whole_id(200 + i), 1'000, i}), session::Outcome::kOk);
    cluster.run_ms(2);
  }
  EXPECT_EQ(questions, 2U);
  EXPECT_EQ(reader().objects.hints.right(), 98U);
}

TEST_F(Hinted, read_ahead_follows_the_order_of_puts_into_reused_slots) {
  start();
  put(kHolder, 1'000, 1'500);
  for (uint32_t i = 0; i < 1'500; i++)
    cluster.node(kHolder).ask(op::Delete{whole_id(1'000 + i * 611 % 1'500)});
  cluster.run_ms(500);
  put(kHolder, 5'000, 1'000);
  ask(kHolder, op::Delete{whole_id(5'501)});
  ASSERT_EQ(read(5'500), kHolder);
  cluster.run_ms(5);
  for (uint32_t id = 5'000; id < 6'000; id++) {
    ASSERT_EQ(hint_of(id) != 0, id >= 5'500 - 256 && id <= 5'501 + 256 && id != 5'501) << id;
  }
}

TEST_F(Hinted, read_ahead_stays_within_its_credit) {
  start();
  put(kHolder, 1, 32'000);
  ASSERT_TRUE(cluster.settle());
  for (uint32_t i = 0; i < 160; i++) ASSERT_EQ(read(1 + i * 7'919 % 32'000), kHolder);
  EXPECT_GT(reader().objects.hint_fetcher.blocks(), 16U);
  EXPECT_LE(reader().objects.hint_fetcher.blocks(), 16U + 160 / 16);
}

TEST_F(Hinted, a_reader_that_keeps_up_with_its_writer_seldom_reads_ahead) {
  start();
  for (uint32_t id = 1; id <= 30; id++) {
    put(kHolder, id);
    ASSERT_EQ(read(id), kHolder);
  }
  EXPECT_EQ(reader().objects.hint_fetcher.blocks(), 1U);
}

TEST_F(Hinted, a_malformed_or_foreign_answer_costs_its_connection_and_leaves_no_hint) {
  struct Stranger : MessageHandler {
    void on_peer_up(PeerId /*peer*/, bool /*is_ours*/) override {}
    void on_message(PeerId /*peer*/, std::span<const std::byte> /*message*/) override {}
    void on_peer_down(PeerId /*peer*/, const Error& /*why*/) override { hang_ups++; }
    int hang_ups = 0;
  } stranger;
  start();
  directory::FakeEndpoint endpoint(cluster.network, "stranger");
  endpoint.set_handler(stranger);
  for (const size_t size : {16UL, 17UL, 16 * (peer_wire::kAheadIdsMax + 1)}) {
    const ByteWriter answer =
        peer_wire::encode(peer_wire::AheadAnswer{kHolder, std::string(size, 0)});
    EXPECT_EQ(decode_batch<peer_wire::Message>(answer.bytes()).has_value(), size == 16);
    ASSERT_TRUE(endpoint.send(endpoint.dial(address_of(kReader)).value(), answer.bytes()));
  }
  cluster.run_ms(10);
  EXPECT_EQ(stranger.hang_ups, 3);
  EXPECT_EQ(hint_of(0), 0U);
}

TEST_F(Hinted, a_wrong_hint_gets_one_attempt_and_is_corrected) {
  start();
  put(kHolder, 1, 2);
  ASSERT_EQ(read(1, {.count = 2}), kHolder);
  for (const uint32_t id : {1U, 2U}) ask(kOther, op::Delete{whole_id(id)});
  put(kOther, 1);
  for (int round = 0; round < 2; round++) {
    EXPECT_EQ(read(1), kOther);
    EXPECT_EQ(read(2), OBJ_ENOTFOUND);
  }
  EXPECT_EQ(reader().objects.hints.wrong(), 2U);
}

TEST_F(Hinted, a_forgotten_node_that_has_missed_a_delete_is_not_asked) {
  start();
  put(kHolder, 1);
  for (int round = 0; round < 2; round++) ASSERT_EQ(read(1), kHolder);
  cluster.node(kHolder).freeze(true);
  ASSERT_EQ(ask(kOther, op::Delete{whole_id(1)}), session::Outcome::kOk);
  ASSERT_EQ(ask(kOther, op::Forget{kHolder}), session::Outcome::kOk);
  cluster.run_ms(1'000);
  const uint64_t messages = reader().messages_to_nodes();
  EXPECT_EQ(read(1), OBJ_ENOTFOUND);
  EXPECT_EQ(reader().messages_to_nodes(), messages);
}

TEST_F(Hinted, a_silent_node_delays_one_read_in_eight) {
  start();
  put(kHolder, 99);
  put(kOther, 1, 16);
  ASSERT_EQ(read(99), kHolder);
  cluster.node(kHolder).freeze(true);
  int delayed = 0;
  for (uint32_t id = 1; id <= 16; id++) {
    reader().parts().hints.set_holder(HintKey(whole_id(id)), kHolder);
    const uint64_t began_ns = cluster.now_ns();
    ASSERT_EQ(read(id), kOther);
    delayed += static_cast<int>((cluster.now_ns() - began_ns) / HolderQueries::kWithoutDirectoryNs);
  }
  EXPECT_EQ(delayed, 2);
}

TEST_F(Hinted, a_ticket_finds_a_put_that_is_not_reported_although_its_holder_is_slow) {
  start();
  ASSERT_TRUE(cluster.node(kHolder).put(whole_id(1), std::array{std::byte{kHolder}}));
  cluster.hold_reports(kHolder, true);
  cluster.node(kHolder).freeze(true);
  cluster.after_step = [this, thaw_ns = cluster.now_ns() + 100 * kMs] {
    cluster.node(kHolder).freeze(cluster.now_ns() < thaw_ns);
  };
  EXPECT_EQ(read(1, {.ticket = kHolder}), kHolder);
  cluster.hold_reports(kHolder, false);
  EXPECT_EQ(read(2, {.ticket = kHolder}), OBJ_ENOTFOUND);
  EXPECT_EQ(read(1, {.ticket = kOther}), kHolder);
  EXPECT_EQ(read(1, {.ticket = 77}), kHolder);
  put(kHolder, 100, 200);
  cluster.kill_directory();
  EXPECT_EQ(read(100, {.ticket = kHolder, .count = 200}), kHolder);
}

TEST_F(Hinted, a_read_that_waits_subscribes_and_ends_with_the_put) {
  start();
  const uint64_t put_ns = cluster.now_ns() + 1'000 * kMs;
  cluster.after_step = [&] {
    if (cluster.now_ns() == put_ns)
      cluster.node(kHolder).begin_put(whole_id(1), std::array{std::byte{kHolder}});
  };
  EXPECT_EQ(read(1, {.flags = 0}), kHolder);
  EXPECT_LT(cluster.now_ns(), put_ns + 5 * kMs);
  EXPECT_EQ(questions, 2U);
  EXPECT_EQ(read(2, {.flags = 0}), OBJ_ENOTFOUND);
  cluster.run_ms(1'000);
  reader().objects.directory.subscriptions().for_each(
      [](const auto&...) { FAIL() << "one is left"; });
}

TEST_F(Hinted, a_get_takes_over_the_subscription_of_a_read) {
  start();
  EXPECT_EQ(read(1, {.flags = 0}), OBJ_ENOTFOUND);
  const uint32_t tag = reader().ask(op::Get{whole_id(1), 9'000, 0});
  EXPECT_EQ(read(1, {.flags = 0}), OBJ_ENOTFOUND);
  cluster.run_ms(1'000);
  put(kHolder, 1);
  ASSERT_NE(reader().answer(tag), nullptr);
  EXPECT_EQ(reader().answer(tag)->completion.outcome, session::Outcome::kOk);
}

}  // namespace obj::sim::whole_hints_test
