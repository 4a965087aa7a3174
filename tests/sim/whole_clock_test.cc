// SPDX-License-Identifier: Apache-2.0
// tests/sim/whole_clock_test.cc -- steps of the wall clock on whole nodes: nobody is locked out,
// and a TTL keeps its remainder. It also has the replace that meets its predecessor's origin.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "base/log.hh"
#include "base/put_origin.hh"
#include "node/status/listing_report.hh"
#include "tests/sim/hot_restart.hh"
#include "tests/sim/whole_cluster.hh"

namespace obj::sim::whole_clock_test {
namespace {

using session::Outcome;

constexpr int64_t kStepNs = 8 * 3'600'000'000'000;
constexpr uint32_t kTtlMs = 30'000;
constexpr uint32_t kSlackMs = 100;
constexpr int32_t kTimeoutMs = 5'000;
constexpr size_t kBytes = 100;

enum class Restart : uint8_t { kStop, kKill, kHot };

// Nodes 1 and 2, whose disks and journals outlive them.
class ClockTest : public testing::Test {
 protected:
  ClockTest() {
    log::open(log::Level::kError, "/dev/null");
    cluster.step_ns = 10'000'000;
    cluster.start_node(1, options_of(1));
    cluster.start_node(2, options_of(2));
    EXPECT_TRUE(cluster.settle());
  }

  WholeNodeOptions options_of(uint32_t number) {
    return {.disk = &disks[number], .journal_disk = &journals[number]};
  }
  // `between` runs after the node's last step and before its next start.
  void restart(uint32_t number, Restart how, const std::function<void()>& between) {
    if (how == Restart::kHot) {
      HotRestart hot;
      const auto reaches = [&](HotRestart::Event event) {
        return cluster.run_until(
            [&] { return hot.advance(cluster.node(number), false, cluster.now_ns()) == event; });
      };
      ASSERT_TRUE(reaches(HotRestart::Event::kClosed));
      between();
      HotRestart::hand_over(cluster, number, options_of(number));
      ASSERT_TRUE(reaches(HotRestart::Event::kTakenOver));
    } else {
      if (how == Restart::kStop) cluster.stop_node(number);
      cluster.kill_node(number);
      cluster.run_ms(3'000);
      between();
      cluster.start_node(number, options_of(number));
    }
    ASSERT_TRUE(cluster.settle());
  }
  void visit_with_fast_clock() {
    cluster.start_node(3, {.clock_skew_ns = kStepNs});
    ASSERT_TRUE(cluster.settle());
    cluster.stop_node(3);
    cluster.run_ms(1'000);
  }

  session::Completion call(uint32_t number, const Operation& operation) {
    WholeNode& node = cluster.node(number);
    const uint32_t tag = node.ask(operation);
    if (cluster.run_until([&] { return node.answer(tag) != nullptr; }))
      return node.answer(tag)->completion;
    session::Completion silence{};
    silence.outcome = Outcome::kTimeout;
    return silence;
  }
  ObjectRef create(uint32_t number, uint32_t id, const Attributes& attributes) {
    const auto created =
        call(number, op::Create{whole_id(id), kBytes, 0, 0, AttributesRef(attributes)});
    EXPECT_EQ(created.outcome, Outcome::kOk);
    cluster.node(number).fill(created.offset, whole_content(id, kBytes));
    return {created.slot, created.generation};
  }
  // On node 1. Returns when its TTL ends.
  uint64_t put_durably(uint32_t id, uint32_t ttl_ms = kTtlMs) {
    const ObjectRef ref =
        create(1, id, {.retention = Retention::kKeep, .ttl_ms = ttl_ms, .is_durable = true});
    const uint64_t end_ns = cluster.now_ns() + to_ns(ttl_ms);
    EXPECT_EQ(call(1, op::Seal{ref, kTimeoutMs}).outcome, Outcome::kOk);
    return end_ns;
  }
  Outcome get(uint32_t number, uint32_t id) {
    return call(number, op::Get{whole_id(id), kTimeoutMs, 0}).outcome;
  }
  void expect_end(uint32_t number, uint32_t id, uint64_t end_ns) {
    cluster.run_until([&] { return !cluster.node(number).holds(whole_id(id)); }, 2 * kTtlMs);
    const auto late_ms = static_cast<int64_t>(cluster.now_ns() - end_ns) / 1'000'000;
    EXPECT_LE(std::abs(late_ms), int64_t{kSlackMs})
        << "object " << id << " was late by " << late_ms;
  }
  // A put that no reader has seen yet, with the origin that `ref` would get on node 2.
  void put_with_origin_of(uint32_t number, uint32_t id, ObjectRef ref) {
    const uint32_t origin =
        put_origin(2, cluster.node(2).self().incarnation, ref.slot, ref.generation);
    ObjectStore& store = cluster.node(number).store;
    const auto created = store.create(
        {.id = whole_id(id), .data_bytes = 1, .metadata_bytes = 0, .creator = 1, .origin = origin});
    ASSERT_TRUE(created && store.seal(created->ref, 1));
    cluster.run_ms(200);
  }

  std::map<uint32_t, FakeTierDisk> disks;
  std::map<uint32_t, FakeJournalDisk> journals;
  WholeCluster cluster;
};

// The way to restart node 1, and the step of a clock.
class ClockStep : public ClockTest,
                  public testing::WithParamInterface<std::tuple<Restart, int64_t>> {
 protected:
  void step(const std::string& host) { cluster.step_wall_clock(host, std::get<1>(GetParam())); }
  void restart_node(const std::function<void()>& between = [] {}) {
    restart(1, std::get<0>(GetParam()), between);
  }
};

TEST_P(ClockStep, between_two_starts_locks_no_node_out_and_changes_no_ttl) {
  const uint64_t end_ns = put_durably(1);
  cluster.run_ms(5'000);
  restart_node([this] { step(address_of(1)); });
  EXPECT_EQ(get(2, 1), Outcome::kOk);
  expect_end(1, 1, end_ns);
  expect_end(2, 1, end_ns);
}

TEST_P(ClockStep, that_is_undone_later_changes_no_ttl) {
  const uint64_t first_ns = put_durably(1);
  restart_node([this] { step(address_of(1)); });
  const uint64_t second_ns = put_durably(2);
  cluster.step_wall_clock(address_of(1), -std::get<1>(GetParam()));
  cluster.run_ms(5'000);
  restart_node();
  expect_end(1, 1, first_ns);
  expect_end(1, 2, second_ns);
}

TEST_P(ClockStep, of_the_directory_changes_no_ttl) {
  const uint64_t first_ns = put_durably(1);
  step("directory:1");
  cluster.start_directory();
  cluster.run_ms(5'000);
  const uint64_t second_ns = put_durably(2);
  restart_node();
  expect_end(1, 1, first_ns);
  expect_end(1, 2, second_ns);
}

TEST_P(ClockStep, after_a_visitor_with_a_fast_clock_changes_no_ttl) {
  const uint64_t first_ns = put_durably(1);
  visit_with_fast_clock();
  const uint64_t second_ns = put_durably(2);
  cluster.run_ms(5'000);
  restart_node([this] { step(address_of(1)); });
  expect_end(1, 1, first_ns);
  expect_end(1, 2, second_ns);
}

INSTANTIATE_TEST_SUITE_P(EachRestart, ClockStep,
                         testing::Combine(testing::Values(Restart::kStop, Restart::kKill,
                                                          Restart::kHot),
                                          testing::Values(-kStepNs, int64_t{0}, kStepNs)));

TEST_F(ClockTest, a_node_without_a_journal_joins_with_a_lower_incarnation) {
  const uint64_t before = cluster.node(2).self().incarnation;
  cluster.step_wall_clock(address_of(2), -kStepNs);
  ASSERT_LT(cluster.start_node(2).self().incarnation, before);
  ASSERT_TRUE(cluster.settle());
  ASSERT_TRUE(cluster.node(2).put(whole_id(1), whole_content(1, kBytes)));
  EXPECT_EQ(get(1, 1), Outcome::kOk);
}

// The journal gets a reading of the wall clock each minute.
TEST_F(ClockTest, a_reboot_keeps_a_ttl_if_the_clock_was_corrected_while_the_node_ran) {
  constexpr uint32_t kMinuteMs = 61'000;
  const uint64_t end_ns = put_durably(1, kMinuteMs + kTtlMs);
  visit_with_fast_clock();
  cluster.step_wall_clock(address_of(1), 2 * kStepNs);
  cluster.run_ms(kMinuteMs);
  restart(1, Restart::kKill, [this] { cluster.reboot(1); });
  expect_end(1, 1, end_ns);
}

TEST_F(ClockTest, a_reboot_with_a_clock_that_is_set_back_shortens_no_ttl) {
  const uint64_t end_ns = put_durably(1);
  restart(1, Restart::kKill, [this] {
    cluster.reboot(1);
    cluster.step_wall_clock(address_of(1), -kStepNs);
  });
  cluster.run_until([&] { return cluster.now_ns() + to_ns(kSlackMs) >= end_ns; });
  EXPECT_TRUE(cluster.node(1).holds(whole_id(1)));
  EXPECT_TRUE(cluster.run_until([&] { return !cluster.node(1).holds(whole_id(1)); }, 5'000));
}

TEST_F(ClockTest, the_journal_of_an_earlier_release_keeps_the_ttls_since_the_last_jump) {
  visit_with_fast_clock();
  const uint64_t end_ns = put_durably(1);
  restart(1, Restart::kKill, [this] {
    auto& clocks = journals[1].at(static_cast<size_t>(JournalTable::kClock));
    // Such a release takes each entry of two words for its own.
    EXPECT_EQ(std::erase_if(clocks, [](const auto& each) { return each.second.size() != 16; }), 1U);
  });
  expect_end(1, 1, end_ns);
}

TEST_F(ClockTest, a_listing_shows_the_remainder_of_a_ttl_after_a_jump) {
  const uint64_t end_ns = put_durably(1);
  visit_with_fast_clock();
  ListPage page;
  report_listing(cluster.node(1).parts(), {}, cluster.now_ns(),
                 [&](const ListPage& listed) { page = listed; });
  ASSERT_EQ(page.objects.size(), 1U);
  const ListedObject& object = page.objects.front();
  const uint64_t left_ms = object.attributes->ttl_ms - (page.now - object.version) / 1'000'000;
  const uint64_t true_ms = (end_ns - cluster.now_ns()) / 1'000'000;
  EXPECT_LE(std::abs(static_cast<int64_t>(left_ms - true_ms)), int64_t{kSlackMs});
}

TEST_F(ClockTest, a_directory_that_starts_with_a_fast_clock_ends_no_shared_record_early) {
  disks[1].mark = 7;
  for (const uint32_t number : {1U, 2U}) cluster.start_node(number, {.disk = &disks[1]});
  ASSERT_TRUE(cluster.settle());
  const uint64_t end_ns = put_durably(1, 2 * kTtlMs);
  cluster.step_wall_clock("directory:1", kStepNs);
  cluster.start_directory();
  cluster.run_ms(3'000);
  cluster.kill_node(1);
  ASSERT_TRUE(cluster.run_until([&] { return disks[1].records.empty(); }, 3 * kTtlMs));
  EXPECT_GE(cluster.now_ns() + to_ns(kSlackMs), end_ns);
}

// ---- origins ------------------------------------------------------------------------------------

TEST_F(ClockTest, a_replace_takes_another_origin_only_if_it_would_repeat_that_of_its_nodes_copy) {
  cluster.start_node(3);
  ASSERT_TRUE(cluster.settle());
  // The holder of the put with that origin; 0: there is none.
  for (const uint32_t holder : {0U, 1U, 2U}) {
    const uint32_t id = 10 + holder;
    const ObjectRef ref = create(2, id, {.retention = Retention::kKeep, .is_replacing = true});
    const uint32_t own =
        put_origin(2, cluster.node(2).self().incarnation, ref.slot, ref.generation);
    if (holder != 0) put_with_origin_of(holder, id, ref);
    ASSERT_EQ(call(2, op::Seal{ref, kTimeoutMs}).outcome, Outcome::kOk);
    EXPECT_EQ(cluster.node(2).parts().held_origin(whole_id(id)) == own, holder != 2);
    EXPECT_EQ(call(3, op::Get{whole_id(id), kTimeoutMs, holder}).data_bytes, kBytes) << holder;
  }
}

}  // namespace
}  // namespace obj::sim::whole_clock_test
