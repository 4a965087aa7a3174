// SPDX-License-Identifier: Apache-2.0
// spill/io/posix_disk.hh -- the files of a disk by number, and the calls on them that block.
#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/worker_pool.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "spill/io/disk_io.hh"

namespace obj {

// What each disk of real files does the same way. How reads and writes are done is its own.
//
// The calls that wait for a server are jobs of a pool that the disk owns, because a disk also runs
// where no reactor does: at a start, at a stop, and inside a job.
class PosixDisk : public DiskIo {
 public:
  Result<DiskFile> open_directory(const std::string& path) override;
  Result<DiskFile> lock(DiskFile directory, const std::string& name) override;
  Result<std::string> settle_text(DiskFile directory, const std::string& name,
                                  const std::string& text) override;
  Result<std::vector<std::string>> list(DiskFile directory) override;
  Result<DiskFile> open_file(DiskFile directory, const std::string& name, Open how) override;
  Result<uint64_t> file_bytes(DiskFile file) override;
  Result<void> remove_file(DiskFile directory, const std::string& name) override;
  Result<DiskRoom> room(DiskFile directory) override;
  void close_file(DiskFile file) override;
  void close_in_background(DiskFile file) override;
  Result<uint64_t> run_now(const DiskOrder& order) override;
  std::unique_ptr<DiskIo> open_companion() override;
  DiskFile adopt(DiskIo& companion, DiskFile file) override;

 protected:
  explicit PosixDisk(std::unique_ptr<WorkerPool> pool);
  // The subclass's progress() must call this one's.
  WorkerPool& pool() const { return *pool_; }
  // Whether that is what open_directory() found for `directory`.
  bool is_directory(DiskFile directory, const struct statx& status) const;
  int fd_of(DiskFile file) const { return files_[file].get(); }
  // One that an order opened.
  DiskFile keep(UniqueFd fd);

 private:
  struct Room {
    Result<DiskRoom> last;
    std::unique_ptr<JobQueue> queries{};
    bool is_asking = false;
  };

  const std::unique_ptr<WorkerPool> pool_;
  const std::unique_ptr<JobQueue> closes_;
  std::vector<UniqueFd> files_;
  std::vector<DiskFile> unused_;
  std::map<DiskFile, Room> rooms_;  // of directories that were asked for it
  std::map<DiskFile, struct stat> directories_;
};

// Does the order with the calls that block; of one that opens a file, returns the descriptor. Any
// thread.
Result<uint64_t> run_disk_call(int fd, const DiskOrder& order);
// kLimit for a full disk, else kSystem.
Error disk_error(int system_errno, const char* where);
const char* call_of(DiskOrder::Kind kind);
bool is_open(DiskOrder::Kind kind);
// How io_uring opens a segment; open_segment() does it where that fails with EINVAL.
int segment_flags(DiskIo::Open how);
// The alignment in bytes that direct I/O on this file needs; 0 if the kernel does not say.
uint32_t direct_io_alignment(int fd);
// Turns O_DIRECT off, with one warning, if the blocks of a segment are too small for that
// alignment.
void fit_direct_io(int fd, const char* name, uint32_t alignment_bytes);
// With O_DIRECT; where the file system refuses it, without, and says so once. -1 with errno.
int open_segment(int directory, const char* name, DiskIo::Open how);

// The DiskIo for kernels without io_uring: jobs that call pread and pwrite.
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
