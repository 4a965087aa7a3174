// SPDX-License-Identifier: Apache-2.0
// base/loop/event_source.hh -- what a reactor drains, arms and sleeps on.
#pragma once

#include <cstdint>

namespace obj {

// A queue in memory with a doorbell: client rings, a CQ with its channel, a UCX worker, an
// io_uring.
//
// All share one trap: an event that lands between "nothing to do" and "sleep" does not make the fd
// readable. The cure is the same too, so it is written once, in Reactor: drain, arm, drain again,
// and only then sleep.
class EventSource {
 public:
  virtual ~EventSource() = default;

  // Readable when an armed source has an event. Constant for the life of the source. -1: its
  // doorbells are watched one by one (Reactor::watch), as for rings of many clients.
  virtual int fd() const = 0;

  // Handles up to `events_max` ready events. Returns how many; 0 means none was ready.
  // The bound keeps one busy source from starving the others.
  virtual uint32_t progress(uint32_t events_max) = 0;

  // Asks for fd() to become readable at the next event. Returns false if an event is already
  // waiting, in which case fd() may stay quiet and the caller must not sleep.
  [[nodiscard]] virtual bool arm() = 0;

  // The reactor is awake again, so doorbells are not needed until the next arm().
  virtual void disarm() {}

  // For a source whose progress() is a system call. Reactor::add() calls this once. True: the
  // source may stay armed while the reactor is awake, and find nothing until on_readable().
  // `is_polling`: the reactor polls for a while after an event, and does not sleep at once.
  virtual bool rely_on_fd(bool /*is_polling*/) { return false; }
  // The reactor found fd() readable; progress() follows.
  virtual void on_readable() {}
};

// A descriptor of the kernel's own that tells its state truly: a socket, a pidfd, a signalfd.
class FdHandler {
 public:
  virtual ~FdHandler() = default;

  // The descriptor is readable, or hung up. May unwatch any descriptor, its own included.
  virtual void on_ready() = 0;
};

}  // namespace obj
