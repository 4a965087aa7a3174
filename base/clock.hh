// SPDX-License-Identifier: Apache-2.0
// base/clock.hh -- monotonic time, read by drivers only; decisions get it passed in.
#pragma once

#include <algorithm>
#include <cstdint>
#include <ctime>

namespace obj {

// CLOCK_MONOTONIC in nanoseconds.
inline uint64_t monotonic_ns() {
  timespec now;
  ::clock_gettime(CLOCK_MONOTONIC, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(now.tv_nsec);
}

constexpr timespec timespec_of(uint64_t span_ns) {
  constexpr uint64_t kNsPerS = 1'000'000'000;
  return {static_cast<time_t>(span_ns / kNsPerS), static_cast<long>(span_ns % kNsPerS)};
}

constexpr uint64_t to_ns(uint32_t ms) { return uint64_t{ms} * 1'000'000; }

// A deadline that never comes.
inline constexpr uint64_t kForeverNs = UINT64_MAX;

// `timeout_ms` from now; -1: kForeverNs. Less is no time at all: it comes of a deadline that has
// passed, less the time now.
constexpr uint64_t deadline_after_ms(uint64_t now_ns, int32_t timeout_ms) {
  if (timeout_ms == -1) return kForeverNs;
  return now_ns + static_cast<uint64_t>(std::max(timeout_ms, 0)) * 1'000'000;
}

}  // namespace obj
