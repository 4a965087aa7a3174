// SPDX-License-Identifier: Apache-2.0
// client/rpc/completion_queue.hh -- the watched requests of a client, and the descriptor that says
// when obj_collect() has work.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "base/clock.hh"
#include "base/os/unique_fd.hh"
#include "client/last_error.hh"
#include "client/rpc/daemon_watch.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

// The descriptor is an epoll instance over objd's doorbell and socket, an eventfd and a timer. objd
// has none of the last three. See "The completion descriptor" in
// docs/internals/session_protocol.md.
//
// Threads: under the lock of Progress.
class CompletionQueue {
 public:
  // OBJ_ESYSTEM.
  static OrStatus<std::unique_ptr<CompletionQueue>> open(const DaemonLine& line);

  int fd() const { return epoll_.get(); }
  // In a forked child, without the lock.
  void close_descriptors();

  // Stops watching objd. From now on, only requests that are Done make the descriptor readable.
  void stop_listening();
  bool is_idle() const { return pending_.empty() && first_done_ == nullptr && !is_signalled_; }

  // May throw bad_alloc, and has then changed nothing.
  void add(Operation& operation, void* context);
  // A watched operation became Done or Granted.
  void on_change(Operation& operation);
  // Forgets an operation that is not Done.
  void remove(Operation& operation);
  bool has_pending() const { return !pending_.empty(); }
  // The operation that has been Done for the longest, or null.
  Operation* take_done();
  // An operation that is still waiting after its gives_up_ns, or null. Batches give up by
  // themselves.
  Operation* find_overdue(uint64_t now_ns);

  // Watched puts wait for their bytes.
  void note_grant() { has_grants_ = true; }
  bool take_grants();

  // Between these two the descriptor is not updated. The first consumes its edges, and returns
  // whether objd has hung up.
  bool begin_collect();
  void end_collect() { collectors_--; }
  // Empties the doorbell if begin_collect() consumed an edge of it. REQUIRES: no thread leads.
  void silence_bell();
  // Makes the descriptor readable, or not, and sets the timer. `due_ns`: other work of Progress.
  void update(bool is_dead, uint64_t due_ns);

 private:
  explicit CompletionQueue(const DaemonLine& line) : line_(line) {}
  bool create_descriptors();
  void set_signal(bool is_on);

  const DaemonLine line_;
  UniqueFd epoll_{-1};
  UniqueFd signal_{-1};
  UniqueFd timer_{-1};

  std::vector<Operation*> pending_;  // by Operation::watch.place
  Operation* first_done_ = nullptr;
  Operation* last_done_ = nullptr;
  uint64_t overdue_ns_ = kForeverNs;  // none of pending_ is overdue before
  uint64_t timer_ns_ = kForeverNs;
  uint32_t collectors_ = 0;
  bool has_grants_ = false;
  bool has_bell_rung_ = false;
  bool is_signalled_ = false;
};

}  // namespace obj::client
