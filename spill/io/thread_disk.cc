// SPDX-License-Identifier: Apache-2.0
#include "spill/io/thread_disk.hh"

#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

namespace obj {

Result<std::unique_ptr<ThreadDisk>> ThreadDisk::create() {
  UniqueFd bell(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (bell.get() < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "eventfd"});
  return std::unique_ptr<ThreadDisk>(new ThreadDisk(std::move(bell)));
}

ThreadDisk::~ThreadDisk() {
  submit();
  {
    const std::lock_guard lock(mutex_);
    is_ending_ = true;
    for (auto& [poster, queue] : queues_) queue.has_tasks.notify_all();
  }
  for (std::thread& thread : threads_) thread.join();
}

void ThreadDisk::work(Queue& queue) {
  std::unique_lock lock(mutex_);
  for (;;) {
    queue.has_tasks.wait(lock, [&] { return !queue.tasks.empty() || is_ending_; });
    if (queue.tasks.empty()) return;
    const Task task = queue.tasks.front();
    queue.tasks.pop_front();
    lock.unlock();
    const Result<uint64_t> bytes = run_disk_call(task.fd, task.order);
    lock.lock();
    done_.push_back({task.order, bytes});
    if (!std::exchange(is_armed_, false)) continue;
    const uint64_t ring = 1;
    // Cannot block or fail: the counter is far from its end.
    (void)!::write(bell_.get(), &ring, sizeof ring);
  }
}

void ThreadDisk::submit() {
  if (posted_.empty()) return;
  const std::lock_guard lock(mutex_);
  for (const Task& task : std::exchange(posted_, {})) {
    const auto [at, is_new] = queues_.try_emplace(task.order.poster);
    Queue& queue = at->second;
    queue.tasks.push_back(task);
    queue.has_tasks.notify_one();
    for (size_t i = 0; is_new && i < kThreads; i++) {
      threads_.emplace_back([this, &queue] { work(queue); });
    }
  }
}

uint32_t ThreadDisk::progress(uint32_t events_max) {
  if (told_ == taken_.size()) {
    taken_.clear();
    told_ = 0;
    const std::lock_guard lock(mutex_);
    std::swap(taken_, done_);
  }
  uint32_t count = 0;
  while (told_ < taken_.size() && count < events_max) {
    const Done done = taken_[told_++];
    count++;
    if (done.order.opened != nullptr && done.bytes) {
      *done.order.opened = keep(UniqueFd(static_cast<int>(*done.bytes)));
    }
    done.order.poster->on_disk_done(done.order.cookie, done.bytes);
  }
  return count;
}

bool ThreadDisk::arm() {
  uint64_t rings = 0;
  (void)!::read(bell_.get(), &rings, sizeof rings);
  const std::lock_guard lock(mutex_);
  is_armed_ = told_ == taken_.size() && done_.empty();
  return is_armed_;
}

}  // namespace obj
