// SPDX-License-Identifier: Apache-2.0
// Which address a host with several networks chooses.
#include "tools/objrun/network.hh"

#include <gtest/gtest.h>

namespace objrun::network_test {

std::vector<HostAddress> worst_first() {
  return {{"lo", "127.0.0.1"},  {"docker0", "172.17.0.1"},  {"eth3", "fd00::1"},
          {"eth2", "10.2.0.1"}, {"eth1", "10.1.0.1", true}, {"eth0", "10.0.0.1", false, true},
          {"ib0", "10.9.0.1"}};
}

TEST(Address, is_the_best_that_the_host_has) {
  for (auto addresses = worst_first(); !addresses.empty(); addresses.pop_back()) {
    EXPECT_EQ(choose_address(addresses, "").value(), addresses.back().address);
  }
}

TEST(Address, follows_the_option) {
  EXPECT_EQ(choose_address(worst_first(), "lo").value(), "127.0.0.1");
  EXPECT_EQ(choose_address(worst_first(), "10.3.0.0/15").value(), "10.2.0.1");
  EXPECT_EQ(choose_address(worst_first(), "fd00::/64").value(), "fd00::1");
  EXPECT_FALSE(choose_address(worst_first(), "10.3.0.0/16"));
  EXPECT_FALSE(choose_address(worst_first(), "10.0.0.0/200"));
}

TEST(MeetingPlace, is_here_only_if_the_host_has_the_address) {
  const auto place = [](const char* host, const std::vector<std::string>& resolved) {
    const MeetingPlace found = find_meeting_place(host, resolved, worst_first());
    return found.addresses.back() + " " + found.listen_address;
  };
  EXPECT_EQ(place("other", {"10.1.0.2", "fd00::2"}), "fd00::2 ");
  EXPECT_EQ(place("own", {"10.1.0.1", "fd00::1"}), "10.1.0.1 10.1.0.1");
  EXPECT_EQ(place("localhost", {"127.0.0.1"}), "127.0.0.1 127.0.0.1");
  EXPECT_EQ(place("127.0.0.2", {"127.0.0.2"}), "127.0.0.2 127.0.0.2");
  EXPECT_EQ(place("own", {"127.0.1.1"}), "10.9.0.1 0.0.0.0");
}

}  // namespace objrun::network_test
