// SPDX-License-Identifier: Apache-2.0
// Goal: however often clients are refused, the log gets a few lines, and the first of each reason.

#include <gtest/gtest.h>

#include <vector>

#include "node/session/acceptor.hh"

namespace obj {
namespace {

std::vector<uint64_t> told(Refusals& refusals, const std::string& reason, int times) {
  std::vector<uint64_t> counts;
  for (int i = 0; i < times; i++) {
    if (const uint64_t count = refusals.add(reason); count > 0) counts.push_back(count);
  }
  return counts;
}

TEST(Refusals, are_told_once_for_each_reason_and_then_ever_more_rarely) {
  Refusals refusals;
  EXPECT_EQ(told(refusals, "version", 1), std::vector<uint64_t>{1});
  EXPECT_EQ(told(refusals, "limit", 1), std::vector<uint64_t>{1});
  EXPECT_EQ(told(refusals, "version", 99'999),
            (std::vector<uint64_t>{10, 100, 1000, 10'000, 100'000}));
  EXPECT_EQ(told(refusals, "limit", 8), std::vector<uint64_t>{});
}

TEST(Refusals, of_more_reasons_than_are_kept_are_told_anew) {
  Refusals refusals;
  EXPECT_EQ(refusals.add("first"), 1u);
  for (size_t i = 1; i < Refusals::kReasonsMax; i++) refusals.add(std::to_string(i));
  EXPECT_EQ(refusals.add("first"), 0u);
  EXPECT_EQ(refusals.add("one more"), 1u);
  EXPECT_EQ(refusals.add("first"), 1u);
}

}  // namespace
}  // namespace obj
