// SPDX-License-Identifier: Apache-2.0
// client/rpc/batch.hh -- a request that consists of many operations.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/clock.hh"
#include "client/last_error.hh"

namespace obj::client {

class Operation;
struct Order;

// Not 0, and different for all batches that are open at one time.
inline uint32_t next_batch_number() {
  static std::atomic<uint32_t> last{0};
  return last.fetch_add(2, std::memory_order_relaxed) + 1;
}

// Decides which operations to start, and keeps their results. BatchRunner starts them as tags
// become free, so a batch may be longer than the ring.
//
// Threads: finish() runs in the thread that collects the request. All else runs in any thread, and
//          must not throw or set the thread's error message; all but copy_results() under the lock
//          of Progress.
class Batch {
 public:
  // What the session can spare now.
  struct Room {
    uint32_t tags;  // at least 1
    bool has_staging;
  };

  explicit Batch(uint64_t deadline_ns) : deadline_ns_(deadline_ns) {}
  virtual ~Batch() = default;
  Batch(const Batch&) = delete;
  Batch& operator=(const Batch&) = delete;

  // Whether operations are left to start.
  virtual bool has_more() const = 0;
  // The tags that it wants at once, even beyond the share of batches; 0 if it has no such wish.
  virtual uint32_t tags_together() const { return 0; }
  // Whether its next operations may wait until the deadline for an object to be put.
  virtual bool may_wait_for_objects() const { return false; }
  // When next() may return an operation although none has ended; kForeverNs if it has no timer.
  virtual uint64_t resumes_ns() const { return kForeverNs; }
  // Whether a cancel ends it at once, because its operations leave nothing behind at objd. Such a
  // batch also ends at its deadline if it can start nothing. It still waits for the operations that
  // fill a registered buffer.
  virtual bool may_abandon() const { return false; }
  // Fills in the next operation, which is then started, and returns its entry. Returns nothing if
  // that must wait for one that is in flight. REQUIRES: has_more().
  virtual std::optional<size_t> next(const Room& room, Order& order) = 0;
  // The operation has brought so many bytes that they are copied without the lock.
  virtual void copy_results(size_t /*entry*/) {}
  // The operation is Done, and may be moved from. This is not called for one that objd did not
  // answer in time.
  virtual void on_end(size_t entry, Operation& operation) = 0;
  // The long multi-get that it has begun at objd, or 0. Progress ends it when the batch ends.
  virtual uint32_t open_call() const { return 0; }
  // Is called when the batch has ended. Returns true if that has freed something that another batch
  // waits for.
  virtual bool release() { return false; }
  // Writes the remaining results and returns the request's status, with its message.
  [[nodiscard]] virtual Status finish() = 0;

  // No further entry is started. The first cause becomes the status of the entries without result.
  void stop(Status cause) {
    if (stop_cause_ == OBJ_OK) stop_cause_ = cause;
  }
  Status stop_cause() const { return stop_cause_; }
  virtual bool deletes() const { return false; }
  bool is_stopped() const { return stop_cause_ != OBJ_OK; }
  uint64_t deadline_ns() const { return deadline_ns_; }

  // BatchRunner keeps these.
  Operation* request = nullptr;
  uint32_t in_flight = 0;
  bool has_advanced = false;  // an operation made a step since the request's time was renewed
  bool is_given_up = false;
  uint64_t blocked_since_ns = kForeverNs;  // with nothing in flight
  // Of the changes that have failed for want of other nodes since the last feed: the earliest
  // start, and the status of that change.
  uint64_t wanting_since_ns = kForeverNs;
  Status want = OBJ_OK;

 private:
  const uint64_t deadline_ns_;
  Status stop_cause_ = OBJ_OK;
};

}  // namespace obj::client
