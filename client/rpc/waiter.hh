// SPDX-License-Identifier: Apache-2.0
// client/rpc/waiter.hh -- the threads that wait for operations.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>

#include "client/rpc/operation.hh"

namespace obj::client {

// A thread that waits for some operations. Lives on that thread's stack. Guarded by the lock of
// Progress.
class Waiter {
 public:
  // Satisfied when so many have succeeded, or so many have ended, or all have.
  explicit Waiter(size_t successes_wanted = SIZE_MAX, size_t ends_wanted = SIZE_MAX)
      : successes_wanted_(successes_wanted), ends_wanted_(ends_wanted) {}
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;

  // The operation is not Done yet, and tells this waiter from now on.
  void attach(Operation& operation) {
    operation.waiter = this;
    pending_++;
    if (operation.state() == Operation::State::kGranted) add_granted(operation);
  }
  // It tells nobody from now on; a grant waits for whoever asks for it next.
  void detach(Operation& operation) {
    operation.waiter = nullptr;
    pending_--;
  }
  void add_granted(Operation& operation) {
    operation.next_granted = granted_;
    granted_ = &operation;
  }
  // The next put whose bytes this thread must copy, or null.
  Operation* take_granted() {
    Operation* const operation = granted_;
    if (operation != nullptr) granted_ = operation->next_granted;
    return operation;
  }
  // One was Done before it could be attached.
  void count_end() { ends_++; }
  // An attached operation is Done.
  void on_done(Operation& operation) {
    operation.waiter = nullptr;
    pending_--;
    ends_++;
    if (operation.succeeded()) successes_++;
  }

  bool is_satisfied() const {
    return pending_ == 0 || successes_ >= successes_wanted_ || ends_ >= ends_wanted_;
  }
  // Whether its thread has something to do.
  bool should_wake() const { return is_satisfied() || granted_ != nullptr || has_batch_grants; }

  // For Progress, while the thread sleeps as a follower.
  std::condition_variable wake;
  Waiter* next_follower = nullptr;
  bool wants_tag = false;
  bool has_batch_grants = false;  // puts of a batch that it waits for need their bytes

 private:
  size_t successes_wanted_;
  size_t ends_wanted_;
  size_t pending_ = 0;
  size_t successes_ = 0;
  size_t ends_ = 0;
  Operation* granted_ = nullptr;
};

// The threads that sleep while another one leads.
// Guarded by the lock of Progress, which sleep() gives up meanwhile.
class Followers {
 public:
  // Until woken, or until `deadline_ns` (kForeverNs: none); may end early.
  void sleep(std::unique_lock<std::mutex>& lock, Waiter& waiter, uint64_t deadline_ns);

  void wake_one();
  void wake_all();
  // Those that wait for a tag rather than for an operation.
  void wake_tag_seekers();

 private:
  Waiter* first_ = nullptr;
};

}  // namespace obj::client
