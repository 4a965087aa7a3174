// SPDX-License-Identifier: Apache-2.0
// Goal: a file of requests is read right or refused with its line, and the ideal is an LRU of
// prefixes. Method: small traces whose results were worked out by hand.
#include "tools/objbench/load/cache_trace.hh"

#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace objbench::cache_trace_test {
namespace {

using namespace std::string_view_literals;

TEST(CacheTrace, is_read_as_people_and_programs_write_it) {
  const CacheTrace expected{{1, 2, 3}, {1, UINT64_MAX}};
  for (const char* const text : {
           "1 2 3\n1 18446744073709551615\n",
           "1,2,3\r\n1,18446744073709551615,",
           "\xEF\xBB\xBF# title\r\r1; 2; 3 # first\r;;\r\"1\"\t\"18446744073709551615\"\t\"\"\r",
           "[1, 2, 3]\n\n  [1,18446744073709551615]\n",
           "{\"at\": 0, \"hash_ids\": [1, 2, 3]}\n{\"hash_ids\": [1, 18446744073709551615]}",
       }) {
    std::stringbuf file{std::string(text)};
    const auto trace = parse_cache_trace(file);
    ASSERT_TRUE(trace) << trace.error();
    EXPECT_EQ(*trace, expected) << text;
  }
}

TEST(CacheTrace, that_is_malformed_is_refused_with_line_and_cause) {
  const std::vector<std::pair<std::string_view, std::string>> cases{
      {"a,b\n1,2\n", "line 1: 'a' is not a block number"},
      {"1\r\n\r\n2 -3\r\n", "line 3: '-3'"},
      {"1.5", "'1.5'"},
      {"1,#N/A,3", "'#N/A'"},
      {"1e3", "'1e3'"},
      {"\"1,234\"", "'\"1'"},
      {"18446744073709551616", "'18446744073709551616'"},
      {"[1, 2.0]", "'2.0'"},
      {"[1,\n2]", "line 1: this is not a whole JSON value"},
      {"[[1], [2]]", "nested"},
      {"{\"ids\": [1]}", "hash_ids"},
      {"\xFF\xFE"
       "1\0"sv,
       "UTF-16"},
      {"# nothing\n", "no request"},
      {"", "no request"}};
  for (const auto& [text, cause] : cases) {
    std::stringbuf file{std::string(text)};
    const auto trace = parse_cache_trace(file);
    ASSERT_FALSE(trace) << text;
    EXPECT_TRUE(trace.error().contains(cause)) << trace.error();
  }
}

TEST(CacheTrace, is_read_no_further_than_the_requests_that_are_wanted) {
  std::stringbuf file("1\n# none\n2 3\n4\n");
  EXPECT_EQ(parse_cache_trace(file, 2).value(), (CacheTrace{{1}, {2, 3}}));
  EXPECT_EQ(file.sgetc(), '4');
}

TEST(CacheTrace, of_the_ideal_cache_counts_leading_hits_and_evicts_tails_first) {
  EXPECT_EQ(ideal_hits(CacheTrace{{1, 2, 3}, {1, 2, 3, 4}}, 8), 3U);
  EXPECT_EQ(ideal_hits(CacheTrace{{1, 2, 3}, {9, 2, 3}}, 8), 0U);
  EXPECT_EQ(ideal_hits(CacheTrace{{1, 2, 3}, {7}, {1, 2, 3}}, 3), 2U);
  EXPECT_EQ(ideal_hits(CacheTrace{{1}, {2}, {1}, {3}, {1}, {2}}, 2), 2U);
}

TEST(CacheTrace, of_a_chat_follows_from_its_seed_and_rewards_more_memory) {
  const CacheTrace trace = chat_trace(4000, 1);
  EXPECT_EQ(trace.size(), 4000U);
  EXPECT_EQ(trace, chat_trace(4000, 1));
  EXPECT_NE(trace, chat_trace(4000, 2));
  // One node of objbench's four must miss the mark of 0.9.
  EXPECT_LT(ideal_hits(trace, 256) * 10, ideal_hits(trace, 1024) * 8);
}

}  // namespace
}  // namespace objbench::cache_trace_test
