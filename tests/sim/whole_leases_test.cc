// SPDX-License-Identifier: Apache-2.0
// The rules of "Leases" in docs/internals/leader.md, and those for the copies that come by a hint
// or a ticket. The workload meets them all at once.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstring>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/log.hh"
#include "node/status/listing_report.hh"
#include "tests/sim/hot_restart.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_leases_test {
namespace {

using session::Outcome;

constexpr uint64_t kMs = 1'000'000;
constexpr int64_t kHourNs = 3'600'000'000'000;
constexpr uint32_t kBytes = 64;

struct Asked {
  uint32_t node;
  uint32_t tag;
};

class Leases : public testing::Test {
 protected:
  explicit Leases(size_t directories = 1) : cluster(1, directories, directories > 1) {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = kMs;
    for (uint32_t number = 1; number <= 3; number++) start(number);
    EXPECT_TRUE(cluster.settle());
  }

  WholeNodeOptions options_of(uint32_t number) {
    return {.disk = &disks.at(number), .journal_disk = &journals.at(number)};
  }
  void start(uint32_t number) { cluster.start_node(number, options_of(number)); }
  WholeNode& node(uint32_t number) { return cluster.node(number); }
  Asked ask(uint32_t number, const Operation& operation) {
    return {number, node(number).ask(operation)};
  }
  const FakeClients::Answer* answer(Asked asked) { return node(asked.node).answer(asked.tag); }
  const FakeClients::Answer& await(Asked asked) { return node(asked.node).await(asked.tag); }
  Outcome outcome(Asked asked) { return await(asked).completion.outcome; }
  Outcome put(uint32_t number, const Attributes& attributes = {}) {
    return outcome({number, node(number).begin_put(id, whole_content(1, kBytes), attributes)});
  }
  Asked begin_get(uint32_t number, int32_t timeout_ms = 30'000, uint32_t ticket = 0) {
    return ask(number, op::Get{.id = id,
                               .timeout_ms = timeout_ms,
                               .pin_cell = cells++,
                               .hints = {.holder = ticket, .if_exists = true}});
  }
  Outcome get(uint32_t number, int32_t timeout_ms = 30'000, uint32_t ticket = 0) {
    return outcome(begin_get(number, timeout_ms, ticket));
  }
  session::Place look_up(uint32_t number, bool misses_fast = false) {
    const Asked asked = ask(number, op::Lookup{{id}, 200, 0, false, misses_fast});
    await(asked);
    session::Presence found;
    std::memcpy(static_cast<void*>(&found), node(number).clients.results.at({1, asked.tag}).data(),
                sizeof found);
    return found.place;
  }
  bool hits(uint32_t number) { return node(number).hit(id, cluster.now_ns()).has_value(); }
  // Node 1 puts the object, and node 2 has a copy that the leader knows.
  void share(const Attributes& attributes = {}) {
    ASSERT_EQ(put(1, attributes), Outcome::kOk);
    ASSERT_EQ(get(2), Outcome::kOk);
    cluster.run_ms(100);
    ASSERT_TRUE(hits(2));
  }
  void part(uint32_t number, bool is_parted = true) {
    cluster.network.set_dropping(address_of(number), "directory:1", is_parted);
    cluster.network.set_dropping("directory:1", address_of(number), is_parted);
  }
  uint64_t ms_of(const std::function<void()>& work) {
    const uint64_t began_ns = cluster.now_ns();
    work();
    return (cluster.now_ns() - began_ns) / kMs;
  }
  uint64_t ms_of_delete(uint32_t number) {
    return ms_of([&] { EXPECT_EQ(outcome(ask(number, op::Delete{id})), Outcome::kOk); });
  }
  bool hits_throughout(uint32_t number, uint64_t ms) {
    return !cluster.run_until([&] { return !hits(number); }, ms);
  }

  const ObjectId id = object_id_from_name("name");
  uint32_t cells = 0;
  std::array<FakeTierDisk, 5> disks;
  std::array<FakeJournalDisk, 5> journals;
  WholeCluster cluster;
};

// ---- writes wait --------------------------------------------------------------------------------

TEST_F(Leases, a_delete_outwaits_the_clients_of_a_frozen_holder) {
  share();
  node(2).freeze(true);
  const uint64_t waited_ms = ms_of_delete(3);
  EXPECT_GT(waited_ms, 10'000);
  EXPECT_LT(waited_ms, 11'500);
  EXPECT_FALSE(hits(2));
}

TEST_F(Leases, a_replace_outwaits_a_holder_that_is_cut_off_and_reads_go_on_meanwhile) {
  share();
  part(2);
  cluster.run_ms(1'500);
  const Asked replace{3, node(3).begin_put(id, {}, {.is_replacing = true})};
  cluster.run_ms(1'000);
  EXPECT_EQ(await(begin_get(1)).completion.data_bytes, kBytes);
  EXPECT_TRUE(hits(2));
  EXPECT_EQ(outcome(replace), Outcome::kOk);
  EXPECT_FALSE(hits(2));
}

TEST_F(Leases, a_delete_that_waits_hides_nothing) {
  share();
  part(2);
  cluster.run_ms(1'500);
  const Asked erased = ask(3, op::Delete{id});
  cluster.run_ms(1'000);
  EXPECT_TRUE(hits(1));
  part(2, false);
  EXPECT_LT(ms_of([&] { EXPECT_EQ(outcome(erased), Outcome::kOk); }), 6'000);
  EXPECT_FALSE(hits(1) || hits(2));
}

TEST_F(Leases, no_other_name_waits) {
  ASSERT_EQ(put(1), Outcome::kOk);
  node(2).freeze(true);
  cluster.run_ms(1'500);
  EXPECT_LT(ms_of_delete(3), 100);
}

TEST_F(Leases, a_readers_dropped_copy_does_not_hide_that_the_holder_is_silent) {
  share();
  cluster.kill_node(1);
  cluster.run_ms(2'000);
  cluster.step_ns = kMs / 10;
  node(2).parts().deleter->make_way(id);
  EXPECT_EQ(look_up(2), session::Place::kUnknown);
}

TEST_F(Leases, the_end_of_an_earlier_turn_does_not_answer_a_new_get) {
  const Asked earlier = ask(2, op::Get{id, 100, cells++});
  cluster.run_ms(10);
  cluster.network.is_lockstep = true;
  ms_of_delete(3);
  cluster.network.set_dropping("directory:1", address_of(2), true);
  ASSERT_EQ(put(1), Outcome::kOk);
  ASSERT_EQ(outcome(earlier), Outcome::kTimeout);
  cluster.step();
  const Asked later = begin_get(2);
  cluster.run_ms(50);
  cluster.network.set_dropping("directory:1", address_of(2), false);
  EXPECT_EQ(outcome(later), Outcome::kOk);
}

TEST_F(Leases, a_subscriber_that_was_shown_the_put_counts_as_its_holder) {
  ASSERT_EQ(put(1), Outcome::kOk);
  cluster.run_ms(10);
  ASSERT_EQ(get(2), Outcome::kOk);
  part(2);  // before its report
  cluster.run_ms(1'500);
  ASSERT_TRUE(hits(2));
  ms_of_delete(3);
  EXPECT_FALSE(hits(2));
}

TEST_F(Leases, so_does_a_member_that_has_fetched_it_while_it_joined_again) {
  share();  // which dials node 1
  ms_of_delete(1);
  ASSERT_EQ(put(1), Outcome::kOk);
  const std::string link = address_of(2) + "/directory";
  cluster.network.set_partition(link, "directory:1", true);
  cluster.run_ms(2'000);
  const Asked get = begin_get(2);
  cluster.network.is_lockstep = true;
  cluster.network.set_partition(link, "directory:1", false);
  directory::DirectoryState& leader = cluster.directory_state();
  ASSERT_TRUE(cluster.run_until([&] { return !leader.subscribers_of(id).empty(); }));
  cluster.hold_reports(2, true);
  ASSERT_EQ(outcome(get), Outcome::kOk);
  ASSERT_TRUE(hits(2));
  ASSERT_FALSE(leader.members().has_listed(2));
  part(2);
  ms_of_delete(3);
  EXPECT_FALSE(hits(2));
}

TEST_F(Leases, so_does_a_member_that_has_published_its_replica_and_not_said_so) {
  cluster.network.is_lockstep = true;
  node(1).begin_put(id, {}, {.replicas = 3, .is_replacing = true});
  ASSERT_TRUE(cluster.run_until([&] { return hits(2); }));
  part(2);
  cluster.run_ms(2'000);
  ms_of_delete(3);
  EXPECT_FALSE(hits(2));
}

TEST_F(Leases, a_reader_that_returns_while_its_removal_is_being_stored_applies_it) {
  share();
  cluster.decisions().commit_delay_ns = 8'000 * kMs;
  cluster.network.silent_steps_max = 500;  // so the revoke is lost with the connection
  part(2);
  const Asked replace{1, node(1).begin_put(id, {}, {.is_replacing = true}, 30'000)};
  ASSERT_TRUE(cluster.run_until([&] { return cluster.directory_state().removals().owed_count(); }));
  ASSERT_TRUE(node(2).holds(id));
  part(2, false);
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.directory_state().members().find(2)->is_linked(); }));
  cluster.run_ms(100);
  ASSERT_EQ(answer(replace), nullptr);
  EXPECT_FALSE(node(2).holds(id));
  EXPECT_EQ(outcome(replace), Outcome::kOk);
}

// It has said goodbye, so no write waits for it. A prefetch needs no lease.
TEST_F(Leases, a_replace_reaches_what_a_member_fetches_while_it_joins_after_a_stop) {
  ms_of_delete(1);  // a store notes its first removal
  ASSERT_EQ(put(1), Outcome::kOk);
  ASSERT_TRUE(node(2).put(whole_id(2), {}, {.is_durable = true}));  // so it stays a member
  cluster.stop_node(2);
  cluster.run_ms(100);
  start(2);
  cluster.network.is_lockstep = true;
  ASSERT_TRUE(cluster.run_until([&] { return node(2).objects.membership.is_welcome(); }));
  cluster.hold_reports(2, true);
  ASSERT_TRUE(node(2).plant(id, whole_content(1, kBytes)));  // as a pull that is not reported yet
  cluster.run_ms(10);
  ASSERT_EQ(put(1, {.is_replacing = true}), Outcome::kOk);
  cluster.run_ms(10);
  ASSERT_FALSE(cluster.directory_state().members().has_listed(2));
  EXPECT_FALSE(node(2).holds(id));
}

TEST_F(Leases, the_end_of_a_scope_waits_only_for_the_holders_of_its_objects) {
  for (const char* const scope : {"held", "other"})
    ASSERT_EQ(outcome(ask(1, op::OpenScope{scope})), Outcome::kOk);
  share({.scope = scope_id_of("held")});
  part(2);
  cluster.run_ms(1'500);
  EXPECT_LT(ms_of([&] { outcome(ask(3, op::EndScope{scope_id_of("other")})); }), 100);
  EXPECT_EQ(outcome(ask(3, op::EndScope{scope_id_of("held")})), Outcome::kOk);
  EXPECT_FALSE(hits(2));
}

// The stored loss names one holder, and the new put is gone when they return.
TEST_F(Leases, a_put_of_a_lost_name_ends_the_old_value_on_all_its_lost_holders) {
  for (const uint32_t number : {4U, 5U}) cluster.start_node(number);
  ASSERT_TRUE(cluster.settle());
  ASSERT_EQ(put(1, {.replicas = 2}), Outcome::kOk);
  uint32_t other = 2;
  while (!node(other).holds(id)) other++;
  const uint32_t writer = other == 2 ? 3 : 2;
  for (const uint32_t number : {1U, other}) part(number);
  cluster.run_ms(15'000);
  cluster.kill_directory();
  cluster.start_directory();
  cluster.run_ms(15'000);
  ASSERT_EQ(get(writer), Outcome::kLost);
  ASSERT_EQ(put(writer, {.ttl_ms = 100}), Outcome::kOk);
  cluster.run_ms(1'000);
  cluster.kill_directory();
  cluster.start_directory();
  for (const uint32_t number : {1U, other}) part(number, false);
  cluster.run_ms(15'000);
  EXPECT_EQ(get(writer), Outcome::kNotFound);
}

TEST_F(Leases, a_delete_returns_only_when_the_removal_for_an_absent_holder_is_stored) {
  ms_of_delete(1);  // a store notes its first removal
  share();
  part(2);
  cluster.run_ms(15'000);
  cluster.decisions().commit_delay_ns = 1'000 * kMs;
  EXPECT_GE(ms_of_delete(3), 1'000);
}

TEST_F(Leases, stale_reads_release_no_record_of_a_node_that_has_not_joined_since_its_start) {
  ASSERT_EQ(put(2, {.is_durable = true}), Outcome::kOk);
  cluster.kill_node(2);
  ms_of_delete(1);
  part(2);
  WholeNodeOptions options = options_of(2);
  options.allows_stale_reads = true;
  cluster.start_node(2, options);
  EXPECT_EQ(get(2, 500), Outcome::kTimeout);
}

TEST_F(Leases, a_goodbye_ends_the_wait_and_all_reads) {
  share();
  node(2).begin_stop();
  ASSERT_TRUE(cluster.run_until([&] { return node(2).has_stopped(); }));
  EXPECT_FALSE(hits(2));
  const ObjectRef copy = node(2).store.look_up(id)->placement.ref;
  EXPECT_FALSE(node(2).table().is_linked(copy));
  EXPECT_LT(ms_of_delete(3), 100);
}

TEST_F(Leases, a_new_leader_waits_for_the_longest_lease_that_it_finds) {
  share();
  part(2);
  cluster.start_directory(0, {.rebuild_grace_ms = 500, .loss_timeout_ms = 2'000});
  EXPECT_GT(ms_of_delete(3), 9'900);
  EXPECT_FALSE(hits(2));
}

TEST_F(Leases, a_new_leader_does_not_wait_for_a_member_that_was_absent) {
  share();
  cluster.kill_node(2);
  cluster.run_ms(11'000);
  cluster.start_directory();
  ASSERT_TRUE(cluster.settle());
  EXPECT_LT(ms_of_delete(3), 1'000);
}

TEST_F(Leases, a_member_gets_no_lease_that_the_next_leader_would_not_know_of) {
  ASSERT_EQ(put(2, {.is_durable = true}), Outcome::kOk);
  cluster.stop_node(2);
  cluster.decisions().write_failure = "the disk is full";
  start(2);
  cluster.run_ms(2'000);
  EXPECT_TRUE(node(2).objects.membership.is_admitted());
  EXPECT_FALSE(node(2).objects.membership.has_lease());
  cluster.decisions().write_failure = "";
  EXPECT_EQ(get(2), Outcome::kOk);
}

// ---- reads wait ---------------------------------------------------------------------------------

TEST_F(Leases, every_read_waits_without_a_lease_and_goes_on_with_the_next) {
  share();
  part(2);
  EXPECT_FALSE(hits_throughout(2, 10'000));
  const FakeClients::Answer& late = await(begin_get(2, 100));
  EXPECT_EQ(late.completion.outcome, Outcome::kTimeout);
  EXPECT_TRUE(late.detail.contains("stale_reads")) << late.detail;
  EXPECT_EQ(get(2, 0), Outcome::kUnavailable);
  EXPECT_EQ(outcome(ask(2, op::Wait{id, 0})), Outcome::kUnavailable);
  EXPECT_EQ(outcome(ask(2, op::GetNewer{id, 0, 100})), Outcome::kTimeout);
  EXPECT_EQ(outcome(ask(2, op::Create{id, kBytes, 0, 0})), Outcome::kUnavailable);
  EXPECT_EQ(look_up(2), session::Place::kUnknown);
  EXPECT_EQ(look_up(2, true), session::Place::kNowhere);
  const Asked cancelled = begin_get(2);
  node(2).ask(op::Cancel{cancelled.tag});
  EXPECT_EQ(outcome(cancelled), Outcome::kCancelled);
  const Asked patient = begin_get(2);
  part(2, false);
  EXPECT_EQ(outcome(patient), Outcome::kOk);
}

TEST_F(Leases, a_get_that_has_waited_finds_what_has_happened_meanwhile) {
  share();
  part(2);
  ms_of_delete(3);
  const Asked waiting = begin_get(2);
  part(2, false);
  EXPECT_EQ(outcome(waiting), Outcome::kNotFound);
}

TEST_F(Leases, stale_reads_need_no_lease) {
  share();
  part(2);
  ms_of_delete(3);
  node(2).objects.membership.allow_stale_reads(true);
  EXPECT_TRUE(hits(2));
  EXPECT_EQ(get(2, 100), Outcome::kOk);
  node(2).objects.membership.allow_stale_reads(false);
  EXPECT_FALSE(hits(2));
}

TEST_F(Leases, local_gets_outlast_a_restart_of_the_directory) {
  share();
  cluster.kill_directory();
  EXPECT_TRUE(hits_throughout(2, 5'000));
  cluster.start_directory();
  EXPECT_TRUE(hits_throughout(2, 15'000));
}

TEST_F(Leases, a_successor_goes_on_with_the_lease_and_refuses_the_same_nodes) {
  share();
  cluster.kill_node(3);
  cluster.run_ms(100);
  cluster.kill_directory();
  HotRestart::hand_over(cluster, 2, options_of(2));
  EXPECT_TRUE(node(2).objects.directory.is_absent(3));
  EXPECT_TRUE(hits_throughout(2, 8'000));
  EXPECT_FALSE(hits_throughout(2, 2'000));
}

// Until then it may not have got the order to remove a put that its inventory has named.
TEST_F(Leases, a_delete_waits_for_a_member_that_has_listed_and_is_not_admitted) {
  ASSERT_EQ(put(1), Outcome::kOk);
  cluster.directory_state().members().change(
      2, [](directory::Members::Entry& entry) { entry.stage = directory::MemberStage::kClearing; });
  node(2).freeze(true);
  const Asked erased = ask(3, op::Delete{id});
  cluster.run_ms(500);
  EXPECT_EQ(answer(erased), nullptr);
  node(2).freeze(false);
  EXPECT_EQ(outcome(erased), Outcome::kOk);
}

// ---- clocks -------------------------------------------------------------------------------------

// Its last renewal comes just before its connection's end.
TEST_F(Leases, a_clock_that_is_slow_by_two_percent_ends_the_lease_in_time) {
  WholeNodeOptions options = options_of(2);
  options.clock_lag_ppm = 19'000;
  cluster.start_node(2, options);
  share();
  const uint64_t end_ns = node(2).parts().own_lease.end().monotonic_ns;
  cluster.run_until([&] { return node(2).parts().own_lease.end().monotonic_ns != end_ns; });
  cluster.step_wall_clock(address_of(2), -kHourNs);
  cluster.network.set_partition(address_of(2) + "/directory", "directory:1", true);
  ms_of_delete(3);
  EXPECT_FALSE(hits(2));
}

// The monotonic clock stands still while a machine sleeps.
TEST_F(Leases, the_wall_clock_ends_a_lease_too) {
  share();
  cluster.step_wall_clock(address_of(2), kHourNs);
  EXPECT_FALSE(hits(2));
  EXPECT_TRUE(cluster.run_until([&] { return hits(2); }, 500));
}

// ---- sources ------------------------------------------------------------------------------------

// The reader's lease outlasts the wait for the holder, so it must have heard of that silence.
TEST_F(Leases, no_ticket_leads_to_a_holder_that_a_delete_has_skipped) {
  ASSERT_EQ(put(1), Outcome::kOk);
  ASSERT_EQ(get(2, 1'000, 1), Outcome::kOk);
  cluster.run_ms(100);
  node(2).store.remove(id);
  part(1);
  cluster.start_directory();
  ASSERT_TRUE(cluster.run_until([&] { return node(2).objects.membership.is_admitted(); }));
  cluster.run_ms(1'500);
  EXPECT_TRUE(node(2).objects.directory.is_absent(1));
  ms_of_delete(3);
  EXPECT_EQ(get(2, 1'000, 1), Outcome::kTimeout);
}

class LeasesWithEtcd : public Leases {
 protected:
  LeasesWithEtcd() : Leases(3) {}
};

TEST_F(LeasesWithEtcd, a_failover_costs_no_lease) {
  share();
  cluster.kill_directory(cluster.decisions().holder().value());
  EXPECT_TRUE(hits_throughout(2, 20'000));
  EXPECT_LT(ms_of_delete(3), 100);
}

TEST_F(LeasesWithEtcd, only_stale_reads_go_through_a_standby) {
  ASSERT_EQ(put(1), Outcome::kOk);
  cluster.run_ms(100);
  for (size_t index = 0; index < 3; index++) cluster.decisions().set_cut_off(index, true);
  cluster.run_ms(6'000);
  ASSERT_FALSE(node(2).objects.directory.has_leader());
  EXPECT_EQ(get(2, 500), Outcome::kTimeout);
  node(2).objects.membership.allow_stale_reads(true);
  EXPECT_EQ(get(2, 5'000), Outcome::kOk);
}

// ---- copies that come by a ticket ---------------------------------------------------------------

class UnconfirmedCopy : public Leases {
 protected:
  // Node 2 learns the holder's address first.
  UnconfirmedCopy() {
    EXPECT_EQ(get(2, 100, 1), Outcome::kNotFound);
    EXPECT_EQ(put(1), Outcome::kOk);
    cluster.run_ms(500);
  }

  uint64_t unsealed() { return node(2).store.ledger().unsealed.objects; }
  std::vector<ListedState> states_in_listing(uint32_t number) {
    std::vector<ListedState> states;
    report_listing(node(number).parts(), {.id = id}, cluster.now_ns(), [&](const ListPage& page) {
      for (const ListedObject& each : page.objects) states.push_back(each.state);
    });
    return states;
  }
};

TEST_F(UnconfirmedCopy, is_linked_when_the_leader_has_taken_its_report) {
  ASSERT_EQ(get(2, 1'000, 1), Outcome::kOk);
  EXPECT_FALSE(hits(2));
  EXPECT_TRUE(cluster.run_until([&] { return hits(2); }, 100));
  EXPECT_EQ(cluster.directory_state().describe(id).copies.size(), 2);
}

TEST_F(UnconfirmedCopy, is_not_fetched_again_for_a_later_get_or_poll) {
  ASSERT_EQ(get(2, 1'000, 1), Outcome::kOk);
  const uint64_t pulled_bytes = node(2).objects.pulled_bytes();
  const std::array later{begin_get(2, 0), ask(2, op::Wait{id, 0}), begin_get(2, 1'000, 1)};
  for (const Asked each : later) EXPECT_EQ(outcome(each), Outcome::kOk);
  EXPECT_EQ(node(2).objects.pulled_bytes(), pulled_bytes);
  EXPECT_TRUE(hits(2));
}

TEST_F(UnconfirmedCopy, is_shown_as_this_nodes_copy_right_after_its_get) {
  ASSERT_EQ(get(2, 1'000, 1), Outcome::kOk);
  EXPECT_THAT(states_in_listing(2), testing::ElementsAre(ListedState::kSealed));
  EXPECT_EQ(look_up(2), session::Place::kLocalMemory);
}

TEST_F(UnconfirmedCopy, is_described_when_the_leader_has_answered) {
  ASSERT_EQ(get(2, 1'000, 1), Outcome::kOk);
  EXPECT_EQ(await(ask(2, op::Stat{id})).completion.state, std::to_underlying(SlotState::kSealed));
}

TEST_F(UnconfirmedCopy, is_neither_described_nor_looked_up_after_a_delete) {
  cluster.hold_reports(2, true);
  ASSERT_EQ(get(2, 1'000, 1), Outcome::kOk);
  ms_of_delete(3);
  const Asked described = ask(2, op::Stat{id});
  cluster.run_ms(50);
  cluster.hold_reports(2, false);
  EXPECT_EQ(look_up(2), session::Place::kNowhere);
  EXPECT_EQ(outcome(described), Outcome::kNotFound);
}

TEST_F(UnconfirmedCopy, serves_nobody_after_a_delete_that_has_not_known_of_it) {
  cluster.hold_reports(2, true);
  const FakeClients::Answer& got = await(begin_get(2, 1'000, 1));
  ASSERT_EQ(got.completion.outcome, Outcome::kOk);
  EXPECT_LT(ms_of_delete(3), 100);
  EXPECT_FALSE(hits(2));
  const Asked later = begin_get(2, 1'000, 1);
  cluster.run_ms(50);
  cluster.hold_reports(2, false);
  EXPECT_EQ(outcome(later), Outcome::kNotFound);
  EXPECT_EQ(unsealed(), 0);
  ASSERT_TRUE(node(2).put(whole_id(2), whole_content(2, kBytes)));
  EXPECT_TRUE(std::ranges::equal(node(2).bytes(got), whole_content(1, kBytes)));
}

TEST_F(UnconfirmedCopy, is_refused_when_the_leader_has_forgotten_the_delete) {
  cluster.hold_reports(2, true);
  ASSERT_EQ(get(2, 1'000, 1), Outcome::kOk);
  ms_of_delete(3);
  cluster.directory_state().removals().forget_before(kForeverNs);
  cluster.hold_reports(2, false);
  cluster.run_ms(200);
  EXPECT_FALSE(hits(2));
  EXPECT_EQ(unsealed(), 0);
  EXPECT_EQ(get(3), Outcome::kNotFound);
}

TEST_F(UnconfirmedCopy, gives_its_memory_to_a_create_that_cannot_wait) {
  const uint32_t cell = cells;
  ASSERT_EQ(get(2, 1'000, 1), Outcome::kOk);
  node(2).release(cell);
  const AttributesRef replacing(Attributes{.is_replacing = true});
  const op::Create create{whole_id(2), WholeNodeOptions().arena_bytes, 0, 0, replacing};
  EXPECT_EQ(outcome(ask(2, create)), Outcome::kOk);
}

TEST_F(UnconfirmedCopy, lets_gets_by_ticket_go_on_without_a_leader) {
  cluster.kill_directory();
  cluster.run_ms(100);
  for (int round = 0; round < 3; round++) EXPECT_EQ(get(2, 1'000, 1), Outcome::kOk);
  EXPECT_FALSE(hits(2));
}

}  // namespace
}  // namespace obj::sim::whole_leases_test
