// SPDX-License-Identifier: Apache-2.0
// client/rpc/batch_runner.hh -- starts the operations of a client's batches as tags become free.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/clock.hh"
#include "base/result.hh"
#include "client/rpc/batch.hh"
#include "client/rpc/exchange.hh"
#include "client/rpc/operation.hh"

namespace obj::client {

// The tags that calls which wait for objects leave free. Each is in use for as long as a put waits
// for memory, so one would not do.
inline constexpr uint32_t kTagsForPuts = 4;

// Batches leave a quarter of the tags to the client's other calls, but each may have one operation
// in flight. The operations that a batch starts at one time reach objd with one doorbell.
//
// Lifetime: `exchange` and `slab` must outlive it.  Threads: under the lock of Progress.
class BatchRunner {
 public:
  BatchRunner(Exchange& exchange, OperationSlab& slab, uint64_t grace_ns)
      : exchange_(exchange), slab_(slab), grace_ns_(grace_ns) {}

  bool empty() const { return batches_.empty(); }
  bool may_abandon_any() const { return std::ranges::any_of(batches_, &Batch::may_abandon); }
  // Makes room for one add(). Returns false if there is no memory.
  bool reserve() noexcept;
  void add(Batch& batch) { batches_.push_back(&batch); }

  // Starts what fits. kInvalid: objd broke the protocol.
  Result<void> feed(Batch& batch, uint64_t now_ns);
  Result<void> feed_all(uint64_t now_ns);
  // An operation of a batch is Done: hands it to its batch, and recycles it.
  void on_end(Operation& operation);
  // Call it when objd is gone.
  void give_up_all();

  // A batch that has not advanced for the grace period after its deadline, or null.
  Batch* find_overdue(uint64_t now_ns) const;
  // No batch needs a feed, or is overdue, before this time.
  uint64_t due_ns() const { return due_ns_; }

  // Forgets the batches that have ended, and passes each to `on_done`.
  template <class OnDone>
  void take_ended(OnDone&& on_done) {
    std::erase_if(batches_, [&](Batch* batch) {
      if (batch->in_flight > 0 || (batch->has_more() && !batch->is_given_up)) return false;
      batch->request->end_batch();
      on_done(*batch);
      return true;
    });
    if (batches_.empty()) due_ns_ = kForeverNs;
  }

 private:
  uint32_t tags_for(const Batch& batch, uint32_t spare, uint64_t now_ns);
  void watch_start(Batch& batch, uint64_t now_ns);
  Result<void> start_operations(Batch& batch, uint32_t tags, uint64_t now_ns);

  Exchange& exchange_;
  OperationSlab& slab_;
  const uint64_t grace_ns_;
  std::vector<Batch*> batches_;  // the oldest first
  uint64_t due_ns_ = kForeverNs;
};

}  // namespace obj::client
