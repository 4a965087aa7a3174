// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_scopes_test.cc -- scopes, quotas and TTLs on whole nodes: nothing is freed while
// its scope lives, and no byte is left after the last scope has ended.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "base/attributes.hh"
#include "spill/journal/journal_file.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_scopes_test {
namespace {

using session::Outcome;

constexpr uint64_t kGraceMs = 2'000;
constexpr uint64_t kLossMs = 10'000;  // the directory's default
// A directory settles, calls a node lost, and the grace period passes.
constexpr uint64_t kEverythingMs = 2 * kLossMs + kGraceMs + 6'000;
constexpr int64_t kHourNs = 3'600'000'000'000;
constexpr size_t kBytes = 1'000;

struct Client {
  uint32_t node;
  SessionId session = 1;
};

struct Put {
  std::string scope{};
  size_t bytes = kBytes;
  uint64_t ttl_ms = 0;
  int32_t timeout_ms = 0;
};

// A cluster whose nodes keep their disks and journals across restarts. Several directories elect.
class World {
 public:
  explicit World(uint32_t nodes = 3, size_t directories = 1, uint64_t seed = 1)
      : cluster(seed, directories, directories > 1) {
    cluster.step_ns = 10'000'000;
    for (uint32_t number = 1; number <= nodes; number++) start(number);
    EXPECT_TRUE(cluster.settle());
  }

  WholeNode& start(uint32_t number, int64_t skew_ns = 0) {
    WholeNodeOptions options;
    options.disk = shared_disk != nullptr ? shared_disk : &disks[number];
    options.journal_disk = &journals[number];
    options.clock_skew_ns = skew_ns;
    options.scope_grace_ms = kGraceMs;
    return cluster.start_node(number, options);
  }
  WholeNode& node(uint32_t number) { return cluster.node(number); }
  void partition(uint32_t number, size_t directory, bool is_cut = true) {
    cluster.network.set_partition(address_of(number) + "/directory",
                                  "directory:" + std::to_string(directory + 1), is_cut);
  }

  void restart_directory(bool loses_disk = false) {
    cluster.kill_directory();
    if (loses_disk) cluster.decisions(0).wipe();
    cluster.start_directory();
  }
  size_t stored_scopes() { return cluster.decisions(0).entries(directory::DecisionTable::kScopes); }
  auto& scope_journal(uint32_t number) {
    return journals[number].at(static_cast<size_t>(JournalTable::kScopes));
  }
  const ScopeTable::Record* record(uint32_t number, const std::string& name) {
    return node(number).lifetimes.table().find(scope_id_of(name));
  }

  uint32_t ask(Client client, const Operation& operation) {
    return node(client.node).ask(operation, client.session);
  }
  const FakeClients::Answer* answer(Client client, uint32_t tag) {
    return node(client.node).answer(tag, client.session);
  }
  FakeClients::Answer await(Client client, uint32_t tag) {
    const bool is_answered = cluster.run_until([&] { return answer(client, tag) != nullptr; });
    EXPECT_TRUE(is_answered);
    if (is_answered) return *answer(client, tag);
    FakeClients::Answer silence{};
    silence.completion.outcome = Outcome::kTimeout;
    return silence;
  }
  Outcome call(Client client, const Operation& operation) {
    return await(client, ask(client, operation)).completion.outcome;
  }

  static op::Create creation(uint32_t id, const Put& put) {
    const Attributes attributes{.scope = put.scope.empty() ? kNoScope : scope_id_of(put.scope),
                                .ttl_ms = put.ttl_ms};
    return {whole_id(id), put.bytes, 0, put.timeout_ms, AttributesRef(attributes), put.scope};
  }
  Outcome seal(Client client, const FakeClients::Answer& created) {
    if (created.completion.outcome != Outcome::kOk) return created.completion.outcome;
    return call(client, op::Seal{{created.completion.slot, created.completion.generation}});
  }
  Outcome put(Client client, uint32_t id, const Put& put) {
    return seal(client, await(client, ask(client, creation(id, put))));
  }
  void store(Client client, uint32_t id, const std::string& name) {
    EXPECT_EQ(put(client, id, {name}), Outcome::kOk);
    spill(client.node, id);
  }
  Outcome end(Client client, const std::string& name) {
    return call(client, op::EndScope{scope_id_of(name)});
  }
  void spill(uint32_t number, uint32_t id) {
    EXPECT_EQ(call({number}, op::Spill{whole_id(id)}), Outcome::kOk);
  }
  void fetch(uint32_t number, uint32_t id) {
    EXPECT_EQ(call({number}, op::Get{whole_id(id), 5'000, 0}), Outcome::kOk);
    node(number).release(0);
  }
  void leave(Client client) { node(client.node).service.end_session(client.session); }

  bool holds(uint32_t number, uint32_t id) { return node(number).holds(whole_id(id)); }
  bool is_empty(uint32_t number) {
    const Ledger& ledger = node(number).store.ledger();
    return ledger.free_bytes == ledger.capacity_bytes && disks[number].records.empty();
  }
  std::vector<ScopeUses::Use> list(uint32_t number) {
    std::optional<std::vector<ScopeUses::Use>> listed;
    node(number).lifetimes.list(cluster.now_ns(), [&](const auto* totals) {
      listed = totals != nullptr ? *totals : std::vector<ScopeUses::Use>{};
    });
    EXPECT_TRUE(cluster.run_until([&] { return listed.has_value(); }));
    return listed.value_or(std::vector<ScopeUses::Use>{});
  }

  session::ScopeLife life(uint32_t number, const std::string& name, uint64_t wait_ms = 150) {
    std::optional<session::ScopeLife> told;
    node(number).lifetimes.ask_life(scope_id_of(name), cluster.now_ns(),
                                    cluster.now_ns() + wait_ms * 1'000'000,
                                    [&](auto it) { told = it; });
    EXPECT_TRUE(cluster.run_until([&] { return told.has_value(); }));
    return told.value();
  }

  FakeTierDisk* shared_disk = nullptr;
  std::map<uint32_t, FakeTierDisk> disks;
  std::map<uint32_t, FakeJournalDisk> journals;
  WholeCluster cluster;
};

// ---- members and the grace period ---------------------------------------------------------------

TEST(WholeScopes, a_member_on_any_node_keeps_the_objects_and_the_last_one_frees_them) {
  World world;
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  ASSERT_EQ(world.put({1}, 2, {}), Outcome::kOk);
  ASSERT_EQ(world.call({2}, op::OpenScope{"job"}), Outcome::kOk);
  world.spill(1, 1);
  world.fetch(3, 1);
  world.leave({1});
  world.cluster.run_ms(kEverythingMs);
  const auto listed = world.list(3);
  ASSERT_EQ(listed.size(), 1U);
  EXPECT_EQ(std::tuple(listed[0].members, listed[0].copies, listed[0].objects, listed[0].bytes),
            std::tuple(1U, 2U, 1U, kBytes));

  ASSERT_EQ(world.call({2}, op::CloseScope{scope_id_of("job")}), Outcome::kOk);
  world.cluster.run_ms(kGraceMs - 100);
  EXPECT_TRUE(world.holds(1, 1) && world.holds(3, 1));
  world.cluster.run_ms(600);
  EXPECT_FALSE(world.holds(1, 1));
  EXPECT_TRUE(world.disks[1].records.empty() && world.is_empty(3) && world.holds(1, 2));
  EXPECT_EQ(world.node(1).lifetimes.counters().freed.bytes, kBytes);
}

TEST(WholeScopes, one_node_of_two_learns_that_a_member_is_lost_although_the_scope_stays) {
  using enum session::ScopeLife;
  World world(2);
  ASSERT_EQ(world.put({2}, 1, {"job"}), Outcome::kOk);
  world.cluster.run_ms(5'000);
  EXPECT_EQ(world.life(1, "job"), kHasMember);
  EXPECT_EQ(world.life(1, "other"), kHasNone);
  world.cluster.freeze_directory(true);
  EXPECT_EQ(world.life(1, "job"), kHasMember) << "it shares the last answer";
  EXPECT_EQ(world.life(1, "other"), kUnanswered);
  world.cluster.freeze_directory(false);
  world.cluster.kill_node(2);
  world.cluster.run_ms(kLossMs / 2);
  EXPECT_EQ(world.life(1, "job"), kHasMember);
  world.cluster.run_ms(kLossMs);
  EXPECT_EQ(world.life(1, "job"), kHasNone);
  EXPECT_NE(world.record(1, "job"), nullptr);
}

TEST(WholeScopes, a_new_leader_calls_no_member_dead_that_has_not_reported) {
  World world;
  ASSERT_EQ(world.put({2}, 1, {"job"}), Outcome::kOk);
  world.node(2).freeze(true);
  world.restart_directory();
  EXPECT_EQ(world.life(1, "job", 3'000), session::ScopeLife::kHasMember) << "it asks again";
  world.cluster.run_ms(kLossMs / 2);
  EXPECT_EQ(world.life(1, "job"), session::ScopeLife::kHasMember);
}

TEST(WholeScopes, a_slow_node_keeps_its_members_and_a_lost_one_does_not) {
  World world;
  ASSERT_EQ(world.call({2}, op::OpenScope{.name = "job", .grace_ms = 0}), Outcome::kOk);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.leave({1});
  world.cluster.run_ms(kLossMs + 1'000);
  world.node(2).freeze(true);
  world.cluster.run_ms(kLossMs - 2'000);
  world.node(2).freeze(false);
  world.cluster.run_ms(kLossMs);
  EXPECT_TRUE(world.holds(1, 1));

  world.node(2).freeze(true);
  world.cluster.run_ms(kLossMs + 1'500);
  EXPECT_TRUE(world.is_empty(1));
  world.node(2).freeze(false);
  world.cluster.run_ms(3'000);
  EXPECT_EQ(world.put({2}, 2, {"job"}), Outcome::kNotOwner);
}

TEST(WholeScopes, a_leader_that_hears_no_majority_lets_no_use_lapse) {
  for (const bool is_new_leader : {false, true}) {
    World world;
    ASSERT_EQ(world.call({2}, op::OpenScope{"job"}), Outcome::kOk);
    ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
    world.leave({1});
    world.partition(2, 0);
    world.partition(3, 0);
    if (is_new_leader) world.restart_directory();
    world.cluster.run_ms(2 * kEverythingMs);
    EXPECT_TRUE(world.holds(1, 1)) << is_new_leader;

    world.partition(3, 0, false);
    world.cluster.run_ms(kLossMs);
    EXPECT_TRUE(world.holds(1, 1)) << "the clock must go on from where it stopped";
    world.cluster.run_ms(kGraceMs + 5'000);
    EXPECT_TRUE(world.is_empty(1)) << is_new_leader;
  }
}

TEST(WholeScopes, a_scope_that_no_silent_node_uses_ends_without_a_majority) {
  World world(2);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.cluster.kill_node(2);
  world.leave({1});
  world.cluster.run_ms(kGraceMs + 500);
  EXPECT_TRUE(world.is_empty(1));
}

TEST(WholeScopes, a_restarted_directory_waits_for_the_members) {
  for (const bool loses_disk : {false, true}) {
    World world;
    ASSERT_EQ(world.call({2}, op::OpenScope{.name = "job", .grace_ms = 0}), Outcome::kOk);
    ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
    world.leave({1});
    world.cluster.kill_directory();
    world.cluster.run_ms(kEverythingMs);
    world.partition(2, 0);
    world.restart_directory(loses_disk);
    world.cluster.run_ms(kLossMs - 3'000);
    world.partition(2, 0, false);
    world.cluster.run_ms(kEverythingMs);
    EXPECT_TRUE(world.holds(1, 1)) << loses_disk;
    world.leave({2});
    world.cluster.run_ms(500);
    EXPECT_TRUE(world.is_empty(1)) << loses_disk;
  }
}

TEST(WholeScopes, a_standby_that_cannot_see_the_member_frees_nothing) {
  World world(3, 2);
  ASSERT_EQ(world.call({2}, op::OpenScope{.name = "job", .grace_ms = 0}), Outcome::kOk);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.leave({1});
  world.partition(2, 1 - world.cluster.decisions(0).holder().value());
  world.cluster.run_ms(2 * kEverythingMs);
  EXPECT_TRUE(world.holds(1, 1));
  world.leave({2});
  world.cluster.run_ms(500);
  EXPECT_TRUE(world.is_empty(1));
}

TEST(WholeScopes, a_silent_node_may_be_using_a_scope_that_was_lasting) {
  World world;
  ASSERT_EQ(world.call({1}, op::OpenScope{.name = "job", .is_lasting = true}), Outcome::kOk);
  world.cluster.run_ms(100);
  world.partition(2, 0);
  const uint32_t create = world.ask({2}, World::creation(1, {.scope = "job", .timeout_ms = -1}));
  ASSERT_EQ(world.call({1}, op::OpenScope{.name = "job", .grace_ms = 0, .is_lasting = false}),
            Outcome::kOk);
  world.leave({1});
  world.cluster.run_ms(kLossMs / 2);
  world.partition(2, 0, false);
  ASSERT_EQ(world.seal({2}, world.await({2}, create)), Outcome::kOk);
  world.cluster.run_ms(kEverythingMs);
  EXPECT_TRUE(world.holds(2, 1));
}

TEST(WholeScopes, a_restarted_node_gets_a_whole_grace_period) {
  World world;
  ASSERT_EQ(world.call({1}, op::OpenScope{.name = "job", .grace_ms = 20'000}), Outcome::kOk);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.spill(1, 1);
  world.cluster.run_ms(kLossMs + 1'000);
  world.leave({1});
  world.cluster.run_ms(18'000);
  world.start(1);
  world.cluster.run_ms(19'000);
  EXPECT_TRUE(world.holds(1, 1));
  world.cluster.run_ms(6'000);
  EXPECT_TRUE(world.is_empty(1));
}

TEST(WholeScopes, an_open_that_races_with_the_end_of_the_grace_period_loses_nothing) {
  std::set<bool> old_object_stayed;
  for (uint64_t wait_ms = 150; wait_ms < 450; wait_ms += 20) {
    World world(2, 2, wait_ms);
    ASSERT_EQ(world.call({1}, op::OpenScope{.name = "job", .grace_ms = 200}), Outcome::kOk);
    ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
    world.cluster.step_ns = 100'000'000;
    world.cluster.run_ms(kLossMs + 1'000);
    world.cluster.step_ns = 10'000'000;
    world.leave({1});
    world.cluster.run_ms(wait_ms);
    ASSERT_EQ(world.put({1, 2}, 2, {"job"}), Outcome::kOk);
    const bool has_old_object = world.holds(1, 1);
    world.cluster.run_ms(3'000);
    EXPECT_TRUE(world.holds(1, 2)) << wait_ms;
    EXPECT_EQ(world.holds(1, 1), has_old_object) << wait_ms;
    old_object_stayed.insert(has_old_object);
  }
  EXPECT_EQ(old_object_stayed.size(), 2U) << "the waits must lie on both sides of the end";
}

TEST(WholeScopes, only_a_nodes_first_member_of_a_scope_that_may_end_needs_the_directory) {
  World world(1);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  ASSERT_EQ(world.call({1, 3}, op::OpenScope{.name = "models", .is_lasting = true}), Outcome::kOk);
  world.leave({1, 3});
  world.cluster.kill_directory();
  for (const char* const name : {"job", "models"}) {
    const auto created = world.await({1, 2}, world.ask({1, 2}, World::creation(2, {name})));
    EXPECT_TRUE(created.detail.starts_with("the put could not be decided")) << created.detail;
  }
  const auto refused = world.await({1}, world.ask({1}, op::OpenScope{"other"}));
  EXPECT_EQ(refused.completion.outcome, Outcome::kUnavailable);
  EXPECT_TRUE(refused.detail.ends_with(world.node(1).objects.directory.why_no_leader()))
      << refused.detail;
  EXPECT_TRUE(world.node(1).lifetimes.uses().of(scope_id_of("other")).is_empty());
}

TEST(WholeScopes, nothing_is_answered_or_announced_before_it_is_stored) {
  World world(1);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.cluster.decisions(0).write_failure = "the disk is full";
  const auto refused = world.await({1}, world.ask({1}, op::OpenScope{"other"}));
  EXPECT_EQ(refused.detail, "cannot open scope other: the disk is full");
  EXPECT_EQ(world.end({1}, "job"), Outcome::kUnavailable);
  EXPECT_TRUE(world.holds(1, 1));
  world.cluster.decisions(0).write_failure.clear();
  world.cluster.run_ms(1'000);
  EXPECT_TRUE(world.is_empty(1));
}

// ---- ends by hand, lasting scopes and records ---------------------------------------------------

TEST(WholeScopes, an_end_by_hand_fails_the_members_puts_and_an_open_starts_afresh) {
  World world;
  world.start(3, -kHourNs);
  ASSERT_EQ(world.call({1}, op::OpenScope{.name = "job", .quota_bytes = 2 * kBytes}), Outcome::kOk);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.fetch(2, 1);
  const auto unsealed = world.await({1}, world.ask({1}, World::creation(2, {"job"})));
  const uint32_t waiting = world.ask({1}, World::creation(3, {.scope = "job", .timeout_ms = -1}));
  ASSERT_EQ(world.end({3}, "job"), Outcome::kOk);
  EXPECT_FALSE(world.holds(1, 1) || world.holds(2, 1));
  EXPECT_EQ(world.await({1}, waiting).completion.outcome, Outcome::kNotOwner);
  EXPECT_EQ(world.seal({1}, unsealed), Outcome::kNotFound);
  EXPECT_EQ(world.put({1}, 4, {"job"}), Outcome::kNotOwner);

  ASSERT_EQ(world.call({1}, op::OpenScope{"job"}), Outcome::kOk);
  EXPECT_EQ(world.put({1}, 4, {"job", 3 * kBytes}), Outcome::kOk);
  world.cluster.run_ms(kEverythingMs);
  EXPECT_TRUE(world.holds(1, 4));
}

TEST(WholeScopes, an_open_that_an_end_by_hand_overtakes_starts_the_scope_afresh) {
  std::set<Outcome> outcomes;
  for (uint64_t seed = 0; seed < 24; seed++) {
    World world(2, 1, seed);
    ASSERT_EQ(world.call({2}, op::OpenScope{"job"}), Outcome::kOk);
    uint32_t open = 0;
    uint32_t end = 0;
    for (uint64_t step = 0; step < 8; step++) {
      if (step == seed % 8) open = world.ask({1}, op::OpenScope{"job"});
      if (step == 4) end = world.ask({2}, op::EndScope{scope_id_of("job")});
      world.cluster.step();
    }
    ASSERT_EQ(world.await({2}, end).completion.outcome, Outcome::kOk);
    ASSERT_EQ(world.await({1}, open).completion.outcome, Outcome::kOk);
    const Outcome outcome = world.put({1}, 1, {"job"});
    world.cluster.run_ms(200);
    const bool is_live = world.record(2, "job") != nullptr;
    EXPECT_EQ(outcome, is_live ? Outcome::kOk : Outcome::kNotOwner) << seed;
    EXPECT_EQ(world.holds(1, 1), is_live) << seed;
    outcomes.insert(outcome);
  }
  EXPECT_EQ(outcomes.size(), 2U) << "the open must come before the end, and after it";
}

TEST(WholeScopes, a_repeated_end_spares_the_next_life) {
  World world(3);
  ASSERT_EQ(world.put({2}, 1, {"job"}), Outcome::kOk);
  world.node(3).freeze(true);  // it holds the answer up
  const uint32_t end = world.ask({1}, op::EndScope{scope_id_of("job")});
  ASSERT_TRUE(world.cluster.run_until([&] { return !world.holds(2, 1); }));
  world.partition(1, 0);
  ASSERT_EQ(world.put({2, 2}, 2, {"job"}), Outcome::kOk);
  world.node(3).freeze(false);
  world.cluster.run_ms(2'000);
  ASSERT_EQ(world.answer({1}, end), nullptr);
  world.partition(1, 0, false);
  EXPECT_EQ(world.await({1}, end).completion.outcome, Outcome::kOk);
  EXPECT_TRUE(world.holds(2, 2));
  EXPECT_EQ(world.put({2, 2}, 3, {"job"}), Outcome::kOk);
}

TEST(WholeScopes, a_record_that_a_crash_brought_back_is_freed_again) {
  World world(1);
  world.store({1}, 1, "job");
  world.disks[1].has_lazy_removals = true;
  world.ask({1}, op::EndScope{scope_id_of("job")});
  ASSERT_TRUE(world.cluster.run_until([&] { return !world.disks[1].unsynced.empty(); }));
  world.node(1).freeze(true);
  world.cluster.run_ms(100);
  world.start(1);
  world.cluster.run_ms(5'000);
  EXPECT_TRUE(world.is_empty(1) && world.disks[1].unsynced.empty());
}

TEST(WholeScopes, an_end_stays_owed_while_storage_is_away) {
  World world(2);
  world.store({2}, 1, "job");
  world.disks[2].is_away = true;
  world.start(2);
  ASSERT_EQ(world.end({1}, "job"), Outcome::kOk);
  world.cluster.run_ms(kEverythingMs);
  world.restart_directory();
  world.start(2);
  world.cluster.run_ms(3 * kEverythingMs);
  EXPECT_EQ(world.stored_scopes(), 1U);
  world.node(2).tier->come_back();
  world.cluster.run_ms(1'500);
  EXPECT_TRUE(world.is_empty(2) && world.scope_journal(2).empty());
  EXPECT_EQ(world.stored_scopes(), 0U);
}

TEST(WholeScopes, an_end_tells_the_lives_apart_whatever_the_clocks_say) {
  for (const int64_t skew_ns : {-kHourNs, kHourNs}) {
    for (const bool restarts : {false, true}) {
      SCOPED_TRACE(std::to_string(skew_ns) + (restarts ? " with a restart" : ""));
      World world;
      world.start(1, skew_ns);
      world.start(2, -skew_ns);
      world.store({1}, 1, "job");
      world.partition(1, 0);
      ASSERT_EQ(world.end({3}, "job"), Outcome::kOk);
      world.store({2}, 2, "job");
      world.cluster.run_ms(1'000);
      if (restarts) world.start(1, skew_ns);
      world.partition(1, 0, false);
      world.cluster.run_ms(5'000);
      EXPECT_TRUE(world.is_empty(1) && world.holds(2, 2));

      world.fetch(1, 2);
      world.store({1, 2}, 4, "job");
      world.restart_directory();
      world.start(1, skew_ns);
      world.cluster.run_ms(kEverythingMs);
      EXPECT_TRUE(world.holds(1, 4) && world.holds(2, 2));
    }
  }
}

TEST(WholeScopes, a_put_that_races_with_the_end_goes_from_the_nodes_that_copied_it) {
  World world;
  ASSERT_EQ(world.call({1}, op::OpenScope{"job"}), Outcome::kOk);
  world.cluster.decisions(0).commit_delay_ns = 1'000'000'000;
  const uint32_t end = world.ask({3}, op::EndScope{scope_id_of("job")});
  world.cluster.run_ms(200);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.fetch(2, 1);
  ASSERT_EQ(world.await({3}, end).completion.outcome, Outcome::kOk);
  EXPECT_TRUE(world.is_empty(1) && world.is_empty(2));
}

TEST(WholeScopes, a_copy_from_a_holder_that_missed_the_end_is_refused_and_rarely_pulled_again) {
  World world;
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  ASSERT_EQ(world.call({2}, op::OpenScope{"job"}), Outcome::kOk);
  world.cluster.step_ns = 1'000'000;
  world.cluster.run_ms(100);
  world.node(1).freeze_directory_link(true);
  world.ask({3}, op::EndScope{scope_id_of("job")});
  ASSERT_TRUE(world.cluster.run_until([&] { return world.record(2, "job") == nullptr; }, 200));

  const uint32_t get = world.ask({2, 2}, op::Get{whole_id(1), 5'000, 0});
  EXPECT_FALSE(world.cluster.run_until([&] { return world.holds(2, 1); }, 300));
  ASSERT_TRUE(world.holds(1, 1));
  EXPECT_EQ(world.answer({2, 2}, get), nullptr);
  const uint64_t pulls = world.node(2).objects.pulled_bytes() / kBytes;
  EXPECT_TRUE(pulls >= 1 && pulls <= 3) << pulls;

  // The get goes on waiting, for another put.
  world.node(1).freeze_directory_link(false);
  ASSERT_EQ(world.put({3}, 1, {.bytes = 2 * kBytes}), Outcome::kOk);
  const session::Completion answer = world.await({2, 2}, get).completion;
  EXPECT_EQ(answer.outcome, Outcome::kOk);
  EXPECT_EQ(answer.data_bytes, 2 * kBytes);
}

TEST(WholeScopes, a_record_of_an_ended_scope_is_never_served_after_a_restart) {
  for (const bool is_disk_late : {false, true}) {
    World world(2);
    world.store({2}, 1, "job");
    world.cluster.kill_node(2);
    ASSERT_EQ(world.end({1}, "job"), Outcome::kOk);
    world.disks[2].is_away = is_disk_late;
    WholeNode& node = world.start(2);
    const auto is_served = [&] { return node.storage->find(whole_id(1)) != nullptr; };
    if (is_disk_late) {
      world.cluster.run_ms(5'000);
      node.tier->come_back();
    }
    EXPECT_FALSE(world.cluster.run_until(is_served, 5'000)) << is_disk_late;
    EXPECT_TRUE(world.is_empty(2)) << is_disk_late;
    EXPECT_EQ(node.lifetimes.counters().freed.bytes, kBytes) << is_disk_late;
  }
}

TEST(WholeScopes, a_put_that_a_member_began_before_it_heard_of_the_end_leaves_nothing) {
  World world;
  ASSERT_EQ(world.call({1}, op::OpenScope{.name = "job", .is_lasting = true}), Outcome::kOk);
  ASSERT_EQ(world.call({2}, op::OpenScope{"job"}), Outcome::kOk);
  world.partition(1, 0);
  world.partition(2, 0);
  ASSERT_EQ(world.end({3}, "job"), Outcome::kOk);
  world.cluster.run_ms(100);
  for (const uint32_t number : {1U, 2U}) {
    world.ask({number}, op::PutInline{.id = whole_id(number),
                                      .data_bytes = 8,
                                      .metadata_bytes = 0,
                                      .staging_block = 0,
                                      .timeout_ms = -1,
                                      .attributes = AttributesRef({.scope = scope_id_of("job")}),
                                      .scope_name = "job"});
    ASSERT_FALSE(world.is_empty(number));
  }
  world.leave({2});
  world.partition(1, 0, false);
  world.partition(2, 0, false);
  world.cluster.run_ms(3'000);
  EXPECT_TRUE(world.is_empty(1) && world.is_empty(2));
}

TEST(WholeScopes, a_lasting_scope_survives_everything_and_its_end_reaches_a_node_that_was_down) {
  World world;
  ASSERT_EQ(world.call({1}, op::OpenScope{.name = "models", .is_lasting = true}), Outcome::kOk);
  ASSERT_EQ(world.put({2}, 1, {"models"}), Outcome::kOk);
  world.spill(2, 1);
  const auto restart = [&](std::initializer_list<uint32_t> numbers, bool loses_disk) {
    world.restart_directory(loses_disk);
    for (const uint32_t number : numbers) world.start(number);
    world.cluster.run_ms(kEverythingMs);
  };
  restart({1, 2, 3}, false);
  restart({1, 2, 3}, true);
  EXPECT_TRUE(world.holds(2, 1));
  EXPECT_TRUE(world.record(3, "models") && world.record(3, "models")->is_lasting());

  world.cluster.kill_node(2);
  ASSERT_EQ(world.end({3}, "models"), Outcome::kOk);
  restart({1, 3}, false);
  world.start(2);
  world.cluster.after_step = [&] { EXPECT_FALSE(world.holds(2, 1)); };
  world.cluster.run_ms(1'500);
  EXPECT_TRUE(world.is_empty(2));
}

TEST(WholeScopes, an_end_at_a_new_leader_waits_for_a_member_that_is_slow_to_redial) {
  World world;
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.partition(1, 0);
  world.restart_directory();
  const uint32_t tag = world.ask({3}, op::EndScope{scope_id_of("job")});
  world.cluster.run_ms(700);
  EXPECT_EQ(world.answer({3}, tag), nullptr);
  world.partition(1, 0, false);
  EXPECT_EQ(world.await({3}, tag).completion.outcome, Outcome::kOk);
  EXPECT_FALSE(world.holds(1, 1));
}

TEST(WholeScopes, a_new_store_learns_of_a_lasting_scope_that_has_no_objects) {
  World world(1);
  ASSERT_EQ(world.call({1}, op::OpenScope{.name = "models", .is_lasting = true}), Outcome::kOk);
  world.leave({1});
  world.restart_directory(true);
  world.cluster.run_ms(kEverythingMs);
  ASSERT_EQ(world.put({1, 2}, 1, {"models"}), Outcome::kOk);
  world.leave({1, 2});
  world.cluster.run_ms(kEverythingMs);
  EXPECT_TRUE(world.holds(1, 1));
}

TEST(WholeScopes, a_new_store_that_fails_and_keeps_a_member_out_ends_none_of_its_scopes) {
  World world(2);
  world.store({2}, 1, "job");
  ASSERT_EQ(world.call({1}, op::OpenScope{"job"}), Outcome::kOk);
  world.store({1}, 2, "job");
  world.leave({1});
  world.partition(2, 0);
  world.restart_directory(true);
  world.cluster.run_ms(3'000);
  world.cluster.decisions().write_failure = "the disk is full";
  world.partition(2, 0, false);
  world.cluster.run_ms(kEverythingMs);
  world.cluster.decisions().write_failure.clear();
  world.cluster.run_ms(kEverythingMs);
  EXPECT_TRUE(world.holds(2, 1) && world.holds(1, 2));
}

TEST(WholeScopes, an_end_by_hand_waits_for_a_node_with_a_fast_clock_that_a_new_store_has_not_met) {
  World world;
  world.store({3}, 1, "job");
  world.cluster.kill_node(3);
  world.restart_directory(true);
  world.cluster.run_ms(3'000);
  ASSERT_EQ(world.end({1}, "job"), Outcome::kOk);
  world.start(4, kHourNs);
  world.cluster.run_ms(70'000);  // the leader remembers any end for a minute
  world.start(3);
  world.cluster.run_ms(kGraceMs / 2);
  EXPECT_TRUE(world.is_empty(3));
}

// Restores the decision store to before a scope became lasting and node 3 joined.
class Restored : public World, public testing::TestWithParam<size_t> {
 protected:
  Restored() : World(2, GetParam()) {
    EXPECT_EQ(call({1}, op::OpenScope{"models"}), Outcome::kOk);
    EXPECT_EQ(call({1}, op::Delete{whole_id(9)}), Outcome::kOk);
    cluster.run_ms(100);
  }
  void go_on() {
    ASSERT_EQ(call({1}, op::OpenScope{.name = "models", .is_lasting = true}), Outcome::kOk);
    store({1}, 1, "models");
    leave({1});
    start(3);
    store({3}, 2, "");
    cluster.run_ms(2'000);
  }
  void restart_directories(bool restores) {
    for (size_t index = 0; index < GetParam(); index++) cluster.kill_directory(index);
    if (restores) cluster.decisions().restore();
    for (size_t index = 0; index < GetParam(); index++) cluster.start_directory(index);
  }
  void expect_both_objects() {
    cluster.run_ms(kEverythingMs);
    EXPECT_NE(cluster.decisions().identity(), identity);
    fetch(2, 1);
    fetch(2, 2);
    EXPECT_EQ(end({2}, "models"), Outcome::kOk);
  }

  const uint64_t identity = cluster.decisions().identity();
};

TEST_P(Restored, store_of_the_same_term_frees_and_withholds_nothing) {
  cluster.decisions().back_up();
  go_on();
  restart_directories(true);
  expect_both_objects();
}

TEST_P(Restored, store_of_an_earlier_term_frees_and_withholds_nothing) {
  cluster.decisions().back_up();
  for (int count = 0; count < 3; count++) {
    restart_directories(false);
    cluster.run_ms(6'000);
  }
  go_on();
  EXPECT_EQ(cluster.decisions().identity(), identity) << "a restart loses nothing";
  restart_directories(true);
  expect_both_objects();
}

TEST_P(Restored, store_is_noticed_by_restarted_nodes_after_it_has_made_more_commits) {
  cluster.decisions().back_up();
  go_on();
  for (const uint32_t number : {1U, 2U, 3U}) cluster.kill_node(number);
  restart_directories(true);
  start(4);
  cluster.run_ms(3'000);
  for (SessionId session = 1; session <= 20; session++) {
    ASSERT_EQ(call({4, session}, op::OpenScope{std::to_string(session)}), Outcome::kOk);
  }
  for (const uint32_t number : {1U, 2U, 3U}) start(number);
  expect_both_objects();
}

TEST_P(Restored, store_still_doubts_a_node_that_was_forgotten_before_the_backup) {
  start(4);
  store({4}, 3, "");
  cluster.run_ms(2'000);
  cluster.kill_node(4);
  cluster.run_ms(3'000);
  ASSERT_EQ(call({1}, op::Forget{4}), Outcome::kOk);
  cluster.decisions().back_up();
  go_on();
  restart_directories(true);
  expect_both_objects();
  start(4);
  cluster.run_ms(3'000);
  EXPECT_EQ(node(4).objects.membership.review().withheld(), 1U);
}

INSTANTIATE_TEST_SUITE_P(InAJournalOrInEtcd, Restored, testing::Values(1, 3));

TEST(WholeScopes, a_node_with_an_old_record_cannot_end_a_scope_that_was_made_lasting) {
  World world;
  world.store({1}, 1, "job");
  world.store({2}, 2, "job");
  world.cluster.kill_node(2);
  ASSERT_EQ(world.call({1}, op::OpenScope{.name = "job", .is_lasting = true}), Outcome::kOk);
  world.cluster.run_ms(100);
  world.cluster.kill_node(1);
  world.start(3);
  world.restart_directory(true);
  // The new store gets to know node 1 as a member, without its journal and its storage.
  world.cluster.start_node(1);
  world.start(2);
  world.cluster.run_ms(3'000);
  world.cluster.kill_node(1);
  world.cluster.run_ms(kEverythingMs);
  ASSERT_EQ(world.record(2, "job"), nullptr);
  world.start(1);
  world.cluster.run_ms(kEverythingMs);
  EXPECT_TRUE(world.holds(1, 1));
  EXPECT_TRUE(world.record(2, "job") && world.record(2, "job")->is_lasting());
}

TEST(WholeScopes, an_ended_scope_is_stored_only_for_an_absent_member_that_knew_it) {
  World world;
  world.store({3}, 1, "job");
  world.cluster.kill_node(3);
  world.cluster.run_ms(2'000);
  for (uint32_t request = 2; request < 50; request++) {
    world.store({1, request}, request, "request-" + std::to_string(request));
    world.leave({1, request});
  }
  world.cluster.run_ms(kEverythingMs);
  EXPECT_TRUE(world.is_empty(1) && world.scope_journal(1).empty());
  EXPECT_TRUE(world.node(2).lifetimes.table().lives().empty());
  EXPECT_EQ(world.stored_scopes(), 1U);

  std::optional<bool> is_forgotten;
  world.node(1).objects.membership.forget(
      3, world.cluster.now_ns(),
      [&](const Result<void>& result, const std::string&) { is_forgotten = result.has_value(); });
  world.cluster.run_ms(1'000);
  EXPECT_EQ(is_forgotten, true);
  EXPECT_EQ(world.stored_scopes(), 0U);
}

TEST(WholeScopes, a_copy_that_a_node_pulled_without_a_leader_does_not_outlive_its_scope) {
  World world(3, 2);
  const size_t leader = world.cluster.decisions(0).holder().value();
  world.node(3).objects.membership.allow_stale_reads(true);
  world.partition(3, leader);
  world.cluster.run_ms(3'000);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.fetch(3, 1);
  ASSERT_EQ(world.end({1}, "job"), Outcome::kOk);
  world.partition(3, leader, false);
  world.cluster.run_ms(5'000);
  EXPECT_TRUE(world.is_empty(3));
}

TEST(WholeScopes, a_node_that_connects_gets_more_records_than_one_page_has) {
  constexpr uint32_t kScopes = 5'000;
  World world(1);
  uint32_t last = 0;
  for (uint32_t scope = 0; scope < kScopes; scope++) {
    last = world.ask({1}, op::OpenScope{std::to_string(scope)});
  }
  ASSERT_EQ(world.await({1}, last).completion.outcome, Outcome::kOk);
  world.start(2);
  EXPECT_EQ(world.list(2).size(), kScopes);
  EXPECT_EQ(world.node(2).lifetimes.table().lives().size(), kScopes);
}

// The table of scopes in a file of scope_journals/, whose README.md says how it came about.
std::map<ObjectId, std::vector<std::byte>> released_scopes(const std::string& name) {
  const char* const folder = std::getenv("SCOPE_JOURNALS");
  std::ifstream file(std::string(folder != nullptr ? folder : "") + "/" + name + ".journal");
  EXPECT_TRUE(file.is_open()) << "set SCOPE_JOURNALS, as `meson test` does";
  const std::string bytes{std::istreambuf_iterator<char>(file), {}};
  const JournalContents contents = decode_journal(std::as_bytes(std::span(bytes))).value();
  std::map<ObjectId, std::vector<std::byte>> table;
  for (const auto& [key, value] : contents.state) {
    if (key.first == static_cast<uint8_t>(JournalTable::kScopes)) table[key.second] = value;
  }
  return table;
}

// Node 1 was down for the later changes. The simulator's puts are older than all in the journals.
TEST(WholeScopes, the_journals_of_the_first_release_are_taken_over_in_any_order) {
  const std::vector<std::string> names{"models", "promoted", "gone", "again", "job"};
  for (const uint32_t first : {1U, 2U}) {
    SCOPED_TRACE("node " + std::to_string(first) + " returns first");
    World world(2);
    for (uint32_t id = 0; id < 5; id++) world.store({id == 1 ? 2U : 1U}, id, names[id]);
    world.cluster.kill_node(1);
    world.cluster.kill_node(2);
    world.journals.clear();
    world.scope_journal(1) = released_scopes("earlier");
    world.scope_journal(2) = released_scopes("later");
    world.restart_directory(true);
    world.start(first);
    world.cluster.run_ms(2 * kEverythingMs);
    world.restart_directory();
    world.start(3 - first);
    world.cluster.run_ms(2 * kEverythingMs);

    EXPECT_TRUE(world.holds(1, 0) && world.holds(2, 1));
    EXPECT_EQ(world.disks[1].records.size(), 1U);
    std::map<std::string, std::tuple<bool, uint64_t, uint64_t>> settings;
    for (const auto& [id, life] : world.node(1).lifetimes.table().lives()) {
      const ScopeTable::Record& record = life.record;
      settings[record.name] = {record.is_lasting(), record.grace_period_ms(), record.quota()};
    }
    EXPECT_EQ(settings, (decltype(settings){{"models", {true, 7'000, 1 << 20}},
                                            {"promoted", {true, 15'000, 0}},
                                            {"again", {false, 3'600'000, 0}}}));
    EXPECT_EQ(world.scope_journal(2).size(), settings.size());
  }
}

TEST(WholeScopes, objects_of_an_unknown_scope_stay_until_it_is_ended_by_its_id) {
  World world(1);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.spill(1, 1);
  world.cluster.kill_node(1);
  world.journals.clear();
  world.restart_directory(true);
  world.start(1);
  world.cluster.run_ms(kEverythingMs);
  const auto listed = world.list(1);
  ASSERT_EQ(listed.size(), 1U);
  const std::string name = world.node(1).lifetimes.table().name_of(listed[0].id);
  ASSERT_TRUE(parse_scope_id(name));
  ASSERT_EQ(world.call({1}, op::EndScope{*parse_scope_id(name)}), Outcome::kOk);
  EXPECT_TRUE(world.is_empty(1));
}

TEST(WholeScopes, the_shared_records_of_a_lost_node_go_with_their_scope_or_ttl) {
  FakeTierDisk shared;
  shared.mark = 7;
  World world(0);
  world.shared_disk = &shared;
  for (const uint32_t number : {1U, 2U, 3U}) world.start(number);
  ASSERT_EQ(world.call({2}, op::OpenScope{"job"}), Outcome::kOk);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  ASSERT_EQ(world.put({1}, 2, {.ttl_ms = kEverythingMs + 5'000}), Outcome::kOk);
  ASSERT_EQ(world.put({1}, 3, {}), Outcome::kOk);
  for (const uint32_t id : {1U, 2U, 3U}) world.spill(1, id);
  world.cluster.run_ms(100);
  world.cluster.kill_node(1);
  world.cluster.run_ms(kEverythingMs);
  EXPECT_EQ(shared.records.size(), 3U);
  EXPECT_EQ(world.list(2).at(0).objects, 1U);
  world.cluster.run_ms(8'000);
  EXPECT_EQ(shared.records.size(), 2U);
  world.leave({2});
  world.cluster.run_ms(kGraceMs + 3'000);
  ASSERT_EQ(shared.records.size(), 1U);
  EXPECT_EQ(shared.records.begin()->second.copy.id, whole_id(3));
}

TEST(WholeScopes, many_objects_are_freed_in_several_steps) {
  constexpr uint32_t kObjects = 3'000;
  World world(0);
  WholeNode& node = world.cluster.start_node(1, {.arena_bytes = 1 << 20, .slots = 4096});
  for (uint32_t id = 0; id < kObjects; id++) {
    ASSERT_TRUE(node.plant(whole_id(id), {}, {.scope = scope_id_of("job")}));
  }
  uint64_t before = kObjects;
  world.cluster.after_step = [&] {
    const uint64_t left = node.store.ledger().sealed.objects;
    EXPECT_LE(std::exchange(before, left) - left, kObjects / 2);
  };
  ASSERT_EQ(world.end({1}, "job"), Outcome::kOk);
  EXPECT_EQ(node.store.ledger().sealed.objects, 0U);
}

// ---- quotas -------------------------------------------------------------------------------------

TEST(WholeScopes, a_quota_counts_primaries_and_creates_of_one_node) {
  World world;
  ASSERT_EQ(world.call({3}, op::OpenScope{.name = "job", .quota_bytes = 3 * kBytes}), Outcome::kOk);
  ASSERT_EQ(world.put({2}, 9, {"job", 3 * kBytes}), Outcome::kOk);
  world.fetch(1, 9);
  EXPECT_EQ(world.put({1}, 1, {.scope = "job", .bytes = 3 * kBytes + 1, .timeout_ms = -1}),
            Outcome::kTooLarge);
  ASSERT_EQ(world.put({1}, 1, {"job"}), Outcome::kOk);
  world.spill(1, 1);
  EXPECT_EQ(world.put({1}, 1, {"job"}), Outcome::kExists);
  ASSERT_EQ(world.await({1, 2}, world.ask({1, 2}, World::creation(2, {"job", 2 * kBytes})))
                .completion.outcome,
            Outcome::kOk);
  const auto refused = world.await({1}, world.ask({1}, World::creation(3, {"job", 1, 0, 100})));
  EXPECT_EQ(refused.completion.outcome, Outcome::kOutOfMemory);
  EXPECT_NE(refused.detail.find("scope job has a quota"), std::string::npos) << refused.detail;

  const uint32_t cancelled = world.ask({1}, World::creation(3, {"job", 3 * kBytes, 0, -1}));
  const uint32_t waiting = world.ask({1}, World::creation(4, {"job", 2 * kBytes, 0, -1}));
  EXPECT_EQ(world.put({1}, 5, {"other"}), Outcome::kOk);
  world.leave({1, 2});
  world.cluster.run_ms(100);
  EXPECT_EQ(world.answer({1}, waiting), nullptr) << "it overtook an earlier create";
  world.ask({1}, op::Cancel{cancelled});
  EXPECT_EQ(world.await({1}, cancelled).completion.outcome, Outcome::kCancelled);
  EXPECT_EQ(world.seal({1}, world.await({1}, waiting)), Outcome::kOk);
  EXPECT_EQ(world.node(1).lifetimes.uses().of(scope_id_of("job")).holds, 0U);
}

// ---- TTLs ---------------------------------------------------------------------------------------

TEST(WholeScopes, a_ttl_frees_every_copy_on_time_and_leaves_a_view) {
  World world;
  ASSERT_EQ(world.put({1}, 1, {.ttl_ms = 10'000}), Outcome::kOk);
  world.spill(1, 1);
  world.cluster.run_ms(3'000);
  ASSERT_EQ(world.call({2}, op::Get{whole_id(1), 1'000, 0}), Outcome::kOk);
  world.start(1);
  world.cluster.run_ms(6'000);
  EXPECT_TRUE(world.holds(1, 1) && world.holds(2, 1));
  world.cluster.run_ms(1'100);
  EXPECT_TRUE(world.is_empty(1));
  EXPECT_FALSE(world.holds(2, 1));
  EXPECT_EQ(world.node(2).store.ledger().withdrawn.objects, 1U);
  EXPECT_EQ(world.node(2).lifetimes.counters().expired.objects, 1U);
}

TEST(WholeScopes, a_node_with_a_fast_clock_shortens_no_ttl_on_the_others) {
  World world(2);
  ASSERT_EQ(world.put({1}, 1, {.ttl_ms = 10'000}), Outcome::kOk);
  const Version before = world.node(2).store.clock().now();
  world.start(3, kHourNs);
  world.cluster.run_ms(2'000);
  world.fetch(2, 1);
  ASSERT_GT(world.node(2).store.clock().now(), before + kHourNs);
  world.cluster.run_ms(7'000);
  EXPECT_TRUE(world.holds(1, 1) && world.holds(2, 1));
  world.cluster.run_ms(2'000);
  EXPECT_TRUE(world.is_empty(1) && world.is_empty(2));
}

TEST(WholeScopes, a_reboot_with_a_slow_clock_brings_no_expired_put_back) {
  World world;
  ASSERT_EQ(world.put({1}, 1, {.ttl_ms = 5'000}), Outcome::kOk);
  world.spill(1, 1);
  world.cluster.kill_node(1);
  world.cluster.run_ms(6'000);
  world.cluster.reboot(1);
  world.start(1, -6'000'000'000);
  ASSERT_TRUE(world.cluster.settle());
  EXPECT_NE(world.call({2}, op::Get{whole_id(1), 100, 0}), Outcome::kOk);
  EXPECT_FALSE(world.holds(1, 1));
}

TEST(WholeScopes, nor_does_it_bring_back_an_expired_record_beside_a_new_directory) {
  World world;
  world.disks[1].has_lazy_removals = true;
  ASSERT_EQ(world.put({1}, 1, {.ttl_ms = 5'000}), Outcome::kOk);
  world.spill(1, 1);
  world.cluster.run_ms(7'000);
  world.cluster.kill_node(1);
  ASSERT_EQ(world.disks[1].unsynced.size(), 1U);
  world.restart_directory();
  world.cluster.reboot(1);
  world.start(1, -6'000'000'000);
  ASSERT_TRUE(world.cluster.settle());
  EXPECT_FALSE(world.holds(1, 1));
}

TEST(WholeScopes, a_new_directory_takes_no_earlier_jump_of_the_clock_for_time) {
  World world(2);
  ASSERT_EQ(world.put({1}, 1, {.ttl_ms = 60'000}), Outcome::kOk);
  world.start(3, kHourNs);
  world.cluster.run_ms(2'000);
  world.restart_directory();
  ASSERT_TRUE(world.cluster.settle());
  EXPECT_EQ(world.call({2}, op::Get{whole_id(1), 1'000, 0}), Outcome::kOk);
}

// ---- many nodes ---------------------------------------------------------------------------------

// The end of a scope makes the leader write to all nodes.
TEST(LargeCluster, the_end_of_a_scope_is_followed_by_a_pause_that_grows_with_the_nodes) {
  constexpr uint32_t kNodes = 28;
  constexpr uint32_t kCalls = 20;
  World world(kNodes);
  world.cluster.run_ms(2 * kLossMs);
  world.cluster.step_ns = 10'000;
  const uint64_t began_ns = world.cluster.now_ns();
  for (uint32_t number = 0; number <= kCalls; number++)
    EXPECT_EQ(world.call({1}, op::EndScope{number + 1}), Outcome::kOk);
  EXPECT_GE((world.cluster.now_ns() - began_ns) / 1000 / kCalls, 200 * (kNodes - 9));
}

}  // namespace
}  // namespace obj::sim::whole_scopes_test
