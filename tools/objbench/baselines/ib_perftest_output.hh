// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/ib_perftest_output.hh -- what ib_read_bw and ib_read_lat print,
// understood. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "tools/outcome.hh"

namespace objbench {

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

}  // namespace objbench
