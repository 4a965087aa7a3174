// SPDX-License-Identifier: Apache-2.0
// Gets that wait at a holder or follow hints, notices of use, and runs of deletes, on whole nodes.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_hops_test {
namespace {

using session::Outcome;

constexpr GetHints kAtTwo{.holder = 2};
constexpr GetHints kExpectedAtTwo{.holder = 2, .is_expected = true};

class Hops : public testing::Test {
 protected:
  // Afterwards node 1 has read from the others.
  void start() {
    cluster.fabric.via = ReadVia::kUcx;
    for (const uint32_t number : {1U, 2U, 3U}) {
      cluster.start_node(number, {.warm_connections = 1});
    }
    cluster.step_ns = 1'000'000;
    cluster.run_ms(2500);
    cluster.step_ns = 100'000;
    for (const uint32_t at : {2U, 3U}) {
      put(at, 100 + at);
      ASSERT_TRUE(has_read(get(100 + at, {}), 100 + at));
    }
    ASSERT_TRUE(cluster.settle());
    cluster.run_ms(100);
    cluster.network.on_send = [this](const std::string& from, std::span<const std::byte> bytes) {
      sent[from]++;
      sent_bytes[from] += bytes.size();
    };
    reads_before = cluster.fabric.posted_reads;
  }

  WholeNode& node(uint32_t number) { return cluster.node(number); }
  void put(uint32_t at, uint32_t id, uint32_t version = 0) {
    ASSERT_TRUE(node(at).put(whole_id(id), whole_content(id, 100, version)));
  }
  // The seal that puts the object. The node has the name's turn for it.
  op::Seal create(uint32_t at, uint32_t id) {
    const session::Completion created =
        node(at).await(node(at).ask(op::Create{whole_id(id), 100, 0, 0})).completion;
    node(at).fill(created.offset, whole_content(id, 100));
    return {{created.slot, created.generation}};
  }
  uint32_t get(uint32_t id, GetHints hints, int32_t timeout_ms = 5000, bool more = false) {
    return node(1).ask(op::Get{.id = whole_id(id),
                               .timeout_ms = timeout_ms,
                               .pin_cell = id,
                               .more = more,
                               .hints = hints});
  }
  Outcome await(uint32_t at, uint32_t tag) {
    const uint64_t began_ns = cluster.now_ns();
    const bool is_answered = cluster.run_until([&] { return node(at).answer(tag) != nullptr; });
    took_ms = (cluster.now_ns() - began_ns) / 1'000'000;
    return is_answered ? node(at).answer(tag)->completion.outcome : Outcome::kTimeout;
  }
  bool has_read(uint32_t tag, uint32_t id, uint32_t version = 0) {
    const bool is_right =
        await(1, tag) == Outcome::kOk &&
        std::ranges::equal(node(1).bytes(*node(1).answer(tag)), whole_content(id, 100, version));
    node(1).release(id);
    return is_right;
  }
  size_t parked() { return node(2).objects.answers.parked(); }
  bool is_subscribed(uint32_t id) {
    return node(1).objects.directory.subscriptions().contains(whole_id(id));
  }
  uint64_t reads() const { return cluster.fabric.posted_reads - reads_before; }
  // The bytes that the directory sends while node 1 deletes 50 objects of node 3.
  size_t bytes_of_deletes() {
    for (uint32_t id = 1; id <= 50; id++) put(3, id);
    EXPECT_TRUE(cluster.settle());
    sent.clear();
    sent_bytes.clear();
    std::vector<uint32_t> tags;
    for (uint32_t id = 1; id <= 50; id++) tags.push_back(node(1).ask(op::Delete{whole_id(id)}));
    for (const uint32_t tag : tags) EXPECT_EQ(await(1, tag), Outcome::kOk);
    for (uint32_t id = 1; id <= 50; id++) EXPECT_FALSE(node(3).holds(whole_id(id)));
    return sent_bytes["directory:1"];
  }

  std::map<std::string, int> sent;  // by address
  std::map<std::string, size_t> sent_bytes;
  WholeCluster cluster{test_seed()};
  uint64_t reads_before = 0;
  uint64_t took_ms = 0;  // by the last await()
};

TEST_F(Hops, a_waiting_ticket_gets_its_bytes_in_one_message_also_beside_other_deletes) {
  start();
  const uint32_t tag = get(1, kAtTwo);
  cluster.run_ms(5);
  EXPECT_TRUE(is_subscribed(1));
  ASSERT_EQ(await(1, node(1).ask(op::Delete{whole_id(103)})), Outcome::kOk);
  const op::Seal seal = create(2, 1);
  cluster.run_ms(1);
  cluster.freeze_directory(true);
  sent.clear();
  node(2).ask(seal);
  EXPECT_TRUE(has_read(tag, 1));
  cluster.run_ms(5);
  EXPECT_EQ(sent[address_of(2)], 1);
  EXPECT_EQ(sent[address_of(1)], 0);
  EXPECT_EQ(reads(), 0U);
  EXPECT_EQ(parked(), 0U);
}

TEST_F(Hops, an_expected_object_is_not_denied_and_is_found_elsewhere_after_a_while) {
  start();
  const uint32_t tag = get(1, kExpectedAtTwo);
  put(3, 1);
  cluster.run_ms(15);
  EXPECT_EQ(sent[address_of(2)], 0);
  EXPECT_FALSE(is_subscribed(1));
  EXPECT_TRUE(has_read(tag, 1));
  EXPECT_LT(took_ms, 15U);
  cluster.run_ms(5);
  EXPECT_EQ(parked(), 0U);
}

TEST_F(Hops, a_parked_ask_ends_with_its_get_or_its_connection) {
  start();
  get(1, kAtTwo, 30);
  get(2, kExpectedAtTwo, 10);
  get(3, kAtTwo);
  cluster.run_ms(5);
  EXPECT_EQ(parked(), 3U);
  cluster.run_ms(50);
  EXPECT_EQ(parked(), 1U);
  cluster.kill_node(1);
  EXPECT_TRUE(cluster.run_until([&] { return parked() == 0; }));
}

TEST_F(Hops, only_a_ticket_that_waits_is_parked_and_it_delays_no_miss) {
  start();
  EXPECT_EQ(await(1, get(1, {.holder = 2, .if_exists = true})), Outcome::kNotFound);
  get(2, {});
  cluster.run_ms(5);
  EXPECT_EQ(parked(), 0U);
  for (const GetHints waiting : {kAtTwo, kExpectedAtTwo}) {
    for (const uint32_t holder : {0U, 2U}) {
      const uint32_t id = 10 + holder + (waiting.is_expected ? 1 : 0);
      get(id, waiting);
      cluster.run_ms(2);
      EXPECT_EQ(await(1, get(id, {.holder = holder, .if_exists = true})), Outcome::kNotFound);
      EXPECT_LT(took_ms, 25U);
    }
  }
}

TEST_F(Hops, a_holder_parks_a_bounded_number_of_asks) {
  start();
  peer_wire::HolderQuery query{.wait = peer_wire::HolderQuery::Wait::kQuietly};
  for (uint32_t id = 0; id < HolderAnswers::kParkedMax; id++)
    query.ids.push_back(whole_id(1000 + id));
  node(2).objects.answers.take(PeerId{12345}, query);
  const uint32_t tag = get(1, kExpectedAtTwo);
  cluster.run_ms(5);
  EXPECT_EQ(parked(), HolderAnswers::kParkedMax);
  EXPECT_TRUE(is_subscribed(1));
  put(2, 1);
  EXPECT_TRUE(has_read(tag, 1));
}

TEST_F(Hops, a_parked_answer_that_a_delete_overtakes_serves_only_its_get) {
  start();
  const uint32_t tag = get(1, kExpectedAtTwo);
  cluster.run_ms(2);
  cluster.network.set_dropping(address_of(2), address_of(1), true);
  put(2, 1);
  cluster.run_ms(1);
  ASSERT_EQ(await(2, node(2).ask(op::Delete{whole_id(1)})), Outcome::kOk);
  cluster.network.set_dropping(address_of(2), address_of(1), false);
  cluster.run_ms(100);
  EXPECT_TRUE(has_read(tag, 1));
  EXPECT_FALSE(node(1).holds(whole_id(1)));
  put(2, 1, 7);
  EXPECT_TRUE(has_read(get(1, kAtTwo), 1, 7));
}

TEST_F(Hops, carried_bytes_wait_for_a_late_holder) {
  start();
  put(2, 1);
  const uint32_t first = get(1, kAtTwo, 5000, true);
  const uint32_t second = get(2, {.holder = 3, .is_expected = true});
  cluster.run_ms(3);
  put(3, 2);
  EXPECT_TRUE(has_read(first, 1) && has_read(second, 2));
  EXPECT_EQ(reads(), 0U);
}

TEST_F(Hops, carried_bytes_stay_for_20_ms) {
  start();
  PullDriver& driver = node(1).objects.driver;
  driver.offer(RemoteCopy{}, "bytes", ReadVia::kUcx);
  cluster.run_ms(19);
  EXPECT_FALSE(driver.offers().empty());
  cluster.run_ms(2);
  EXPECT_TRUE(driver.offers().empty());
}

TEST_F(Hops, carried_bytes_that_wait_serve_no_get_that_follows_a_delete) {
  start();
  put(2, 1);
  get(1, kAtTwo, 5000, true);
  get(2, {.holder = 3, .is_expected = true});
  cluster.run_ms(3);
  ASSERT_FALSE(node(1).objects.driver.offers().empty());
  ASSERT_EQ(await(1, node(1).ask(op::Delete{whole_id(1)})), Outcome::kOk);
  const uint32_t late = get(1, {.holder = 2, .if_exists = true});
  put(3, 2);
  EXPECT_EQ(await(1, late), Outcome::kNotFound);
  cluster.run_ms(20);
  EXPECT_TRUE(node(1).objects.driver.offers().empty());
  EXPECT_FALSE(node(1).holds(whole_id(1)));
}

TEST_F(Hops, a_short_get_of_a_few_ids_follows_hints) {
  start();
  op::Lookup lookup{{}, 5000};
  for (uint32_t id = 1; id <= 16; id++) {
    put(2 + id % 2, id);
    lookup.ids.push_back(whole_id(id));
  }
  ASSERT_TRUE(cluster.settle());
  ASSERT_EQ(await(1, node(1).ask(lookup)), Outcome::kOk);
  cluster.freeze_directory(true);
  std::vector<uint32_t> tags;
  for (uint32_t id = 1; id <= 16; id++) tags.push_back(get(id, {}, 100, id < 16));
  for (uint32_t id = 1; id <= 16; id++) EXPECT_TRUE(has_read(tags[id - 1], id));
  EXPECT_EQ(reads(), 0U);
}

TEST_F(Hops, a_holder_gets_one_notice_of_use_in_10_ms_and_the_first_at_once) {
  start();
  for (const uint32_t id : {1U, 2U}) put(2, id);
  ASSERT_TRUE(cluster.settle());
  const uint64_t began_ns = cluster.now_ns();
  const auto look_up = [&] {
    EXPECT_EQ(await(1, node(1).ask(op::Lookup{{whole_id(1), whole_id(2)}, 5000})), Outcome::kOk);
  };
  look_up();
  cluster.step();
  EXPECT_EQ(sent[address_of(1)], 1);
  while (cluster.now_ns() < began_ns + 35'000'000) look_up();
  cluster.run_ms(20);
  EXPECT_EQ(sent[address_of(1)], 5);
}

// Each id is in a verdict, a revoke and a grant.
TEST_F(Hops, deletes_travel_as_runs) {
  start();
  EXPECT_LT(bytes_of_deletes(), 50 * 110U);
  EXPECT_LE(sent["directory:1"], 10);
}

// A step is one hop, and far shorter than any timer.
class HandOff : public Hops {
 protected:
  void SetUp() override {
    start();
    cluster.network.is_lockstep = true;
    cluster.step_ns = 2'000;
  }
  // From the step in which node 2 acts on its client's request until node 1 has object 1.
  uint64_t hops_until_read(uint32_t tag) {
    cluster.step();
    const uint64_t sent_ns = cluster.now_ns();
    EXPECT_TRUE(has_read(tag, 1));
    return (cluster.now_ns() - sent_ns) / cluster.step_ns;
  }
};

// The claim, the leader's word to the reader, its ask, and the bytes.
TEST_F(HandOff, by_name_takes_four_hops) {
  const uint32_t tag = get(1, {});
  cluster.run_ms(30);
  node(2).begin_put(whole_id(1), whole_content(1, 100));
  EXPECT_EQ(hops_until_read(tag), 4U);
}

TEST_F(HandOff, to_a_parked_ticket_that_expects_the_put_takes_one_hop) {
  const uint32_t tag = get(1, kExpectedAtTwo);
  cluster.run_ms(1);
  node(2).begin_put(whole_id(1), whole_content(1, 100));
  EXPECT_EQ(hops_until_read(tag), 1U);
}

// As a stream's writer, which creates its next step before it has the bytes.
TEST_F(HandOff, of_an_object_that_was_created_early_takes_one_hop) {
  const op::Seal seal = create(2, 1);
  const uint32_t tag = get(1, kAtTwo);
  cluster.run_ms(1);
  node(2).ask(seal);
  EXPECT_EQ(hops_until_read(tag), 1U);
}

}  // namespace
}  // namespace obj::sim::whole_hops_test
