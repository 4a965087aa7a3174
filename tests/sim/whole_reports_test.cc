// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_reports_test.cc -- how many messages puts and gets cost a node, and how long its
// reports wait.
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "directory/client/send_timer.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_reports_test {
namespace {

using directory::kCacheDelay;
using directory::kLongDelay;
using directory::kPutDelay;

constexpr uint64_t kStepNs = 2000;
constexpr uint64_t kTravelNs = 10 * kStepNs;  // to the directory, and from there to a subscriber
constexpr uint32_t kWriter = 1;
constexpr uint32_t kReader = 2;

class WholeReportsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    const WholeNodeOptions roomy{.arena_bytes = 4 << 20, .slots = 2048};
    cluster_.start_node(kWriter, roomy);
    cluster_.start_node(kReader, roomy);
    cluster_.run_ms(20);
    ASSERT_TRUE(cluster_.settle());
    cluster_.step_ns = kStepNs;
  }

  directory::DirectoryClient& client(uint32_t node) {
    return cluster_.node(node).objects.directory;
  }
  uint64_t sent(uint32_t node) { return cluster_.node(node).directory_messages(); }
  // The writer has the turns of the ids below `count` afterwards, so their puts send no claim.
  void claim(uint32_t count) {
    Writes& claims = *cluster_.node(kWriter).parts().writes;
    for (uint32_t id = 0; id < count; id++) claims.claim_expected(whole_id(id), kNoScope);
    ASSERT_TRUE(cluster_.run_until([&] { return claims.has_turn(whole_id(count - 1), kNoScope); }));
  }
  void put(uint32_t id) {
    ASSERT_TRUE(cluster_.node(kWriter).put(whole_id(id), whole_content(id, 8)));
  }
  void get(uint32_t id) {
    WholeNode& reader = cluster_.node(kReader);
    const uint32_t tag = reader.ask(op::Get{whole_id(id), 1000, id, false});
    ASSERT_TRUE(cluster_.run_until([&] { return reader.answer(tag) != nullptr; }, 100));
    ASSERT_EQ(reader.answer(tag)->completion.outcome, session::Outcome::kOk);
  }
  void watch(uint32_t node, uint32_t id) {
    client(node).subscribe(whole_id(id));
    cluster_.run_ms(1);
  }
  size_t copies_seen(uint32_t node, uint32_t id) {
    const directory::Located* const located = client(node).known(whole_id(id));
    return located != nullptr ? located->copies.size() : 0;
  }
  uint64_t ns_until_seen(uint32_t node, uint32_t id, size_t copies) {
    const uint64_t start_ns = cluster_.now_ns();
    EXPECT_TRUE(cluster_.run_until([&] { return copies_seen(node, id) == copies; }, 100));
    return cluster_.now_ns() - start_ns;
  }
  // The next put is part of a stream.
  void begin_stream() {
    put(0);
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.step(), client(kWriter).caught_up(); }));
  }

  WholeCluster cluster_;
};

TEST_F(WholeReportsTest, the_first_put_after_a_pause_is_reported_in_its_own_turn) {
  claim(3);
  for (uint32_t id = 0; id < 3; id++) {
    const uint64_t before = sent(kWriter);
    put(id);
    cluster_.step();
    EXPECT_EQ(sent(kWriter), before + 1);
    cluster_.run_ms(1);
  }
}

TEST_F(WholeReportsTest, a_stream_of_puts_takes_few_messages_and_delays_no_reader_for_long) {
  constexpr uint32_t kPuts = 1000;
  constexpr uint32_t kLag = (kPutDelay.most_ns + kTravelNs) / kStepNs;
  for (uint32_t id = 0; id < kPuts; id++) client(kReader).subscribe(whole_id(id));
  cluster_.run_ms(1);
  claim(kPuts);
  const uint64_t before = sent(kWriter);
  for (uint32_t id = 0; id < kPuts; id++) {
    put(id);
    cluster_.step();
    ASSERT_TRUE(id < kLag || copies_seen(kReader, id - kLag) == 1) << id;
  }
  EXPECT_LE(ns_until_seen(kReader, kPuts - 1, 1), kPutDelay.quiet_ns + kTravelNs);
  EXPECT_LE(sent(kWriter) - before, kPuts * kStepNs / kPutDelay.most_ns + 3);
}

TEST_F(WholeReportsTest, a_node_that_begins_to_wait_reports_its_puts_at_once) {
  claim(2);
  begin_stream();
  const uint64_t before = sent(kWriter);
  put(1);
  cluster_.step();
  ASSERT_EQ(sent(kWriter), before);
  cluster_.node(kWriter).ask(op::Get{whole_id(2), 1000, 0, false});
  cluster_.step();
  EXPECT_EQ(sent(kWriter), before + 1) << "the report and the subscription, in one bundle";
  for (uint64_t ns = 0; ns < kTravelNs / 2; ns += kStepNs) cluster_.step();
  EXPECT_EQ(cluster_.directory_state().describe(whole_id(1)).copies.size(), 1U);
}

TEST_F(WholeReportsTest, a_small_get_costs_one_message_and_its_copy_is_reported_later) {
  constexpr uint32_t kGets = 100;
  for (uint32_t id = 0; id <= kGets; id++) put(id);
  watch(kWriter, kGets);
  get(0);  // makes the connection
  const uint64_t before = sent(kReader);
  for (uint32_t id = 1; id <= kGets; id++) get(id);
  EXPECT_LE(sent(kReader) - before, kGets + 3);
  EXPECT_LE(ns_until_seen(kWriter, kGets, 2), kLongDelay.most_ns + kTravelNs);
}

TEST_F(WholeReportsTest, a_pulled_copy_is_reported_at_once_when_its_source_goes) {
  put(1);
  watch(kWriter, 1);
  get(1);
  cluster_.node(kWriter).store.withdraw(whole_id(1));
  ns_until_seen(kWriter, 1, 0);
  EXPECT_LE(ns_until_seen(kWriter, 1, 1), kTravelNs);
}

class CacheReports : public WholeReportsTest {
 protected:
  CacheReports() {
    cluster_.network.on_send = [this](const std::string& from, std::span<const std::byte> bytes) {
      const auto message = directory::wire::decode(bytes);
      const bool is_beat = message && std::holds_alternative<directory::wire::Heartbeat>(*message);
      if (!is_beat) said_[from]++;
    };
  }
  ~CacheReports() override { cluster_.network.on_send = nullptr; }

  // Its messages to the directory, without lone heartbeats.
  uint64_t said(uint32_t node) { return said_[address_of(node) + "/directory"]; }
  ObjectRef create(uint32_t id, uint64_t bytes = 8, SessionId session = 1) {
    WholeNode& writer = cluster_.node(kWriter);
    const AttributesRef cache({.retention = Retention::kCache});
    const uint32_t tag = writer.ask(op::Create{whole_id(id), bytes, 0, 1000, cache}, session);
    EXPECT_TRUE(cluster_.run_until([&] { return writer.answer(tag, session) != nullptr; }, 100));
    const session::Completion& made = writer.answer(tag, session)->completion;
    EXPECT_EQ(made.outcome, session::Outcome::kOk);
    return {made.slot, made.generation};
  }
  void seal(ObjectRef ref) { cluster_.node(kWriter).ask(op::Seal{ref}); }

 private:
  std::map<std::string, uint64_t> said_;
};

TEST_F(CacheReports, of_a_batch_of_puts_share_one_message_that_leaves_with_its_last) {
  create(9, 8, 2);      // another client's
  cluster_.run_ms(30);  // its turn is given back
  watch(kReader, 0);
  const std::array refs{create(0), create(1), create(2)};
  const uint64_t before = said(kWriter);
  for (const ObjectRef ref : refs) {
    cluster_.run_ms(3);
    seal(ref);
  }
  EXPECT_LE(ns_until_seen(kReader, 0, 1), kTravelNs);
  cluster_.run_ms(30);
  EXPECT_EQ(said(kWriter), before + 1);
}

TEST_F(CacheReports, of_a_put_wait_for_an_unsealed_one_only_so_long) {
  watch(kReader, 0);
  create(1);
  cluster_.run_ms(30);  // its turn is given back
  seal(create(0));
  EXPECT_LE(ns_until_seen(kReader, 0, 1), kCacheDelay.most_ns + kTravelNs);
}

TEST_F(CacheReports, of_an_eviction_share_the_message_of_the_put_that_it_made_room_for) {
  seal(create(0, 3 << 20));
  cluster_.run_ms(5);
  const uint64_t before = said(kWriter) + 1;  // with the claim
  const ObjectRef next = create(1, 3 << 20);
  ASSERT_FALSE(cluster_.node(kWriter).holds(whole_id(0)));
  cluster_.run_ms(5);
  seal(next);
  cluster_.run_ms(30);
  EXPECT_EQ(said(kWriter), before + 1);
}

TEST_F(CacheReports, of_a_copy_join_the_next_message_with_its_unsubscription) {
  seal(create(1, 1 << 20));
  watch(kWriter, 1);
  get(1);
  const uint64_t before = said(kReader);
  cluster_.run_ms(60);
  EXPECT_EQ(said(kReader), before);
  cluster_.node(kReader).ask(op::Lookup{{whole_id(2)}, 1000});
  EXPECT_LE(ns_until_seen(kWriter, 1, 2), kTravelNs);
  cluster_.run_ms(1);
  EXPECT_EQ(said(kReader), before + 1);
  EXPECT_EQ(client(kReader).subscriptions().leaving(), 0U);
}

TEST_F(CacheReports, of_a_copy_leave_within_half_a_second) {
  seal(create(1));
  watch(kWriter, 1);
  get(1);
  cluster_.step_ns = 100'000;
  cluster_.run_ms(500);
  EXPECT_EQ(copies_seen(kWriter, 1), 2U);
  EXPECT_EQ(client(kReader).subscriptions().leaving(), 0U);
}

}  // namespace
}  // namespace obj::sim::whole_reports_test
