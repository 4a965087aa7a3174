// SPDX-License-Identifier: Apache-2.0
// fabric/pull/pull_timeline.hh -- when a requested object passed from phase to phase.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/clock.hh"

namespace obj {

// kForeverNs: it has not happened.
struct PullTimeline {
  uint64_t requested_ns = 0;
  uint64_t located_ns = kForeverNs;     // the directory named a copy
  uint64_t in_memory_ns = kForeverNs;   // it named one that is in a holder's memory
  uint64_t first_read_ns = kForeverNs;  // of the current pull

  friend bool operator==(const PullTimeline&, const PullTimeline&) = default;

  void on_located(bool is_in_memory, uint64_t now_ns) {
    located_ns = std::min(located_ns, now_ns);
    if (is_in_memory) in_memory_ns = std::min(in_memory_ns, now_ns);
  }
};

}  // namespace obj
