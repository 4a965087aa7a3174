// SPDX-License-Identifier: Apache-2.0
// Every usual spelling of a value gives the result of its plain form, and an ambiguous one is
// refused with its cause.
#include "base/parse.hh"

#include <gtest/gtest.h>

namespace obj::parse_test {
namespace {

using Words = std::vector<std::string>;

std::string size_refusal(std::string_view text) {
  const auto size = parse_size(text);
  return size ? "accepted" : size.error();
}

TEST(ParseSize, takes_every_spelling_of_a_unit_as_a_power_of_1024) {
  for (const char* text : {"4G", "4g", "4Gi", "4GB", "4gb", "4GiB", " 4  GIB\r", "4\u00a0GiB",
                           "4096M", "4.0G", "4294967296", "4,294,967,296", "4294967296 bytes"}) {
    EXPECT_EQ(parse_size(text), uint64_t{4} << 30) << text;
  }
  EXPECT_EQ(parse_size("0"), 0u);
  EXPECT_EQ(parse_size("7B"), 7u);
}

TEST(ParseSize, is_exact_up_to_64_bits) {
  EXPECT_EQ(parse_size("1.5GiB"), uint64_t{3} << 29);
  EXPECT_EQ(parse_size("0.0234375G"), uint64_t{24} << 20);
  EXPECT_EQ(parse_size(".3K"), 307u);
  EXPECT_EQ(parse_size("18446744073709551615"), UINT64_MAX);
  EXPECT_EQ(parse_size("15.99999999999999999999999E"), UINT64_MAX);
  EXPECT_FALSE(parse_size("16384P"));
  EXPECT_FALSE(parse_size("18446744073709551616"));
}

TEST(ParseSize, refuses_what_is_no_size) {
  for (const char* text : {"", ".", "K", "-1", "1X", "1KK", "1KiBs", "0x10", "nan", "inf", "1e3",
                           "1.2.3G", "1G512M", "1 2G", "4Gbit"}) {
    EXPECT_FALSE(parse_size(text)) << text;
  }
}

TEST(ParseSize, explains_an_ambiguous_comma_or_point) {
  EXPECT_TRUE(size_refusal("1,5G").contains("comma"));
  EXPECT_TRUE(size_refusal("1,500M").contains("comma"));
  EXPECT_TRUE(size_refusal("0.5").contains("needs a unit"));
  EXPECT_TRUE(size_refusal("4.000").contains("needs a unit"));
}

TEST(ParseCount, takes_digits_in_groups_of_three_only) {
  for (const char* text : {"1000000", " +1000000 ", "1_000_000", "1,000,000", "1 000 000"}) {
    EXPECT_EQ(parse_count(text), 1'000'000u) << text;
  }
  for (const char* text : {"", "-1", "1,5", "0,500", "1000,000", "1,000_000", "1.000", "1k"}) {
    EXPECT_EQ(parse_count(text), std::nullopt) << text;
  }
}

TEST(ParseBool, takes_the_usual_words_in_any_case) {
  for (const char* text : {"true", "True", "YES", " on ", "1"}) EXPECT_EQ(parse_bool(text), true);
  for (const char* text : {"false", "False", "NO", "off", "0"}) EXPECT_EQ(parse_bool(text), false);
  for (const char* text : {"", "2", "maybe"}) EXPECT_FALSE(parse_bool(text).has_value()) << text;
}

TEST(ParseChoice, matches_any_case_equal_sizes_and_booleans) {
  const Words pages{"auto", "off", "2M"};
  EXPECT_EQ(parse_choice(" AUTO", pages), 0u);
  EXPECT_EQ(parse_choice("yes", pages), 0u);
  EXPECT_EQ(parse_choice("False", pages), 1u);
  EXPECT_EQ(parse_choice("2 MiB", pages), 2u);
  EXPECT_EQ(parse_choice("4M", pages).error(), "must be one of auto, off, 2M");
  EXPECT_FALSE(parse_choice("yes", Words{"auto", "verbs"}));
}

TEST(SplitList, drops_blanks_quotes_brackets_and_a_last_comma) {
  for (const char* text : {"a,b c", " a , b c, ", "[a, b c]", "\"a\", 'b c'"}) {
    EXPECT_EQ(split_list(text), (Words{"a", "b c"})) << text;
  }
  EXPECT_EQ(split_list("[fd00::1]:1,[fd00::2]:2"), (Words{"[fd00::1]:1", "[fd00::2]:2"}));
  EXPECT_EQ(split_list("a,,b"), (Words{"a", "", "b"}));
  EXPECT_EQ(split_list("/a,/james'"), (Words{"/a", "/james'"}));
  EXPECT_EQ(split_list(" "), Words{});
}

TEST(NearestWord, finds_a_misspelled_or_shortened_word) {
  const Words keys{"listen", "objects_max", "object_store_memory", "sessions_max"};
  EXPECT_EQ(nearest_word("object_max", keys), "objects_max");
  EXPECT_EQ(nearest_word("lsiten", keys), "listen");
  EXPECT_EQ(nearest_word("memory", keys), "object_store_memory");
  EXPECT_EQ(nearest_word("colour", keys), std::nullopt);
}

}  // namespace
}  // namespace obj::parse_test
