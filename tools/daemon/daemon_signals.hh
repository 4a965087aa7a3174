// SPDX-License-Identifier: Apache-2.0
// tools/daemon/daemon_signals.hh -- SIGTERM, SIGINT and SIGHUP as events of a daemon's loop, and
// those that must not end it.
#pragma once

#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <functional>
#include <utility>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/loop/reactor.hh"
#include "base/os/unique_fd.hh"
#include "tools/program_start.hh"

namespace obj {

inline sigset_t daemon_signals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGTERM);
  ::sigaddset(&signals, SIGINT);
  ::sigaddset(&signals, SIGHUP);
  return signals;
}

// For the main thread and those that it starts: to be called before anything that starts threads,
// UCX included.
inline void block_daemon_signals() {
  const sigset_t signals = daemon_signals();
  ::sigprocmask(SIG_BLOCK, &signals, nullptr);
  route_to_main_thread(signals);
}

// A write that fails costs what was to be written, and not the daemon: who reads our log through a
// pipe may end before us, as `tee` does at Ctrl-C, and a file may reach the limit of file sizes
// (ulimit -f). For the whole process.
inline void ignore_signals_of_writes() {
  ::signal(SIGPIPE, SIG_IGN);
  ::signal(SIGXFSZ, SIG_IGN);
}

// Calls `stop`, or for SIGHUP `reload`, on the reactor's thread. Lifetime: the reactor must outlive
// it.
class DaemonSignals : public FdHandler {
 public:
  DaemonSignals(Reactor& reactor, std::function<void()> stop, std::function<void()> reload)
      : reactor_(reactor), stop_(std::move(stop)), reload_(std::move(reload)) {
    block_daemon_signals();
    const sigset_t signals = daemon_signals();
    fd_ = UniqueFd(::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK));
  }
  ~DaemonSignals() override {
    if (is_watched_) reactor_.unwatch(fd_.get(), *this);
  }

  Result<void> start() {
    const auto watched = reactor_.watch(fd_.get(), *this);
    is_watched_ = watched.has_value();
    return watched;
  }

  void on_ready() override { handle(take()); }

  // For an end that takes long, during which the reactor does not run: whether somebody has asked
  // again to stop.
  bool is_stopped_again() {
    while (const uint32_t signal = take()) handle(signal);
    return is_urgent_;
  }

 private:
  // What comes so soon after the first one is the same wish: timeout(1), for one, signals a process
  // and then its group.
  static constexpr uint64_t kSameWishNs = 1'000'000'000;

  // The next signal that has come; 0: none.
  uint32_t take() const {
    signalfd_siginfo signal;
    while (::read(fd_.get(), &signal, sizeof signal) == sizeof signal) {
      const bool is_from_parent = static_cast<pid_t>(signal.ssi_pid) == ::getppid();
      if (is_from_parent || signal.ssi_signo == SIGHUP || !is_sigterm_ignored())
        return signal.ssi_signo;
    }
    return 0;
  }

  // A parent that starts the daemon so decides alone when it stops. objrun does: a scheduler sends
  // SIGTERM to all processes of a job that still has time to write a checkpoint.
  static bool is_sigterm_ignored() {
    struct sigaction action{};
    return ::sigaction(SIGTERM, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
  }

  void handle(uint32_t signal) {
    if (signal == 0) return;
    if (signal == SIGHUP) return reload_();
    const uint64_t now_ns = monotonic_ns();
    if (stopped_ns_ == 0) {
      log::info("stopping", {{"signal", signal}});
      stopped_ns_ = now_ns;
      stop_();
    } else if (now_ns - stopped_ns_ > kSameWishNs && !std::exchange(is_urgent_, true)) {
      log::warn("stopping_at_once", {{"signal", signal}});
    }
  }

  Reactor& reactor_;
  std::function<void()> stop_;
  std::function<void()> reload_;
  UniqueFd fd_{-1};
  bool is_watched_ = false;
  uint64_t stopped_ns_ = 0;  // when the first wish to stop came; 0: none did
  bool is_urgent_ = false;   // and another one later
};

}  // namespace obj
