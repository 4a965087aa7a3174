// SPDX-License-Identifier: Apache-2.0
// fabric/shm/neighbour_copies.hh -- carries out the reads and checks of neighbours' memory.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "base/loop/reactor.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "base/result.hh"
#include "fabric/node_book.hh"
#include "fabric/read_transport.hh"
#include "fabric/shm/neighbour_memory.hh"

namespace obj {

// The core does checks, small reads, and large ones while few wait. Workers do the rest in batches.
// The thread that copies the last byte of a read also checks the generation.
//
// Threads:  the core's thread.
// Lifetime: all parts outlive it. Its destructor waits for the jobs that run, and reports no
// completion.
class NeighbourCopies {
 public:
  using Memory = std::shared_ptr<const NeighbourMemory>;
  struct Parts {
    std::function<Memory(SourceNode)> memory_of;  // null: it is not mapped
    ReadCompletions& completions;
    Reactor& reactor;
    TimerQueue& timers;
    Workers& workers;
  };
  explicit NeighbourCopies(Parts parts);

  // These work as in ReadTransport, where cancel() is hurry(). Completions come from run(), or when
  // a job has ended.
  void post(const ReadOrder& order);
  void post(const CheckOrder& order) { small_.push_back({.post = order}); }
  void cancel(ReadCookie cookie);
  // Unmaps the memory, which may be null, in a job of its own once no copy uses it.
  void unmap(Memory memory);

  // Whether run() has nothing to do.
  bool is_idle() const { return small_.empty() && !may_hand_over(); }
  uint32_t run(uint32_t events_max);

  uint64_t read_bytes() const { return read_bytes_; }  // of reads that were good
  const PayloadCounts& payload() const { return payload_; }

 private:
  struct Copy {
    ReadPost post;
    bool is_cancelled = false;  // only the core uses it, also during a job
    Memory memory{};            // during a turn of the core, or a job
    uint64_t done_bytes = 0;
    std::optional<Result<void>> outcome{};
  };
  struct Batch {
    std::vector<Copy> copies;
    uint64_t copied_bytes = 0;
  };
  using Batches = std::list<Batch>;

  static uint64_t advance(Copy& copy, uint64_t bytes_max);
  static uint64_t left_bytes(const Copy& copy);
  bool may_hand_over() const { return !large_.empty() && batches_.size() < batches_max_; }
  uint32_t hand_over();
  void post_batch(Batch batch);
  void after_job(Batches::iterator job);
  uint32_t run_small(uint32_t events_max);
  bool begin(Copy& copy) const;
  bool finish(Copy& copy);

  Parts parts_;
  const uint32_t workers_count_;
  const size_t batches_max_;
  std::deque<Copy> small_;    // for the core, in the order posted
  std::deque<Copy> large_;    // for workers
  uint64_t large_bytes_ = 0;  // that are left of those
  Batches batches_;           // posted, and not done
  uint64_t read_bytes_ = 0;
  PayloadCounts payload_;
  Timer handover_timer_;
  // Last, since they wait for the jobs.
  std::unique_ptr<JobQueue> unmapping_;
  std::unique_ptr<JobQueue> copying_;
};

}  // namespace obj
