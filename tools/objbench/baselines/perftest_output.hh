// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/perftest_output.hh -- parses what ucx_perftest, ib_read_bw and
// ib_read_lat print. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "tools/outcome.hh"

namespace objbench {

struct PerftestResult {
  double latency_us = 0;        // p50 of one operation; in a latency test of half a round trip
  double bytes_per_second = 0;  // of all iterations
  double operations_per_second = 0;
};

// Of `ucx_perftest -v -f`: the last line of eight comma-separated numbers. The program prints its
// bandwidth in units of 2^20 bytes a second, whatever it calls them.
Outcome<PerftestResult> perftest_result(std::string_view text);

struct IbBandwidth {
  double bytes_per_second = 0;  // average
  double reads_per_second = 0;
};

// Both are nothing where the program says "inf", "nan" or a rate of 0: it counts in cycles, and now
// and then gets their length wrong where the processor's frequency changes.

// Of `ib_read_bw --report_gbits`: the numbers below its titles.
Outcome<std::optional<IbBandwidth>> ib_bandwidth(std::string_view text);

// Of `ib_read_lat`: us that a read typically took, the median.
Outcome<std::optional<double>> ib_latency_us(std::string_view text);

inline constexpr int kTriesMax = 3;

// `measure` returns an Outcome of an optional: what the first call that came to something did, or
// nothing after kTriesMax. A failure is final.
template <class Measure>
auto retried(Measure measure) {
  auto outcome = measure();
  for (int tries = 1; tries < kTriesMax && outcome && !outcome->has_value(); tries++) {
    outcome = measure();
  }
  return outcome;
}

}  // namespace objbench
