// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/thread_pool.hh"

#include <chrono>
#include <utility>

#include "fabric/verbs/own_thread.hh"

namespace obj::verbs {

Result<void> ThreadPool::run(std::function<void()> call) {
  const std::lock_guard lock(mutex_);
  std::erase_if(threads_, [](const std::future<void>& thread) {
    return thread.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  });
  if (working_ < threads_max_) {
    auto thread = call_on_own_thread([this] { work(); });
    if (thread) {
      threads_.push_back(std::move(*thread));
      working_++;
    } else if (working_ == 0) {
      return std::unexpected(thread.error());
    }
  }
  calls_.push_back(std::move(call));
  return {};
}

void ThreadPool::work() {
  std::unique_lock lock(mutex_);
  while (!calls_.empty()) {
    std::function<void()> call = std::move(calls_.front());
    calls_.pop_front();
    lock.unlock();
    call();
    call = nullptr;  // what it holds may add a call when it is destroyed
    lock.lock();
  }
  if (--working_ == 0) idle_.notify_all();
}

void ThreadPool::wait() {
  std::unique_lock lock(mutex_);
  idle_.wait(lock, [this] { return working_ == 0; });
}

}  // namespace obj::verbs
