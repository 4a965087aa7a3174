// SPDX-License-Identifier: Apache-2.0
// Missing and lost objects, and puts that race for one id, on whole nodes.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "directory/server/missing_objects.hh"
#include "node/status/listing_report.hh"
#include "tests/seed.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_losses_test {
namespace {

using session::Outcome;

constexpr uint64_t kLossMs = 3000;
constexpr uint32_t kSilentMs = 1000;  // until a frozen node is silent
constexpr ScopeId kScope = 9;
constexpr GetHints kIfExists{.if_exists = true};
const Attributes kCache{.retention = Retention::kCache};

Attributes kept(ScopeId scope = kNoScope) {
  return {.retention = Retention::kKeep, .scope = scope};
}

class WholeLosses : public testing::Test {
 protected:
  // Several directories elect their leader.
  explicit WholeLosses(size_t directories = 1)
      : cluster(test_seed(), directories, directories > 1) {
    cluster.step_ns = 1'000'000;
    for (size_t index = 0; index < directories; index++) restart_directory(index);
    for (const uint32_t number : {1U, 2U, 3U}) cluster.start_node(number, {.arena_bytes = 1 << 20});
    cluster.run_ms((directories > 1 ? 3 : 1) * kLossMs + 500);
  }

  void restart_directory(size_t index = 0) {
    cluster.kill_directory(index);
    cluster.start_directory(index, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs});
  }
  size_t stored_losses() { return cluster.decisions().entries(directory::DecisionTable::kLosses); }

  void put(uint32_t node, uint32_t id, const Attributes& attributes, uint32_t version = 0) {
    ASSERT_TRUE(cluster.node(node).put(whole_id(id), whole_content(id, 100, version), attributes));
    ASSERT_TRUE(cluster.settle());
  }
  uint32_t start_get(uint32_t node, uint32_t id, int32_t timeout_ms = 50'000, GetHints hints = {}) {
    return cluster.node(node).ask(
        op::Get{.id = whole_id(id), .timeout_ms = timeout_ms, .pin_cell = id, .hints = hints});
  }
  FakeClients::Answer await(uint32_t node, uint32_t tag) {
    EXPECT_TRUE(cluster.run_until([&] { return cluster.node(node).answer(tag) != nullptr; }));
    const FakeClients::Answer* const answer = cluster.node(node).answer(tag);
    return answer != nullptr ? *answer : FakeClients::Answer{};
  }
  Outcome get(uint32_t node, uint32_t id, int32_t timeout_ms = 50'000) {
    return await(node, start_get(node, id, timeout_ms)).completion.outcome;
  }
  bool reads(uint32_t node, uint32_t tag, uint32_t id, uint32_t version) {
    const FakeClients::Answer answer = await(node, tag);
    return answer.completion.outcome == Outcome::kOk &&
           std::ranges::equal(cluster.node(node).bytes(answer), whole_content(id, 100, version));
  }
  uint32_t subscribe(uint32_t node) {
    return cluster.node(node).objects.losses.subscribe(kScope, [this](const directory::Loss& loss) {
      if (has_room) events.push_back(loss);
      return has_room;
    });
  }
  session::Presence look_up(uint32_t node, uint32_t id) {
    const uint32_t tag = cluster.node(node).ask(op::Lookup{{whole_id(id)}, 100});
    await(node, tag);
    session::Presence found;
    std::memcpy(static_cast<void*>(&found), cluster.node(node).clients.results[{1, tag}].data(),
                sizeof found);
    return found;
  }
  ListPage page(const ListQuery& query) {
    WholeNode& node = cluster.node(1);
    std::optional<ListPage> answer;
    report_listing(node.parts(), query, cluster.now_ns(),
                   [&](const ListPage& found) { answer = found; });
    EXPECT_TRUE(cluster.run_until([&] { return answer.has_value(); }));
    return answer.value();
  }
  std::vector<ListedObject> list(ListSelection selection,
                                 const std::optional<std::string>& prefix = {}) {
    ListQuery query{.is_cluster = true, .prefix = prefix, .count_max = 7, .selection = selection};
    std::vector<ListedObject> objects;
    while (query.from.part != ListPart::kEnd && !HasFailure()) {
      const ListPage next = page(query);
      EXPECT_EQ(next.error, "");
      objects.insert(objects.end(), next.objects.begin(), next.objects.end());
      query.from = next.next;
    }
    return objects;
  }
  ClusterHealth& health(uint32_t node) { return cluster.node(node).objects.losses.health(); }
  uint64_t ms_since(uint64_t began_ns) const { return (cluster.now_ns() - began_ns) / 1'000'000; }

  WholeCluster cluster;
  std::vector<directory::Loss> events;
  bool has_room = true;
};

TEST_F(WholeLosses, gets_fail_after_the_loss_timeout_and_name_the_node) {
  put(2, 1, kept());
  cluster.kill_node(2);
  const uint64_t killed_ns = cluster.now_ns();
  const FakeClients::Answer answer = await(1, start_get(1, 1));
  EXPECT_EQ(answer.completion.outcome, Outcome::kLost);
  EXPECT_NE(answer.detail.find("node 2"), std::string::npos) << answer.detail;
  EXPECT_GE(ms_since(killed_ns), kLossMs - 300);  // its last heartbeat came before the kill
  EXPECT_LE(ms_since(killed_ns), kLossMs + 500);

  const uint64_t asked_ns = cluster.now_ns();
  EXPECT_EQ(get(3, 1), Outcome::kLost);
  EXPECT_EQ(get(1, 1), Outcome::kLost);
  EXPECT_LE(ms_since(asked_ns), 500U);
}

// A real transport needs seconds to end a read from a frozen node, and the pull keeps its memory
// until then. The fake one ends it at once, so the test takes that memory itself.
TEST_F(WholeLosses, a_get_whose_holder_freezes_during_the_read_fails_at_the_loss) {
  put(2, 1, kept());
  cluster.node(2).freeze(true);
  const uint64_t frozen_ns = cluster.now_ns();
  cluster.run_ms(kLossMs / 2);
  ASSERT_TRUE(cluster.node(1).store.create(
      {.id = whole_id(1), .data_bytes = 100, .metadata_bytes = 0, .creator = kPullSession}));
  EXPECT_EQ(get(1, 1), Outcome::kLost);
  EXPECT_LE(ms_since(frozen_ns), kSilentMs + kLossMs + 500);
}

TEST_F(WholeLosses, a_get_of_a_lost_object_waits_for_a_create_only_until_that_is_given_up) {
  constexpr SessionId kWriter = 2;
  put(2, 1, kept());
  cluster.kill_node(2);
  ASSERT_EQ(get(3, 1), Outcome::kLost);
  const uint32_t create = cluster.node(1).ask(op::Create{whole_id(1), 100, 0, -1}, kWriter);
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.node(1).answer(create, kWriter) != nullptr; }));
  const uint32_t waiting = start_get(1, 1);
  cluster.run_ms(500);
  ASSERT_EQ(cluster.node(1).answer(waiting), nullptr);
  cluster.node(1).service.end_session(kWriter);
  EXPECT_EQ(await(1, waiting).completion.outcome, Outcome::kLost);
}

TEST_F(WholeLosses, a_node_that_restarts_without_its_object_has_lost_it) {
  put(2, 1, kept());
  cluster.start_node(2);
  EXPECT_EQ(get(2, 1), Outcome::kLost);
}

TEST_F(WholeLosses, a_slow_node_has_lost_nothing) {
  put(2, 1, kept(kScope));
  subscribe(1);
  cluster.node(2).freeze(true);
  cluster.run_ms(1500);
  const FakeClients::Answer early = await(3, start_get(3, 1, 100));
  EXPECT_EQ(early.completion.outcome, Outcome::kTimeout);
  EXPECT_NE(early.detail.find("node 2"), std::string::npos) << early.detail;
  const uint32_t waiting = start_get(1, 1);
  cluster.run_ms(700);
  cluster.node(2).freeze(false);
  EXPECT_TRUE(reads(1, waiting, 1, 0));
  cluster.run_ms(2 * kLossMs);
  EXPECT_TRUE(events.empty());
}

TEST_F(WholeLosses, what_is_deleted_expired_or_not_kept_is_not_lost) {
  put(2, 1, kept());
  put(2, 2, {.retention = Retention::kKeep, .ttl_ms = 2000});
  put(2, 3, kCache);
  put(3, 4, kept());
  cluster.kill_node(2);
  await(1, cluster.node(1).ask(op::Delete{whole_id(4)}));
  cluster.run_ms(2 * kLossMs);
  EXPECT_EQ(get(1, 1), Outcome::kLost);
  await(1, cluster.node(1).ask(op::Delete{whole_id(1)}));
  for (const uint32_t id : {1U, 2U, 3U, 4U}) EXPECT_EQ(get(1, id, 500), Outcome::kNotFound) << id;
}

TEST_F(WholeLosses, a_readers_copy_prevents_the_loss) {
  put(2, 1, kept());
  ASSERT_EQ(get(3, 1), Outcome::kOk);
  cluster.kill_node(2);
  cluster.run_ms(2 * kLossMs);
  EXPECT_TRUE(reads(1, start_get(1, 1), 1, 0));
}

TEST_F(WholeLosses, gets_wait_for_a_subscribers_put_which_supersedes_the_lost_object) {
  put(2, 1, kept(kScope));
  put(2, 2, kept());
  subscribe(3);
  cluster.node(2).freeze(true);
  const uint32_t waiting = start_get(1, 1);
  EXPECT_EQ(get(1, 2), Outcome::kLost);
  cluster.run_ms(kLossMs);
  EXPECT_EQ(cluster.node(1).answer(waiting), nullptr);
  EXPECT_EQ(events, (std::vector<directory::Loss>{{whole_id(1), 2, ""}}));

  ASSERT_TRUE(cluster.node(3).put(whole_id(1), whole_content(1, 100, 1)));
  EXPECT_TRUE(reads(1, waiting, 1, 1));
  cluster.node(2).freeze(false);
  cluster.run_ms(kLossMs);
  EXPECT_TRUE(reads(2, start_get(2, 1), 1, 1));
  EXPECT_TRUE(reads(1, start_get(1, 2), 2, 0));
  EXPECT_EQ(health(1).last().lost_objects, 0U);
}

TEST_F(WholeLosses, gets_fail_when_the_last_subscriber_goes) {
  put(2, 1, kept(kScope));
  const uint32_t first = subscribe(1);
  subscribe(3);
  cluster.kill_node(2);
  const uint32_t waiting = start_get(1, 1);
  cluster.run_ms(2 * kLossMs);
  cluster.node(1).objects.losses.unsubscribe(first);
  cluster.run_ms(kLossMs);
  EXPECT_EQ(cluster.node(1).answer(waiting), nullptr);
  cluster.kill_node(3);
  EXPECT_EQ(await(1, waiting).completion.outcome, Outcome::kLost);
}

TEST_F(WholeLosses, a_late_and_slow_subscriber_hears_of_every_loss_once) {
  constexpr uint32_t kObjects = 200;
  Attributes attributes = kept(kScope);
  attributes.name.resize(kNameBytesMax, 'n');
  for (uint32_t id = 0; id < kObjects; id++) put(2, id, attributes);
  cluster.kill_node(2);
  cluster.run_ms(2 * kLossMs);
  has_room = false;
  subscribe(1);
  cluster.run_ms(500);
  has_room = true;
  cluster.run_ms(500);
  std::set<ObjectId> ids;
  for (const directory::Loss& loss : events) ids.insert(loss.id);
  EXPECT_EQ(events.size(), kObjects);
  EXPECT_EQ(ids.size(), kObjects);
}

TEST_F(WholeLosses, every_node_hears_the_sums_and_lost_objects_are_listed_in_pages) {
  constexpr uint32_t kObjects = 30;
  for (uint32_t id = 0; id < kObjects; id++) {
    put(2, id, {.retention = Retention::kKeep, .name = id < 10 ? "a" + std::to_string(id) : ""});
  }
  put(2, 100, kCache);
  put(3, 101, kept());
  cluster.kill_node(2);
  cluster.run_ms(2000);
  EXPECT_EQ(health(3).last().missing_objects, kObjects);
  EXPECT_TRUE(list(ListSelection::kLost).empty());
  cluster.run_ms(kLossMs);
  cluster.start_node(4);
  cluster.run_ms(500);
  for (const uint32_t node : {1U, 3U, 4U}) {
    EXPECT_EQ(health(node).last().missing_objects, 0U);
    EXPECT_EQ(health(node).last().lost_objects, kObjects);
    EXPECT_EQ(health(node).losses(), kObjects);
  }
  std::set<ObjectId> ids;
  for (const ListedObject& object : list(ListSelection::kLost)) {
    EXPECT_TRUE(ids.insert(object.id).second);
    EXPECT_EQ(object.state, ListedState::kLost);
    EXPECT_EQ(object.last_node, 2U);
    EXPECT_EQ(object.data_bytes, 100U);
  }
  EXPECT_EQ(ids.size(), kObjects);
  EXPECT_EQ(list(ListSelection::kLost, "a").size(), 10U);

  await(1, cluster.node(1).ask(op::Delete{whole_id(0)}));
  put(3, 1, {});
  cluster.run_ms(1000);
  EXPECT_EQ(list(ListSelection::kLost).size(), kObjects - 2);
  EXPECT_EQ(health(3).last().lost_objects, kObjects - 2);
  EXPECT_EQ(health(3).losses(), kObjects);
}

TEST_F(WholeLosses, objects_that_lack_a_replica_are_listed) {
  put(1, 1, {.retention = Retention::kKeep, .replicas = 3});
  put(1, 2, {.retention = Retention::kKeep, .replicas = 2});
  put(1, 3, kept());
  cluster.run_ms(2000);
  EXPECT_TRUE(list(ListSelection::kUnderReplicated).empty());
  cluster.kill_node(3);
  cluster.run_ms(2 * kLossMs);
  const std::vector<ListedObject> objects = list(ListSelection::kUnderReplicated);
  ASSERT_EQ(objects.size(), 1U);
  EXPECT_EQ(objects[0].id, whole_id(1));
  EXPECT_EQ(objects[0].copies, 2U);
}

TEST_F(WholeLosses, an_absent_node_and_a_failing_store_are_told_to_all_until_they_are_mended) {
  cluster.kill_node(2);
  cluster.decisions().write_failure = "the disk is full";
  cluster.run_ms(2000);
  const auto troubles = [this](uint32_t node) {
    directory::Health told = health(node).last();
    told.figures.reset();
    return told;
  };
  for (const uint32_t node : {1U, 3U}) {
    EXPECT_EQ(troubles(node),
              (directory::Health{
                  .nodes_absent = 1, .absent_nodes = {2}, .store_trouble = "the disk is full"}));
  }
  cluster.decisions().write_failure.clear();
  cluster.node(1).objects.membership.forget(2, cluster.now_ns(), [](const auto&, const auto&) {});
  cluster.run_ms(1000);
  EXPECT_EQ(troubles(3), directory::Health{});
  EXPECT_EQ(health(3).last().figures.value().last_store_error, "the disk is full");
}

TEST_F(WholeLosses, the_leader_tells_its_figures_and_lists_no_node_that_has_left) {
  put(1, 1, {.retention = Retention::kKeep});
  cluster.kill_node(2);
  cluster.stop_node(3);
  cluster.run_ms(3000);
  const directory::DirectoryFigures figures = health(1).last().figures.value();
  EXPECT_EQ(std::tuple(figures.nodes_alive, figures.nodes_dead, figures.objects),
            std::tuple(1U, 1U, 1U));
  EXPECT_GT(figures.requests, 0U);
  cluster.run_ms(20'000);
  EXPECT_EQ(health(1).last().figures->requests, figures.requests) << "an idle cluster asks nothing";

  const auto list = [this](directory::NodeSample sample) {
    std::vector<uint32_t> numbers;
    const auto note = [&](const Result<directory::NodeList>& nodes) {
      for (const directory::NodeAnswer& each : nodes.value()) {
        numbers.push_back(each.info.node.node);
        EXPECT_FALSE(each.release.empty());
      }
    };
    EXPECT_TRUE(cluster.node(1).objects.directory.list_nodes(kForeverNs, note, sample));
    cluster.run_ms(200);
    return numbers;
  };
  EXPECT_EQ(list({}), (std::vector{1U, 2U}));
  cluster.start_node(4);
  ASSERT_TRUE(cluster.settle());
  EXPECT_EQ(list({.after = 2}), (std::vector{4U, 1U, 2U}));
  EXPECT_EQ(list({.after = 1, .alive_min = 1}), (std::vector{2U, 4U}));
}

TEST_F(WholeLosses, a_returning_member_holds_up_only_the_ids_that_it_held) {
  put(2, 1, kept());
  cluster.kill_node(2);
  cluster.start_node(2).objects.directory.hold_inventory(true);
  cluster.run_ms(500);
  ASSERT_TRUE(cluster.directory_state().rebuilding());
  const std::array ids{whole_id(1), whole_id(2)};
  std::array<directory::Answer, 2> answers;
  cluster.directory_state().lookup(ids, answers);
  EXPECT_EQ(answers[0].status, directory::LookupStatus::kRetry);
  EXPECT_EQ(answers[1].status, directory::LookupStatus::kUnknown);
  EXPECT_EQ(await(1, start_get(1, 2, 500, kIfExists)).completion.outcome, Outcome::kNotFound);
}

TEST_F(WholeLosses, a_loss_outlasts_the_directory_until_a_delete_or_a_new_put_ends_it) {
  put(2, 1, {.retention = Retention::kKeep, .name = "one"});
  for (const uint32_t id : {2U, 3U}) put(2, id, kept());
  cluster.kill_node(2);
  cluster.run_ms(2 * kLossMs);
  restart_directory();
  const FakeClients::Answer answer = await(1, start_get(1, 1));
  EXPECT_EQ(answer.completion.outcome, Outcome::kLost);
  EXPECT_TRUE(answer.detail.contains("node 2")) << answer.detail;
  EXPECT_EQ(list(ListSelection::kLost, "one").size(), 1U);
  EXPECT_EQ(health(3).last().lost_objects, 3U);
  EXPECT_EQ(health(3).losses(), 3U);

  await(1, cluster.node(1).ask(op::Delete{whole_id(2)}));
  put(3, 3, {});
  cluster.run_ms(100);
  EXPECT_EQ(stored_losses(), 1U);
}

TEST_F(WholeLosses, a_restarted_directory_fails_no_get_of_a_lost_object_that_is_back) {
  put(2, 1, kept());
  cluster.node(2).freeze(true);
  cluster.run_ms(2 * kLossMs);
  cluster.kill_directory();
  cluster.start_directory(0, {.rebuild_grace_ms = 5000, .loss_timeout_ms = kLossMs});
  const uint32_t waiting = start_get(1, 1);
  cluster.run_ms(2500);
  cluster.node(2).freeze(false);
  EXPECT_TRUE(reads(1, waiting, 1, 0));
}

TEST_F(WholeLosses, the_stored_losses_have_a_bound) {
  constexpr size_t kStoredMax = directory::MissingObjects::kStoredBytesMax / kNameBytesMax;
  Attributes attributes = kept();
  attributes.name.resize(kNameBytesMax, 'n');
  WholeNode& holder = cluster.start_node(2, {.arena_bytes = 1 << 20, .slots = 2 * kStoredMax});
  for (uint32_t id = 0; id < kStoredMax + 100; id++) {
    ASSERT_TRUE(holder.put(whole_id(id), {}, attributes));
  }
  ASSERT_TRUE(cluster.settle());
  cluster.kill_node(2);
  cluster.run_ms(2 * kLossMs);
  EXPECT_EQ(health(1).last().lost_objects, kStoredMax + 100);
  EXPECT_LE(stored_losses(), kStoredMax);
  EXPECT_GT(stored_losses(), kStoredMax * 9 / 10);
}

// ---- changes of the leader ----------------------------------------------------------------------

class WholeLeaders : public WholeLosses {
 protected:
  WholeLeaders() : WholeLosses(2) {}

  void kill_leader() { cluster.kill_directory(cluster.decisions().holder().value()); }
};

TEST_F(WholeLeaders, the_next_leader_knows_what_is_lost_and_what_was_deleted) {
  for (const uint32_t id : {1U, 2U}) put(2, id, kept());
  put(3, 3, kept());
  cluster.start_node(4);
  cluster.kill_node(2);
  cluster.start_node(3);
  cluster.run_ms(2 * kLossMs);
  for (const uint32_t id : {2U, 3U}) await(1, cluster.node(1).ask(op::Delete{whole_id(id)}));
  kill_leader();
  cluster.run_ms(4 * kLossMs);
  EXPECT_EQ(get(1, 1), Outcome::kLost);
  for (const uint32_t id : {2U, 3U}) EXPECT_EQ(get(1, id, 200), Outcome::kNotFound) << id;
  EXPECT_EQ(health(1).last().lost_objects, 1U);
}

TEST_F(WholeLeaders, without_a_leader_nothing_is_declared_and_the_next_one_declares_it) {
  put(2, 1, kept());
  cluster.decisions().is_away = true;
  cluster.run_ms(kLossMs);
  cluster.kill_node(2);
  cluster.run_ms(3 * kLossMs);
  EXPECT_EQ(get(1, 1, 200), Outcome::kTimeout);
  EXPECT_TRUE(
      page({.is_cluster = true, .selection = ListSelection::kLost}).error.contains("leader"));
  cluster.decisions().is_away = false;
  EXPECT_EQ(get(1, 1), Outcome::kLost);
  cluster.run_ms(100);
  EXPECT_EQ(stored_losses(), 1U);
}

TEST_F(WholeLeaders, a_standby_shows_the_new_put_of_what_a_lost_node_had) {
  put(2, 1, kept());
  put(2, 2, kCache);
  cluster.kill_node(2);
  cluster.run_ms(2 * kLossMs);
  for (const uint32_t id : {1U, 2U}) put(3, id, {}, 3);
  cluster.node(1).objects.membership.allow_stale_reads(true);
  cluster.decisions().is_away = true;
  kill_leader();
  for (const uint32_t id : {1U, 2U}) EXPECT_TRUE(reads(1, start_get(1, id, 5000), id, 3)) << id;
}

// ---- silent holders -----------------------------------------------------------------------------

class WholeSilence : public WholeLosses, public testing::WithParamInterface<Retention> {
 protected:
  Attributes attributes() const { return {.retention = GetParam()}; }
  static bool is_kept() { return GetParam() == Retention::kKeep; }
  void stall(uint32_t node) {
    cluster.node(node).freeze(true);
    cluster.run_ms(1300);
  }
  void expect_blames(uint32_t holder, const FakeClients::Answer& answer) {
    const Outcome outcome = answer.completion.outcome;
    EXPECT_TRUE(outcome == Outcome::kTimeout || outcome == Outcome::kUnavailable) << answer.detail;
    EXPECT_TRUE(answer.detail.contains("node " + std::to_string(holder))) << answer.detail;
  }
};

TEST_P(WholeSilence, no_read_calls_a_stalled_holders_object_absent) {
  put(2, 1, attributes());
  cluster.node(2).freeze(true);
  const uint32_t under_way = start_get(3, 1, 1800, kIfExists);
  cluster.run_ms(1300);
  for (const GetHints hints : {GetHints{}, kIfExists, GetHints{.holder = 2, .if_exists = true}}) {
    expect_blames(2, await(1, start_get(1, 1, 100, hints)));
  }
  expect_blames(2, await(1, cluster.node(1).ask(op::Wait{whole_id(1), 100})));
  const session::Presence found = look_up(1, 1);
  EXPECT_EQ(found.place, session::Place::kUnknown);
  EXPECT_EQ(found.metadata_bytes, 2U);
  EXPECT_TRUE(page({.is_cluster = true, .id = whole_id(1)}).error.contains("node 2"));
  expect_blames(2, await(3, under_way));
  EXPECT_EQ(await(1, start_get(1, 2, 100, kIfExists)).completion.outcome, Outcome::kNotFound);

  const uint32_t waiting = start_get(1, 1, 5000, kIfExists);
  cluster.run_ms(100);
  cluster.node(2).freeze(false);
  EXPECT_TRUE(reads(1, waiting, 1, 0));
}

TEST_P(WholeSilence, a_get_that_waits_for_no_put_ends_when_the_holder_is_lost) {
  put(2, 1, attributes());
  const uint64_t stalled_ns = cluster.now_ns();
  stall(2);
  EXPECT_EQ(await(1, start_get(1, 1, 50'000, kIfExists)).completion.outcome,
            is_kept() ? Outcome::kLost : Outcome::kNotFound);
  EXPECT_NEAR(static_cast<double>(ms_since(stalled_ns)), kSilentMs + kLossMs, 400);
  EXPECT_EQ(look_up(1, 1).place, is_kept() ? session::Place::kLost : session::Place::kNowhere);
}

TEST_P(WholeSilence, a_new_put_is_read_at_once_after_a_delete_or_the_holders_restart) {
  put(2, 1, attributes());
  put(2, 2, attributes());
  stall(2);
  await(1, cluster.node(1).ask(op::Delete{whole_id(1)}));
  EXPECT_EQ(look_up(1, 1).place, session::Place::kNowhere);
  ASSERT_TRUE(cluster.node(3).put(whole_id(1), whole_content(1, 100, 3)));
  EXPECT_TRUE(reads(1, start_get(1, 1, 200), 1, 3));
  cluster.start_node(2);
  ASSERT_TRUE(cluster.node(3).put(whole_id(2), whole_content(2, 100, 3)));
  EXPECT_TRUE(reads(1, start_get(1, 2, 500), 2, 3));
}

TEST_P(WholeSilence, beyond_the_limit_no_id_is_called_absent_until_the_holder_is_lost) {
  cluster.kill_directory();
  cluster.start_directory(
      0, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs, .missing_objects_max = 2});
  cluster.run_ms(2 * kLossMs);
  for (uint32_t id = 0; id < 4; id++) put(2, id, attributes());
  stall(2);
  std::vector<uint32_t> gets;
  for (uint32_t id = 0; id < 4; id++) {
    EXPECT_EQ(look_up(1, id).metadata_bytes, 2U) << id;
    gets.push_back(start_get(1, id, 50'000, kIfExists));
  }
  cluster.run_ms(200);
  for (const uint32_t tag : gets) EXPECT_EQ(cluster.node(1).answer(tag), nullptr);
  std::multiset<Outcome> outcomes;
  for (const uint32_t tag : gets) outcomes.insert(await(1, tag).completion.outcome);
  EXPECT_EQ(outcomes.count(Outcome::kLost), is_kept() ? 2U : 0U) << "those that it has recorded";
  EXPECT_EQ(outcomes.count(Outcome::kNotFound), is_kept() ? 2U : 4U);
}

INSTANTIATE_TEST_SUITE_P(Each, WholeSilence, testing::Values(Retention::kKeep, Retention::kCache));

// ---- puts of one id -----------------------------------------------------------------------------

class WholeClaims : public WholeLosses {
 protected:
  // The content is that of version `node`.
  uint32_t start_put(uint32_t node, uint32_t id, int32_t timeout_ms = 30'000,
                     uint8_t replicas = 1) {
    return cluster.node(node).begin_put(whole_id(id), whole_content(id, 100, node),
                                        {.replicas = replicas}, timeout_ms);
  }
  Outcome try_put(uint32_t node, uint32_t id) {
    return await(node, start_put(node, id)).completion.outcome;
  }

  void disturb(std::mt19937_64& random) {
    const auto node = static_cast<uint32_t>(1 + random() % 3);
    if (random() % 8 == 0) {
      cluster.kill_directory();
      cluster.start_directory(0, {.rebuild_grace_ms = 2500, .loss_timeout_ms = kLossMs});
    } else if (random() % 4 == 0) {
      cluster.node(node).freeze(true);
      cluster.run_ms(random() % 2000);
      cluster.node(node).freeze(false);
      cluster.run_ms(100);
    }
    cluster.run_ms(random() % 4);
  }
};

TEST_F(WholeClaims, one_put_wins_and_all_nodes_read_it) {
  std::mt19937_64 random(test_seed());
  for (uint32_t id = 0; id < 40 && !HasFailure(); id++) {
    std::vector<uint32_t> nodes{1, 2, 3};
    std::ranges::shuffle(nodes, random);
    std::vector<uint32_t> puts;
    for (const uint32_t node : nodes) {
      puts.push_back(start_put(node, id));
      if (id % 2 == 1) disturb(random);
    }
    std::vector<uint32_t> winners;
    for (size_t i = 0; i < nodes.size(); i++) {
      const Outcome outcome = await(nodes[i], puts[i]).completion.outcome;
      if (outcome == Outcome::kOk) winners.push_back(nodes[i]);
      EXPECT_TRUE(outcome == Outcome::kOk || outcome == Outcome::kExists) << id;
    }
    ASSERT_EQ(winners.size(), 1U) << id;
    for (const uint32_t node : nodes) EXPECT_TRUE(reads(node, start_get(node, id), id, winners[0]));
  }
}

TEST_F(WholeClaims, a_get_that_waits_on_the_losers_node_reads_the_winner) {
  const uint32_t waiting = start_get(2, 1);
  const uint32_t first = start_put(1, 1);
  cluster.run_ms(1);
  const uint32_t second = start_put(2, 1);
  const uint32_t winner = await(1, first).completion.outcome == Outcome::kOk ? 1 : 2;
  EXPECT_EQ(await(2, second).completion.outcome, winner == 1 ? Outcome::kExists : Outcome::kOk);
  EXPECT_TRUE(reads(2, waiting, 1, winner));
}

TEST_F(WholeClaims, the_id_is_free_after_a_delete_or_the_holders_loss) {
  put(3, 1, {});
  EXPECT_EQ(try_put(1, 1), Outcome::kExists);
  await(1, cluster.node(1).ask(op::Delete{whole_id(1)}));
  const uint64_t began_ns = cluster.now_ns();
  EXPECT_EQ(try_put(1, 1), Outcome::kOk);
  await(1, cluster.node(1).ask(op::Delete{whole_id(1)}));
  EXPECT_EQ(try_put(2, 1), Outcome::kOk);
  EXPECT_LE(ms_since(began_ns), 500U);

  ASSERT_TRUE(cluster.settle());
  cluster.kill_node(2);
  cluster.run_ms(1500);
  const uint64_t dead_ns = cluster.now_ns();
  EXPECT_EQ(try_put(3, 1), Outcome::kOk);
  EXPECT_GE(ms_since(dead_ns), 1000U);
}

// Node 2 has object 1, and is lost.
class OverALostPut : public WholeClaims {
 protected:
  void SetUp() override {
    put(2, 1, kept(), 2);
    cluster.node(2).freeze(true);
    cluster.run_ms(2 * kLossMs);
  }
  void expect_after_the_return(uint32_t winner) {
    cluster.node(2).freeze(false);
    cluster.run_ms(2000);
    for (const uint32_t node : {1U, 2U, 3U}) {
      EXPECT_TRUE(reads(node, start_get(node, 1, 500), 1, winner)) << node;
    }
  }
};

TEST_F(OverALostPut, a_put_that_succeeds_supersedes_it) {
  ASSERT_EQ(await(1, start_put(1, 1, 0, 2)).completion.outcome, Outcome::kOk);
  expect_after_the_return(1);
}

TEST_F(OverALostPut, a_put_that_fails_leaves_it) {
  ASSERT_EQ(await(1, start_put(1, 1, 0, 3)).completion.outcome, Outcome::kUnavailable);
  expect_after_the_return(2);
}

// The next leader waits for node 3, which may have the id, until node 2 is back.
TEST_F(OverALostPut, a_put_supersedes_it_although_it_returns_before_the_report) {
  const uint32_t tag = start_put(1, 1);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(1).holds(whole_id(1)); }));
  cluster.node(3).freeze(true);
  restart_directory();
  cluster.node(2).freeze(false);
  ASSERT_EQ(await(1, tag).completion.outcome, Outcome::kOk);
  cluster.node(3).freeze(false);
  expect_after_the_return(1);
}

TEST_F(OverALostPut, a_put_supersedes_it_although_the_leader_dies_before_the_report) {
  const uint32_t tag = start_put(1, 1);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.node(1).holds(whole_id(1)); }));
  restart_directory();
  ASSERT_EQ(await(1, tag).completion.outcome, Outcome::kOk);
  expect_after_the_return(1);
}

TEST_F(WholeClaims, a_put_without_a_directory_or_a_client_leaves_nothing) {
  cluster.freeze_directory(true);
  const FakeClients::Answer answer = await(1, start_put(1, 1, 0));
  EXPECT_EQ(answer.completion.outcome, Outcome::kUnavailable);
  EXPECT_NE(answer.detail.find("directory"), std::string::npos) << answer.detail;
  const uint32_t cancelled = start_put(1, 2);
  cluster.node(1).ask(op::Cancel{.target_tag = cancelled});
  EXPECT_EQ(await(1, cancelled).completion.outcome, Outcome::kCancelled);
  start_put(2, 3);
  cluster.node(2).service.end_session(1);
  cluster.freeze_directory(false);
  for (const uint32_t id : {1U, 2U, 3U}) EXPECT_EQ(try_put(3, id), Outcome::kOk);
  for (const uint32_t node : {1U, 2U}) {
    EXPECT_EQ(cluster.node(node).store.ledger().unsealed.objects, 0U);
    EXPECT_EQ(cluster.node(node).store.ledger().sealed.objects, 0U);
  }
}

}  // namespace
}  // namespace obj::sim::whole_losses_test
