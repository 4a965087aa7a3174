// SPDX-License-Identifier: Apache-2.0
// tests/fabric/pull/pull_manager_test.cc -- what docs/internals/reads.md promises of
// calls, with a driver that the test plays itself (tests/fabric/pull/manual_driver.hh).
#include "fabric/pull/pull_manager.hh"

#include <gtest/gtest.h>

#include <numeric>

#include "tests/fabric/pull/manual_driver.hh"

namespace obj {
namespace {

// ---- large calls ------------------------------------------------------------------------------

// A call of five, of which two may begin at one time.
class PullManagerStarts : public ::testing::Test {
 protected:
  PullManagerStarts() {
    for (uint32_t object = 1; object <= 5; object++) driver_.located(object, held_by({5}, 100));
    driver_.advance();
  }

  ManualDriver driver_{{.starts_at_once = 2}};
  const CallNumber large_ = driver_.get({1, 2, 3, 4, 5});
};

TEST_F(PullManagerStarts, begins_the_rest_in_order_without_waiting_for_any_event) {
  EXPECT_EQ(driver_.reserved.size(), 2u);
  driver_.pass(1);
  EXPECT_EQ(driver_.reserved.size(), 4u);
  EXPECT_FALSE(driver_.is_active(5));
  EXPECT_EQ(driver_.manager.next_deadline_ns(), driver_.now_ns + 1);
  driver_.pass(1);
  driver_.finish();
  EXPECT_TRUE(driver_.is_done(large_));
  driver_.expect_idle();
}

TEST_F(PullManagerStarts, a_new_get_passes_what_has_not_begun) {
  driver_.get({6});
  driver_.located(6, held_by({5}, 100));
  driver_.advance_to(driver_.now_ns + 1);
  EXPECT_TRUE(driver_.is_active(6));
  EXPECT_FALSE(driver_.is_active(4));
}

TEST_F(PullManagerStarts, a_new_get_passes_also_late_in_a_turn) {
  driver_.pass(1);
  driver_.get({6});
  driver_.located(6, held_by({5}, 100));
  driver_.advance();
  EXPECT_TRUE(driver_.is_active(6));
  EXPECT_FALSE(driver_.is_active(5));
}

TEST(PullManager, all_of_a_get_begins_before_the_rest_of_a_less_urgent_call) {
  ManualDriver driver({.starts_at_once = 2});
  driver.request(PullClass::kWait, {1, 2, 3, 4});
  for (uint32_t object = 1; object <= 4; object++) driver.located(object, held_by({5}, 100));
  driver.advance();
  driver.get({5, 6});
  for (uint32_t object = 5; object <= 6; object++) driver.located(object, held_by({5}, 100));
  driver.advance();
  driver.pass(1);
  EXPECT_TRUE(driver.is_active(6));
  EXPECT_FALSE(driver.is_active(3));
}

TEST_F(PullManagerStarts, what_is_cancelled_before_it_began_is_never_read) {
  driver_.cancel(large_);
  driver_.pass(1);
  driver_.finish();
  EXPECT_EQ(driver_.reads_posted, 2u);
  EXPECT_EQ(driver_.manager.next_deadline_ns(), kForeverNs);
  driver_.expect_idle();
}

// ---- locations and subscriptions ----------------------------------------------------------------

TEST(PullManager, reads_nothing_without_a_location) {
  ManualDriver driver;
  driver.get({1});
  driver.pass(60'000 * kMs);
  EXPECT_EQ(driver.reads_posted, 0u);
  EXPECT_TRUE(driver.reserved.empty());
  EXPECT_TRUE(driver.subscribed.contains(id_of(1)));
}

TEST(PullManager, a_location_that_arrives_after_a_cancel_is_ignored_and_nothing_leaks) {
  for (const PullClass pull_class : kAllPullClasses) {
    ManualDriver driver;
    const CallNumber call = driver.request(pull_class, {1});
    driver.advance();
    driver.cancel(call);
    driver.advance();
    driver.located(1, held_by({5}, 3000));
    driver.manager.on_local(id_of(1));
    driver.advance();
    EXPECT_EQ(driver.reads_posted, 0u);
    driver.expect_idle();
    EXPECT_TRUE(driver.order_of_ends.empty());
  }
}

TEST(PullManager, cancel_ends_exactly_the_subscriptions_that_no_other_call_needs) {
  for (const PullClass pull_class : kAllPullClasses) {
    ManualDriver driver;
    const CallNumber first = driver.request(pull_class, {1, 2, 3});
    const CallNumber second = driver.request(pull_class, {3, 4});
    for (const uint32_t object : {1u, 2u, 3u, 4u}) driver.located(object, held_by({5}, 3000));
    driver.advance();
    EXPECT_EQ(driver.reserved.size(), 4u);
    driver.cancel(first);
    driver.advance();
    EXPECT_EQ(driver.subscribed, (std::set<ObjectId>{id_of(3), id_of(4)}));
    // Each active pull is aborted once: now if nothing of it is posted, else when that is over.
    driver.finish();
    EXPECT_EQ(driver.releases, 2u);
    EXPECT_EQ(driver.sealed, (std::set<ObjectId>{id_of(3), id_of(4)}));
    EXPECT_TRUE(driver.is_done(second));
    driver.expect_idle();
  }
}

TEST(PullManager, a_hundred_identical_updates_cause_no_extra_reads) {
  ManualDriver driver;
  driver.get({1});
  for (int i = 0; i < 100; i++) driver.located(1, held_by({5, 6}, 2000));
  driver.advance();
  for (int i = 0; i < 100; i++) driver.located(1, held_by({5, 6}, 2000));
  driver.advance();
  EXPECT_EQ(driver.reads_posted, 2u);
  driver.finish();
  EXPECT_EQ(driver.reads_posted, 2u);
}

TEST(PullManager, identical_calls_share_subscriptions_and_reads) {
  ManualDriver driver;
  const CallNumber first = driver.get({1, 2});
  const CallNumber second = driver.get({1, 2});
  driver.located(1, held_by({5}, 3000));
  driver.located(2, held_by({5}, 3000));
  driver.advance();
  driver.cancel(first);
  driver.finish();
  EXPECT_EQ(driver.reads_posted, 6u);
  EXPECT_TRUE(driver.is_done(second));
  EXPECT_FALSE(driver.is_done(first));
  driver.expect_idle();
}

TEST(PullManager, duplicate_ids_in_a_call_are_harmless) {
  ManualDriver driver;
  const CallNumber call = driver.get({1, 1, 2, 1, 2});
  driver.located(1, held_by({5}, 3000));
  driver.located(2, held_by({5}, 1000));
  driver.finish();
  EXPECT_EQ(driver.reads_posted, 4u);
  EXPECT_TRUE(driver.is_done(call));
  driver.expect_idle();
}

TEST(PullManager, a_thousand_gets_of_one_object_are_one_transfer) {
  ManualDriver driver;
  std::vector<CallNumber> calls;
  for (int i = 0; i < 1000; i++) calls.push_back(driver.get({1}));
  driver.located(1, held_by({5}, 3000));
  driver.finish();
  EXPECT_EQ(driver.reads_posted, 3u);
  EXPECT_EQ(driver.order_of_ends, calls);
  driver.expect_idle();
}

TEST(PullManager, a_get_takes_over_a_prefetch_of_the_same_object) {
  ManualDriver driver;
  const CallNumber prefetch = driver.prefetch({1});
  driver.located(1, held_by({5}, 5000));
  driver.advance();
  const CallNumber get = driver.get({1});
  driver.finish();
  EXPECT_EQ(driver.reads_posted, 5 * ReadScheduler::kPrefetchReadsAChunk);  // each byte once
  EXPECT_TRUE(driver.is_done(prefetch) && driver.is_done(get));
  EXPECT_EQ(driver.releases, 0u);
}

TEST(PullManager, objects_that_are_here_already_are_not_pulled) {
  ManualDriver driver;
  const CallNumber call = driver.get({1, 2});
  driver.advance();
  driver.manager.on_local(id_of(1));
  driver.located(1, held_by({5}, 3000));
  driver.located(2, held_by({5}, 1000));
  driver.finish();
  EXPECT_EQ(driver.reads_posted, 1u);
  EXPECT_TRUE(driver.is_done(call));
}

// ---- admission ----------------------------------------------------------------------------------

TEST(PullManager, an_object_is_located_at_once_and_pulled_only_while_a_want_is_pulling) {
  for (const PullClass pull_class : kAllPullClasses) {
    ManualDriver driver;
    const CallNumber call = driver.request(pull_class, {1}, false);
    driver.located(1, held_by({5}, 4000));
    driver.pass(100 * kMs);
    EXPECT_EQ(driver.extents[id_of(1)], 4032U);
    EXPECT_FALSE(driver.is_active(1));
    driver.set_pulling(call, true);
    driver.advance();
    driver.set_pulling(call, false);
    driver.advance();
    EXPECT_TRUE(driver.is_active(1)) << "posted reads keep their memory";
    driver.finish();
    EXPECT_EQ(driver.releases, 1U);
    driver.set_pulling(call, true);
    driver.finish();
    EXPECT_TRUE(driver.is_done(call));
    driver.expect_idle();
  }
}

TEST(PullManager, an_object_being_made_again_has_no_size_and_gives_its_memory_back) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5}, 4000));
  driver.advance();
  driver.located(1, {.shape = shape_of(4000), .being_made = true});
  driver.finish();
  EXPECT_EQ(driver.extents[id_of(1)], 0U);
  EXPECT_FALSE(driver.is_active(1));
  driver.located(1, held_by({6}, 4000));
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
  driver.expect_idle();
}

TEST(PullManager, wants_may_be_dropped_in_any_order) {
  for (const CallNumber first : {0U, 1U, 2U}) {
    ManualDriver driver;
    for (int i = 0; i < 3; i++) driver.get({1});
    driver.cancel(first);
    driver.cancel((first + 1) % 3);
    const CallNumber late = driver.get({1});
    driver.located(1, held_by({5}, 100));
    driver.finish();
    EXPECT_EQ(driver.order_of_ends, (std::vector{(first + 2) % 3, late}));
    driver.expect_idle();
  }
}

// This node's own restore makes a copy of the same id.
TEST(PullManager, what_a_dead_source_left_half_done_makes_way_for_a_restore_here) {
  ManualDriver driver;
  driver.request(PullClass::kGet, {1});
  ObjectRecord record = held_by({5}, 4000);
  record.spilled_at = SourceNode{9, 1};
  driver.located(1, record);
  driver.advance();
  ASSERT_TRUE(driver.is_active(1));
  record.sources.clear();
  driver.located(1, record);
  driver.advance();
  const uint64_t asked_in_vain = driver.restores_asked;
  driver.complete_posted();
  driver.advance();
  EXPECT_FALSE(driver.is_active(1));
  EXPECT_EQ(driver.restores_asked, asked_in_vain + 1);
}

TEST(PullManager, sizes_that_no_arena_can_have_are_not_believed) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  ObjectRecord record = held_by({5}, 1000);
  record.shape->extent_bytes = record.shape->transfer_bytes = UINT64_MAX - 5;
  driver.located(1, record);
  driver.advance();
  EXPECT_EQ(driver.reads_posted, 0u);
  driver.located(1, held_by({5}, 1000));
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
}

std::vector<uint32_t> numbers_from(uint32_t first, uint32_t count) {
  std::vector<uint32_t> all(count);
  std::iota(all.begin(), all.end(), first);
  return all;
}

TEST(PullManager, no_number_of_prefetches_has_a_get_refused) {
  constexpr auto kQuarter = static_cast<uint32_t>(PullManager::kObjectsMax / 4);
  ManualDriver driver;
  const auto is_refused = [&](PullClass pull_class) {
    Want want{.pull_class = pull_class};
    const auto result = driver.manager.want(want, id_of(5 * kQuarter), driver.now_ns);
    return !result && result.error().code == ErrorCode::kLimit;
  };
  driver.request(PullClass::kPrefetch, numbers_from(0, 2 * kQuarter));
  EXPECT_TRUE(is_refused(PullClass::kPrefetch));
  driver.request(PullClass::kWait, numbers_from(2 * kQuarter, kQuarter));
  EXPECT_TRUE(is_refused(PullClass::kWait));
  driver.request(PullClass::kGet, numbers_from(3 * kQuarter, kQuarter));
  EXPECT_TRUE(is_refused(PullClass::kGet));
}

// ---- reads --------------------------------------------------------------------------------------

TEST(PullManager, chunks_are_the_size_divided_by_the_chunk_size_rounded_up) {
  for (const auto& [bytes, chunks] :
       std::map<uint64_t, uint64_t>{{0, 0}, {1, 1}, {999, 1}, {1000, 1}, {1001, 2}, {10'000, 10}}) {
    ManualDriver driver;
    const CallNumber call = driver.get({1});
    driver.located(1, held_by({5}, bytes));
    driver.finish();
    EXPECT_EQ(driver.reads_posted, chunks);
    EXPECT_TRUE(driver.is_done(call));
    driver.expect_idle();
  }
}

TEST(PullManager, an_object_of_metadata_alone_is_pulled_like_any_other) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  ObjectRecord record = held_by({5}, 24);
  record.shape->data_bytes = 0;
  record.shape->metadata_bytes = 24;
  driver.located(1, record);
  driver.advance();
  ASSERT_EQ(driver.reads.size(), 1u);
  EXPECT_EQ(driver.reads[0].size_bytes, 24u);
  driver.complete(driver.reads[0], ReadProof::kSameGeneration);
  driver.advance();
  EXPECT_TRUE(driver.is_done(call));
}

TEST(PullManager, only_missing_chunks_are_read_again) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5, 6}, 4000));
  driver.advance();
  std::map<uint64_t, int> times_completed;
  for (int round = 0; round < 100 && !driver.is_done(call); round++) {
    const auto posted = driver.reads;
    for (const auto& read : posted) {
      EXPECT_EQ(times_completed[read.object_offset], 0) << "a completed chunk is read again";
      const bool fails = round < 3 && read.object_offset == 2000;
      if (fails) {
        driver.complete(read, std::unexpected(Error{ErrorCode::kSystem, 5, "read"}));
      } else {
        times_completed[read.object_offset]++;
        driver.complete(read);
      }
    }
    driver.complete_posted();
    driver.pass(10 * kMs);
  }
  EXPECT_TRUE(driver.is_done(call));
  EXPECT_EQ(times_completed.size(), 4u);
}

TEST(PullManager, one_object_is_striped_over_its_holders) {
  ManualDriver driver;
  driver.get({1});
  driver.located(1, held_by({5, 6, 7, 8}, 100'000));
  driver.advance();
  std::map<uint32_t, uint32_t> reads_at;
  for (const auto& read : driver.reads) reads_at[read.source.node.node]++;
  EXPECT_EQ(reads_at.size(), 4u);
  std::set<uint64_t> offsets;
  for (const auto& read : driver.reads) EXPECT_TRUE(offsets.insert(read.object_offset).second);
}

TEST(PullManager, striping_follows_the_observed_rates) {
  PullOptions options = ManualDriver::small_options();
  options.object_chunk_size = 100'000;
  ManualDriver driver(options);
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5, 6}, 100'000'000));
  driver.advance();
  // Node 5 serves ten chunks while node 6 serves one; each serves one read after the other.
  std::map<uint32_t, uint64_t> served;
  for (int step = 0; step < 20'000 && !driver.is_done(call); step++) {
    driver.now_ns += kMs / 10;
    for (const auto& [node, period] : {std::pair{5u, 1}, std::pair{6u, 10}}) {
      if (step % period != 0) continue;
      const auto first = std::find_if(driver.reads.begin(), driver.reads.end(),
                                      [&](const auto& r) { return r.source.node.node == node; });
      if (first == driver.reads.end()) continue;
      served[node]++;
      driver.complete(pull_action::PostRead(*first));
    }
    const auto checks = driver.checks;
    for (const auto& check : checks) driver.complete(check);
    driver.advance();
  }
  EXPECT_TRUE(driver.is_done(call));
  EXPECT_GT(served[6], 50u);
  EXPECT_GT(served[5], 7 * served[6]);
}

TEST(PullManager, a_much_slower_source_is_not_waited_for_at_the_end) {
  ManualDriver driver;
  // Node 6 is known to be slow, node 5 to be fast.
  driver.get({1});
  driver.located(1, held_by({5}, 2000));
  driver.get({2});
  driver.located(2, held_by({6}, 2000));
  driver.advance();
  driver.now_ns += kMs;
  driver.complete_posted(1);
  driver.now_ns += 500 * kMs;
  driver.complete_posted(2);
  driver.finish();
  driver.get({3});
  driver.located(3, held_by({5, 6}, 2000));
  driver.advance();
  for (const auto& read : driver.reads_of(3)) EXPECT_EQ(read.source.node.node, 5u);
}

TEST(PullManager, bytes_in_flight_stay_within_the_window) {
  PullOptions options = ManualDriver::small_options();
  options.max_bytes_in_flight = 5500;
  ManualDriver driver(options);
  std::vector<uint32_t> objects;
  for (uint32_t object = 1; object <= 20; object++) objects.push_back(object);
  const CallNumber call = driver.get(objects);
  for (const uint32_t object : objects) driver.located(object, held_by({object}, 3000));
  driver.advance();
  for (int round = 0; round < 500 && !driver.is_done(call); round++) {
    EXPECT_LE(driver.manager.in_flight_bytes(), 5500u);
    if (!driver.reads.empty()) driver.complete(pull_action::PostRead(driver.reads.front()));
    const auto checks = driver.checks;
    for (const auto& check : checks) driver.complete(check);
    driver.advance();
  }
  EXPECT_TRUE(driver.is_done(call));
}

// ---- deaths -------------------------------------------------------------------------------------

TEST(PullManager, a_source_that_dies_is_replaced_by_another_holder) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5, 6}, 10'000));
  driver.advance();
  driver.manager.on_node_down({5, 1}, driver.now_ns);
  const auto posted = driver.reads;
  for (const auto& read : posted) {
    if (read.source.node.node != 5) continue;
    driver.complete(read, std::unexpected(Error{ErrorCode::kDisconnected, 0, "read"}));
  }
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
}

TEST(PullManager, the_death_of_the_only_holder_ends_its_calls_within_two_seconds_naming_it) {
  for (const bool update_first : {false, true}) {
    PullOptions options;  // as in production
    ManualDriver driver(options);
    const CallNumber active = driver.get({1});
    driver.located(1, held_by({5}, 8000));
    driver.advance();
    const CallNumber queued = driver.request(PullClass::kPrefetch, {2}, false);
    driver.located(2, held_by({5}, 8000));
    driver.advance();
    if (update_first) {
      driver.located(1, {.shape = shape_of(8000)});
      driver.located(2, {.shape = shape_of(8000)});
    }
    driver.manager.on_node_down({5, 1}, driver.now_ns);
    driver.located(1, {.shape = shape_of(8000)});
    driver.located(2, {.shape = shape_of(8000)});
    driver.advance();
    const auto posted = driver.reads;
    for (const auto& read : posted) {
      driver.complete(read, std::unexpected(Error{ErrorCode::kDisconnected, 0, "read"}));
    }
    driver.pass(2000 * kMs);
    for (const CallNumber call : {active, queued}) {
      const PullFailure* failure = driver.failure_of(call);
      ASSERT_NE(failure, nullptr) << "call " << call << " update_first " << update_first;
      EXPECT_EQ(failure->error.code, ErrorCode::kDisconnected);
      EXPECT_EQ(failure->node, (SourceNode{5, 1}));
    }
    driver.expect_idle();
  }
}

TEST(PullManager, who_waits_for_what_was_deleted_does_not_mind_the_death_of_its_former_holder) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5}, 100));
  driver.located(1, {});
  driver.pass(6000 * kMs);
  driver.manager.on_node_down({5, 1}, driver.now_ns);
  driver.pass(6000 * kMs);
  EXPECT_EQ(driver.failure_of(call), nullptr);
  driver.located(1, held_by({6}, 100));
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
}

TEST(PullManager, objects_that_died_with_a_node_fail_together_and_without_the_rest_of_their_call) {
  ManualDriver driver;
  const CallNumber call = driver.get({1, 2, 3, 4});
  for (const uint32_t object : {1u, 2u, 3u}) driver.located(object, held_by({5}, 100));
  driver.located(4, held_by({6}, 100));
  driver.manager.on_node_down({5, 1}, driver.now_ns);
  driver.pass(2000 * kMs);
  std::set<ObjectId> named;
  for (const PullFailure& each : driver.failed.at(call)) {
    EXPECT_EQ(each.node, (SourceNode{5, 1}));
    named.insert(each.object);
  }
  EXPECT_EQ(named, (std::set{id_of(1), id_of(2), id_of(3)}));
  driver.finish();
  EXPECT_EQ(driver.sealed, std::set{id_of(4)});
  driver.expect_idle();
}

// Of a node that holds all objects, and is declared dead. No object is being pulled.
class PullManagerDeath : public ::testing::Test {
 protected:
  static constexpr uint32_t kObjects = 8 * PullManager::kSliceObjects;

  PullManagerDeath() {
    driver_.request(PullClass::kPrefetch, numbers_from(0, kObjects), false);
    locate_all();
    driver_.manager.on_node_down({5, 1}, driver_.now_ns);
  }
  void locate_all() {
    for (uint32_t object = 0; object < kObjects; object++)
      driver_.located(object, held_by({5}, 100));
  }
  uint32_t without_source() const {
    uint32_t count = 0;
    for (uint32_t object = 0; object < kObjects; object++) {
      count += driver_.manager.find_wanted(id_of(object))->record.sources.empty() ? 1U : 0U;
    }
    return count;
  }

  ManualDriver driver_;
};

TEST_F(PullManagerDeath, is_worked_off_in_slices_also_while_the_table_grows) {
  driver_.advance();
  EXPECT_LT(without_source(), 2 * PullManager::kSliceObjects);
  driver_.request(PullClass::kPrefetch, numbers_from(kObjects, 4 * kObjects), false);
  driver_.manager.on_node_down({6, 1}, driver_.now_ns);
  driver_.pass(kMs);
  EXPECT_EQ(without_source(), kObjects);
  driver_.advance_to(driver_.now_ns + 1000 * kMs);
  EXPECT_EQ(driver_.order_of_ends.size(), PullManager::kSliceObjects);
  driver_.pass(kMs);
  EXPECT_EQ(driver_.order_of_ends.size(), kObjects);
}

TEST_F(PullManagerDeath, does_not_undo_what_the_directory_says_afterwards) {
  locate_all();
  driver_.pass(1000 * kMs);
  EXPECT_TRUE(driver_.failed.empty());
}

// Their node lives, as far as the directory knows.
TEST(PullManager, objects_of_a_node_that_cannot_be_reached_fail_and_the_others_are_read_once) {
  for (const PullClass pull_class : {PullClass::kGet, PullClass::kPrefetch}) {
    ManualDriver driver;
    const CallNumber call = driver.request(pull_class, {1, 2, 3, 4});
    for (const uint32_t object : {1u, 2u, 3u}) driver.located(object, held_by({5}, 100));
    driver.located(4, held_by({6}, 2000));
    driver.advance();
    const std::vector<pull_action::PostRead> good = driver.reads_of(4);
    for (int tries = 0; tries < 100 && driver.failed.empty(); tries++) {
      const auto posted = driver.reads;
      for (const auto& read : posted) {
        if (read.source.node.node != 5) continue;
        driver.complete(read, std::unexpected(Error{ErrorCode::kDisconnected, 0, "read"}));
      }
      driver.pass(10 * kMs);
    }
    EXPECT_EQ(driver.failed.at(call).size(), 3u);
    EXPECT_EQ(driver.reads_of(4).size(), good.size()) << "begun anew";
    driver.finish();
    EXPECT_EQ(driver.sealed, std::set{id_of(4)});
    EXPECT_EQ(driver.releases, 3u);
    driver.expect_idle();
  }
}

// The directory may tell that the object is nowhere before it tells of the death.
TEST(PullManager, the_death_of_the_node_that_could_restore_it_ends_its_calls) {
  for (const bool update_first : {false, true}) {
    ManualDriver driver(PullOptions{});
    const CallNumber call = driver.get({1});
    driver.located(1, {.shape = shape_of(8000), .spilled_at = SourceNode{5, 1}});
    driver.advance();
    if (update_first) driver.located(1, {.shape = shape_of(8000)});
    driver.manager.on_node_down({5, 1}, driver.now_ns);
    driver.pass(2000 * kMs);
    const PullFailure* failure = driver.failure_of(call);
    ASSERT_NE(failure, nullptr) << "update_first " << update_first;
    EXPECT_EQ(failure->node, (SourceNode{5, 1}));
  }
}

TEST(PullManager, a_node_that_was_declared_dead_is_read_from_when_it_is_named_again) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5}, 3000));
  driver.advance();
  const auto posted = driver.reads;
  driver.manager.on_node_down({5, 1}, driver.now_ns);
  driver.located(1, {.shape = shape_of(3000)});
  for (const auto& read : posted) {
    driver.complete(read, std::unexpected(Error{ErrorCode::kDisconnected, 0, "read"}));
  }
  driver.advance();
  EXPECT_TRUE(driver.reads.empty());
  driver.located(1, held_by({5}, 3000));
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
}

TEST(PullManager, an_object_that_is_withdrawn_everywhere_is_waited_for) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5}, 3000));
  driver.advance();
  driver.located(1, {.shape = shape_of(3000)});
  EXPECT_EQ(driver.extents[id_of(1)], 0U);
  driver.set_pulling(call, false);  // as the admission does with a wait that has no size
  driver.advance();
  driver.complete_posted();
  driver.pass(60'000 * kMs);
  EXPECT_EQ(driver.failure_of(call), nullptr);
  EXPECT_TRUE(driver.reserved.empty());
  driver.located(1, held_by({6}, 3000));
  driver.set_pulling(call, true);
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
}

TEST(PullManager, copies_of_another_origin_are_never_mixed_into_a_pull) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5}, 3000));
  driver.advance();
  ASSERT_EQ(driver.reads.size(), 2u);
  ObjectRecord other = held_by({6}, 3000);
  other.shape->origin = 2;
  driver.located(1, other);
  driver.advance();
  EXPECT_EQ(driver.reads.size(), 2u);
  driver.complete_posted();
  driver.advance();
  EXPECT_EQ(driver.releases, 1u);
  for (const auto& read : driver.reads) EXPECT_EQ(read.source.node.node, 6u);
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
}

TEST(PullManager, what_is_deleted_is_not_sealed_though_its_last_read_is_over) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5}, 1000));
  driver.advance();
  ASSERT_EQ(driver.reads.size(), 1u);
  driver.located(1, {});
  // In the same turn of the driver:
  driver.complete(pull_action::PostRead(driver.reads[0]), ReadProof::kSameGeneration);
  driver.advance();
  EXPECT_TRUE(driver.sealed.empty());
  EXPECT_EQ(driver.releases, 1u);
  driver.located(1, held_by({6}, 1000));  // put again
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
}

TEST(PullManager, what_was_deleted_before_its_seal_is_waited_for) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  driver.located(1, held_by({5}, 1000));
  driver.advance();
  driver.complete(pull_action::PostRead(driver.reads[0]), ReadProof::kSameGeneration);
  std::vector<PullAction> actions;
  driver.manager.advance(driver.now_ns, actions);
  ASSERT_EQ(actions.size(), 1u);
  ASSERT_TRUE(std::holds_alternative<pull_action::Seal>(actions[0]));
  driver.reserved.clear();
  driver.located(1, {});
  driver.manager.on_seal_failed(id_of(1));
  driver.pass(10'000 * kMs);
  EXPECT_EQ(driver.failure_of(call), nullptr);
  driver.located(1, held_by({6}, 1000));
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
}

// ---- restore ------------------------------------------------------------------------------------

TEST(PullManager, asks_for_a_restore_once_per_interval_and_only_without_a_holder_in_memory) {
  ManualDriver driver;
  const CallNumber call = driver.get({1});
  ObjectRecord record{.shape = shape_of(3000), .spilled_at = SourceNode{4, 1}};
  driver.located(1, record);
  driver.advance();
  EXPECT_EQ(driver.restores_asked, 1u);
  for (int i = 0; i < 100; i++) driver.located(1, record);
  driver.advance();
  EXPECT_EQ(driver.restores_asked, 1u);
  driver.pass(2000 * kMs);  // 5, 10, ... 160 ms
  EXPECT_GE(driver.restores_asked, 10u);
  EXPECT_LE(driver.restores_asked, 35u);
  record.sources = held_by({4}, 3000).sources;
  driver.located(1, record);
  const uint64_t asked = driver.restores_asked;
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
  EXPECT_EQ(driver.restores_asked, asked);
}

// ---- looking at it ------------------------------------------------------------------------------

TEST(PullManager, describes_what_each_transfer_waits_for) {
  ManualDriver driver;
  driver.get({1});
  driver.located(1, held_by({5}, 3000));
  driver.advance();
  const auto transfers = driver.manager.transfers(driver.now_ns);
  ASSERT_EQ(transfers.size(), 1u);
  EXPECT_EQ(transfers[0].id, id_of(1));
  EXPECT_EQ(transfers[0].transfer_bytes, 3000u);
  EXPECT_STREQ(transfers[0].waits_for, "bytes");
  ASSERT_EQ(transfers[0].sources.size(), 1u);
  EXPECT_EQ(transfers[0].sources[0].first.node, 5u);
}

// ---- many sources -------------------------------------------------------------------------------

constexpr uint64_t kWhole = 1000;

std::vector<Source> many_sources(uint32_t whole, uint32_t partial) {
  std::vector<Source> sources;
  for (uint32_t node = 0; node < whole + partial; node++) {
    sources.push_back({.node = {node, 1}, .ready_bytes = node < whole ? kWhole : kWhole / 2});
  }
  return sources;
}

size_t count_whole(const std::vector<Source>& sources) {
  return static_cast<size_t>(std::count_if(
      sources.begin(), sources.end(), [](const Source& s) { return s.ready_bytes == kWhole; }));
}

TEST(ChooseSources, takes_all_of_a_few) {
  EXPECT_EQ(choose_sources(many_sources(2, 2), kWhole, 4, 1), many_sources(2, 2));
}

TEST(ChooseSources, always_takes_whole_copies_and_no_copy_twice) {
  for (const auto& [whole, partial] : std::vector<std::pair<uint32_t, uint32_t>>{
           {1, 999}, {2, 15}, {8, 9}, {500, 500}, {999, 1}, {17, 0}}) {
    const std::vector<Source> chosen = choose_sources(many_sources(whole, partial), kWhole, 16, 3);
    ASSERT_EQ(chosen.size(), 16u);
    EXPECT_GE(count_whole(chosen), std::min<size_t>(whole, 8));
    std::set<uint32_t> nodes;
    for (const Source& source : chosen) nodes.insert(source.node.node);
    EXPECT_EQ(nodes.size(), 16u);
  }
}

TEST(ChooseSources, chooses_the_same_again_whatever_their_order) {
  std::vector<Source> sources = many_sources(50, 50);
  const std::vector<Source> chosen = choose_sources(sources, kWhole, 16, 3);
  std::reverse(sources.begin(), sources.end());
  EXPECT_EQ(choose_sources(sources, kWhole, 16, 3), chosen);
}

TEST(ChooseSources, readers_with_different_seeds_spread_over_the_holders) {
  std::set<uint32_t> used;
  for (uint64_t reader = 0; reader < 200; reader++) {
    for (const Source& source : choose_sources(many_sources(200, 0), kWhole, 4, reader * 77)) {
      used.insert(source.node.node);
    }
  }
  EXPECT_GT(used.size(), 150u);
}

}  // namespace
}  // namespace obj
