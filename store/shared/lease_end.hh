// SPDX-License-Identifier: Apache-2.0
// store/shared/lease_end.hh -- until when a node's clients may read without asking their daemon,
// which may be frozen. See "Leases" in docs/internals/leader.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <ctime>

namespace obj {

// The monotonic clock stops while the machine sleeps, and the wall clock can be set back. So a
// lease ends by whichever comes first.
//
// Threads: the daemon writes, and any thread of any client reads.
class LeaseEnd {
 public:
  // The coarse clocks cost a few nanoseconds, and lag by up to this much.
  static constexpr uint64_t kTickNs = 10'000'000;

  // The clients need no lease, which is also the state of zeroed memory.
  void waive() { monotonic_ns_.store(kWaived, std::memory_order_release); }
  void set(uint64_t monotonic_ns, uint64_t wall_ns) {
    wall_ns_.store(wall_ns, std::memory_order_relaxed);
    monotonic_ns_.store(monotonic_ns | 1, std::memory_order_release);
  }

  // Call it before the read. Acquire: the read sees the removals that preceded the lease.
  [[nodiscard]] bool allows_reads() const {
    const uint64_t monotonic_ns = monotonic_ns_.load(std::memory_order_acquire);
    return monotonic_ns == kWaived || is_before(monotonic_ns);
  }
  // The same for a reader with clocks of its own.
  [[nodiscard]] bool allows_reads(uint64_t monotonic_now_ns, uint64_t wall_now_ns) const {
    const uint64_t monotonic_ns = monotonic_ns_.load(std::memory_order_acquire);
    return monotonic_ns == kWaived || (monotonic_now_ns < monotonic_ns &&
                                       wall_now_ns < wall_ns_.load(std::memory_order_relaxed));
  }

 private:
  static constexpr uint64_t kWaived = 0;
  static constexpr uint64_t kSecondNs = 1'000'000'000;

  static uint64_t read_ns(clockid_t clock) {
    timespec now;
    ::clock_gettime(clock, &now);
    return (static_cast<uint64_t>(now.tv_sec) * kSecondNs) + static_cast<uint64_t>(now.tv_nsec);
  }
  [[nodiscard, gnu::noinline]] bool is_before(uint64_t monotonic_ns) const {
    if (read_ns(CLOCK_MONOTONIC_COARSE) >= monotonic_ns) return false;
    // time() costs half as much, and is exact enough until the lease's last second.
    const uint64_t wall_ns = wall_ns_.load(std::memory_order_relaxed);
    return (static_cast<uint64_t>(std::time(nullptr)) + 1) * kSecondNs <= wall_ns ||
           read_ns(CLOCK_REALTIME_COARSE) < wall_ns;
  }

  std::atomic<uint64_t> monotonic_ns_;
  std::atomic<uint64_t> wall_ns_;
};

}  // namespace obj
