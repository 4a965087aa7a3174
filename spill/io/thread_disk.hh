// SPDX-License-Identifier: Apache-2.0
// spill/io/thread_disk.hh -- DiskIo where io_uring is not to be had: jobs that call pread and
// pwrite.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <utility>

#include "spill/io/disk_io.hh"
#include "spill/io/posix_disk.hh"

namespace obj {

// Each poster has a job queue, so one whose server does not answer keeps no other waiting.
//
// Threads: one.
class ThreadDisk : public PosixDisk {
 public:
  static constexpr uint32_t kThreads = 8;  // for each poster

  // kSystem: no eventfd.
  static Result<std::unique_ptr<ThreadDisk>> create();

  int fd() const override { return pool().fd(); }
  uint32_t progress(uint32_t events_max) override { return pool().progress(events_max); }
  bool arm() override;
  void disarm() override { pool().disarm(); }

  void post(const DiskOrder& order) override;
  void submit() override {}
  void register_memory(std::span<const std::span<std::byte>>) override {}
  const char* name() const override { return "threads"; }

 private:
  explicit ThreadDisk(std::unique_ptr<WorkerPool> pool) : PosixDisk(std::move(pool)) {}

  std::map<DiskCompletions*, std::unique_ptr<JobQueue>> queues_;
};

}  // namespace obj
