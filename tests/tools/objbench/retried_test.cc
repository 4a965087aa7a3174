// SPDX-License-Identifier: Apache-2.0
// Goal: a yardstick that prints "inf" once does not cost its figure, and is not asked for ever.
// Method: what perftest 6.06 prints where the processor's frequency changes under it.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "tools/objbench/baselines/perftest_output.hh"

namespace objbench::retried_test {
namespace {

const std::string kTitles = " #bytes #iterations t_min[usec] t_typical[usec]\n";
const std::string kInfinite = kTitles + " 4096 1000 inf inf inf inf -nan inf inf\n";
const std::string kGood = kTitles + " 4096 1000 13.17 181.31 13.89 14.86 5.96 55.79 181.31\n";

// Prints the texts in turn, the last one for ever.
struct Yardstick {
  std::vector<std::string> texts;
  size_t runs = 0;

  Outcome<std::optional<double>> latency_us() {
    return retried([this] { return ib_latency_us(texts[std::min(runs++, texts.size() - 1)]); });
  }
};

TEST(Retried, takes_the_first_run_that_came_to_something) {
  Yardstick yardstick{{kInfinite, kInfinite, kGood}};
  EXPECT_EQ(yardstick.latency_us().value(), 13.89);
  EXPECT_EQ(yardstick.runs, 3u);
}

TEST(Retried, is_nothing_after_a_few_runs_and_never_infinite) {
  Yardstick yardstick{{kInfinite}};
  EXPECT_EQ(yardstick.latency_us().value(), std::nullopt);
  EXPECT_EQ(yardstick.runs, size_t{kTriesMax});
}

TEST(Retried, does_not_repeat_what_failed) {
  Yardstick yardstick{{"Couldn't connect\n", kGood}};
  EXPECT_FALSE(yardstick.latency_us().has_value());
  EXPECT_EQ(yardstick.runs, 1u);
}

}  // namespace
}  // namespace objbench::retried_test
