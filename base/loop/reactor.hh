// SPDX-License-Identifier: Apache-2.0
// base/loop/reactor.hh -- one thread's loop: drain the sources, or sleep until one has an event.
#pragma once

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <list>
#include <vector>

#include "base/loop/adaptive_spin.hh"
#include "base/loop/event_source.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"

namespace obj {

// Threads: construct and use on one thread, which then owns every source and handler added.
class Reactor {
 public:
  // Polls up to `spin_max_ns` after the last event before it sleeps; 0: sleeps at once.
  static Result<Reactor> create(uint64_t spin_max_ns = 0);

  // REQUIRES: `source` outlives the reactor.
  Result<void> add(EventSource& source);

  // Calls `handler` while `fd` is readable or hung up.
  // REQUIRES: `fd` is not watched yet; both stay until unwatch().
  Result<void> watch(int fd, FdHandler& handler);
  // Calls `handler` once for each time that `fd` becomes readable, and at once if it is. An eventfd
  // becomes readable anew by every write, so that nobody needs to read it.
  // REQUIRES: as watch().
  Result<void> watch_edges(int fd, FdHandler& handler);
  // The same for a socket that is connecting, and also when it has connected.
  Result<void> watch_dial(int fd, FdHandler& handler);
  // Afterwards `handler` is not called for `fd` any more, not even for what is already ready.
  // REQUIRES: `handler` watches no other descriptor.
  void unwatch(int fd, FdHandler& handler);

  // Handles ready events; or polls a little; or sleeps up to `sleep_ms_max` (-1: no limit).
  // Returns events handled.
  uint32_t run_once(int sleep_ms_max);

  // For a loop that has something to do after events and at `deadline_ns` (kForeverNs: never):
  // polls, then sleeps, until either has come, or a signal. A loop whose time has come is busy, and
  // nothing is armed for it. Returns the time after the last event.
  uint64_t run_before(uint64_t deadline_ns);
  // Without a further event it still polls at that time. A sleep ends up to a millisecond late.
  bool polls_at(uint64_t time_ns) const { return spin_.should_spin(time_ns); }
  // The last events promise no further ones: it sleeps without polling, until the next event.
  void skip_polling() { spin_.skip(); }

 private:
  static constexpr uint32_t kEventsPerSourceMax = 64;
  static constexpr uint32_t kFdEventsMax = 32;
  // While busy, descriptors (new clients, deaths) are looked at this often.
  static constexpr uint64_t kFdCheckNs = 100'000;
  // The same if a source relies on its descriptor: a fraction of a round trip over TCP.
  static constexpr uint64_t kReliedFdCheckNs = 10'000;

  class SourceWatch final : public FdHandler {
   public:
    explicit SourceWatch(EventSource& source) : source_(source) {}
    void on_ready() override { source_.on_readable(); }

   private:
    EventSource& source_;
  };

  Reactor(UniqueFd epoll, uint64_t spin_max_ns) : epoll_(std::move(epoll)), spin_(spin_max_ns) {}
  uint32_t poll(uint64_t busy_from_ns);
  uint32_t sleep(int sleep_ms_max);
  uint32_t drain();
  bool arm();
  void disarm();
  uint32_t check_fds(int timeout_ms);

  UniqueFd epoll_;
  AdaptiveSpin spin_;
  std::vector<EventSource*> sources_;  // fixed after start-up
  uint64_t now_ns_ = 0;                // read after the handlers and the sources have run
  uint64_t fds_checked_ns_ = 0;
  bool has_slept_ = false;  // in the last turn
  uint64_t fd_check_ns_ = kFdCheckNs;
  std::list<SourceWatch> source_watches_;

  // The events being handled: unwatch() blanks those that must not be delivered.
  std::array<epoll_event, kFdEventsMax> ready_{};
  uint32_t ready_count_ = 0;
};

// Ends a reactor's loop, also from another thread.
//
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
