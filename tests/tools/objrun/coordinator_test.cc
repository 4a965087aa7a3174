// SPDX-License-Identifier: Apache-2.0
// The coordinator of a job with two hosts of two ranks each, driven by messages.
#include "tools/objrun/coordinator.hh"

#include <gtest/gtest.h>

namespace objrun::coordinator_test {

using Deliveries = std::vector<Delivery>;

class CoordinatorTest : public testing::Test {
 protected:
  Deliveries tell(PeerId peer, const Message& message) {
    EXPECT_TRUE(coordinator_.on_message(peer, message));
    return coordinator_.take_deliveries();
  }
  void arrive() {
    tell(1, {"hello", {"token", "a", "0", "2"}});
    tell(2, {"hello", {"token", "b", "3", "2"}});
  }
  void form() {
    arrive();
    tell(1, {"ready", {"a:1"}});
    tell(2, {"ready"});
  }

  Coordinator coordinator_{{4, "token", 100, 200}};
};

TEST_F(CoordinatorTest, starts_the_directory_first_and_the_ranks_last) {
  arrive();
  EXPECT_EQ(tell(1, {"ready", {"a:1"}}), (Deliveries{{2, {"start", {"2", "a:1"}}}}));
  EXPECT_EQ(tell(2, {"ready"}), (Deliveries{{1, {"complete"}}, {1, {"go"}}, {2, {"go"}}}));
}

TEST_F(CoordinatorTest, stops_only_when_all_hosts_are_idle_at_once) {
  form();
  EXPECT_EQ(tell(1, {"idle"}), (Deliveries{{1, {"wait"}}}));
  EXPECT_EQ(tell(1, {"busy"}), (Deliveries{{1, {"go"}}}));
  EXPECT_EQ(tell(2, {"idle"}), (Deliveries{{2, {"wait"}}}));
  EXPECT_EQ(tell(1, {"idle"}), (Deliveries{{1, {"stop"}}, {2, {"stop"}}}));
}

TEST_F(CoordinatorTest, gives_the_first_warning_to_a_host_whose_ranks_still_run) {
  form();
  tell(1, {"idle"});
  EXPECT_EQ(tell(1, {"warn", {"first"}}), (Deliveries{{2, {"warn", {"first"}}}}));
  EXPECT_EQ(tell(2, {"warn", {"second"}}), Deliveries{});
}

TEST_F(CoordinatorTest, takes_a_lost_host_for_ended) {
  form();
  tell(1, {"idle"});
  coordinator_.on_closed(2);
  EXPECT_EQ(coordinator_.take_deliveries(), (Deliveries{{1, {"stop"}}}));
}

TEST_F(CoordinatorTest, reports_who_arrived_at_the_deadline) {
  tell(1, {"hello", {"token", "a", "1", "2"}});
  coordinator_.on_time(99);
  EXPECT_EQ(coordinator_.take_deliveries(), Deliveries{});
  coordinator_.on_time(100);
  EXPECT_EQ(coordinator_.take_deliveries(), (Deliveries{{1, {"missing", {"2", "a", "1"}}}}));
}

TEST_F(CoordinatorTest, gives_daemons_longer_and_names_the_slow_one) {
  arrive();
  tell(1, {"ready", {"a:1"}});
  coordinator_.on_time(199);
  EXPECT_EQ(coordinator_.phase(), Coordinator::Phase::kForming);
  coordinator_.on_time(200);
  EXPECT_TRUE(coordinator_.take_deliveries().at(0).message.field(0).contains("in time on b;"));
}

TEST_F(CoordinatorTest, counts_ranks_that_come_after_their_host_is_ready) {
  tell(1, {"hello", {"token", "a", "0", "1"}});
  tell(2, {"hello", {"token", "b", "3", "1"}});
  tell(2, {"more"});
  tell(1, {"ready", {"a:1"}});
  EXPECT_EQ(tell(2, {"ready"}), Deliveries{});
  EXPECT_EQ(tell(2, {"more"}), (Deliveries{{1, {"complete"}}, {1, {"go"}}, {2, {"go"}}}));
}

TEST_F(CoordinatorTest, refuses_one_rank_on_two_hosts) {
  tell(1, {"hello", {"token", "a", "0", "2"}});
  const Message last = tell(2, {"hello", {"token", "b", "0", "2"}}).back().message;
  EXPECT_TRUE(last.field(0).contains("hosts a and b both have rank 0"));
}

TEST_F(CoordinatorTest, admits_no_guest_if_its_terms_say_so) {
  coordinator_ = Coordinator({4, "token", 100, 200, "salt", false});
  form();
  EXPECT_FALSE(coordinator_.on_message(3, {"hello", {"token", "c", "0", "0"}}));
}

TEST_F(CoordinatorTest, ignores_a_wrong_token) {
  EXPECT_FALSE(coordinator_.on_message(1, {"hello", {"other", "a", "0", "2"}}));
  EXPECT_FALSE(coordinator_.on_message(1, {"fail"}));
  coordinator_.on_closed(1);
  EXPECT_EQ(coordinator_.phase(), Coordinator::Phase::kForming);
}

TEST_F(CoordinatorTest, survives_a_guest_that_fails) {
  form();
  tell(3, {"hello", {"token", "c", "0", "0"}});
  EXPECT_EQ(tell(3, {"fail", {"no memory"}}), Deliveries{});
  coordinator_.on_closed(3);
  EXPECT_EQ(coordinator_.phase(), Coordinator::Phase::kRunning);
}

TEST_F(CoordinatorTest, begins_a_launch_only_when_its_dead_daemons_are_back) {
  form();
  tell(2, {"down"});
  tell(1, {"launch", {"next", "2", "4"}});
  EXPECT_EQ(tell(2, {"launch", {"next", "2", "4"}}), (Deliveries{{2, {"call", {"next"}}}}));
  EXPECT_EQ(tell(2, {"ready"}),
            (Deliveries{{1, {"begin", {"next", "1"}}}, {2, {"begin", {"next", "1"}}}}));
}

TEST_F(CoordinatorTest, waits_for_the_directory_although_its_host_has_no_ranks) {
  form();
  tell(1, {"down"});
  EXPECT_EQ(tell(2, {"launch", {"next", "2", "2"}}).back(), (Delivery{2, {"call", {"next"}}}));
  EXPECT_EQ(tell(2, {"ready"}), Deliveries{});
  EXPECT_EQ(tell(1, {"ready", {"a:1"}}).back(), (Delivery{2, {"begin", {"next", "1"}}}));
}

TEST_F(CoordinatorTest, calls_again_and_waits_for_all_if_the_directory_dies_in_a_roll_call) {
  form();
  tell(2, {"launch", {"next", "2", "4"}});
  EXPECT_EQ(tell(1, {"down"}), (Deliveries{{1, {"call", {"next"}}}, {2, {"call", {"next"}}}}));
  tell(1, {"launch", {"next", "2", "4"}});
  EXPECT_EQ(tell(1, {"ready", {"a:1"}}), Deliveries{});
  EXPECT_EQ(tell(2, {"ready"}),
            (Deliveries{{1, {"begin", {"next", "1"}}}, {2, {"begin", {"next", "1"}}}}));
}

TEST_F(CoordinatorTest, does_not_forget_a_node_that_is_starting_again) {
  form();
  tell(2, {"down"});
  const Deliveries told = tell(1, {"launch", {"next", "2", "2"}});
  EXPECT_EQ(told.back(), (Delivery{2, {"begin", {"next", "1"}}}));
  for (const Delivery& each : told) EXPECT_NE(each.message.verb, "forget");
}

TEST_F(CoordinatorTest, numbers_a_launch_anew_unless_a_host_goes_on_with_the_last) {
  form();
  const Message launch{"launch", {"same", "2", "4"}};
  const Message here{"here", {"same", "2"}};
  const auto number_after = [&](const Message& second_host) {
    tell(1, launch);
    tell(1, here);  // a host with an agent also answers its own call
    return tell(2, second_host).back().message.field(1);
  };
  EXPECT_EQ(number_after(here), "0");
  EXPECT_EQ(number_after(launch), "1");
  EXPECT_EQ(number_after(here), "1");
  EXPECT_EQ(number_after(launch), "2");
}

}  // namespace objrun::coordinator_test
