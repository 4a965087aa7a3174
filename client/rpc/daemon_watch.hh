// SPDX-License-Identifier: Apache-2.0
// client/rpc/daemon_watch.hh -- waits for the daemon's next completion: polls a little, then
// sleeps.
#pragma once

#include <atomic>
#include <cstdint>

#include "base/loop/adaptive_spin.hh"
#include "client/rpc/exchange.hh"

namespace obj::client {

// The bell and the socket, on which a client hears from the daemon while it sleeps.
//
// Lifetime: the descriptors must outlive it.
// Threads:  sleep() by one at a time; the rest by any.
class DaemonLine {
 public:
  enum class Heard : uint8_t { kBell, kHangUp, kNothing };

  DaemonLine(int socket, int bell) : socket_(socket), bell_(bell) {}

  // Sleeps until the daemon rings, is gone, or `deadline_ns` (kForeverNs: none). Silences the bell.
  // A signal may end it early with kNothing.
  Heard sleep(uint64_t now_ns, uint64_t deadline_ns) const;

  int socket() const { return socket_; }
  int bell() const { return bell_; }
  // REQUIRES: no other thread is in sleep().
  void silence_bell() const;

  bool is_hung_up() const;
  // Ends the session for the daemon too.
  void hang_up() const;
  // The same, and returns when the daemon has let go of what was the session's; after a second if
  // it does not.
  void take_leave() const;
  // Returns when the daemon's process has ended; after a second if it does not.
  void await_exit() const;

 private:
  int socket_;
  int bell_;
};

// Lifetime: `exchange` must outlive it.
// Threads:  one at a time: the leader, without the lock that guards the exchange. Any may call
//          interrupt().
class DaemonWatch {
 public:
  // A word of memory wakes us sooner than a descriptor. But a daemon that dies does not touch it.
  // Longer than the scheduler's tick: a timer that would be the CPU's next costs microseconds to
  // set.
  static constexpr uint64_t kSleepOnRingNs = 50'000'000;

  DaemonWatch(Exchange& exchange, DaemonLine line, uint64_t spin_ns)
      : exchange_(exchange), line_(line), spin_(spin_ns) {}

  // Until completions wait, the daemon hangs up, or `deadline_ns`; may end early with kNothing.
  DaemonLine::Heard await(uint64_t deadline_ns);
  // Ends an await() whose deadline is within kSleepOnRingNs, or else the next one. If it is just
  // going to sleep, it may still last until that deadline.
  void interrupt();

 private:
  bool has_news() const {
    return exchange_.completions_waiting() || is_interrupted_.load(std::memory_order_relaxed);
  }
  DaemonLine::Heard poll_and_sleep(uint64_t deadline_ns);
  DaemonLine::Heard sleep(uint64_t now_ns, uint64_t deadline_ns);

  Exchange& exchange_;
  const DaemonLine line_;
  AdaptiveSpin spin_;
  std::atomic<bool> is_interrupted_{false};
};

}  // namespace obj::client
