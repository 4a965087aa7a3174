// SPDX-License-Identifier: Apache-2.0
// The advice of `objbench accept` on messages over RDMA, for made-up results of its two trials.
#include "tools/objbench/accept/message_advice.hh"

#include <gtest/gtest.h>

namespace objbench::message_advice_test {
namespace {

nlohmann::json trial(double p50_us, double tcp_packets) {
  return {{"lookup", {{"p50_us", p50_us}, {"tcp_packets", tcp_packets}}}};
}

TEST(MessageAdvice, turns_them_on_only_if_they_are_faster) {
  EXPECT_TRUE(advise_on_messages(trial(30, 1), trial(8, 0.1)).turn_on);
  EXPECT_FALSE(advise_on_messages(trial(30, 1), trial(40, 0.1)).turn_on);
}

TEST(MessageAdvice, leaves_them_off_if_ucx_has_used_tcp) {
  EXPECT_FALSE(advise_on_messages(trial(30, 1), trial(29, 1)).turn_on);
}

TEST(MessageAdvice, leaves_them_off_after_a_failure) {
  nlohmann::json failed = trial(8, 0);
  failed["failure"] = "on rank 3";
  const MessageAdvice advice = advise_on_messages(trial(30, 1), failed);
  EXPECT_FALSE(advice.turn_on);
  EXPECT_EQ(advice.why, "they failed on rank 3");
}

}  // namespace
}  // namespace objbench::message_advice_test
