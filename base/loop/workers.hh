// SPDX-License-Identifier: Apache-2.0
// base/loop/workers.hh -- seam: runs work on bytes and blocking calls away from the core's thread.
//
// The daemon has a WorkerPool; the simulator runs the jobs itself. See docs/internals/threads.md.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

namespace obj {

// The jobs of one part. They start in the order in which they were posted.
//
// Memory:  from post() until `done`, whatever `work` touches belongs to the job. `work` never
//          touches the object table, the ledger or any other state of the core.
// Threads: the core's thread. Only `work` runs elsewhere.
class JobQueue {
 public:
  using Call = std::move_only_function<void()>;

  // Drops the jobs that have not begun, and waits for the others, unless the queue may hang. No
  // `done` is called afterwards.
  virtual ~JobQueue() = default;

  // `done` is called once, after `work`, between two steps of the core and never from inside this
  // call. It may post further jobs, or destroy this queue. It may be null. A queue whose jobs have
  // no `done` may be opened, posted to and destroyed on any thread.
  virtual void post(Call work, Call done) = 0;
};

enum class JobKind : uint8_t {
  kBytes,     // keeps a CPU busy for a millisecond or so; all such queues share the `workers`
  kBlocking,  // waits for a device or server, so it gets a thread that is none of the `workers`
  kMayHang,   // the same, and nobody waits for it at the end: `work` must own all that it touches
};

// Lifetime: it must outlive its queues.  Threads: the core's thread.
class Workers {
 public:
  virtual ~Workers() = default;

  // At most `parallel_max` jobs of the queue run at once. With 1, they also end in order.
  virtual std::unique_ptr<JobQueue> open(JobKind kind, uint32_t parallel_max) = 0;

  // How many kBytes jobs can run beside the core. With 0 the core's thread runs them, so a part
  // that can do the work in place does better to post none.
  virtual uint32_t count() const = 0;
};

}  // namespace obj
