// SPDX-License-Identifier: Apache-2.0
// spill/io/uring_disk.hh -- DiskIo over io_uring.
#pragma once

#include <liburing.h>
#include <sys/stat.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/os/unique_fd.hh"
#include "spill/io/disk_io.hh"
#include "spill/io/posix_disk.hh"

namespace obj {

// One ring, with SINGLE_ISSUER and DEFER_TASKRUN where the kernel knows them: the kernel's own work
// for a completion is then done inside progress(), not in an interrupt of this thread. Files are
// registered; so is memory that was named to register_memory().
//
// Threads: the one that posts first.
class UringDisk : public PosixDisk {
 public:
  // kSystem (ENOSYS, EPERM: io_uring is not there or forbidden), kOutOfMemory.
  static Result<std::unique_ptr<UringDisk>> create();
  ~UringDisk() override;
  UringDisk(const UringDisk&) = delete;
  UringDisk& operator=(const UringDisk&) = delete;

  // As more than RLIMIT_MEMLOCK allows it is not registered, and that is said loudly.
  // REQUIRES: no piece is larger than 1 GiB, which is the kernel's limit.
  void register_memory(std::span<const std::span<std::byte>> memory) override;
  const char* name() const override { return "io_uring"; }

  int fd() const override { return bell_.get(); }
  uint32_t progress(uint32_t events_max) override;
  bool arm() override;

  // What these open is registered.
  Result<DiskFile> open_directory(const std::string& path) override;
  Result<DiskFile> lock(DiskFile directory, const std::string& name) override;
  Result<DiskFile> open_file(DiskFile directory, const std::string& name, Open how) override;
  DiskFile adopt(DiskIo& companion, DiskFile file) override;
  void close_file(DiskFile file) override;

  void post(const DiskOrder& order) override;
  void submit() override;

 private:
  static constexpr uint32_t kEntries = 256;
  static constexpr uint32_t kCompletionsMax = 1024;
  static constexpr uint32_t kFilesMax = 4096;

  explicit UringDisk(std::unique_ptr<WorkerPool> pool) : PosixDisk(std::move(pool)) {}
  bool try_post(uint32_t slot);
  void prepare(io_uring_sqe& sqe, const DiskOrder& order, struct statx& status) const;
  int32_t finish(const DiskOrder& order, uint32_t slot, int32_t result);
  // The registered buffer that holds all of it, or -1.
  int buffer_of(const DiskOrder& order) const;
  void enable();
  bool has_task_work() const;
  void register_file(DiskFile file, int fd);
  Result<DiskFile> registered(Result<DiskFile> file);
  void complete(uint32_t slot, int32_t result);

  io_uring ring_{};
  // Rung by the kernel for each completion, also for those whose work it left to this thread. The
  // ring's own descriptor is silent about the latter (Linux 6.18).
  UniqueFd bell_{-1};
  bool is_enabled_ = false;
  // The kernel left entries in the queue (EAGAIN, EBUSY, or a short count). No event says when it
  // would take them, so the reactor stays awake and progress() submits again.
  bool is_submit_refused_ = false;
  std::vector<bool> is_file_registered_;  // of the first files
  uint32_t in_flight_ = 0;
  std::vector<std::span<std::byte>> slices_;
  std::vector<DiskOrder> slots_;       // what is in flight; user_data is the index
  std::deque<struct statx> statuses_;  // of slots; never moved: the kernel writes them
  std::vector<uint32_t> free_slots_;
  std::vector<uint32_t> waiting_;  // slots for which the ring had no entry left
  bool is_ending_ = false;         // nobody hears of anything any more
};

}  // namespace obj
