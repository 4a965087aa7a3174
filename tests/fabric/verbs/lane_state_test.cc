// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/lane_state.hh"

#include <gtest/gtest.h>

namespace obj::verbs::lane_state_test {
namespace {

using State = LaneState::State;
constexpr uint64_t kMs = 1'000'000;

struct TestLane : LaneState {
  explicit TestLane(uint32_t candidates)
      : LaneState(
            candidates,
            {.connect_ns = 100 * kMs, .retry_least_ns = 50 * kMs, .retry_most_ns = 400 * kMs}) {}
  void on_offered(uint64_t now_ns) {
    on_creating(now_ns);
    LaneState::on_offered(now_ns);
  }
  void come_up(uint64_t now_ns) {
    on_offered(now_ns);
    on_connected(now_ns);
    on_probed();
  }
  void fail(uint64_t now_ns) { on_failed(now_ns, jitter); }

  Jitter jitter{1};
};

TEST(LaneState, tries_every_gid_at_once_before_it_is_broken) {
  TestLane lane(3);
  for (uint32_t candidate = 0; candidate < 3; candidate++) {
    ASSERT_TRUE(lane.wants_offer());
    EXPECT_EQ(lane.candidate(), candidate);
    EXPECT_TRUE(lane.is_undecided());
    lane.on_offered(0);
    if (candidate == 1) lane.on_connected(0);
    lane.fail(0);
  }
  EXPECT_EQ(lane.state(), State::kBroken);
  EXPECT_FALSE(lane.is_undecided());
  EXPECT_FALSE(lane.tick(24 * kMs));
  EXPECT_EQ(lane.state(), State::kBroken);
  EXPECT_FALSE(lane.tick(50 * kMs));
  EXPECT_TRUE(lane.wants_offer());
  EXPECT_EQ(lane.candidate(), 0u);
}

TEST(LaneState, keeps_the_gid_that_worked) {
  TestLane lane(2);
  lane.on_offered(0);
  lane.fail(0);
  lane.come_up(0);
  EXPECT_TRUE(lane.is_up());
  EXPECT_EQ(lane.candidate(), 1u);
  lane.fail(0);
  EXPECT_EQ(lane.state(), State::kBroken);
  lane.tick(60 * kMs);
  EXPECT_EQ(lane.candidate(), 1u);
  lane.start_over();
  EXPECT_EQ(lane.candidate(), 0u) << "the best one is tried again";
}

TEST(LaneState, asks_for_the_owners_other_ports_in_turn_with_the_best) {
  TestLane lane(1);
  for (const int choice : {0, 1, 0, 2, 0, 3}) {
    EXPECT_EQ(lane.choice(), choice);
    lane.on_offered(0);
    lane.fail(0);
    lane.tick(lane.next_ns());
  }
}

TEST(LaneState, asks_for_each_port_with_one_gid_before_it_repeats_one) {
  TestLane lane(2);
  lane.set_owner_ports(4);
  const std::pair<int, uint32_t> attempts[] = {{0, 0}, {0, 1}, {1, 0}, {2, 0}, {3, 0}, {4, 0},
                                               {4, 1}, {0, 0}, {0, 1}, {5, 0}, {5, 1}};
  for (const auto& [choice, gid] : attempts) {
    EXPECT_EQ(lane.choice(), choice);
    EXPECT_EQ(lane.candidate(), gid);
    lane.on_offered(0);
    lane.fail(0);
    if (!lane.wants_offer()) lane.tick(lane.next_ns());
  }
}

TEST(LaneState, begins_its_next_search_at_the_port_that_worked) {
  TestLane lane(1);
  lane.set_owner_ports(2);
  lane.on_offered(0);
  lane.fail(0);
  lane.retry();
  lane.come_up(0);
  for (const int choice : {1, 2, 3, 1}) {
    lane.fail(0);
    lane.retry();
    EXPECT_EQ(lane.choice(), choice);
    lane.on_offered(0);
  }
}

TEST(LaneState, is_overdue_when_no_probe_comes) {
  TestLane lane(1);
  lane.on_offered(1000);
  EXPECT_FALSE(lane.tick(1000 + 99 * kMs));
  EXPECT_EQ(lane.next_ns(), 1000 + 100 * kMs);
  EXPECT_TRUE(lane.tick(1000 + 100 * kMs));
  lane.on_answer_late();
  EXPECT_FALSE(lane.is_undecided()) << "no read waits for it";
  EXPECT_FALSE(lane.tick(900 * kMs));
  lane.on_connected(900 * kMs);
  EXPECT_FALSE(lane.tick(999 * kMs));
  EXPECT_TRUE(lane.tick(1000 * kMs)) << "connected only, the bytes are what counts";
  lane.on_probed();
  EXPECT_FALSE(lane.tick(kForeverNs - 1));
}

TEST(LaneState, backs_off_until_a_read_comes_through) {
  TestLane lane(1);
  uint64_t now_ns = 0;
  for (int i = 0; i < 10; i++) {
    lane.come_up(now_ns);
    lane.fail(now_ns);
    now_ns = lane.next_ns();
    EXPECT_FALSE(lane.tick(now_ns));
  }
  lane.come_up(now_ns);
  lane.fail(now_ns);
  EXPECT_GE(lane.next_ns() - now_ns, 200 * kMs) << "that it came up proves nothing";
  lane.tick(lane.next_ns());
  lane.come_up(now_ns);
  lane.on_progress();
  lane.fail(now_ns);
  EXPECT_LE(lane.next_ns() - now_ns, 50 * kMs);
}

TEST(LaneState, comes_back_sooner_when_somebody_waits) {
  TestLane lane(1);
  lane.come_up(0);
  lane.fail(0);
  lane.hasten(10);
  EXPECT_EQ(lane.next_ns(), 10u);
  lane.hasten(20 * kMs);
  EXPECT_EQ(lane.next_ns(), 10u);
}

}  // namespace
}  // namespace obj::verbs::lane_state_test
