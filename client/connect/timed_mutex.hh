// SPDX-License-Identifier: Apache-2.0
// client/connect/timed_mutex.hh -- a mutex for which a thread waits until a deadline.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>

namespace obj::client {

// As std::timed_mutex, whose locking GCC 12's ThreadSanitizer does not see.
class TimedMutex {
 public:
  // False if the deadline, of monotonic_ns(), came first.
  bool try_lock_until(uint64_t deadline_ns) {
    using std::chrono::steady_clock;
    const steady_clock::time_point deadline{std::chrono::nanoseconds(deadline_ns)};
    std::unique_lock lock(mutex_);
    if (!unlocked_.wait_until(lock, deadline, [this] { return !is_locked_; })) return false;
    is_locked_ = true;
    return true;
  }
  void unlock() {
    const std::lock_guard lock(mutex_);
    is_locked_ = false;
    unlocked_.notify_one();
  }

 private:
  std::mutex mutex_;
  std::condition_variable unlocked_;
  bool is_locked_ = false;  // guarded by mutex_
};

}  // namespace obj::client
