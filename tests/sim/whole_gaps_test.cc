// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_gaps_test.cc -- a listing says what it lacks, also after a directory has died.
//
// Method: node 1 lists folders whose files lie on nodes 2 and 3, while nodes and directories die.
#include <gtest/gtest.h>

#include <string>

#include "tests/sim/folder_site.hh"

namespace obj::sim::whole_gaps_test {
namespace {

using folders::kLossMs;
using folders::Names;
using WholeGaps = folders::FolderSite;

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

class WholeElectedGaps : public folders::FolderSite {
 protected:
  WholeElectedGaps() : FolderSite(true) {}
};

TEST_F(WholeElectedGaps, a_standby_cannot_tell) {
  cluster_.decisions().is_away = true;
  cluster_.run_ms(10'000);
  EXPECT_NE(gaps("a/") & kGapUnknown, 0U);
}

TEST_F(WholeGaps, an_unwatched_crash_concerns_only_the_folders_that_lack_names) {
  for (const char* name : {"a/1", "b/1", "b/whole/1"}) put(2, name);
  put(3, "b/2");
  stay_quiet();
  crash_with_directory(3);
  EXPECT_EQ(gaps("a/"), 0U);
  EXPECT_EQ(gaps("b/whole/"), 0U);
  EXPECT_EQ(gaps("b/"), kGapCrash);
  EXPECT_EQ(stat("b/2").gaps, kGapCrash);
  EXPECT_EQ(with_missing("b/", "/"), (Names{"b/.objd-gap lost", "b/1", "b/whole/"}));
  ASSERT_EQ(health().gaps.size(), 1U);
  EXPECT_EQ(health().gaps[0].folder, "b/");

  // Neither a later file nor a removal makes up for the lost one.
  put(2, "b/3");
  ask(op::Delete{object_id_from_name("b/1")});
  stay_quiet();
  restart_directory();
  ASSERT_TRUE(cluster_.settle());
  EXPECT_EQ(gaps("b/"), kGapCrash);
  ask(op::Forget{0});
  restart_directory();
  ASSERT_TRUE(cluster_.settle());
  EXPECT_EQ(gaps("b/"), 0U);
  EXPECT_EQ(health().gap_count, 0U);
}

TEST_F(WholeGaps, a_delete_of_its_entry_ends_a_gap) {
  for (const char* name : {"a/1", "b/1"}) put(3, name);
  crash_with_directory(3);
  ask(op::Delete{object_id_from_name("a/.objd-gap")});
  EXPECT_EQ(gaps("a/"), 0U);
  EXPECT_EQ(gaps("b/"), kGapCrash);
}

TEST_F(WholeGaps, a_changing_folder_has_a_gap_only_if_one_of_its_holders_has_failed) {
  put(2, "a/1");
  put(3, "b/1");
  stay_quiet();
  put(2, "a/2");
  put(3, "b/2");
  put(2, "b/3");
  crash_with_directory(3);
  EXPECT_EQ(gaps("a/"), 0U);
  EXPECT_EQ(gaps("b/"), kGapCrash) << "it has as many names as when it was last counted";
}

TEST_F(WholeGaps, a_member_that_is_late_is_a_gap_until_it_returns) {
  put(2, "b/1");
  put(3, "b/2");
  for (const bool is_quiet : {false, true}) {
    if (is_quiet) stay_quiet();
    cluster_.node(3).freeze(true);
    restart_directory();
    cluster_.run_ms(2 * kLossMs);
    EXPECT_EQ(gaps("b/"), kGapAway);
    WholeNode& remover = cluster_.node(1);
    const std::string mark = "b/" + std::string(kSoleMark);
    const uint32_t tag =
        remover.begin_put(object_id_from_name(mark), {}, {.name = mark}, 0, file_terms());
    EXPECT_TRUE(remover.await(tag).detail.contains("is away")) << remover.answer(tag)->detail;
    cluster_.node(3).freeze(false);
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
  cluster_.run_ms(200);
  EXPECT_EQ(gaps("b/"), kGapCrash);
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
    EXPECT_EQ(with_missing("b/"), watched_ms > kLossMs ? (Names{"b/1", "b/2 lost"})
                                                       : (Names{"b/.objd-gap lost", "b/1"}));
    cluster_.run_ms(kLossMs);
  }
}

// The node's crash is over when the second leader looks, but its loss is not stored yet.
TEST_F(WholeGaps, a_crash_counts_until_its_losses_are_stored) {
  put(2, "b/1", {.ttl_ms = 600'000});
  put(3, "b/2");
  cluster_.kill_node(3);
  start(3);
  cluster_.run_ms(kLossMs - 1500);
  restart_directory();
  ASSERT_TRUE(cluster_.settle());
  EXPECT_EQ(gaps("b/"), kGapCrash);
}

TEST_F(WholeGaps, a_stop_makes_a_changing_folder_a_gap_only_if_it_loses_an_object) {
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

TEST_F(WholeGaps, a_changing_folder_outlasts_fewer_crashes_than_it_has_replicas) {
  // The nodes have no storage.
  ASSERT_TRUE(cluster_.node(3).plant(object_id_from_name("durable/1"), {},
                                     {.name = "durable/1", .is_durable = true}));
  put(3, "twice/1", {.replicas = 2});
  put(3, "once/1");
  crash_with_directory(3);
  EXPECT_EQ(gaps("twice/"), 0U);
  EXPECT_EQ(gaps("durable/"), 0U);
  EXPECT_EQ(gaps("once/"), kGapCrash);
}

TEST_F(WholeGaps, expired_objects_and_ended_scopes_leave_no_gap_and_no_record) {
  ask(op::OpenScope{"job"});
  put(3, "b/job", {.scope = scope_id_of("job")});
  put(2, "b/ttl", {.ttl_ms = 4000});
  stay_quiet();
  crash_with_directory(3);
  EXPECT_EQ(gaps("b/"), kGapCrash);
  ask(op::EndScope{scope_id_of("job")});
  cluster_.kill_directory();
  cluster_.run_ms(4000);
  restart_directory();
  cluster_.run_ms(3000);
  EXPECT_EQ(gaps("b/"), 0U);
  EXPECT_EQ(records(), 0U);
}

TEST_F(WholeGaps, the_rows_of_an_array_share_a_record_whose_gap_can_end_in_parts) {
  constexpr int kRows = 60;
  WholeNode& writer = cluster_.node(3);
  for (int row = 0; row < kRows; row++) {
    const std::string name = "array/c/" + std::to_string(row) + "/0";
    writer.await(writer.begin_put(object_id_from_name(name), {}, {.name = name}, 0, file_terms()));
  }
  put(2, "other/1");
  stay_quiet();
  EXPECT_EQ(records(), 2U);
  crash_with_directory(3);
  EXPECT_EQ(gaps("other/"), 0U);
  EXPECT_EQ(stat("array/c/7/0").gaps, kGapCrash);

  WholeNode& remover = cluster_.node(1);
  const std::string mark = "array/c/7/" + std::string(kSoleMark);
  remover.await(remover.begin_put(object_id_from_name(mark), {}, {.name = mark}, 0, file_terms()));
  for (const std::string& name : {std::string("array/c/7/.objd-gap"), mark})
    ask(op::Delete{object_id_from_name(name)});
  stay_quiet();
  EXPECT_EQ(stat("array/c/7/0").gaps, 0U);
  EXPECT_EQ(stat("array/c/8/0").gaps, kGapCrash);
}

// If the leader died with node 3 now, the next one would find as many names as it has stored.
TEST_F(WholeGaps, no_count_changes_before_the_store_knows_that_it_does) {
  for (const char* name : {"b/1", "b/2"}) put(2, name);
  ask(op::Delete{object_id_from_name("first")});
  stay_quiet();
  cluster_.decisions().commit_delay_ns = 2'000'000'000;
  cluster_.node(3).begin_put(object_id_from_name("b/3"), {}, {.name = "b/3"}, 0, file_terms());
  cluster_.node(3).ask(op::Delete{object_id_from_name("b/1")});
  cluster_.run_ms(200);
  EXPECT_EQ(with_missing("b/"), (Names{"b/1", "b/2"}));
  cluster_.run_ms(2500);
  EXPECT_EQ(with_missing("b/"), (Names{"b/2", "b/3"}));
}

}  // namespace
}  // namespace obj::sim::whole_gaps_test
