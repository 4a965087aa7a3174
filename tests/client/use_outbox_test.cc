// SPDX-License-Identifier: Apache-2.0
// A verbs client's uses reach the holder whole and in order, with few system calls.
#include "fabric/verbs/plugin/use_outbox.hh"

#include <gtest/gtest.h>

#include <array>
#include <vector>

#include "base/os/unique_fd.hh"

namespace obj::verbs::use_outbox_test {

struct Uses : testing::Test {
  Uses() {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
    client = UniqueFd(ends[0]);
    holder = UniqueFd(ends[1]);
  }
  // False: nothing has come.
  bool receive() {
    const uint32_t before = told;
    receive_uses(holder.get(), inbox,
                 [this](const UsedCopy& used) { ASSERT_EQ(used, (UsedCopy{7, told++})); });
    return told > before;
  }

  UniqueFd client{-1};
  UniqueFd holder{-1};
  UseOutbox outbox;
  std::vector<std::byte> inbox;
  uint32_t told = 0;
};

TEST_F(Uses, outlast_a_socket_that_takes_parts_of_records) {
  const int odd_bytes = 5003;
  ASSERT_EQ(::setsockopt(client.get(), SOL_SOCKET, SO_SNDBUF, &odd_bytes, sizeof odd_bytes), 0);
  for (uint32_t slot = 0; slot < 20'000; slot++) outbox.add({7, slot});
  do outbox.send(client.get());
  while (receive());
  EXPECT_EQ(told, 20'000U);
}

TEST_F(Uses, are_told_at_once_except_in_a_quick_series_of_small_calls) {
  int sends = 0;
  for (uint32_t slot = 0; slot < 200; slot++) {
    outbox.add({7, slot});
    outbox.on_call_ended(client.get(), 1, 1'000'000'000 + slot);
    sends += receive() ? 1 : 0;
  }
  EXPECT_GE(sends, 8);
  EXPECT_LE(sends, 10);
  outbox.on_call_ended(client.get(), 16, 1'000'000'200);
  receive();
  EXPECT_EQ(told, 200U);
}

}  // namespace obj::verbs::use_outbox_test
