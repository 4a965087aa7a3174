// SPDX-License-Identifier: Apache-2.0
// tests/node/call_admission_test.cc -- which background calls run, in a room that the test sets.
// The rules for gets are tested on whole nodes, in tests/sim/whole_admission_test.cc.
#include "node/get/call_admission.hh"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <list>
#include <vector>

namespace obj::call_admission_test {
namespace {

using State = CallMember::State;
using Kind = Call::Kind;

constexpr uint64_t kMs = 1'000'000;

struct FakeRoom : CallRoom {
  Space room() const override { return {bytes, 1'000'000}; }
  uint64_t count_views(uint64_t /*now_ns*/) override { return 0; }
  uint64_t needed_bytes(const CallMember& member) const override { return member.arena_bytes; }
  uint64_t overflow_bytes() const override { return 0; }
  uint64_t unread_bytes() const override { return unread; }
  uint64_t room_for_copies() const override { return bytes; }
  uint64_t restoring_bytes_max() const override { return 200; }
  Allocations allocations() const override { return queue; }
  uint64_t first_create_bytes() const override { return 0; }
  bool is_stalled() const override { return queue.is_load_stuck; }
  bool has_holds() const override { return false; }
  bool is_unresponsive(const ObjectId& /*id*/) const override { return false; }
  bool is_being_located(const ObjectId& /*id*/) const override { return is_directory_slow; }

  uint64_t bytes = 1000;
  uint64_t unread = 0;
  Allocations queue;
  bool is_directory_slow = false;
};

class Background : public ::testing::Test {
 protected:
  // `bytes` 0: the object is not located.
  Call& add(Kind kind, uint64_t bytes, State state = State::kRemote) {
    Call& call = calls_.emplace_back();
    call.kind = kind;
    CallMember& member = call.members.emplace_back(random_object_id());
    member.pull_class = kind == Kind::kWait ? PullClass::kWait : PullClass::kPrefetch;
    call.count(State::kMissing) = 1;
    locate(call, bytes, state);
    return call;
  }
  void locate(Call& call, uint64_t bytes, State state = State::kRemote) {
    call.set_state(call.members.front(), bytes > 0 ? state : State::kMissing, bytes);
    admission_.update(call, now_ns_);
    pass(0);
  }
  void end(Call& call) {
    admission_.remove(call);
    pass(0);
  }
  // Plans only when the admission asks for it.
  void pass(uint64_t duration_ns) {
    const uint64_t end_ns = now_ns_ + duration_ns;
    while (admission_.next_deadline_ns() <= end_ns) {
      now_ns_ = std::max(now_ns_, admission_.next_deadline_ns());
      std::vector<Call*> changed;
      ASSERT_TRUE(admission_.needs_plan(now_ns_));
      admission_.plan(now_ns_, changed);
    }
    now_ns_ = end_ns;
  }

  uint64_t now_ns_ = 1000 * kMs;
  std::list<Call> calls_;
  FakeRoom room_;
  CallAdmission admission_{room_};
};

TEST_F(Background, as_many_start_as_fit_in_the_order_of_their_requests) {
  Call& large = add(Kind::kWait, 1000);
  const Call& first = add(Kind::kWait, 450);
  const Call& second = add(Kind::kWait, 450);
  const Call& third = add(Kind::kWait, 450);
  EXPECT_FALSE(first.may_load);
  end(large);
  EXPECT_TRUE(first.may_load && second.may_load);
  EXPECT_FALSE(third.may_load);
}

TEST_F(Background, one_that_does_not_fit_is_passed_for_a_second) {
  add(Kind::kWait, 600);
  Call& large = add(Kind::kWait, 900);
  EXPECT_TRUE(add(Kind::kWait, 100).may_load);
  pass(1000 * kMs);
  const Call& late = add(Kind::kWait, 100);
  EXPECT_FALSE(late.may_load);
  end(large);
  EXPECT_TRUE(late.may_load);
}

TEST_F(Background, one_runs_without_room_unless_a_get_is_admitted) {
  const Call& wait = add(Kind::kWait, 2000);
  EXPECT_TRUE(wait.may_load);
  Call& get = add(Kind::kGet, 100);
  EXPECT_TRUE(get.may_load);
  EXPECT_FALSE(wait.may_load);
  end(get);
  EXPECT_TRUE(wait.may_load);
}

TEST_F(Background, a_get_waits_for_the_room_of_an_admitted_get) {
  Call& first = add(Kind::kGet, 600);
  const Call& second = add(Kind::kGet, 600);
  EXPECT_TRUE(first.may_load);
  EXPECT_FALSE(second.may_load);
  end(first);
  pass(10 * kMs);
  EXPECT_TRUE(second.may_load);
}

TEST_F(Background, the_most_urgent_stays_when_the_room_shrinks) {
  const Call& prefetch = add(Kind::kPrefetch, 400);
  const Call& wait = add(Kind::kWait, 400);
  room_.bytes = 100;
  room_.queue.waiting = 1;
  pass(10 * kMs);
  EXPECT_TRUE(wait.may_load);
  EXPECT_FALSE(prefetch.may_load);
}

TEST_F(Background, a_get_stops_the_newest_prefetch_and_then_the_newest_wait) {
  const Call& old_wait = add(Kind::kWait, 200);
  const Call& prefetch = add(Kind::kPrefetch, 200);
  const Call& new_wait = add(Kind::kWait, 200);
  const Call& new_prefetch = add(Kind::kPrefetch, 200);
  add(Kind::kGet, 400);
  EXPECT_TRUE(prefetch.may_load);
  EXPECT_FALSE(new_prefetch.may_load);
  add(Kind::kGet, 400);
  EXPECT_TRUE(old_wait.may_load);
  EXPECT_FALSE(prefetch.may_load || new_wait.may_load);
}

TEST_F(Background, a_wait_stops_prefetches_only_if_that_makes_room_and_never_another_wait) {
  const Call& first = add(Kind::kWait, 400);
  const Call& prefetch = add(Kind::kPrefetch, 400);
  EXPECT_FALSE(add(Kind::kWait, 700).may_load);
  EXPECT_TRUE(prefetch.may_load);
  EXPECT_TRUE(add(Kind::kWait, 500).may_load);
  EXPECT_FALSE(prefetch.may_load);
  EXPECT_TRUE(first.may_load);
}

TEST_F(Background, a_prefetch_that_gets_stop_rests_longer_each_time) {
  const Call& prefetch = add(Kind::kPrefetch, 900);
  uint64_t last_rest_ns = 0;
  for (int round = 0; round < 6; round++) {
    end(add(Kind::kGet, 500));
    const uint64_t stopped_ns = now_ns_;
    while (!prefetch.may_load) pass(kMs / 20);
    EXPECT_GT(now_ns_ - stopped_ns, last_rest_ns);
    last_rest_ns = now_ns_ - stopped_ns;
  }
}

TEST_F(Background, a_call_whose_object_is_lost_gives_its_room_to_the_next) {
  Call& first = add(Kind::kWait, 800);
  const Call& second = add(Kind::kWait, 800);
  locate(first, 0);
  EXPECT_FALSE(first.may_load);
  EXPECT_TRUE(second.may_load);
}

TEST_F(Background, unread_objects_hold_back_prefetches_but_no_repair) {
  room_.unread = 700;
  const Call& prefetch = add(Kind::kPrefetch, 100);
  EXPECT_FALSE(add(Kind::kPrefetch, 10).may_load) << "it is read later";
  Call& repair = add(Kind::kReplica, 100);
  EXPECT_TRUE(repair.may_load);
  end(repair);
  EXPECT_FALSE(prefetch.may_load);
  room_.unread = 600;
  pass(10 * kMs);
  EXPECT_TRUE(prefetch.may_load);
}

TEST_F(Background, a_prefetch_keeps_its_place_while_the_directory_is_asked_for_at_most_a_second) {
  room_.is_directory_slow = true;
  Call& first = add(Kind::kPrefetch, 0);
  add(Kind::kPrefetch, 0);
  const Call& here = add(Kind::kPrefetch, 100, State::kInMemory);
  pass(900 * kMs);
  locate(first, 100);
  EXPECT_TRUE(first.may_load);
  EXPECT_FALSE(here.may_load);
  pass(101 * kMs);
  EXPECT_TRUE(here.may_load);
  EXPECT_EQ(admission_.next_deadline_ns(), kForeverNs);
}

TEST_F(Background, a_prefetch_that_was_located_late_comes_before_later_ones) {
  Call& running = add(Kind::kPrefetch, 1000);
  Call& late = add(Kind::kPrefetch, 0);
  const Call& later = add(Kind::kPrefetch, 1000);
  locate(late, 1000);
  end(running);
  EXPECT_TRUE(late.may_load);
  EXPECT_FALSE(later.may_load);
}

TEST_F(Background, prefetches_read_a_bounded_amount_from_storage_at_once) {
  Call& first = add(Kind::kPrefetch, 150, State::kStored);
  const Call& second = add(Kind::kPrefetch, 150, State::kStored);
  EXPECT_FALSE(second.may_load);
  EXPECT_EQ(admission_.restores_behind(), 1U);
  end(first);
  EXPECT_TRUE(second.may_load);
  EXPECT_EQ(admission_.restores_behind(), 0U);
}

TEST_F(Background, all_give_way_for_a_moment_when_an_admitted_get_is_stuck) {
  const Call& repair = add(Kind::kReplica, 100);
  add(Kind::kGet, 100);
  room_.queue = {.waiting = 2, .is_load_stuck = true};
  pass(20 * kMs);
  EXPECT_FALSE(repair.may_load);
  pass(200 * kMs);
  EXPECT_TRUE(repair.may_load);
}

TEST_F(Background, a_long_queue_starts_over_several_turns) {
  room_.bytes = 10'000;
  Call& large = add(Kind::kPrefetch, 10'000);
  for (int i = 0; i < 5000; i++) add(Kind::kPrefetch, 1);
  end(large);
  EXPECT_GT(admission_.behind(), 4000U);
  pass(20);
  EXPECT_EQ(admission_.behind(), 0U);
}

}  // namespace
}  // namespace obj::call_admission_test
