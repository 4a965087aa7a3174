// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/thread_pool.hh -- runs calls that block, so that the reactor need not.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <future>
#include <mutex>
#include <vector>

#include "base/result.hh"

namespace obj::verbs {

// Starts a thread for each call, up to a limit, and queues the rest. A thread ends when the queue
// is empty, so an idle pool has none.
//
// Threads:  any.
// Lifetime: the destructor waits for all calls.
class ThreadPool {
 public:
  explicit ThreadPool(size_t threads_max) : threads_max_(threads_max) {}
  ThreadPool(const ThreadPool&) = delete;
  ThreadPool& operator=(const ThreadPool&) = delete;
  ~ThreadPool() { wait(); }

  // kLimit: no thread runs and none can be started; `call` is dropped.
  Result<void> run(std::function<void()> call);
  // Returns when all calls have ended, including those that they added.
  void wait();

 private:
  void work();

  const size_t threads_max_;
  std::mutex mutex_;
  std::condition_variable idle_;
  // Guarded by mutex_.
  std::deque<std::function<void()>> calls_;
  size_t working_ = 0;
  std::vector<std::future<void>> threads_;  // last, since their destructors join
};

}  // namespace obj::verbs
