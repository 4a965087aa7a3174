// SPDX-License-Identifier: Apache-2.0
// A host with two ranks, driven by messages. Rank N is wrapper N + 1.
#include "tools/objrun/host_state.hh"

#include <gtest/gtest.h>

namespace objrun::host_state_test {

class HostStateTest : public testing::Test {
 protected:
  // The deliveries as "1:run 0:idle ".
  std::string settle(uint64_t now_ns = 0) {
    state_.settle(now_ns);
    std::string text;
    for (const auto& [to, message] : state_.take_deliveries()) {
      text += std::to_string(to) + ":" + message.verb + " ";
    }
    return text;
  }
  std::string tell(PeerId peer, const Message& message) {
    if (peer == HostState::kCoordinator) {
      state_.on_coordinator_message(message);
    } else {
      state_.on_wrapper_message(peer, message);
    }
    return settle();
  }
  void start_first() {
    EXPECT_EQ(tell(1, {"rank", {"job", "0"}}), "");
    EXPECT_EQ(tell(0, {"go"}), "1:run ");
  }
  void start_both() {
    start_first();
    EXPECT_EQ(tell(2, {"rank", {"job", "1"}}), "2:run ");
  }

  HostState state_{{"job", "a", "/socket", 2, 100, 50}};
};

TEST_F(HostStateTest, waits_for_a_late_rank_but_not_forever) {
  start_first();
  EXPECT_EQ(tell(1, {"end"}), "1:bye ");
  EXPECT_EQ(settle(99), "");
  EXPECT_EQ(settle(100), "0:idle ");
}

TEST_F(HostStateTest, keeps_a_warning_for_the_next_rank) {
  start_first();
  tell(1, {"end"});
  EXPECT_EQ(tell(0, {"warn", {"text"}}), "");
  EXPECT_EQ(tell(2, {"rank", {"job", "1"}}), "2:warn 2:run ");
}

TEST_F(HostStateTest, expects_no_rank_from_a_dead_launcher) {
  start_first();
  tell(1, {"end"});
  state_.on_launcher_ended();
  EXPECT_EQ(settle(), "0:idle ");
}

TEST_F(HostStateTest, holds_its_last_wrapper_until_the_coordinator_answers) {
  start_both();
  EXPECT_EQ(tell(1, {"end"}), "1:bye ");
  EXPECT_EQ(tell(2, {"end"}), "0:idle ");
  EXPECT_EQ(tell(0, {"wait"}), "2:bye ");
  EXPECT_FALSE(state_.ending());
}

TEST_F(HostStateTest, holds_lingering_wrappers_until_the_end) {
  start_both();
  EXPECT_EQ(tell(1, {"linger"}), "");
  EXPECT_EQ(tell(2, {"linger"}), "0:idle ");
  EXPECT_EQ(tell(0, {"wait"}), "");
  tell(0, {"stop"});
  EXPECT_TRUE(state_.ending());
}

TEST_F(HostStateTest, asks_before_a_guest_runs_on_an_idle_host) {
  start_both();
  tell(1, {"linger"});
  tell(2, {"linger"});
  EXPECT_EQ(tell(3, {"guest"}), "0:busy ");
  EXPECT_EQ(tell(0, {"go"}), "3:run ");
}

TEST_F(HostStateTest, defers_a_rank_that_has_run_before) {
  start_both();
  tell(1, {"end"});
  EXPECT_EQ(tell(3, {"rank", {"job", "0"}}), "3:later ");
}

TEST_F(HostStateTest, refuses_a_deferred_rank_if_another_never_comes) {
  start_first();
  tell(1, {"end"});
  tell(3, {"rank", {"job", "0"}});
  EXPECT_EQ(settle(49), "");
  EXPECT_EQ(settle(50), "3:fail ");
  EXPECT_EQ(settle(50), "0:idle ");
}

TEST_F(HostStateTest, lets_a_nested_objrun_in_and_out) {
  start_both();
  EXPECT_EQ(tell(3, {"rank", {"job", "0"}}), "3:run ");
  EXPECT_EQ(tell(3, {"linger"}), "3:bye ");
}

TEST_F(HostStateTest, ends_with_its_own_ranks_without_a_coordinator) {
  start_both();
  state_.on_coordinator_closed();
  state_.on_wrapper_closed(1);
  settle();
  EXPECT_FALSE(state_.ending());
  state_.on_wrapper_closed(2);
  settle();
  EXPECT_TRUE(state_.ending());
}

TEST_F(HostStateTest, fails_the_job_if_its_ranks_die_before_the_start) {
  tell(1, {"rank", {"job", "0"}});
  state_.on_wrapper_closed(1);
  EXPECT_EQ(settle(), "0:fail ");
}

}  // namespace objrun::host_state_test
