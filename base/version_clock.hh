// SPDX-License-Identifier: Apache-2.0
// base/version_clock.hh -- the hybrid logical clock that orders puts and deletes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace obj {

// Nanoseconds since 1970, by the fastest clock of the cluster. 0: none.
using Version = uint64_t;
// Starts at the wall clock and then runs with the monotonic clock, so it never steps back. When it
// observes a later version, it runs on from there. Whatever a process stamps after it has observed
// a version is therefore newer, however the machines' clocks differ.
//
// Pure: the caller passes the time in.
class VersionClock {
 public:
  // The year 2116. Greater versions are garbage, and observe() ignores them.
  static constexpr Version kObservedMax = uint64_t{1} << 62;

  VersionClock() = default;
  // The wall clock and the monotonic clock, read at the same moment.
  VersionClock(uint64_t wall_ns, uint64_t now_ns)
      : now_ns_(now_ns), running_(std::min(wall_ns, kObservedMax)) {}

  void advance(uint64_t now_ns) {
    if (now_ns <= now_ns_) return;
    // A version runs on only from a time that was certainly read after it arrived. Otherwise two
    // clocks could push each other ever further ahead.
    running_ = std::max(running_ + (now_ns - now_ns_), observed_before_);
    observed_before_ = greatest_;
    now_ns_ = now_ns;
  }
  void observe(Version version) {
    if (version <= kObservedMax) greatest_ = std::max(greatest_, version);
  }

  // At least every version stamped or observed so far, and less than every later stamp.
  Version now() const { return std::max(running_, greatest_); }
  Version stamp() { return greatest_ = now() + 1; }
  // The monotonic time of the last advance().
  uint64_t now_ns() const { return now_ns_; }

 private:
  uint64_t now_ns_ = 0;
  Version running_ = 0;
  Version greatest_ = 0;         // stamped or observed
  Version observed_before_ = 0;  // greatest_ at the last advance()
};

}  // namespace obj
