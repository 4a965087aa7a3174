// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/retried.hh -- a yardstick that now and then comes to nothing, tried
// again.
#pragma once

namespace objbench {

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
