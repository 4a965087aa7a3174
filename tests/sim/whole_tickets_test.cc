// SPDX-License-Identifier: Apache-2.0
// Lookups, gets that wait for no put, and gets by ticket, on whole nodes.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <random>
#include <string>
#include <vector>

#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_tickets_test {
namespace {

using session::Outcome;
using session::Place;
using session::Presence;

constexpr GetHints kIfExists{.if_exists = true};

class WholeTickets : public testing::Test {
 protected:
  // Long enough for each node to learn the addresses of the others.
  WholeTickets() {
    for (const uint32_t number : {1U, 2U, 3U}) start(number);
    cluster.step_ns = 1'000'000;
    cluster.run_ms(2500);
    cluster.step_ns = 100'000;
  }

  void start(uint32_t number, FakeTierDisk* disk = nullptr) {
    cluster.start_node(number, {.warm_connections = 1, .disk = disk});
  }
  WholeNode& node(uint32_t number) { return cluster.node(number); }
  void put(uint32_t at, uint32_t id, uint32_t version = 0, const Attributes& attributes = {}) {
    ASSERT_TRUE(node(at).put(whole_id(id), content(id, version), attributes));
  }
  // For a directory that does not answer: it has granted the name just before.
  void put_unheard(uint32_t at, uint32_t id, uint32_t version = 0,
                   const Attributes& attributes = {}) {
    ASSERT_TRUE(node(at).plant(whole_id(id), content(id, version), attributes));
  }
  static std::vector<std::byte> content(uint32_t id, uint32_t version) {
    return whole_content(id, 100 + version, version);
  }
  // Leaves the object in the node's storage only.
  void put_cold(uint32_t at, uint32_t id) {
    put(at, id);
    make_cold(at, id);
  }
  void make_cold(uint32_t at, uint32_t id) {
    ASSERT_EQ(ask(at, op::Spill{whole_id(id)}), Outcome::kOk);
    for (uint32_t filler = 1000 * id; node(at).store.look_up(whole_id(id)); filler++) {
      ASSERT_TRUE(node(at).put(whole_id(filler), whole_content(filler, 8192)));
      ASSERT_EQ(ask(at, op::Spill{whole_id(filler)}), Outcome::kOk);
    }
  }

  FakeClients::Answer await(uint32_t at, uint32_t tag) {
    const uint64_t began_ns = cluster.now_ns();
    EXPECT_TRUE(cluster.run_until([&] { return node(at).answer(tag) != nullptr; }));
    took_ms = (cluster.now_ns() - began_ns) / 1'000'000;
    const FakeClients::Answer* const answer = node(at).answer(tag);
    return answer != nullptr ? *answer : FakeClients::Answer{};
  }
  Outcome ask(uint32_t at, const Operation& operation) {
    return await(at, node(at).ask(operation)).completion.outcome;
  }
  static op::Get get(uint32_t id, GetHints hints, int32_t timeout_ms = 5000) {
    return {.id = whole_id(id), .timeout_ms = timeout_ms, .pin_cell = id, .hints = hints};
  }
  bool has_read(uint32_t at, uint32_t tag, uint32_t id, uint32_t version = 0) {
    const FakeClients::Answer answer = await(at, tag);
    const bool is_right = answer.completion.outcome == Outcome::kOk &&
                          std::ranges::equal(node(at).bytes(answer), content(id, version));
    node(at).release(id);
    return is_right;
  }
  bool reads(uint32_t at, uint32_t id, GetHints hints, uint32_t version = 0) {
    return has_read(at, node(at).ask(get(id, hints)), id, version);
  }

  std::vector<Presence> look_up(uint32_t at, const std::vector<uint32_t>& ids,
                                int32_t timeout_ms = 5000) {
    op::Lookup lookup{{}, timeout_ms};
    for (const uint32_t id : ids) lookup.ids.push_back(whole_id(id));
    return found_by(at, node(at).ask(lookup), ids.size());
  }
  std::vector<Presence> found_by(uint32_t at, uint32_t tag, size_t count) {
    EXPECT_EQ(await(at, tag).completion.outcome, Outcome::kOk);
    const std::vector<std::byte>& bytes = node(at).clients.results[{1, tag}];
    std::vector<Presence> found(std::min(count, bytes.size() / sizeof(Presence)));
    std::memcpy(static_cast<void*>(found.data()), bytes.data(), std::span(found).size_bytes());
    return found;
  }
  std::vector<Place> places(uint32_t at, const std::vector<uint32_t>& ids,
                            int32_t timeout_ms = 5000) {
    std::vector<Place> found;
    for (const Presence& each : look_up(at, ids, timeout_ms)) found.push_back(each.place);
    return found;
  }
  void cut_from_directory(uint32_t number, bool is_cut) {
    cluster.network.set_partition(address_of(number) + "/directory", "directory:1", is_cut);
  }

  // Its reports wait, and the leader does not notice before the end of its lease.
  void mute_towards_directory(uint32_t number) {
    cluster.network.set_dropping(address_of(number), "directory:1", true);
  }

  FakeTierDisk own_disk;
  FakeTierDisk other_disk;
  WholeCluster cluster{test_seed()};
  uint64_t took_ms = 0;  // by the last await()
};

// ---- lookups ------------------------------------------------------------------------------------

TEST_F(WholeTickets, a_lookup_names_each_place_and_size_and_moves_nothing) {
  start(1, &own_disk);
  start(2, &other_disk);
  put_cold(1, 1);
  put_cold(2, 2);
  put(1, 3);
  put(3, 4, 7);
  ASSERT_TRUE(node(1).store.create(
      {.id = whole_id(5), .data_bytes = 9, .metadata_bytes = 3, .creator = 1}));
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(
      places(1, {1, 2, 3, 4, 5, 6, 4}),
      (std::vector{Place::kLocalStorage, Place::kRemoteStorage, Place::kLocalMemory,
                   Place::kRemoteMemory, Place::kCreating, Place::kNowhere, Place::kRemoteMemory}));
  const std::vector<Presence> found = look_up(1, {1, 2, 4, 5});
  EXPECT_EQ(found.at(0).data_bytes, 100U);
  EXPECT_EQ(found.at(1).data_bytes, 100U);
  EXPECT_EQ(found.at(2).data_bytes, 107U);
  EXPECT_EQ(found.at(3).metadata_bytes, 3U);
  EXPECT_EQ(node(1).objects.pulled_bytes(), 0U);
  EXPECT_EQ(node(1).tier->reads, 0);
}

TEST_F(WholeTickets, a_lookup_finds_the_shared_record_of_a_dead_node) {
  other_disk.mark = 5;
  start(2, &other_disk);
  put_cold(2, 1);
  ASSERT_TRUE(cluster.settle());
  cluster.kill_node(2);
  cluster.run_ms(1500);
  EXPECT_EQ(places(1, {1}), std::vector{Place::kSharedStorage});
}

TEST_F(WholeTickets, a_new_directory_calls_nothing_absent_before_a_dead_nodes_records_are_read) {
  other_disk.mark = 5;
  start(2, &other_disk);
  start(3, &other_disk);
  put_cold(2, 1);
  ASSERT_TRUE(cluster.settle());
  cluster.kill_node(2);
  cluster.kill_directory();
  node(3).tier->is_slow_to_look = true;
  cluster.start_directory(0, {.rebuild_grace_ms = 100});
  cluster.step_ns = 1'000'000;
  cluster.run_ms(15'000);
  EXPECT_EQ(places(1, {1, 2}, 50), (std::vector{Place::kUnknown, Place::kUnknown}));
  node(3).tier->is_slow_to_look = false;
  EXPECT_EQ(places(1, {1, 2}), (std::vector{Place::kSharedStorage, Place::kNowhere}));
}

TEST_F(WholeTickets, a_lookup_calls_nothing_absent_without_the_directory) {
  put(1, 1);
  put(2, 2);
  ASSERT_TRUE(cluster.settle());
  const std::vector only_local{Place::kLocalMemory, Place::kUnknown, Place::kUnknown};
  EXPECT_EQ(places(1, {1, 2, 3}, 0), only_local);
  cluster.kill_directory();
  EXPECT_EQ(places(1, {1, 2, 3}, 50), only_local);

  cut_from_directory(2, true);
  cluster.start_directory(0, {.rebuild_grace_ms = 3000});
  EXPECT_EQ(places(1, {1, 2, 3}, 500), only_local);
  cut_from_directory(2, false);
  EXPECT_EQ(places(1, {1, 2, 3}),
            (std::vector{Place::kLocalMemory, Place::kRemoteMemory, Place::kNowhere}));
}

TEST_F(WholeTickets, a_lookup_whose_answer_takes_several_messages_does_not_pause) {
  std::vector<uint32_t> ids;
  for (uint32_t id = 0; id < session::kLookupIdsMax; id++) {
    put(2, id, 0, {.name = std::string(kNameBytesMax, 'n')});
    ids.push_back(id);
  }
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(places(1, ids), std::vector(ids.size(), Place::kRemoteMemory));
  EXPECT_LT(took_ms, 15U);
}

TEST_F(WholeTickets, a_lookup_names_the_nearest_of_several_copies) {
  start(2, &other_disk);
  put(2, 1);
  ASSERT_TRUE(cluster.settle());
  ASSERT_TRUE(reads(3, 1, {}));
  make_cold(2, 1);
  cluster.run_ms(100);
  EXPECT_EQ(places(1, {1}), std::vector{Place::kRemoteMemory});
}

TEST_F(WholeTickets, a_lookup_trusts_this_node_over_an_older_answer) {
  put(2, 2);
  ASSERT_TRUE(cluster.settle());
  cluster.freeze_directory(true);
  const uint32_t tag = node(1).ask(op::Lookup{{whole_id(2), whole_id(3)}, 5000});
  cluster.run_ms(5);
  put_unheard(1, 3);
  cluster.run_ms(5);
  cluster.freeze_directory(false);
  const std::vector<Presence> found = found_by(1, tag, 2);
  EXPECT_EQ(found.at(0).place, Place::kRemoteMemory);
  EXPECT_EQ(found.at(1).place, Place::kLocalMemory);
}

TEST_F(WholeTickets, lookups_of_one_turn_keep_their_own_session_and_deadline) {
  cluster.freeze_directory(true);
  const uint32_t patient = node(1).ask(op::Lookup{{whole_id(1)}, 5000});
  const uint32_t hasty = node(1).ask(op::Lookup{{whole_id(1)}, 10});
  const uint32_t of_another = node(1).ask(op::Lookup{{whole_id(1)}, 10}, 7);
  cluster.run_ms(20);
  EXPECT_EQ(node(1).answer(patient), nullptr);
  EXPECT_NE(node(1).answer(hasty), nullptr);
  EXPECT_NE(node(1).answer(of_another, 7), nullptr);
}

TEST_F(WholeTickets, a_lookup_ends_with_its_session) {
  cluster.freeze_directory(true);
  const uint32_t tag = node(1).ask(op::Lookup{{whole_id(1)}, -1}, 7);
  cluster.run_ms(5);
  node(1).service.end_session(7);
  cluster.freeze_directory(false);
  EXPECT_EQ(places(1, {1}), std::vector{Place::kNowhere});
  EXPECT_EQ(node(1).answer(tag, 7), nullptr);
}

// ---- gets that wait for no put ------------------------------------------------------------------

TEST_F(WholeTickets, a_miss_takes_one_round_trip_and_leaves_other_gets_waiting) {
  EXPECT_EQ(ask(1, get(1, kIfExists)), Outcome::kNotFound);
  EXPECT_LT(took_ms, 10U);
  const uint32_t waiting = node(1).ask(get(1, {}));
  cluster.run_ms(10);
  EXPECT_EQ(ask(1, get(1, kIfExists)), Outcome::kNotFound);
  EXPECT_LT(took_ms, 10U);
  put(2, 1);
  EXPECT_TRUE(has_read(1, waiting, 1));
}

TEST_F(WholeTickets, a_multi_get_brings_what_exists_and_fails_the_rest) {
  put(2, 1);
  put(1, 3);
  ASSERT_TRUE(cluster.settle());
  std::vector<uint32_t> tags;
  for (const uint32_t id : {1U, 2U, 3U}) {
    op::Get one = get(id, kIfExists);
    one.more = id != 3;
    tags.push_back(node(1).ask(one));
  }
  EXPECT_EQ(await(1, tags[1]).completion.outcome, Outcome::kNotFound);
  EXPECT_LT(took_ms, 20U);
  EXPECT_TRUE(has_read(1, tags[0], 1));
  EXPECT_TRUE(has_read(1, tags[2], 3));
}

TEST_F(WholeTickets, a_miss_does_not_rest_on_the_answer_to_an_earlier_get) {
  node(1).ask(get(1, {}));
  cluster.run_ms(10);
  node(1).freeze(true);
  put(2, 1);
  cluster.run_ms(10);
  cluster.freeze_directory(true);
  node(1).freeze(false);
  // The news of the put waits in the connection when this get begins.
  const uint32_t tag = node(1).ask(get(1, kIfExists));
  node(1).step(cluster.now_ns());
  cluster.freeze_directory(false);
  EXPECT_TRUE(has_read(1, tag, 1));
}

TEST_F(WholeTickets, a_denial_by_the_holder_does_not_revive_an_old_answer_of_the_directory) {
  node(1).ask(get(1, {}));
  cluster.run_ms(10);
  cluster.freeze_directory(true);
  put_unheard(3, 1);
  const uint32_t tag = node(1).ask(get(1, {.holder = 2, .if_exists = true}));
  cluster.run_ms(100);
  EXPECT_EQ(node(1).answer(tag), nullptr);
}

TEST_F(WholeTickets, an_old_answer_of_the_directory_is_no_miss_at_the_deadline) {
  node(1).ask(get(1, {}));
  cluster.run_ms(10);
  cluster.freeze_directory(true);
  put_unheard(3, 1);
  op::Get brief = get(1, {.if_exists = true});
  brief.timeout_ms = 50;
  const uint32_t tag = node(1).ask(brief);
  cluster.run_ms(100);
  ASSERT_NE(node(1).answer(tag), nullptr);
  EXPECT_EQ(node(1).answer(tag)->completion.outcome, session::Outcome::kTimeout);
}

TEST_F(WholeTickets, a_get_that_times_out_does_not_keep_an_earlier_one_from_its_miss) {
  cluster.freeze_directory(true);
  const uint32_t patient = node(1).ask(get(1, {.if_exists = true}));
  cluster.run_ms(10);
  node(1).freeze(true);
  cluster.freeze_directory(false);
  cluster.run_ms(10);
  cluster.freeze_directory(true);
  // The answer to the subscription waits in the connection when this get begins.
  op::Get brief = get(1, {.if_exists = true});
  brief.timeout_ms = 20;
  node(1).ask(brief);
  node(1).freeze(false);
  cluster.run_ms(50);
  cluster.freeze_directory(false);
  cluster.run_ms(50);
  ASSERT_NE(node(1).answer(patient), nullptr);
  EXPECT_EQ(node(1).answer(patient)->completion.outcome, session::Outcome::kNotFound);
}

TEST_F(WholeTickets, a_denial_from_before_the_put_does_not_fail_a_get_from_after_it) {
  constexpr GetHints kHints{.holder = 2, .if_exists = true};
  mute_towards_directory(2);
  node(2).freeze(true);
  node(1).ask(get(1, kHints));
  cluster.run_ms(50);
  node(1).freeze(true);
  node(2).freeze(false);
  cluster.run_ms(5);
  put_unheard(2, 1);
  node(2).freeze(true);
  node(1).freeze(false);
  // The denial waits in the connection when this get begins.
  const uint32_t tag = node(1).ask(get(1, kHints));
  cluster.run_ms(50);
  node(2).freeze(false);
  EXPECT_TRUE(has_read(1, tag, 1));
}

TEST_F(WholeTickets, later_gets_of_the_same_id_do_not_delay_a_miss) {
  for (const uint32_t holder : {0U, 2U}) {
    std::vector<uint32_t> tags;
    for (int step = 0; step < 150; step++) {
      tags.push_back(node(1).ask(get(1, {.holder = holder, .if_exists = true})));
      cluster.step();
    }
    for (size_t i = 0; i < 50; i++) ASSERT_NE(node(1).answer(tags[i]), nullptr) << holder;
    for (const uint32_t tag : tags) {
      EXPECT_EQ(await(1, tag).completion.outcome, Outcome::kNotFound);
      EXPECT_LT(took_ms, 50U) << holder;
    }
  }
}

TEST_F(WholeTickets, no_miss_is_reported_while_the_directory_is_away_or_rebuilds) {
  put(2, 1);
  cluster.kill_directory();
  EXPECT_EQ(ask(1, get(1, kIfExists, 50)), Outcome::kTimeout);
  cut_from_directory(2, true);
  cluster.start_directory(0, {.rebuild_grace_ms = 3000});
  EXPECT_EQ(ask(1, get(1, kIfExists, 500)), Outcome::kTimeout);
  cut_from_directory(2, false);
  EXPECT_TRUE(reads(1, 1, kIfExists));
}

// ---- tickets ------------------------------------------------------------------------------------

TEST_F(WholeTickets, a_ticket_needs_no_directory_and_brings_the_true_attributes) {
  for (const bool is_frozen : {true, false}) {
    const uint32_t id = is_frozen ? 1 : 2;
    is_frozen ? cluster.freeze_directory(true) : cluster.kill_directory();
    const Attributes attributes{.retention = Retention::kKeep,
                                .scope = 9,
                                .ttl_ms = 60'000,
                                .name = std::string(1024, 'n')};
    put_unheard(2, id, 0, attributes);
    const uint32_t tag = node(1).ask(get(id, {.holder = 2}));
    cluster.after_step = [&] {
      EXPECT_FALSE(node(1).objects.directory.subscriptions().contains(whole_id(id)));
    };
    EXPECT_TRUE(has_read(1, tag, id));
    cluster.run_ms(50);
    cluster.after_step = nullptr;
    if (!is_frozen) continue;  // without a leader, the node keeps no copy
    const Placement original = node(2).store.look_up(whole_id(id)).value().placement;
    const Placement copy = node(1).store.look_up(whole_id(id)).value().placement;
    EXPECT_EQ(*copy.attributes, attributes);
    EXPECT_EQ(copy.version, original.version);
    EXPECT_EQ(copy.origin,
              directory::origin_of(node(2).self(), original.ref.slot, original.ref.generation));
  }
}

TEST_F(WholeTickets, many_tickets_of_several_holders_make_one_call) {
  cluster.freeze_directory(true);
  std::vector<uint32_t> tags;
  for (uint32_t id = 0; id < 150; id++) {
    put_unheard(2 + id % 2, id);
    op::Get one = get(id, {.holder = 2 + id % 2});
    one.more = id != 149;
    tags.push_back(node(1).ask(one));
  }
  for (uint32_t id = 0; id < 150; id++) EXPECT_TRUE(has_read(1, tags[id], id)) << id;
}

TEST_F(WholeTickets, a_ticket_outlives_a_spill_and_a_restart_of_its_holder) {
  start(2, &other_disk);
  put_cold(2, 1);
  put_cold(2, 2);
  cluster.run_ms(3000);
  cluster.freeze_directory(true);
  EXPECT_TRUE(reads(1, 1, {.holder = 2}));
  cluster.freeze_directory(false);
  start(2, &other_disk);
  EXPECT_TRUE(reads(1, 2, {.holder = 2}));
}

TEST_F(WholeTickets, the_holder_is_asked_again_if_its_answer_has_gone_stale) {
  cluster.freeze_directory(true);
  put_unheard(2, 1);
  node(2).freeze_reads(true);
  const uint32_t tag = node(1).ask(get(1, {.holder = 2}));
  cluster.run_ms(5);
  node(2).store.withdraw(whole_id(1));
  put_unheard(2, 1, 5);
  node(2).freeze_reads(false);
  EXPECT_TRUE(has_read(1, tag, 1, 5));
}

TEST_F(WholeTickets, a_wrong_holder_falls_back_to_the_directory) {
  for (uint32_t id = 1; id <= 5; id++) put(2, id);
  ASSERT_TRUE(cluster.settle());
  const auto expect_within = [&](uint32_t id, uint32_t holder, uint64_t limit_ms) {
    EXPECT_TRUE(reads(1, id, {.holder = holder, .if_exists = true})) << id;
    EXPECT_LT(took_ms, limit_ms) << id;
  };
  expect_within(1, 3, 15);
  expect_within(2, 1, 15);
  expect_within(3, 0xdeadbeef, 15);
  node(3).freeze(true);
  expect_within(4, 3, 40);
  cluster.kill_node(3);
  expect_within(5, 3, 15);
}

TEST_F(WholeTickets, a_ticket_finds_a_put_that_the_directory_has_not_heard_of) {
  put(2, 1);
  mute_towards_directory(2);
  EXPECT_EQ(ask(3, get(1, kIfExists, 50)), Outcome::kTimeout);
  node(2).freeze(true);
  const uint32_t tag = node(1).ask(get(1, {.holder = 2, .if_exists = true}));
  cluster.run_ms(100);
  node(2).freeze(false);
  EXPECT_TRUE(has_read(1, tag, 1));
}

TEST_F(WholeTickets, a_ticket_of_a_deleted_object_gives_only_a_later_put) {
  put(2, 1);
  ASSERT_TRUE(reads(1, 1, {.holder = 2}));
  ASSERT_EQ(ask(3, op::Delete{whole_id(1)}), Outcome::kOk);
  EXPECT_EQ(ask(1, get(1, {.holder = 2, .if_exists = true})), Outcome::kNotFound);
  EXPECT_LT(took_ms, 15U);
  put(3, 1, 5);
  EXPECT_TRUE(reads(1, 1, {.holder = 2}, 5));
}

TEST_F(WholeTickets, a_ticket_gives_the_object_until_this_nodes_delete_is_decided) {
  put(2, 1);
  ASSERT_TRUE(cluster.settle());
  cluster.freeze_directory(true);
  const uint32_t erase = node(1).ask(op::Delete{whole_id(1)});
  EXPECT_TRUE(reads(1, 1, {.holder = 2}));
  cluster.freeze_directory(false);
  ASSERT_EQ(await(1, erase).completion.outcome, Outcome::kOk);
  EXPECT_EQ(ask(1, get(1, {.holder = 2, .if_exists = true})), Outcome::kNotFound);
  EXPECT_FALSE(node(1).holds(whole_id(1)));
}

TEST_F(WholeTickets, a_holder_that_missed_the_delete_is_not_believed) {
  put(2, 1);
  ASSERT_TRUE(cluster.settle());
  cut_from_directory(2, true);
  ASSERT_EQ(ask(3, op::Delete{whole_id(1)}), Outcome::kOk);
  ASSERT_TRUE(node(2).holds(whole_id(1)));
  EXPECT_EQ(ask(1, get(1, {.holder = 2}, 100)), Outcome::kNotFound);
  cluster.freeze_directory(true);
  EXPECT_EQ(ask(1, get(1, {.holder = 2}, 100)), Outcome::kTimeout);
  cluster.freeze_directory(false);

  const uint32_t tag = node(1).ask(get(1, {.holder = 2, .if_exists = true}, 30'000));
  cut_from_directory(2, false);
  EXPECT_EQ(await(1, tag).completion.outcome, Outcome::kNotFound);
  EXPECT_LT(took_ms, 10'000U);
  ASSERT_TRUE(cluster.settle());
  put(2, 3);
  ASSERT_TRUE(reads(1, 3, {}));  // it learns the address again
  cluster.freeze_directory(true);
  put_unheard(2, 2);
  EXPECT_TRUE(reads(1, 2, {.holder = 2}));
}

TEST_F(WholeTickets, a_silent_holder_is_asked_at_a_steady_rate) {
  put(2, 1);
  ASSERT_TRUE(cluster.settle());
  cut_from_directory(2, true);
  cluster.run_ms(1500);
  const uint64_t before = node(1).messages_to_nodes();
  EXPECT_EQ(ask(1, get(1, {.holder = 2}, 400)), Outcome::kTimeout);
  const uint64_t asked = node(1).messages_to_nodes() - before;
  EXPECT_GE(asked, 10U);
  EXPECT_LE(asked, 25U);
}

TEST_F(WholeTickets, a_large_object_is_read_on_the_word_of_the_directory_if_there_is_one) {
  const std::vector<std::byte> large(directory::kBroadcastBytesMin, std::byte{7});
  for (const uint32_t number : {1U, 2U}) {
    cluster.start_node(number, {.arena_bytes = 3 * large.size(), .warm_connections = 1});
  }
  cluster.step_ns = 1'000'000;
  cluster.run_ms(2500);
  cluster.step_ns = 100'000;
  for (const uint32_t id : {1U, 2U}) {
    const bool is_frozen = id == 2;
    ASSERT_TRUE(node(2).put(whole_id(id), large));
    ASSERT_TRUE(cluster.settle());
    cluster.freeze_directory(is_frozen);
    const uint32_t tag = node(1).ask(get(id, {.holder = 2}));
    ASSERT_TRUE(cluster.run_until([&] { return node(1).store.look_up(whole_id(id)).has_value(); }));
    EXPECT_EQ(node(1).objects.directory.known(whole_id(id)) == nullptr, is_frozen);
    EXPECT_EQ(await(1, tag).completion.outcome, Outcome::kOk);
    EXPECT_LT(took_ms, 100U);
  }
}

TEST_F(WholeTickets, a_read_from_a_holder_that_is_late_with_a_delete_leaves_no_copy) {
  put(2, 1);
  ASSERT_TRUE(cluster.settle());
  node(2).freeze_reads(true);
  node(1).ask(get(1, {.holder = 2}));
  cluster.run_ms(3);
  node(2).freeze(true);
  const uint32_t deleted = node(3).ask(op::Delete{whole_id(1)});
  cluster.run_ms(5);
  node(2).freeze_reads(false);  // a card serves reads while its daemon stands still
  cluster.run_ms(1);
  node(2).freeze(false);
  ASSERT_EQ(await(3, deleted).completion.outcome, Outcome::kOk);
  EXPECT_FALSE(node(1).holds(whole_id(1)));
}

TEST_F(WholeTickets, no_copy_outlives_a_delete_that_overlaps_its_get) {
  std::mt19937 random(static_cast<uint32_t>(test_seed()));
  cluster.fabric.steps_max = 30;
  for (uint32_t id = 1; id <= 200; id++) {
    put(2, id);
    ASSERT_TRUE(cluster.settle());
    const bool is_get_first = id % 2 == 0;
    uint32_t got = is_get_first ? node(1).ask(get(id, {.holder = 2, .if_exists = true})) : 0;
    for (auto steps = random() % 8; is_get_first && steps > 0; steps--) cluster.step();
    const uint32_t deleted = node(3).ask(op::Delete{whole_id(id)});
    for (auto steps = random() % 4; !is_get_first && steps > 0; steps--) cluster.step();
    if (!is_get_first) got = node(1).ask(get(id, {.holder = 2, .if_exists = true}));
    ASSERT_EQ(await(3, deleted).completion.outcome, Outcome::kOk);
    ASSERT_FALSE(node(1).holds(whole_id(id))) << id;
    const bool had_ended = node(1).answer(got) != nullptr;
    const Outcome outcome = await(1, got).completion.outcome;
    ASSERT_TRUE(had_ended || outcome != Outcome::kOk) << id;
    ASSERT_LT(took_ms, 100U) << id;
    node(1).release(id);
  }
}

// ---- small gets in one round trip ---------------------------------------------------------------

class WholeSmallGets : public WholeTickets {
 protected:
  // Afterwards node 1 guesses that objects are on node 2.
  WholeSmallGets() {
    cluster.fabric.via = ReadVia::kUcx;
    warm_up();
  }
  void warm_up() {
    for (const uint32_t last = next_id + 4; next_id < last; next_id++) {
      put(2, next_id);
      EXPECT_TRUE(cluster.settle());
      EXPECT_TRUE(reads(1, next_id, {}));
      EXPECT_EQ(ask(2, op::Delete{whole_id(next_id)}), Outcome::kOk);
    }
  }

  uint32_t next_id = 300;
};

TEST_F(WholeSmallGets, take_two_messages_by_ticket_or_guess) {
  for (const uint32_t id : {1U, 2U}) put(2, id);
  ASSERT_TRUE(cluster.settle());
  cluster.freeze_directory(true);
  const uint64_t reads_before = cluster.fabric.posted_reads;
  int messages = 0;
  cluster.network.on_send = [&](const std::string& from, std::span<const std::byte>) {
    if (from == address_of(1) || from == address_of(2)) messages++;
  };
  EXPECT_TRUE(reads(1, 1, {.holder = 2}));
  EXPECT_TRUE(reads(1, 2, {}));
  cluster.network.on_send = nullptr;
  EXPECT_EQ(messages, 4);
  EXPECT_EQ(cluster.fabric.posted_reads, reads_before);
}

TEST_F(WholeSmallGets, take_two_messages_beside_a_one_sided_read) {
  cluster.fabric.via = ReadVia::kVerbs;
  put(2, 3);
  ASSERT_TRUE(cluster.settle());
  node(1).objects.driver.peers().forget_guess();
  ASSERT_TRUE(reads(1, 3, {}));
  warm_up();
  for (const uint32_t id : {1U, 2U}) put(2, id);
  ASSERT_TRUE(cluster.settle());
  cluster.freeze_directory(true);
  const uint64_t reads_before = cluster.fabric.posted_reads;
  int messages = 0;
  cluster.network.on_send = [&](const std::string& from, std::span<const std::byte>) {
    if (from == address_of(1) || from == address_of(2)) messages++;
  };
  EXPECT_TRUE(reads(1, 1, {.holder = 2}));
  EXPECT_TRUE(reads(1, 2, {}));
  cluster.run_ms(3);
  cluster.network.on_send = nullptr;
  EXPECT_EQ(messages, 4);
  EXPECT_EQ(cluster.fabric.posted_reads, reads_before + 2);
}

TEST_F(WholeSmallGets, a_guess_of_a_frozen_node_delays_one_get_and_no_miss) {
  for (const uint32_t id : {1U, 2U}) put(3, id);
  ASSERT_TRUE(cluster.settle());
  node(2).freeze(true);
  EXPECT_EQ(ask(1, get(3, kIfExists)), Outcome::kNotFound);
  EXPECT_LT(took_ms, 30U);
  EXPECT_TRUE(reads(1, 1, {}));
  EXPECT_LT(took_ms, 10U);
}

TEST_F(WholeSmallGets, bytes_that_a_delete_has_overtaken_leave_no_copy) {
  put(2, 1);
  ASSERT_TRUE(cluster.settle());
  const uint32_t got = node(1).ask(get(1, {.holder = 2, .if_exists = true}));
  cluster.network.set_dropping(address_of(2), address_of(1), true);
  cluster.run_ms(2);
  ASSERT_EQ(ask(3, op::Delete{whole_id(1)}), Outcome::kOk);
  cluster.network.set_dropping(address_of(2), address_of(1), false);
  EXPECT_TRUE(has_read(1, got, 1));
  cluster.run_ms(1000);
  EXPECT_FALSE(node(1).store.look_up(whole_id(1)));
}

}  // namespace
}  // namespace obj::sim::whole_tickets_test
