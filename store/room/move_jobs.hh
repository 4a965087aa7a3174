// SPDX-License-Identifier: Apache-2.0
// store/room/move_jobs.hh -- copies the bytes of one move on workers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "base/loop/workers.hh"

namespace obj {

// Each job copies one part. The new place may overlap the old one from below, so a part starts only
// when the bytes that it overwrites were copied, or are its own. A move by less than two parts
// therefore has one job at a time.
//
// Lifetime: `workers` must outlive it, and so must the bytes. Its destructor waits for the jobs.
// Threads:  the core's thread.
class MoveJobs {
 public:
  // About half a millisecond, so that other jobs need not wait long for a worker.
  static constexpr uint64_t kPartBytes = uint64_t{2} << 20;

  // `on_ready` hears how many bytes from the front have arrived.
  MoveJobs(Workers& workers, std::function<void(uint64_t ready_bytes)> on_ready)
      : workers_(workers), on_ready_(std::move(on_ready)) {}

  // REQUIRES: none is running; size_bytes > 0; the places overlap only if `to` is lower.
  void start(std::byte* to, const std::byte* from, uint64_t size_bytes);
  bool is_running() const { return !parts_.empty(); }
  // Waits for the jobs, and posts no more. Returns how many bytes from the front have arrived;
  // none of the others has been overwritten.
  uint64_t stop();

 private:
  struct Part {
    std::byte* to;
    const std::byte* from;
    uint64_t size_bytes;
    bool is_copied = false;  // the job's, until it is reported or the queue is closed
    bool is_reported = false;
  };

  static void copy(Part& part);
  void post_parts();
  void on_done(Part& part);

  Workers& workers_;
  const std::function<void(uint64_t)> on_ready_;
  std::byte* to_ = nullptr;
  const std::byte* from_ = nullptr;
  uint64_t size_bytes_ = 0;
  uint64_t ready_bytes_ = 0;
  uint64_t posted_bytes_ = 0;
  std::deque<Part> parts_;           // from ready_bytes_ to posted_bytes_
  std::unique_ptr<JobQueue> queue_;  // last, because its jobs use the parts
};

}  // namespace obj
