// SPDX-License-Identifier: Apache-2.0
// base/loop/tick.hh -- picks the iterations of a loop in which its parts do their housekeeping.
// Pure. See "Timers" in docs/internals/threads.md.
#pragma once

#include <cstdint>

namespace obj {

// A tick is not a deadline: nobody wakes up for it.
class Tick {
 public:
  static constexpr uint64_t kPeriodNs = 10'000'000;

  // True on the first call, and then at most once in kPeriodNs.
  bool take(uint64_t now_ns) {
    if (now_ns < next_ns_) return false;
    next_ns_ = now_ns + kPeriodNs;
    return true;
  }

 private:
  uint64_t next_ns_ = 0;
};

}  // namespace obj
