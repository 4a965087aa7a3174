// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/term/number_text.hh"

#include <gtest/gtest.h>

namespace objctl {
namespace {

TEST(HumanSize, uses_powers_of_1024_and_at_most_one_decimal) {
  EXPECT_EQ(human_size(0), "0 B");
  EXPECT_EQ(human_size(1023), "1023 B");
  EXPECT_EQ(human_size(1024), "1 KiB");
  EXPECT_EQ(human_size(1536), "1.5 KiB");
  EXPECT_EQ(human_size(uint64_t{64} << 20), "64 MiB");
  EXPECT_EQ(human_size(uint64_t{5} << 30, ""), "5GiB");
  EXPECT_EQ(human_size(UINT64_MAX), "16 EiB");
}

TEST(HumanSize, never_shows_1024_of_a_unit) {
  EXPECT_EQ(human_size((1u << 20) - 1), "1 MiB");
  EXPECT_EQ(human_size(1024 * 1024 - 51), "1 MiB");
  EXPECT_EQ(human_size(1024 * 1024 - 103), "1023.9 KiB");
}

TEST(HumanRate, survives_whatever_a_report_says) {
  EXPECT_EQ(human_rate(1536), "1.5 KiB/s");
  EXPECT_EQ(human_rate(-1), "0 B/s");
  EXPECT_EQ(human_rate(1e300), "888.2 PiB/s");
}

TEST(Grouped, puts_a_comma_before_each_third_digit) {
  EXPECT_EQ(grouped(0), "0");
  EXPECT_EQ(grouped(999), "999");
  EXPECT_EQ(grouped(1000), "1,000");
  EXPECT_EQ(grouped(1048576), "1,048,576");
  EXPECT_EQ(grouped(UINT64_MAX), "18,446,744,073,709,551,615");
}

}  // namespace
}  // namespace objctl
