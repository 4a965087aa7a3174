// SPDX-License-Identifier: Apache-2.0
// base/loop/stop_bell.hh -- ends a reactor's loop, also from another thread.
#pragma once

#include <sys/eventfd.h>
#include <unistd.h>

#include <cstdint>

#include "base/loop/reactor.hh"
#include "base/os/unique_fd.hh"

namespace obj {

// Threads: ring() from any, or from a signal handler; everything else on the reactor thread.
class StopBell : public FdHandler {
 public:
  // REQUIRES: `reactor` outlives this.
  explicit StopBell(Reactor& reactor)
      : reactor_(reactor), event_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}
  ~StopBell() override {
    if (is_watched_) reactor_.unwatch(event_.get(), *this);
  }
  StopBell(const StopBell&) = delete;
  StopBell& operator=(const StopBell&) = delete;

  Result<void> start() {
    const auto watched = reactor_.watch(event_.get(), *this);
    is_watched_ = watched.has_value();
    return watched;
  }

  void ring() {
    const uint64_t one = 1;
    [[maybe_unused]] const ssize_t written = ::write(event_.get(), &one, sizeof one);
  }
  void stop() { is_stopped_ = true; }
  bool is_stopped() const { return is_stopped_; }

 private:
  void on_ready() override {
    // Taking it is what orders ring() in another thread before our end.
    uint64_t rings;
    [[maybe_unused]] const ssize_t size = ::read(event_.get(), &rings, sizeof rings);
    stop();
  }

  Reactor& reactor_;
  UniqueFd event_;
  bool is_watched_ = false;
  bool is_stopped_ = false;
};

}  // namespace obj
