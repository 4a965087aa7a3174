// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/daemon_watch.hh"

#include <algorithm>

#include "base/clock.hh"
#include "base/cpu/cpu_relax.hh"

namespace obj::client {
namespace {

// The clock is read once in this many looks at the ring.
constexpr int kLooksPerClockRead = 8;

}  // namespace

DaemonLine::Heard DaemonWatch::await(uint64_t deadline_ns) {
  const DaemonLine::Heard heard = poll_and_sleep(deadline_ns);
  is_interrupted_.store(false, std::memory_order_relaxed);
  return heard;
}

void DaemonWatch::interrupt() {
  is_interrupted_.store(true);
  exchange_.wake_from_ring();
}

DaemonLine::Heard DaemonWatch::poll_and_sleep(uint64_t deadline_ns) {
  if (has_news()) return DaemonLine::Heard::kBell;
  uint64_t now_ns = monotonic_ns();
  spin_.on_activity(now_ns);
  // Not for a daemon that has yet to wake up: its answer takes as long as a wake-up of ours, and a
  // CPU that spins is one on which it cannot run.
  while (!exchange_.is_daemon_asleep() && spin_.should_spin(now_ns) && now_ns < deadline_ns) {
    for (int i = 0; i < kLooksPerClockRead; i++) {
      if (has_news()) return DaemonLine::Heard::kBell;
      cpu_relax();
    }
    now_ns = spin_.pause(now_ns);
  }
  if (has_news()) return DaemonLine::Heard::kBell;
  const auto heard = sleep(now_ns, deadline_ns);
  exchange_.announce_wake();
  if (heard == DaemonLine::Heard::kBell) spin_.on_wake(monotonic_ns());
  return heard;
}

// After each announcement the ring is looked at once more: whatever comes later wakes us.
DaemonLine::Heard DaemonWatch::sleep(uint64_t now_ns, uint64_t deadline_ns) {
  if (now_ns >= deadline_ns) return DaemonLine::Heard::kNothing;
  exchange_.announce_sleep(session::kClientSleepsOnRing);
  exchange_.sleep_on_ring(std::min(deadline_ns - now_ns, kSleepOnRingNs));
  if (has_news()) return DaemonLine::Heard::kBell;
  // A caller that waits in slices shorter than that never gets to sleep on the line.
  if (deadline_ns - now_ns <= kSleepOnRingNs && line_.is_hung_up()) {
    return DaemonLine::Heard::kHangUp;
  }
  exchange_.announce_sleep(session::kClientSleepsOnBell);
  if (has_news()) return DaemonLine::Heard::kBell;
  return line_.sleep(monotonic_ns(), deadline_ns);
}

}  // namespace obj::client
