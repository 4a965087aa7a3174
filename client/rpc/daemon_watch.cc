// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/daemon_watch.hh"

#include <poll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/clock.hh"
#include "base/loop/adaptive_spin.hh"
#include "base/os/kernel.hh"
#include "base/os/unique_fd.hh"

namespace obj::client {
namespace {

// The clock is read once in this many looks at the ring.
constexpr int kLooksPerClockRead = 8;

constexpr short kGone = POLLRDHUP | POLLHUP | POLLERR | POLLNVAL;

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

DaemonLine::Heard DaemonLine::sleep(uint64_t now_ns, uint64_t deadline_ns) const {
  if (now_ns >= deadline_ns) return Heard::kNothing;
  pollfd fds[] = {{bell_, POLLIN, 0}, {socket_, POLLRDHUP, 0}};
  const timespec timeout = timespec_of(deadline_ns - now_ns);
  const int ready = ::ppoll(fds, 2, deadline_ns == kForeverNs ? nullptr : &timeout, nullptr);
  if (ready <= 0) return Heard::kNothing;
  if ((fds[0].revents & POLLIN) != 0) silence_bell();
  return ((fds[0].revents | fds[1].revents) & kGone) != 0 ? Heard::kHangUp : Heard::kBell;
}

void DaemonLine::silence_bell() const {
  // A byte for each ring; what is left in it only wakes us once more for nothing.
  char rings[64];
  [[maybe_unused]] const ssize_t got = ::read(bell_, rings, sizeof rings);
}

bool DaemonLine::is_hung_up() const {
  pollfd fd{socket_, POLLRDHUP, 0};
  return ::poll(&fd, 1, 0) > 0 && (fd.revents & kGone) != 0;
}

void DaemonLine::hang_up() const { ::shutdown(socket_, SHUT_RDWR); }

void DaemonLine::take_leave() const {
  constexpr uint64_t kPatienceNs = 1'000'000'000;
  // It closes its end when it is done; ours can still hear that.
  ::shutdown(socket_, SHUT_WR);
  const uint64_t until_ns = monotonic_ns() + kPatienceNs;
  for (uint64_t now_ns = 0; !is_hung_up() && (now_ns = monotonic_ns()) < until_ns;) {
    pollfd fd{socket_, POLLRDHUP, 0};
    const timespec timeout = timespec_of(until_ns - now_ns);
    ::ppoll(&fd, 1, &timeout, nullptr);
  }
}

// If the process cannot be named, as from another PID namespace, the whole second passes.
void DaemonLine::await_exit() const {
  constexpr uint64_t kPatienceNs = 1'000'000'000;
  ucred daemon{};
  socklen_t size = sizeof daemon;
  ::getsockopt(socket_, SOL_SOCKET, SO_PEERCRED, &daemon, &size);
  const UniqueFd process = open_process(daemon.pid);
  if (process.get() < 0 && errno == ESRCH) return;
  const uint64_t until_ns = monotonic_ns() + kPatienceNs;
  for (uint64_t now_ns = 0; (now_ns = monotonic_ns()) < until_ns;) {
    pollfd fd{process.get(), POLLIN, 0};
    const timespec timeout = timespec_of(until_ns - now_ns);
    if (::ppoll(&fd, 1, &timeout, nullptr) > 0) return;
  }
}

}  // namespace obj::client
