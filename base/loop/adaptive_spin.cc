// SPDX-License-Identifier: Apache-2.0
#include "base/loop/adaptive_spin.hh"

#include <sched.h>

#include <algorithm>

#include "base/clock.hh"

namespace obj {
namespace {

// sched_yield() takes 1.2 us where nobody wants the CPU, and 5.5 beside another who polls (AMD EPYC
// under KVM, 2026-12).
constexpr uint64_t kTakenNs = 4000;
// With so many short ones between them, long waits are accidents: a large request, the hypervisor.
constexpr uint64_t kShortYieldsMin = 32;
constexpr uint64_t kCrowdedNsMin = 1'000'000;
constexpr uint64_t kCrowdedNsMax = 256'000'000;  // each try costs a time slice: about 1 % of this

}  // namespace

void AdaptiveSpin::on_wake(uint64_t now_ns) {
  const bool poll_would_have_paid = now_ns - last_activity_ns_ <= max_ns_;
  budget_ns_ = poll_would_have_paid ? max_ns_ : budget_ns_ / 2;
  on_activity(now_ns);
}

void AdaptiveSpin::on_yield(uint64_t offered_ns, uint64_t now_ns) {
  const uint64_t away_ns = now_ns - offered_ns;
  is_cpu_shared_ = away_ns >= kTakenNs && away_ns < kKeptNs;
  if (away_ns < kKeptNs) {
    short_yields_++;
    return;
  }
  const bool is_accident = short_yields_ >= kShortYieldsMin;
  crowded_ns_ = is_accident ? 0 : std::clamp(4 * crowded_ns_, kCrowdedNsMin, kCrowdedNsMax);
  crowded_until_ns_ = now_ns + crowded_ns_;
  short_yields_ = 0;
}

bool AdaptiveSpin::should_spin(uint64_t now_ns) const {
  const bool is_crowded = now_ns < crowded_until_ns_;
  return now_ns - last_activity_ns_ < budget_ns_ && !is_skipped_ &&
         !(is_crowded && should_yield(now_ns));
}

bool AdaptiveSpin::should_yield(uint64_t now_ns) const {
  return is_cpu_shared_ || now_ns - last_activity_ns_ >= kSelfishNs;
}

uint64_t AdaptiveSpin::pause(uint64_t now_ns) {
  if (!should_yield(now_ns)) {
    cpu_relax();
    return monotonic_ns();
  }
  ::sched_yield();
  const uint64_t back_ns = monotonic_ns();
  on_yield(now_ns, back_ns);
  return back_ns;
}

}  // namespace obj
