// SPDX-License-Identifier: Apache-2.0
// Goal: calls have their turn in order, as far as they fit together, and one that ended while it
// waited leaves nothing behind. Method: calls of two gets each, which end as tests say.
#include "node/service/call_turns.hh"

#include <gtest/gtest.h>

#include <vector>

namespace obj {
namespace {

constexpr uint64_t kCapacityBytes = 1000;

class CallTurnsTest : public ::testing::Test {
 protected:
  void call(SessionId session, uint64_t bytes) {
    const Waiter first{session, 0, {}, kForeverNs, 0};
    const Waiter second{session, 1, {}, kForeverNs, 1};
    turns_.add(std::vector{first, second}, bytes, waiters_);
  }
  // Whose turn has come; 0: nobody's.
  SessionId next() {
    const std::vector<Waiter> members = turns_.take_next(kCapacityBytes, waiters_);
    for (const Waiter& member : members) waiters_.add(member);
    return members.empty() ? 0 : members.front().session;
  }

  Waiters waiters_;
  CallTurns turns_;
};

TEST_F(CallTurnsTest, calls_that_fit_together_have_their_turn_at_once_and_others_in_order) {
  call(1, 200);
  call(2, 200);
  call(3, 200);
  EXPECT_EQ(next(), 1u);
  EXPECT_EQ(next(), 2u);
  EXPECT_EQ(next(), 0u);
  waiters_.cancel_session(1);
  EXPECT_EQ(next(), 3u);
}

TEST_F(CallTurnsTest, calls_that_end_behind_one_that_waits_for_ever_are_forgotten) {
  call(1, 600);
  ASSERT_EQ(next(), 1u);
  call(2, 600);
  for (int i = 0; i < 1000; i++) {
    call(3, 600);
    ASSERT_EQ(next(), 0u);
    waiters_.cancel_session(3);
    ASSERT_LE(turns_.waiting(), 32u);
  }
  waiters_.cancel_session(1);
  EXPECT_EQ(next(), 2u);
}

}  // namespace
}  // namespace obj
