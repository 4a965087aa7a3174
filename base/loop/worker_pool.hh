// SPDX-License-Identifier: Apache-2.0
// base/loop/worker_pool.hh -- the threads behind Workers. See docs/internals/threads.md.
#pragma once

#include <cstdint>
#include <memory>

#include "base/loop/event_source.hh"
#include "base/loop/workers.hh"
#include "base/result.hh"

namespace obj {

// Starts a thread when a job finds none idle. If the system refuses one, the job waits for a thread
// that exists, or runs on the core's thread if there is none. Idle threads for blocking calls end.
//
// Add it to the reactor, whose progress() calls the jobs' `done`.
class WorkerPool final : public Workers, public EventSource {
 public:
  static Result<std::unique_ptr<WorkerPool>> create(uint32_t count);
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;
  // Joins its threads, except those in a job that may hang.
  ~WorkerPool() override;

  // Workers.
  std::unique_ptr<JobQueue> open(JobKind kind, uint32_t parallel_max) override;
  uint32_t count() const override;

  // EventSource.
  int fd() const override;
  uint32_t progress(uint32_t events_max) override;
  bool arm() override;
  void disarm() override;
  void on_readable() override;

 private:
  class Shared;
  class Queue;

  explicit WorkerPool(std::shared_ptr<Shared> shared);

  const std::shared_ptr<Shared> shared_;  // a thread that hangs keeps it
};

}  // namespace obj
