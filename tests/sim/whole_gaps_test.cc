// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_gaps_test.cc -- a listing says what it lacks, also after a directory has died.
//
// Method: node 1 lists folders whose files lie on nodes 2 and 3, while nodes and directories die.
#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "node/status/listing_report.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_gaps_test {
namespace {

using Names = std::vector<std::string>;

constexpr uint64_t kLossMs = 3000;

class WholeGaps : public testing::Test {
 protected:
  explicit WholeGaps(bool is_elected = false) : cluster_(1, 1, is_elected) {
    cluster_.step_ns = 1'000'000;
    restart_directory();
    for (const uint32_t number : {1U, 2U, 3U}) start(number);
    cluster_.run_ms(kLossMs + 500);
  }

  void start(uint32_t number) {
    cluster_.start_node(number, {.arena_bytes = 1 << 20, .journal_disk = &journals_.at(number)});
  }
  void restart_directory() {
    cluster_.start_directory(0, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs});
  }
  // No directory sees it.
  void crash_with_directory(uint32_t number) {
    cluster_.kill_directory();
    cluster_.kill_node(number);
    restart_directory();
    start(number);
    ASSERT_TRUE(cluster_.settle());
  }
  void put(uint32_t node, const std::string& name, Attributes attributes = {}) {
    attributes.name = name;
    ASSERT_TRUE(cluster_.node(node).put(object_id_from_name(name), {}, attributes));
    ASSERT_TRUE(cluster_.settle());
    cluster_.run_ms(100);
  }
  void ask(const Operation& request) {
    const uint32_t tag = cluster_.node(1).ask(request);
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.node(1).answer(tag) != nullptr; }));
    EXPECT_EQ(cluster_.node(1).answer(tag)->completion.outcome, session::Outcome::kOk);
  }
  ListPage page(ListQuery query) {
    query.is_cluster = true;
    std::optional<ListPage> answer;
    report_listing(cluster_.node(1).parts(), query, cluster_.now_ns(),
                   [&](const ListPage& found) { answer = found; });
    EXPECT_TRUE(cluster_.run_until([&] { return answer.has_value(); }));
    ListPage found = answer.value_or(ListPage());
    EXPECT_EQ(found.error, "");
    return found;
  }
  uint32_t gaps(const std::string& prefix) {
    return page({.prefix = prefix, .count_max = 99}).gaps;
  }
  Names with_missing(const std::string& prefix, const std::string& delimiter = "") {
    Names names;
    for (const ListedObject& each :
         page({.prefix = prefix, .count_max = 99, .delimiter = delimiter, .with_missing = true})
             .objects) {
      const char* const state = each.state == ListedState::kLost      ? " lost"
                                : each.state == ListedState::kMissing ? " missing"
                                                                      : "";
      names.push_back(each.attributes->name + state);
    }
    return names;
  }
  const directory::Health& health() {
    cluster_.run_ms(700);
    return cluster_.node(1).objects.losses.health().last();
  }
  size_t records() { return cluster_.decisions().entries(directory::DecisionTable::kFolders); }

  std::array<FakeJournalDisk, 4> journals_;
  WholeCluster cluster_;
};

TEST_F(WholeGaps, only_a_page_that_omits_a_missing_name_is_incomplete) {
  for (const char* name : {"a/1", "b/1", "b/3"}) put(2, name);
  for (const char* name : {"b/2", "b/c/4"}) put(3, name);
  cluster_.kill_node(3);
  cluster_.run_ms(1500);
  EXPECT_EQ(gaps("a/"), 0U);
  EXPECT_EQ(gaps("b/"), kGapMissing);
  EXPECT_EQ(page({.prefix = "b/", .count_max = 1}).gaps, 0U);
  EXPECT_EQ(
      page({.prefix = "b/", .count_max = 9, .selection = ListSelection::kUnderReplicated}).gaps,
      kGapMissing);
  EXPECT_EQ(with_missing("b/"), (Names{"b/1", "b/2 missing", "b/3", "b/c/4 missing"}));
  EXPECT_EQ(with_missing("b/", "/"), (Names{"b/1", "b/2 missing", "b/3", "b/c/"}));
  cluster_.run_ms(kLossMs);
  EXPECT_EQ(gaps("b/"), 0U);
  ask(op::Delete{object_id_from_name("b/c/4")});
  EXPECT_EQ(with_missing("b/"), (Names{"b/1", "b/2 lost", "b/3"}));
}

TEST_F(WholeGaps, a_missing_object_that_has_expired_is_no_gap) {
  ASSERT_TRUE(cluster_.node(3).put(whole_id(1), {}, {.ttl_ms = 2000}));
  ASSERT_TRUE(cluster_.settle());
  cluster_.node(3).freeze(true);
  cluster_.run_ms(1500);
  EXPECT_EQ(page({.count_max = 99}).gaps, kGapMissing);
  cluster_.run_ms(700);
  EXPECT_EQ(page({.count_max = 99}).gaps, kGapMissing) << "its holder's clients still read it";
  cluster_.run_ms(10'000);
  EXPECT_EQ(page({.count_max = 99}).gaps, 0U);
}

TEST_F(WholeGaps, nor_is_one_whose_scope_has_ended) {
  WholeNode& opener = cluster_.node(1);
  opener.await(opener.ask(op::OpenScope{"job"}));
  ASSERT_TRUE(cluster_.node(3).put(whole_id(1), {}, {.scope = scope_id_of("job")}));
  ASSERT_TRUE(cluster_.settle());
  cluster_.node(3).freeze(true);
  cluster_.run_ms(1500);
  EXPECT_EQ(page({.count_max = 99}).gaps, kGapMissing);
  opener.ask(op::EndScope{scope_id_of("job")});
  cluster_.run_ms(500);
  EXPECT_EQ(page({.count_max = 99}).gaps, 0U);
}

TEST_F(WholeGaps, a_first_page_tells_that_a_turn_has_not_ended) {
  put(2, "a/1");
  cluster_.node(3).freeze(true);
  EXPECT_EQ(gaps("a/"), 0U) << "that node has no turn";
  WholeNode& writer = cluster_.node(2);
  writer.await(writer.ask(op::Create{object_id_from_name("a/2"), 0, 0, 0}));
  writer.freeze(true);
  EXPECT_EQ(gaps("a/"), kGapUnflushed);
}

class WholeElectedGaps : public WholeGaps {
 protected:
  WholeElectedGaps() : WholeGaps(true) {}
};

TEST_F(WholeElectedGaps, a_standby_cannot_tell) {
  cluster_.decisions().is_away = true;
  cluster_.run_ms(10'000);
  EXPECT_NE(gaps("a/") & kGapUnknown, 0U);
}

TEST_F(WholeGaps, an_unwatched_crash_concerns_the_older_files_of_its_folders) {
  for (const char* name : {"a/1", "b/1"}) put(2, name);
  put(3, "b/2");
  crash_with_directory(3);
  EXPECT_EQ(gaps("a/"), 0U);
  EXPECT_EQ(gaps("b/"), kGapCrash);
  put(2, "b/new/1");
  EXPECT_EQ(gaps("b/new/"), 0U);
  ASSERT_EQ(health().gaps.size(), 1U);
  EXPECT_EQ(health().gaps[0].folders, Names{"b/"});

  restart_directory();
  ASSERT_TRUE(cluster_.settle());
  EXPECT_EQ(gaps("b/"), kGapCrash);
  EXPECT_EQ(gaps("b/new/"), 0U);
  ask(op::Forget{0});
  restart_directory();
  ASSERT_TRUE(cluster_.settle());
  EXPECT_EQ(gaps("b/"), 0U);
  EXPECT_EQ(health().gap_count, 0U);
}

TEST_F(WholeGaps, a_member_that_is_late_is_a_gap_until_it_returns_or_is_forgotten) {
  put(2, "b/1");
  put(3, "b/2");
  for (const bool returns : {true, false}) {
    cluster_.node(3).freeze(true);
    restart_directory();
    cluster_.run_ms(2 * kLossMs);
    EXPECT_EQ(gaps("b/"), kGapAway);
    returns ? cluster_.node(3).freeze(false) : ask(op::Forget{3});
    cluster_.run_ms(3000);
    EXPECT_EQ(gaps("b/"), 0U);
  }
}

TEST_F(WholeGaps, a_gap_outlasts_the_write_off_of_its_member) {
  put(2, "b/1");
  put(3, "b/2");
  cluster_.kill_directory();
  cluster_.kill_node(3);
  cluster_.start_directory(
      0, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs, .tombstone_retention_s = 1});
  ASSERT_TRUE(
      cluster_.run_until([&] { return !cluster_.directory_state().members().former().empty(); }));
  EXPECT_EQ(gaps("b/"), kGapCrash);
  ask(op::Forget{3});
  EXPECT_EQ(gaps("b/"), 0U);
}

TEST_F(WholeGaps, and_its_return_if_it_drops_what_nobody_confirms) {
  FakeTierDisk disk;
  const auto start_with_disk = [&]() -> WholeNode& {
    return cluster_.start_node(3, {.disk = &disk, .journal_disk = &journals_.at(3)});
  };
  start_with_disk();
  put(2, "b/1");
  put(3, "b/2");
  cluster_.kill_directory();
  ASSERT_TRUE(cluster_.stop_node(3).empty());
  cluster_.start_directory(
      0, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs, .tombstone_retention_s = 1});
  ASSERT_TRUE(
      cluster_.run_until([&] { return !cluster_.directory_state().members().former().empty(); }));
  ReturnReview& review = start_with_disk().objects.membership.review();
  review.set_policy(UnconfirmedPolicy::kDrop);
  cluster_.run_ms(3000);
  ASSERT_EQ(review.dropped(), 1);
  EXPECT_EQ(gaps("b/"), kGapCrash);
  cluster_.kill_node(3);
}

TEST_F(WholeGaps, losses_that_the_leader_cannot_record_are_a_gap) {
  cluster_.start_directory(
      0, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs, .missing_objects_max = 0});
  ASSERT_TRUE(cluster_.settle());
  put(2, "b/1");
  put(3, "b/2");
  for (const int fault : {0, 1, 2}) {
    fault == 0 ? cluster_.node(3).freeze(true) : cluster_.kill_node(3);
    if (fault != 2) cluster_.run_ms(2 * kLossMs);
    EXPECT_TRUE(fault == 2 || (gaps("b/") & kGapAway) != 0);
    fault == 0 ? cluster_.node(3).freeze(false) : start(3);
    cluster_.run_ms(2 * kLossMs);
    EXPECT_EQ(gaps("b/"), fault == 0 ? 0U : kGapCrash) << fault;
    ask(op::Forget{0});
    put(3, "b/3" + std::to_string(fault));
    cluster_.run_ms(2000);
  }
}

TEST_F(WholeGaps, a_loss_is_a_gap_only_until_a_leader_has_stored_it) {
  put(2, "b/1");
  for (const uint64_t watched_ms : {kLossMs + 3000, kLossMs - 500}) {
    put(3, "b/2");
    cluster_.kill_node(3);
    start(3);
    cluster_.run_ms(watched_ms > kLossMs ? watched_ms : watched_ms - 1000);
    restart_directory();
    ASSERT_TRUE(cluster_.settle());
    EXPECT_EQ(gaps("b/"), watched_ms > kLossMs ? 0U : kGapCrash);
    EXPECT_EQ(with_missing("b/").size(), watched_ms > kLossMs ? 2U : 1U);
    cluster_.run_ms(kLossMs);
  }
}

TEST_F(WholeGaps, a_stop_is_a_gap_only_if_it_loses_an_object) {
  for (const bool has_lost : {false, true}) {
    put(2, "b/" + std::to_string(has_lost));
    put(3, "b/2");
    cluster_.kill_directory();
    cluster_.node(3).objects.membership.say_goodbye(true, has_lost);
    cluster_.run_ms(10);
    crash_with_directory(3);
    EXPECT_EQ(gaps("b/"), has_lost ? kGapCrash : 0U);
  }
}

TEST_F(WholeGaps, replicas_outlast_fewer_gaps_and_durable_puts_any_crash) {
  put(1, "b/twice/1", {.replicas = 2});
  // The nodes have no storage.
  ASSERT_TRUE(cluster_.node(1).plant(object_id_from_name("b/durable/1"), {},
                                     {.name = "b/durable/1", .is_durable = true}));
  put(2, "b/2");
  put(3, "b/3");
  crash_with_directory(3);
  EXPECT_EQ(gaps("b/twice/"), 0U);
  crash_with_directory(2);
  EXPECT_EQ(gaps("b/twice/"), kGapCrash);
  EXPECT_EQ(gaps("b/durable/"), 0U);
  cluster_.kill_node(2);
  restart_directory();
  cluster_.run_ms(2 * kLossMs);
  EXPECT_EQ(gaps("b/durable/"), kGapAway);
}

TEST_F(WholeGaps, a_record_names_few_folders_and_only_those_that_the_member_still_has) {
  constexpr int kFolders = 70;
  put(2, "other/1");
  const auto fill = [&] {
    for (int number = 0; number < kFolders; number++) put(3, std::to_string(number) + "/1");
  };
  fill();
  for (int number = 1; number < kFolders; number++)
    ask(op::Delete{object_id_from_name(std::to_string(number) + "/1")});
  cluster_.run_ms(2000);
  crash_with_directory(3);
  EXPECT_EQ(gaps("other/"), 0U);
  fill();
  crash_with_directory(3);
  EXPECT_EQ(gaps("other/"), kGapCrash);
  ask(op::Forget{0});
  ask(op::Delete{object_id_from_name("other/1")});
  cluster_.run_ms(2000);
  EXPECT_EQ(records(), 0U);
}

TEST(WholeFolders, no_directory_remembers_the_nodes_that_have_left) {
  WholeCluster cluster(1, 2, true);
  cluster.step_ns = 1'000'000;
  for (const size_t index : {0U, 1U}) {
    cluster.start_directory(index, {.rebuild_grace_ms = 100, .loss_timeout_ms = kLossMs});
  }
  cluster.start_node(1, {.arena_bytes = 1 << 20});
  for (uint32_t number = 2; number < 8; number++) {
    cluster.start_node(number, {.arena_bytes = 1 << 20});
    ASSERT_TRUE(cluster.settle());
    const std::string name = (number % 2 == 0 ? "a/" : "a") + std::to_string(number);
    Attributes attributes{.retention = Retention::kKeep};
    attributes.name = name;
    ASSERT_TRUE(cluster.node(number).put(object_id_from_name(name), {}, attributes));
    ASSERT_TRUE(cluster.settle());
    cluster.node(number).objects.membership.say_goodbye(true, true);
    cluster.run_ms(100);
    cluster.kill_node(number);
  }
  cluster.run_ms(4 * kLossMs);
  EXPECT_EQ(cluster.kept_folders(0).holder_count() + cluster.kept_folders(1).holder_count(), 1U);
}

TEST_F(WholeGaps, a_delete_returns_only_when_the_store_has_the_folders) {
  put(2, "b/1");
  ask(op::Delete{object_id_from_name("first")});
  cluster_.decisions().commit_delay_ns = 2'000'000'000;
  put(3, "b/2");
  ask(op::Delete{object_id_from_name("b/mark")});
  EXPECT_EQ(records(), 2U);
}

// Node 3 has the mark of a put or removal. If it died with the leader now, the next leader would
// show the files that remain as a whole folder.
TEST_F(WholeGaps, no_file_goes_before_the_store_has_the_folders) {
  for (const char* name : {"b/1", "b/2"}) put(2, name);
  ask(op::Delete{object_id_from_name("first")});
  cluster_.decisions().commit_delay_ns = 2'000'000'000;
  put(3, "b/mark");
  cluster_.node(3).ask(op::Delete{object_id_from_name("b/1")});
  cluster_.run_ms(200);
  ASSERT_EQ(records(), 1U);
  EXPECT_EQ(with_missing("b/"), (Names{"b/1", "b/2", "b/mark"}));
  cluster_.run_ms(2000);
  ASSERT_EQ(records(), 2U);
  EXPECT_EQ(with_missing("b/"), (Names{"b/2", "b/mark"}));
}

}  // namespace
}  // namespace obj::sim::whole_gaps_test
