// SPDX-License-Identifier: Apache-2.0
// tests/base/size_text_test.cc -- bytes as people read them.
#include "base/parse.hh"

#include <gtest/gtest.h>

namespace obj {
namespace {

TEST(SizeText, takes_the_largest_unit_of_which_there_is_one) {
  EXPECT_EQ(size_text(0), "0 B");
  EXPECT_EQ(size_text(1023), "1023 B");
  EXPECT_EQ(size_text(4096), "4 KiB");
  EXPECT_EQ(size_text(uint64_t{64} << 20), "64 MiB");
}

TEST(SizeText, has_a_decimal_only_where_it_says_something) {
  EXPECT_EQ(size_text(1536), "1.5 KiB");
  EXPECT_EQ(size_text(UINT64_MAX), "16 EiB");
}

}  // namespace
}  // namespace obj
