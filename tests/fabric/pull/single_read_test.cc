// SPDX-License-Identifier: Apache-2.0
// tests/fabric/pull/single_read_test.cc -- small objects take one read, and a whole Pull when that
// read meets trouble.
#include <gtest/gtest.h>

#include <numeric>

#include "tests/fabric/pull/manual_driver.hh"

namespace obj::single_read_test {
namespace {

using pull_action::PostRead;

const auto kBroken = std::unexpected(Error{ErrorCode::kDisconnected, 0, "read"});

std::vector<uint32_t> numbers(uint32_t count) {
  std::vector<uint32_t> all(count);
  std::iota(all.begin(), all.end(), 1U);
  return all;
}

CallNumber get_held(ManualDriver& driver, const std::vector<uint32_t>& objects,
                    const ObjectRecord& record) {
  const CallNumber call = driver.get(objects);
  for (const uint32_t object : objects) driver.located(object, record);
  driver.pass(1000);
  return call;
}

TEST(SingleRead, a_proven_read_is_sealed_without_a_check) {
  ManualDriver driver;
  const CallNumber call = get_held(driver, {1}, held_by({5}, 100));
  ASSERT_EQ(driver.reads.size(), 1U);
  driver.complete(PostRead(driver.reads[0]), ReadProof::kSameGeneration);
  driver.advance();
  EXPECT_TRUE(driver.is_done(call));
  EXPECT_TRUE(driver.checks.empty());
  EXPECT_EQ(driver.manager.next_deadline_ns(), kForeverNs);
  driver.expect_idle();
}

TEST(SingleRead, a_read_without_proof_is_checked_and_not_repeated) {
  ManualDriver driver;
  const CallNumber call = get_held(driver, {1}, held_by({5}, 100));
  driver.complete(PostRead(driver.reads.at(0)));
  driver.advance();
  EXPECT_TRUE(driver.sealed.empty());
  EXPECT_EQ(driver.checks.size(), 1U);
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
  EXPECT_EQ(driver.reads_posted, 1U);
  driver.expect_idle();
}

TEST(SingleRead, after_a_failure_another_holder_serves_into_the_same_memory) {
  ManualDriver driver;
  const CallNumber call = get_held(driver, {1}, held_by({5, 6}, 100));
  const PostRead first = driver.reads.at(0);
  driver.complete(first, kBroken);
  driver.advance();
  ASSERT_EQ(driver.reads.size(), 1U);
  EXPECT_NE(driver.reads[0].source.node, first.source.node);
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
  EXPECT_EQ(driver.releases, 0U);
}

TEST(SingleRead, a_silent_holder_times_out_counted_from_the_post) {
  ManualDriver driver;
  get_held(driver, {1}, held_by({5}, 100));
  driver.pass(990 * kMs);
  EXPECT_TRUE(driver.cancelled_parts.empty());
  driver.pass(20 * kMs);
  ASSERT_EQ(driver.cancelled_parts.size(), 1U);
  EXPECT_EQ(driver.cancelled_parts[0].ticket, driver.reads.at(0).ticket);
}

TEST(SingleRead, a_stop_cancels_the_read_and_keeps_its_memory_until_it_completes) {
  ManualDriver driver;
  get_held(driver, {1}, held_by({5}, 100));
  driver.manager.stop(driver.now_ns);
  driver.advance();
  EXPECT_EQ(driver.cancelled_parts.size(), 1U);
  EXPECT_EQ(driver.releases, 0U);
  driver.complete(PostRead(driver.reads.at(0)), ReadProof::kSameGeneration);
  driver.advance();
  EXPECT_EQ(driver.releases, 1U);
  driver.expect_idle();
}

TEST(SingleRead, it_passes_a_large_pull_that_fills_the_window_of_its_source) {
  ManualDriver driver;
  get_held(driver, {1}, held_by({5}, 1'000'000));
  const size_t chunks_in_flight = driver.reads.size();
  get_held(driver, {2}, held_by({5}, 100));
  EXPECT_EQ(driver.reads_of(2).size(), 1U);
  EXPECT_EQ(driver.reads_of(1).size(), chunks_in_flight);
}

TEST(SingleRead, a_silent_holder_gets_a_bounded_number_and_delays_no_other) {
  ManualDriver driver(PullOptions{});
  const CallNumber call = get_held(driver, numbers(500), held_by({5}, 64 << 10));
  EXPECT_LE(driver.manager.in_flight_bytes(), 6U << 20);
  get_held(driver, {1000}, held_by({6}, 100));
  EXPECT_EQ(driver.reads_of(1000).size(), 1U);
  driver.finish();
  EXPECT_TRUE(driver.is_done(call));
  driver.expect_idle();
}

TEST(SingleRead, the_bandwidth_limit_holds) {
  ManualDriver driver;
  driver.manager.set_pull_bandwidth(100'000, driver.now_ns);
  get_held(driver, numbers(200), held_by({5}, 1000));
  for (int ms = 0; ms < 500; ms++) {
    for (const PostRead& read : std::vector(driver.reads)) {
      driver.complete(read, ReadProof::kSameGeneration);
    }
    driver.pass(kMs);
  }
  EXPECT_NEAR(static_cast<double>(driver.sealed.size()), 50, 3);
}

TEST(SingleRead, readers_spread_over_the_holders) {
  ManualDriver driver;
  get_held(driver, numbers(60), held_by({5, 6, 7}, 100));
  std::map<uint32_t, int> reads_at;
  for (const PostRead& read : driver.reads) reads_at[read.source.node.node]++;
  for (const uint32_t node : {5U, 6U, 7U}) EXPECT_GE(reads_at[node], 8);
}

TEST(SingleRead, stays_one_beside_an_avoided_holder) {
  ManualDriver driver;
  const ObjectRecord record = held_by({5, 6}, 100);
  driver.manager.failed_paths().on_failed(record.sources[0].node, driver.now_ns);
  get_held(driver, numbers(20), record);
  ASSERT_EQ(driver.reads.size(), 20U);
  for (const PostRead& read : driver.reads) {
    EXPECT_EQ(read.source.node.node, 6U);
    EXPECT_TRUE(driver.manager.is_single_read(*driver.manager.find_wanted(read.id)));
  }
}

TEST(SingleRead, a_standby_is_left_to_the_rules_of_a_pull) {
  ManualDriver driver;
  ObjectRecord record = held_by({5}, 100);
  record.sources[0].use = SourceUse::kStandby;
  const CallNumber call = get_held(driver, {1}, record);
  EXPECT_TRUE(driver.reads.empty());
  driver.cancel(call);
  driver.advance();
  driver.expect_idle();
}

TEST(SingleRead, a_partial_copy_is_not_read_before_it_has_the_bytes) {
  ManualDriver driver;
  ObjectRecord record = held_by({5}, 100);
  record.sources[0].ready_bytes = 0;
  get_held(driver, {1}, record);
  EXPECT_TRUE(driver.reads.empty());
}

TEST(SingleRead, is_not_sealed_after_a_delete_or_another_put) {
  ObjectRecord put_again = held_by({5}, 100);
  put_again.shape->origin++;
  for (const ObjectRecord& record : {ObjectRecord{}, put_again}) {
    ManualDriver driver;
    get_held(driver, {1}, held_by({5}, 100));
    driver.located(1, record);
    driver.complete(PostRead(driver.reads.at(0)), ReadProof::kSameGeneration);
    driver.advance();
    EXPECT_TRUE(driver.sealed.empty());
    EXPECT_EQ(driver.releases, 1U);
  }
}

TEST(SingleRead, is_one_only_until_it_fails) {
  ManualDriver driver;
  get_held(driver, {1}, held_by({5}, 100));
  get_held(driver, {2}, held_by({5}, 100'000));
  const auto is_single = [&](uint32_t object) {
    return driver.manager.is_single_read(*driver.manager.find_wanted(id_of(object)));
  };
  EXPECT_TRUE(is_single(1));
  EXPECT_FALSE(is_single(2));
  driver.complete(driver.reads_of(1).at(0), kBroken);
  EXPECT_FALSE(is_single(1));
}

}  // namespace
}  // namespace obj::single_read_test
