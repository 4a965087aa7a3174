// SPDX-License-Identifier: Apache-2.0
// spill/io/thread_disk.hh -- DiskIo where io_uring is not to be had: threads that call pread and
// pwrite.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/unique_fd.hh"
#include "spill/io/disk_io.hh"
#include "spill/io/posix_disk.hh"

namespace obj {

// Threads: one posts and hears of completions; others do the calls, `kThreads` for each poster, so
// that one whose server does not answer keeps no other waiting. The mutex guards the queues alone,
// and is never held across a call of the system.
class ThreadDisk : public PosixDisk {
 public:
  static constexpr size_t kThreads = 8;

  // kSystem: no eventfd.
  static Result<std::unique_ptr<ThreadDisk>> create();
  // Waits for what is in flight.
  ~ThreadDisk() override;
  ThreadDisk(const ThreadDisk&) = delete;
  ThreadDisk& operator=(const ThreadDisk&) = delete;

  int fd() const override { return bell_.get(); }
  uint32_t progress(uint32_t events_max) override;
  bool arm() override;

  void post(const DiskOrder& order) override { posted_.push_back({order, fd_of(order.file)}); }
  void submit() override;
  void register_memory(std::span<const std::span<std::byte>>) override {}
  const char* name() const override { return "threads"; }

 private:
  struct Task {
    DiskOrder order;
    int fd = -1;  // looked up by the poster: the table of files is its alone
  };
  struct Done {
    DiskOrder order;
    Result<uint64_t> bytes;  // or a descriptor, if it opens a file
  };

  // Of one poster.
  struct Queue {
    std::deque<Task> tasks;
    std::condition_variable has_tasks;
  };

  explicit ThreadDisk(UniqueFd bell) : bell_(std::move(bell)) {}
  void work(Queue& queue);

  // The poster's.
  std::vector<Task> posted_;
  std::vector<Done> taken_;  // of done_, being told
  size_t told_ = 0;

  // Shared, under the mutex.
  std::mutex mutex_;
  std::map<DiskCompletions*, Queue> queues_;
  std::vector<Done> done_;
  bool is_armed_ = false;
  bool is_ending_ = false;

  UniqueFd bell_;  // an eventfd; rung for the first completion after arm()
  std::vector<std::thread> threads_;
};

}  // namespace obj
