// SPDX-License-Identifier: Apache-2.0
// Gets that wait for a newer version, on whole nodes. The nodes sleep between events, so that a
// missed wake-up hangs. Each case runs with a pin cell and without one.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/log.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_newer_test {
namespace {

using session::Outcome;

constexpr uint32_t kWriter = 1;
constexpr uint32_t kReader = 2;

class Newer : public testing::TestWithParam<bool> {
 protected:
  // Long enough for each node to learn the addresses of the others.
  Newer() {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = 1'000'000;
    cluster.nodes_sleep = true;
    cluster.start_directory(0, {.rebuild_grace_ms = 0, .loss_timeout_ms = 3000});
    cluster.start_node(kWriter, {.warm_connections = 1, .disk = &disk});
    for (const uint32_t at : {kReader, 3U}) cluster.start_node(at, {.warm_connections = 1});
    cluster.run_ms(2500);
  }

  WholeNode& node(uint32_t at = kReader) { return cluster.node(at); }
  FakeClients::Answer await(uint32_t tag, uint32_t at = kReader) {
    if (cluster.run_until([&] { return node(at).answer(tag) != nullptr; }, 10'000)) {
      return *node(at).answer(tag);
    }
    ADD_FAILURE() << "no answer";
    return {};
  }
  Outcome ask(const Operation& operation, uint32_t at = kReader) {
    return await(node(at).ask(operation), at).completion.outcome;
  }
  void replace(uint32_t at = kWriter) {
    value = whole_content(++puts, size_bytes);
    const AttributesRef attributes(Attributes{.retention = Retention::kKeep, .is_replacing = true});
    const session::Completion created =
        await(node(at).ask(op::Create{id, value.size(), 0, 0, attributes}), at).completion;
    node(at).fill(created.offset, value);
    ASSERT_EQ(ask(op::Seal{{created.slot, created.generation}, 8000}, at), Outcome::kOk);
    version = node(at).parts().held_put(id).value().version;
  }
  void evict(uint32_t at) {
    const op::Create all{whole_id(2), WholeNodeOptions().arena_bytes, 0, 1000};
    const session::Completion created = await(node(at).ask(all), at).completion;
    ASSERT_EQ(ask(op::Abort{{created.slot, created.generation}}, at), Outcome::kOk);
    ASSERT_FALSE(node(at).store.look_up(id));
  }

  op::GetNewer newer(Version after, int32_t timeout_ms = -1) const {
    op::GetNewer get{id, after, timeout_ms};
    if (GetParam()) get.pin_cell = 0;
    return get;
  }
  op::Get get(GetHints hints = {}) const {
    return {.id = id, .timeout_ms = 1000, .pin_cell = 0, .hints = hints};
  }
  bool waits(uint32_t tag, uint32_t at = kReader) {
    cluster.run_ms(1000);
    return node(at).answer(tag) == nullptr;
  }
  uint32_t park(uint32_t at = kReader) {
    const uint32_t tag = node(at).ask(newer(version));
    EXPECT_TRUE(waits(tag, at));
    return tag;
  }
  bool gives_last(uint32_t tag, uint32_t at = kReader, bool has_bytes = GetParam()) {
    const FakeClients::Answer answer = await(tag, at);
    EXPECT_EQ(answer.completion.outcome, Outcome::kOk) << answer.detail;
    EXPECT_EQ(node(at).clients.pins.size(), has_bytes ? 1U : 0U);
    const bool is_right = !has_bytes || std::ranges::equal(node(at).bytes(answer), value);
    node(at).release(0);
    return is_right && answer.completion.version() == version;
  }
  bool reads(GetHints hints = {}) { return gives_last(node().ask(get(hints)), kReader, true); }
  bool stays_subscribed() {
    cluster.run_ms(1000);
    return node().objects.directory.subscriptions().contains(id);
  }

  const ObjectId id = whole_id(1);
  size_t size_bytes = 100;
  uint32_t puts = 0;
  std::vector<std::byte> value;  // of the last put
  Version version = 0;           // the same
  FakeTierDisk disk;
  WholeCluster cluster;
};

INSTANTIATE_TEST_SUITE_P(PinCell, Newer, testing::Bool());

TEST_P(Newer, needs_no_message_pin_or_memory_while_parked) {
  const auto messages_in_10_s = [this] {
    const uint64_t before = node().directory_messages() + node().messages_to_nodes();
    cluster.run_ms(10'000);
    return node().directory_messages() + node().messages_to_nodes() - before;
  };
  replace();
  const uint64_t heartbeats = messages_in_10_s();
  const uint32_t tag = park();
  EXPECT_LE(messages_in_10_s(), heartbeats + 6) << "more than their jitter";
  EXPECT_TRUE(node().clients.pins.empty());
  EXPECT_EQ(node().store.ledger().free_bytes, node().store.ledger().capacity_bytes);
  replace();
  EXPECT_TRUE(gives_last(tag));
  EXPECT_EQ(node().holds(id), GetParam());
  EXPECT_FALSE(stays_subscribed());
}

TEST_P(Newer, waits_through_a_delete_for_the_next_put) {
  replace();
  for (const uint32_t at : {kWriter, kReader, 3U}) {
    const uint32_t tag = park();
    ASSERT_EQ(ask(op::Delete{id}, at), Outcome::kOk);
    EXPECT_TRUE(waits(tag));
    replace(at);
    EXPECT_TRUE(gives_last(tag)) << at;
  }
}

TEST_P(Newer, fails_while_the_object_is_lost) {
  replace(3);
  const uint32_t tag = park();
  cluster.kill_node(3);
  EXPECT_EQ(await(tag).completion.outcome, Outcome::kLost);
  EXPECT_EQ(ask(newer(version)), Outcome::kLost);
  EXPECT_EQ(ask(get()), Outcome::kLost);
  replace();
  EXPECT_TRUE(gives_last(node().ask(newer(0))));
}

// In the second round, a get with a pin cell has left a copy of the old value.
TEST_P(Newer, finds_a_replace_from_its_time_without_the_directory) {
  replace();
  for (int round = 0; round < 2; round++) {
    const uint32_t tag = park();
    cluster.network.set_partition(address_of(kReader) + "/directory", "directory:1", true);
    replace();
    EXPECT_TRUE(waits(tag));
    cluster.network.set_partition(address_of(kReader) + "/directory", "directory:1", false);
    EXPECT_TRUE(gives_last(tag));
  }
}

TEST_P(Newer, outlasts_the_directory) {
  replace();
  const uint32_t tag = park();
  cluster.kill_directory();
  EXPECT_TRUE(waits(tag));
  cluster.start_directory();
  replace();
  EXPECT_TRUE(gives_last(tag));
}

TEST_P(Newer, does_not_believe_what_an_earlier_connection_has_shown) {
  replace();
  park();
  cluster.network.set_partition(address_of(kReader) + "/directory", "directory:1", true);
  cluster.run_ms(2000);
  ASSERT_EQ(ask(op::Delete{id}, kWriter), Outcome::kOk);
  EXPECT_EQ(ask(newer(0, 500)), Outcome::kTimeout);
}

TEST_P(Newer, goes_on_when_a_new_connection_shows_the_same) {
  replace();
  park();
  cluster.network.set_partition(address_of(kReader) + "/directory", "directory:1", true);
  cluster.run_ms(2000);
  const uint32_t tag = node().ask(newer(0));
  cluster.run_ms(100);
  cluster.network.set_partition(address_of(kReader) + "/directory", "directory:1", false);
  EXPECT_TRUE(gives_last(tag));
}

TEST_P(Newer, leaves_an_old_value_in_storage) {
  replace();
  evict(kWriter);
  const uint32_t tag = park(kWriter);
  EXPECT_TRUE(node(kWriter).parts().is_cold(id));
  replace(3);
  EXPECT_TRUE(gives_last(tag, kWriter));
}

TEST_P(Newer, polls_reach_a_new_value_in_storage) {
  replace();
  evict(kWriter);
  EXPECT_EQ(ask(newer(0, 0), kWriter), GetParam() ? Outcome::kTimeout : Outcome::kOk);
  cluster.run_ms(100);
  EXPECT_TRUE(gives_last(node(kWriter).ask(newer(0, 0)), kWriter));
}

TEST_P(Newer, does_not_fetch_an_evicted_old_value) {
  replace();
  ASSERT_TRUE(reads());
  const uint32_t tag = park();
  evict(kReader);
  EXPECT_TRUE(waits(tag));
  EXPECT_FALSE(node().holds(id));
  replace();
  EXPECT_TRUE(gives_last(tag));
}

TEST_P(Newer, leaves_no_subscription_however_it_ends) {
  EXPECT_EQ(ask(newer(0, 500)), Outcome::kTimeout);
  EXPECT_FALSE(stays_subscribed());
  const uint32_t tag = park();
  node().ask(op::Cancel{tag});
  EXPECT_EQ(await(tag).completion.outcome, Outcome::kCancelled);
  EXPECT_FALSE(stays_subscribed());
  for (const SessionId session : {2U, 3U}) node().ask(newer(0), session);
  node().service.end_session(2);
  EXPECT_TRUE(stays_subscribed());
  node().service.end_session(3);
  EXPECT_FALSE(stays_subscribed());
}

TEST_P(Newer, shares_its_subscription_with_other_gets) {
  replace();
  for (const GetHints hints : {GetHints{},
                               {.if_exists = true},
                               {.holder = kWriter},
                               {.holder = 3},
                               {.holder = kWriter, .if_exists = true}}) {
    evict(kReader);
    const uint32_t tag = park();
    EXPECT_TRUE(reads(hints));
    ASSERT_EQ(ask(op::Delete{id}, kWriter), Outcome::kOk);
    EXPECT_EQ(ask(get(hints)), Outcome::kNotFound);
    replace();
    EXPECT_TRUE(gives_last(tag));
  }
}

TEST_P(Newer, subscribes_after_a_get_by_ticket_that_did_not) {
  replace();
  const uint32_t by_ticket = node().ask(get({.holder = kWriter}));
  const uint32_t tag = park();
  EXPECT_TRUE(gives_last(by_ticket, kReader, true));
  replace();
  EXPECT_TRUE(gives_last(tag));
}

TEST_P(Newer, leaves_the_subscription_to_a_get_that_still_waits) {
  node().ask(newer(0, 100));
  const uint32_t tag = node().ask(op::Get{.id = id, .timeout_ms = -1, .pin_cell = 0});
  EXPECT_TRUE(waits(tag));
  replace();
  EXPECT_TRUE(gives_last(tag, kReader, true));
  EXPECT_FALSE(stays_subscribed());
}

// The directory places subscribers in a tree, but these do not fetch the object.
TEST_P(Newer, does_not_delay_a_broadcast) {
  constexpr uint32_t kNodes = 10;
  size_bytes = directory::kBroadcastBytesMin;
  for (uint32_t at = 1; at <= kNodes; at++) cluster.start_node(at, {.arena_bytes = 4 * size_bytes});
  cluster.run_ms(2500);
  const auto ms_of_read = [this] {
    const uint64_t began_ns = cluster.now_ns();
    EXPECT_TRUE(reads());
    return (cluster.now_ns() - began_ns) / 1'000'000;
  };
  replace();
  const uint64_t alone_ms = ms_of_read();
  replace();
  std::vector<uint32_t> tags(kNodes + 1);
  for (uint32_t at = 3; at <= kNodes; at++) tags[at] = node(at).ask(newer(version));
  cluster.run_ms(20);
  EXPECT_LE(ms_of_read(), 2 * alone_ms);
  replace();
  const uint64_t replaced_ns = cluster.now_ns();
  for (uint32_t at = 3; at <= kNodes; at++) EXPECT_TRUE(gives_last(tags[at], at));
  EXPECT_LE((cluster.now_ns() - replaced_ns) / 1'000'000, (GetParam() ? kNodes : 1) * alone_ms);
}

}  // namespace
}  // namespace obj::sim::whole_newer_test
