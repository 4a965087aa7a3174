// SPDX-License-Identifier: Apache-2.0
// The rules of docs/internals/writes.md, one at a time. The workload meets them all at once.
#include <gtest/gtest.h>

#include <cstring>

#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_turns_test {
namespace {

using session::Outcome;
using session::Place;

constexpr uint64_t kMs = 1'000'000;
constexpr uint32_t kBytes = 64;

struct Asked {
  uint32_t node;
  uint32_t tag;
};

class Turns : public testing::Test {
 protected:
  explicit Turns(size_t directories = 1) : cluster(1, directories, directories > 1) {
    for (uint32_t number = 1; number <= 3; number++) start(number);
    EXPECT_TRUE(cluster.settle());
  }

  void start(uint32_t number) {
    cluster.start_node(number, {.disk = &disks.at(number), .journal_disk = &journals.at(number)});
  }
  WholeNode& node(uint32_t number) { return cluster.node(number); }
  Asked ask(uint32_t number, const Operation& operation) {
    return {number, node(number).ask(operation)};
  }
  // The bytes name their node.
  Asked begin_put(uint32_t number, const Attributes& attributes = {}, uint64_t flags = 0,
                  int32_t timeout_ms = 0) {
    node(number).stage(whole_content(1, kBytes, number));
    return ask(
        number,
        op::PutInline{id, kBytes, 0, 0, timeout_ms, AttributesRef(attributes), "", {0, flags}});
  }
  const FakeClients::Answer* answer(Asked asked) { return node(asked.node).answer(asked.tag); }
  const FakeClients::Answer& await(Asked asked) {
    OBJ_CHECK(cluster.run_until([&] { return answer(asked) != nullptr; }));
    return *answer(asked);
  }
  Outcome outcome(Asked asked) { return await(asked).completion.outcome; }
  Outcome put(uint32_t number, const Attributes& attributes = {}, int32_t timeout_ms = 0) {
    return outcome(begin_put(number, attributes, 0, timeout_ms));
  }
  Outcome put_fast(uint32_t number) {
    return outcome(
        begin_put(number, {.retention = Retention::kCache}, session::PutTerms::kMissFast));
  }
  ObjectRef create(uint32_t number) {
    const session::Completion created = await(ask(number, op::Create{id, kBytes, 0, 0})).completion;
    EXPECT_EQ(created.outcome, Outcome::kOk);
    return {created.slot, created.generation};
  }
  Asked begin_get(uint32_t number, int32_t timeout_ms = 30'000) {
    return ask(
        number,
        op::Get{
            .id = id, .timeout_ms = timeout_ms, .pin_cell = cells++, .hints = {.if_exists = true}});
  }
  // The node whose put it reads, or 0.
  uint32_t writer_read_on(uint32_t number) {
    const FakeClients::Answer& got = await(begin_get(number));
    for (uint32_t writer = 1; writer <= 3 && got.completion.outcome == Outcome::kOk; writer++) {
      if (std::ranges::equal(node(number).bytes(got), whole_content(1, kBytes, writer)))
        return writer;
    }
    return 0;
  }
  Asked begin_lookup(uint32_t number, int32_t timeout_ms = 30'000) {
    return ask(number, op::Lookup{{id}, timeout_ms});
  }
  Place place(Asked asked) {
    await(asked);
    session::Presence found;
    std::memcpy(static_cast<void*>(&found),
                node(asked.node).clients.results.at({1, asked.tag}).data(), sizeof found);
    return found.place;
  }
  // The put returns, and its report stays on its node.
  void put_unreported(uint32_t number, const Attributes& attributes = {}) {
    const ObjectRef ref = await_create(number, attributes);
    node(number).freeze(true);
    ASSERT_EQ(outcome(ask(number, op::Seal{ref})), Outcome::kOk);
  }
  ObjectRef await_create(uint32_t number, const Attributes& attributes) {
    const session::Completion created =
        await(ask(number, op::Create{id, kBytes, 0, 0, AttributesRef(attributes)})).completion;
    node(number).fill(created.offset, whole_content(1, kBytes, number));
    return {created.slot, created.generation};
  }
  // As for a reader's parked ask.
  void expect_put(uint32_t number, ScopeId scope) {
    Writes& claims = *node(number).parts().writes;
    claims.claim_expected(id, scope);
    ASSERT_TRUE(cluster.run_until([&] { return claims.has_turn(id, scope); }));
  }
  size_t open_turns() { return cluster.directory_state().holdings().turns().size(); }
  uint64_t ms_of(const std::function<void()>& work) {
    const uint64_t began_ns = cluster.now_ns();
    work();
    return (cluster.now_ns() - began_ns) / kMs;
  }

  const ObjectId id = object_id_from_name("name");
  uint32_t cells = 0;
  std::array<FakeTierDisk, 5> disks;
  std::array<FakeJournalDisk, 5> journals;
  WholeCluster cluster;
};

// ---- one value ----------------------------------------------------------------------------------

TEST_F(Turns, of_three_puts_at_once_one_succeeds_and_all_read_it) {
  const std::array puts{begin_put(1), begin_put(2), begin_put(3)};
  std::vector<uint32_t> winners;
  for (const Asked each : puts) {
    if (outcome(each) == Outcome::kOk) winners.push_back(each.node);
    if (outcome(each) == Outcome::kOk) continue;
    EXPECT_EQ(outcome(each), Outcome::kExists);
    EXPECT_TRUE(answer(each)->detail.contains("with 64 bytes")) << answer(each)->detail;
    EXPECT_EQ(node(each.node).store.ledger().unsealed.objects, 0);
  }
  ASSERT_EQ(winners.size(), 1);
  for (uint32_t reader = 1; reader <= 3; reader++) EXPECT_EQ(writer_read_on(reader), winners[0]);
}

TEST_F(Turns, a_create_of_a_name_that_exists_elsewhere_takes_no_memory) {
  ASSERT_EQ(put(1), Outcome::kOk);
  EXPECT_EQ(outcome(ask(2, op::Create{id, kBytes, 0, 0})), Outcome::kExists);
  EXPECT_EQ(node(2).table().first_unused(), 0);
}

TEST_F(Turns, a_create_waits_for_the_seal_or_abort_of_another_on_its_node) {
  const ObjectRef first = create(1);
  EXPECT_EQ(outcome(ask(1, op::Create{id, kBytes, 0, 50})), Outcome::kTimeout);
  const Asked second = ask(1, op::Create{id, kBytes, 0, 5'000});
  const Asked third = ask(1, op::Create{id, kBytes, 0, 5'000});
  cluster.run_ms(100);
  EXPECT_EQ(answer(second), nullptr);
  ask(1, op::Abort{first});
  const session::Completion created = await(second).completion;
  ASSERT_EQ(created.outcome, Outcome::kOk);
  EXPECT_EQ(answer(third), nullptr);
  EXPECT_EQ(outcome(ask(1, op::Seal{{created.slot, created.generation}})), Outcome::kOk);
  EXPECT_EQ(outcome(third), Outcome::kExists);
}

TEST_F(Turns, a_seal_needs_no_round_trip_soon_after_its_create_and_claims_again_later) {
  const Asked soon = ask(1, op::Seal{create(1)});
  ASSERT_NE(answer(soon), nullptr);
  ASSERT_EQ(outcome(ask(1, op::Delete{id})), Outcome::kOk);

  const ObjectRef slow = create(1);
  EXPECT_EQ(open_turns(), 1);
  EXPECT_LT(ms_of([&] { EXPECT_EQ(put(2), Outcome::kOk); }), 60);
  EXPECT_EQ(outcome(ask(1, op::Seal{slow})), Outcome::kExists);
  EXPECT_EQ(writer_read_on(1), 2);
}

TEST_F(Turns, a_frozen_node_does_not_seal_under_the_grant_that_it_had_before) {
  const ObjectRef ref = create(1);
  node(1).freeze(true);
  ASSERT_EQ(put(2, {}, 30'000), Outcome::kOk);
  node(1).freeze(false);
  const Asked seal{1, 1000};  // it comes before the node's first step
  node(1).service.handle({1, false, {}}, seal.tag, op::Seal{ref, 30'000}, cluster.now_ns());
  EXPECT_EQ(outcome(seal), Outcome::kExists);
}

TEST_F(Turns, a_grant_that_has_waited_for_a_frozen_node_beyond_its_lease_is_void) {
  const Asked late = begin_put(1, {}, 0, 60'000);
  ASSERT_TRUE(cluster.run_until([&] { return open_turns() == 1; }));
  node(1).freeze(true);
  ASSERT_EQ(put(2, {}, 30'000), Outcome::kOk);
  node(1).freeze(false);
  EXPECT_EQ(outcome(late), Outcome::kExists);
  EXPECT_EQ(writer_read_on(1), 2);
}

// ---- answers wait for the turn ------------------------------------------------------------------

TEST_F(Turns, a_lookup_and_a_get_wait_for_the_report_of_a_put_that_has_returned) {
  put_unreported(1);
  const Asked lookup = begin_lookup(2);
  const Asked get = begin_get(3);
  cluster.run_ms(30);
  node(1).freeze(false);
  EXPECT_LT(ms_of([&] { EXPECT_EQ(place(lookup), Place::kRemoteMemory); }), 10);
  EXPECT_EQ(outcome(get), Outcome::kOk);
}

TEST_F(Turns, a_get_misses_as_soon_as_an_unused_turn_has_ended) {
  const ObjectRef ref = create(1);
  const Asked get = begin_get(2);
  cluster.run_ms(5);
  EXPECT_EQ(answer(get), nullptr);
  ask(1, op::Abort{ref});
  EXPECT_LT(ms_of([&] { EXPECT_EQ(outcome(get), Outcome::kNotFound); }), 10);
}

TEST_F(Turns, a_seal_fails_if_the_replica_of_another_put_has_taken_its_place) {
  const ObjectRef ref = create(1);
  ASSERT_EQ(put(2, {.replicas = 3}, 30'000), Outcome::kOk);
  EXPECT_EQ(outcome(ask(1, op::Seal{ref})), Outcome::kExists);
  EXPECT_EQ(writer_read_on(1), 2U);
  EXPECT_EQ(node(1).store.ledger().unsealed.objects, 0U);
}

TEST_F(Turns, a_delete_waits_for_the_turn_and_removes_the_put) {
  put_unreported(1);
  const Asked erase = ask(2, op::Delete{id});
  cluster.run_ms(200);
  node(1).freeze(false);
  ASSERT_EQ(outcome(erase), Outcome::kOk);
  EXPECT_FALSE(node(1).holds(id));
}

TEST_F(Turns, a_comparison_waits_for_the_turn_and_sees_the_put) {
  put_unreported(1);
  const Asked replace = begin_put(2, {.is_replacing = true}, session::PutTerms::kIfVersion);
  cluster.run_ms(200);
  node(1).freeze(false);
  EXPECT_EQ(outcome(replace), Outcome::kExists);
}

TEST_F(Turns, the_puts_and_deletes_of_one_node_take_effect_in_their_order) {
  ASSERT_EQ(put(2), Outcome::kOk);
  const Asked before = begin_put(1);
  const Asked erase = ask(1, op::Delete{id});
  EXPECT_EQ(outcome(before), Outcome::kExists);
  ASSERT_EQ(answer(erase), nullptr);
  const Asked after = begin_put(1, {}, 0, 5'000);
  EXPECT_EQ(outcome(erase), Outcome::kOk);
  EXPECT_EQ(outcome(after), Outcome::kOk);
  EXPECT_EQ(writer_read_on(3), 1);
}

TEST_F(Turns, a_delete_spares_the_put_that_follows_it_in_an_early_turn) {
  expect_put(1, kNoScope);
  const Asked erase = ask(1, op::Delete{id});
  EXPECT_EQ(put(1), Outcome::kOk);
  EXPECT_EQ(outcome(erase), Outcome::kOk);
  EXPECT_EQ(writer_read_on(2), 1);
}

TEST_F(Turns, a_put_or_replace_fails_if_its_scope_ends_while_it_waits) {
  put_unreported(2);
  for (const bool is_replacing : {false, true}) {
    ASSERT_EQ(outcome(ask(1, op::OpenScope{"job"})), Outcome::kOk);
    const Asked waiting =
        begin_put(1, {.scope = scope_id_of("job"), .is_replacing = is_replacing}, 0, 30'000);
    cluster.run_ms(10);
    ASSERT_EQ(answer(waiting), nullptr);
    ASSERT_EQ(outcome(ask(1, op::EndScope{scope_id_of("job")})), Outcome::kOk);
    EXPECT_EQ(outcome(waiting), Outcome::kNotFound);
    EXPECT_EQ(node(1).store.ledger().unsealed.objects, 0);
  }
}

// ---- failures -----------------------------------------------------------------------------------

TEST_F(Turns, a_put_that_dies_unreported_is_lost_for_every_call_until_it_is_put_again) {
  put_unreported(1);
  cluster.kill_node(1);
  EXPECT_EQ(outcome(begin_get(2)), Outcome::kLost);
  EXPECT_EQ(place(begin_lookup(3)), Place::kLost);
  EXPECT_EQ(outcome(begin_put(3, {.is_replacing = true}, session::PutTerms::kIfVersion)),
            Outcome::kLost);
  EXPECT_EQ(put(3), Outcome::kOk);
  EXPECT_EQ(writer_read_on(2), 3);
}

TEST_F(Turns, a_node_is_lost_no_sooner_than_one_timeout_after_its_last_grant) {
  cluster.run_ms(15'000);
  // The heartbeat before the claim is then as old as it can be.
  const auto heard = [&] { return cluster.directory_state().node(1).load.load; };
  node(1).objects.directory.set_load({.used_bytes = 0, .load = 77});
  ASSERT_TRUE(cluster.run_until([&] { return heard() == 77; }));
  cluster.run_ms(150);
  put_unreported(1);
  EXPECT_GE(ms_of([&] { EXPECT_EQ(outcome(begin_get(2)), Outcome::kLost); }), 9'990);
}

// The name's first put is lost with node 1, and node 2 has its turn.
class TurnsOverALoss : public Turns {
 protected:
  void SetUp() override {
    ASSERT_EQ(put(1), Outcome::kOk);
    cluster.run_ms(10);
    start(1);
    ASSERT_EQ(outcome(begin_get(3)), Outcome::kLost);
  }
};

TEST_F(TurnsOverALoss, the_name_is_not_lost_while_its_new_writer_is_only_silent) {
  put_unreported(2);
  cluster.run_ms(3'000);
  const Asked get = begin_get(3);
  cluster.run_ms(1'000);
  node(2).freeze(false);
  EXPECT_EQ(outcome(get), Outcome::kOk);
}

TEST_F(TurnsOverALoss, it_is_lost_again_if_that_node_has_put_nothing) {
  create(2);
  node(2).freeze(true);
  cluster.run_ms(3'000);
  node(2).freeze(false);
  EXPECT_EQ(outcome(begin_get(3)), Outcome::kLost);
}

TEST_F(Turns, a_put_that_awaits_its_replicas_fails_if_another_has_won_the_name_meanwhile) {
  const Asked cut_off = begin_put(1, {.replicas = 4}, 0, 60'000);
  cluster.run_ms(100);
  node(1).freeze(true);
  cluster.run_ms(2'000);
  ASSERT_EQ(put(2, {}, 30'000), Outcome::kOk);
  cluster.run_ms(10);
  node(1).freeze(false);
  EXPECT_EQ(outcome(cut_off), Outcome::kExists);
  EXPECT_EQ(writer_read_on(1), 2);
}

TEST_F(Turns, an_unused_turn_is_no_loss_if_its_node_returns_without_a_crash) {
  create(1);
  node(1).freeze(true);
  cluster.run_ms(3'000);
  node(1).freeze(false);
  EXPECT_EQ(outcome(begin_get(2)), Outcome::kNotFound);
}

TEST_F(Turns, it_is_one_if_the_node_has_crashed) {
  put_unreported(1);
  cluster.kill_node(1);
  start(1);
  EXPECT_EQ(outcome(begin_get(2)), Outcome::kLost);
}

TEST_F(Turns, the_loss_of_an_expected_put_ends_with_its_scope) {
  ASSERT_EQ(outcome(ask(2, op::OpenScope{"job"})), Outcome::kOk);
  expect_put(1, scope_id_of("job"));
  cluster.kill_node(1);
  ASSERT_EQ(outcome(begin_get(2)), Outcome::kLost);
  ASSERT_EQ(outcome(ask(2, op::EndScope{scope_id_of("job")})), Outcome::kOk);
  EXPECT_EQ(outcome(begin_get(2)), Outcome::kNotFound);
}

TEST_F(Turns, that_end_hides_no_loss_of_a_put_outside_the_scope) {
  ASSERT_EQ(outcome(ask(2, op::OpenScope{"job"})), Outcome::kOk);
  expect_put(1, scope_id_of("job"));
  put_unreported(1);
  cluster.kill_node(1);
  ASSERT_EQ(outcome(ask(2, op::EndScope{scope_id_of("job")})), Outcome::kOk);
  EXPECT_EQ(outcome(begin_get(2)), Outcome::kLost);
}

TEST_F(Turns, a_put_waits_for_a_silent_holder_and_no_other_name_does) {
  ASSERT_EQ(put(1), Outcome::kOk);
  cluster.run_ms(10);
  node(1).freeze(true);
  cluster.run_ms(2'000);
  const Asked other = ask(2, op::PutInline{whole_id(2), kBytes, 0, 0});
  EXPECT_LT(ms_of([&] { EXPECT_EQ(outcome(other), Outcome::kOk); }), 10);
  EXPECT_LT(ms_of([&] { EXPECT_EQ(put_fast(2), Outcome::kUnavailable); }), 10);
  const Asked waiting = begin_put(2);
  EXPECT_GE(ms_of([&] { EXPECT_EQ(outcome(waiting), Outcome::kUnavailable); }), 5'000);
  EXPECT_TRUE(answer(waiting)->detail.contains("node 1 may have")) << answer(waiting)->detail;
}

TEST_F(Turns, a_put_outlasts_a_restart_of_the_leader_unless_it_misses_fast) {
  cluster.kill_directory();
  cluster.run_ms(10);
  EXPECT_LT(ms_of([&] { EXPECT_EQ(put_fast(2), Outcome::kUnavailable); }), 10);
  const Asked waiting = begin_put(1);
  cluster.run_ms(1'000);
  cluster.start_directory();
  EXPECT_EQ(outcome(waiting), Outcome::kOk);
}

TEST_F(Turns, a_put_of_a_lost_name_has_the_lost_put_removed) {
  ASSERT_EQ(put(1, {.is_durable = true}), Outcome::kOk);
  cluster.run_ms(10);
  cluster.kill_node(1);
  cluster.run_ms(2'000);
  ASSERT_EQ(put(2, {}, 30'000), Outcome::kOk);
  start(1);
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(writer_read_on(1), 2);
  EXPECT_EQ(node(1).parts().puts.withheld_count(), 0);
}

TEST_F(Turns, also_if_only_an_earlier_leader_has_watched_the_loss) {
  ASSERT_EQ(put(1, {.is_durable = true}), Outcome::kOk);
  cluster.run_ms(10);
  cluster.kill_node(1);
  ASSERT_EQ(outcome(begin_get(3)), Outcome::kLost);
  cluster.run_ms(500);
  cluster.start_directory();
  ASSERT_EQ(put(2, {.ttl_ms = 500}, 30'000), Outcome::kOk);
  cluster.run_ms(2'000);
  start(1);
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(outcome(begin_get(1)), Outcome::kNotFound);
}

TEST_F(Turns, a_lost_put_that_returns_outlasts_one_that_still_awaits_its_replicas) {
  ASSERT_EQ(put(1, {.is_durable = true}), Outcome::kOk);
  cluster.run_ms(10);
  cluster.kill_node(1);
  ASSERT_EQ(outcome(begin_get(3)), Outcome::kLost);
  const Asked doomed = begin_put(2, {.replicas = 4}, 0, 5'000);
  cluster.run_ms(100);
  start(1);
  ASSERT_TRUE(cluster.settle());
  start(4);
  EXPECT_EQ(outcome(doomed), Outcome::kExists) << answer(doomed)->detail;
  cluster.run_ms(5'000);
  for (uint32_t reader = 1; reader <= 3; reader++) EXPECT_EQ(writer_read_on(reader), 1);
}

// The second leader has never heard of node 1's put.
class TurnsBesideAnUnknownLostPut : public Turns {
 protected:
  void SetUp() override {
    ASSERT_EQ(put(1, {.is_durable = true}), Outcome::kOk);
    cluster.kill_node(1);
    cluster.start_directory();
    cluster.run_ms(15'000);
    ASSERT_TRUE(cluster.directory_state().members().find(1)->record.is_lost);
    const uint64_t changes = cluster.directory_state().decisions().last_change();
    ASSERT_EQ(put(2), Outcome::kOk);
    cluster.run_ms(100);
    EXPECT_EQ(cluster.directory_state().decisions().last_change(), changes);
  }
  void expect_that_it_gives_way() {
    ASSERT_TRUE(cluster.settle());
    cluster.run_ms(30'000);
    EXPECT_TRUE(node(1).parts().is_withheld(id));
    for (uint32_t reader = 1; reader <= 3; reader++) EXPECT_EQ(writer_read_on(reader), 2);
  }
};

TEST_F(TurnsBesideAnUnknownLostPut, the_lost_member_withholds_it) {
  start(1);
  expect_that_it_gives_way();
}

TEST_F(TurnsBesideAnUnknownLostPut, also_if_it_joins_a_new_leader_first) {
  node(2).freeze(true);
  cluster.start_directory();
  start(1);
  cluster.run_ms(2'000);
  EXPECT_FALSE(node(1).objects.membership.is_admitted());
  node(2).freeze(false);
  expect_that_it_gives_way();
}

TEST_F(Turns, a_leader_in_the_minority_frees_no_name_that_storage_may_have) {
  cluster.kill_node(1);
  cluster.kill_node(2);
  cluster.start_directory();
  const Asked refused = begin_put(3, {}, 0, 30'000);
  EXPECT_EQ(outcome(refused), Outcome::kUnavailable);
  EXPECT_TRUE(answer(refused)->detail.contains("objctl forget 1")) << answer(refused)->detail;
}

TEST_F(Turns, it_waits_only_one_timeout_for_members_without_storage) {
  for (const uint32_t number : {1U, 2U}) cluster.start_node(number);
  ASSERT_TRUE(cluster.settle());
  cluster.run_ms(100);
  cluster.kill_node(1);
  cluster.kill_node(2);
  cluster.start_directory();
  EXPECT_GE(ms_of([&] { EXPECT_EQ(put(3, {}, 30'000), Outcome::kOk); }), 9'000);
}

// ---- deletes that wait --------------------------------------------------------------------------

// Only a leader with standbys refuses deletes when it hears fewer than half of the members.
class TurnsWithStandbys : public Turns {
 protected:
  TurnsWithStandbys() : Turns(3) {}
};

TEST_F(TurnsWithStandbys, a_delete_frees_no_name_while_the_leader_is_in_the_minority) {
  for (const uint32_t number : {4U, 5U}) cluster.start_node(number);
  ASSERT_TRUE(cluster.settle());
  ASSERT_EQ(put(1), Outcome::kOk);
  for (const uint32_t number : {3U, 4U, 5U}) cluster.kill_node(number);
  cluster.run_ms(4'000);
  const Asked waiting = ask(1, op::Delete{id});
  cluster.run_ms(300);
  EXPECT_EQ(put(2), Outcome::kExists);
  EXPECT_EQ(writer_read_on(2), 1);
  ASSERT_EQ(answer(waiting), nullptr);
  start(3);
  EXPECT_EQ(outcome(waiting), Outcome::kOk);
  ASSERT_EQ(put(2), Outcome::kOk);
  EXPECT_EQ(writer_read_on(3), 2);
}

TEST_F(Turns, a_repeated_delete_waits_out_the_lease_of_an_unheard_member_and_takes_its_put) {
  ASSERT_EQ(put(2), Outcome::kOk);
  cluster.freeze_directory(true);
  const Asked repeated = ask(1, op::Delete{id});
  cluster.run_ms(5);
  node(2).freeze(true);
  cluster.start_directory();
  EXPECT_EQ(outcome(repeated), Outcome::kOk);
  EXPECT_TRUE(node(2).holds(id));
  EXPECT_FALSE(node(2).hit(id, cluster.now_ns()));
  node(2).freeze(false);
  EXPECT_EQ(outcome(begin_get(2)), Outcome::kNotFound);
}

// ---- new decision stores ------------------------------------------------------------------------

TEST(NewCluster, takes_the_first_put_at_once) {
  WholeCluster cluster;
  cluster.start_directory();  // with the default grace
  WholeNode& node = cluster.start_node(1);
  const uint32_t tag = node.ask(op::PutInline{whole_id(1), kBytes, 0, 0});
  ASSERT_TRUE(cluster.run_until([&] { return node.answer(tag) != nullptr; }, 100));
  EXPECT_EQ(node.answer(tag)->completion.outcome, Outcome::kOk);
}

TEST_F(Turns, a_new_store_waits_for_the_nodes_of_the_last_one) {
  ASSERT_EQ(put(1), Outcome::kOk);
  node(1).freeze(true);
  cluster.kill_directory();
  cluster.decisions().wipe();
  cluster.start_directory();
  const Asked waiting = begin_put(2, {}, 0, 30'000);
  cluster.run_ms(8'000);
  node(1).freeze(false);
  EXPECT_EQ(outcome(waiting), Outcome::kExists);
}

TEST_F(Turns, until_somebody_says_that_all_have_come) {
  cluster.kill_directory();
  cluster.decisions().wipe();
  cluster.start_directory();
  ASSERT_TRUE(cluster.run_until([&] { return cluster.directory_state().members().linked() == 3; }));
  EXPECT_EQ(outcome(ask(1, op::Forget{directory::membership::kUnknownNodes})), Outcome::kOk);
  EXPECT_LT(ms_of([&] { EXPECT_EQ(put(2), Outcome::kOk); }), 100);
}

TEST(StandbyAlone, never_calls_a_name_absent) {
  WholeCluster cluster(1, 2);
  WholeNode& node = cluster.start_node(1, {.allows_stale_reads = true});
  ASSERT_TRUE(cluster.settle());
  cluster.kill_directory(0);
  cluster.run_ms(15'000);
  const uint32_t tag = node.ask(
      op::Get{.id = whole_id(1), .timeout_ms = 1'000, .pin_cell = 0, .hints = {.if_exists = true}});
  ASSERT_TRUE(cluster.run_until([&] { return node.answer(tag) != nullptr; }));
  EXPECT_EQ(node.answer(tag)->completion.outcome, Outcome::kTimeout);
}

}  // namespace
}  // namespace obj::sim::whole_turns_test
