// SPDX-License-Identifier: Apache-2.0
// spill/driven_tier.hh -- a SpillTier together with what moves it (events, turns, an end), and the
// status that operators see of it.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "base/loop/event_source.hh"
#include "spill/segment_set.hh"
#include "spill/spill_tier.hh"

namespace obj {

// Since the start. Rates are their differences.
struct SpillCounts {
  uint64_t records_written = 0;  // durable ones
  uint64_t bytes_written = 0;
  uint64_t records_removed = 0;
  uint64_t commits = 0;
  uint64_t commit_ns = 0;  // from the first page to the end of the sync
  uint64_t write_errors = 0;
  uint64_t records_restored = 0;
  uint64_t bytes_restored = 0;
  uint64_t read_errors = 0;
  uint64_t damaged_records = 0;  // found at restores
};

struct SpillDirectoryStatus {
  std::string path;
  bool is_shared = false;
  bool is_working = true;
  std::string failure;  // why it is left out; empty: it is not
  uint64_t segments = 0;
  SpillLedger ledger;
  uint64_t room_bytes = 0;
  uint64_t queued_bytes = 0;   // being written, or not durable yet
  uint64_t punched_bytes = 0;  // holes in segments; not part of the ledger
  SpillCounts counts;
};

struct SpillStatus {
  std::string driver;  // "io_uring" or "threads"
  std::vector<SpillDirectoryStatus> directories;
  uint64_t waiting_writes = 0;
  uint64_t waiting_restores = 0;
  uint64_t reads_in_flight = 0;
  uint64_t writes_in_flight = 0;
};

// The records of a store that has opened late. A tier tells of them a slice in each step, so that
// the node goes on serving. Until the last one, it must not move them, and the store is not open.
class LateRecords {
 public:
  void add(const std::vector<FoundRecord>& records) {
    untold_.insert(untold_.end(), records.begin(), records.end());
  }
  [[nodiscard]] bool empty() const { return untold_.empty(); }
  void tell_some(SpillCompletions& completions) {
    constexpr size_t kSlice = 1024;  // about a millisecond
    for (size_t told = 0; told < kSlice && !untold_.empty(); told++, untold_.pop_front()) {
      completions.on_found(untold_.front());
    }
  }

 private:
  std::deque<FoundRecord> untold_;
};

// Threads: one.
class DrivenTier : public SpillTier {
 public:
  // REQUIRES: called before the first step().
  virtual void set_completions(SpillCompletions& completions) = 0;
  // What was durable before the start; each record once. Nothing the second time. Of records of one
  // id the newest comes first: the removal of the others had not become durable.
  virtual std::vector<FoundRecord> take_found() = 0;

  // What the reactor drains; step() follows.
  virtual std::vector<EventSource*> sources() = 0;
  // Once a turn of the reactor. True if there is more to do at once.
  virtual bool step(uint64_t now_ns) = 0;
  // When step() is due without any event; base/clock.hh's kForeverNs: not.
  virtual uint64_t due_ns() const = 0;
  // Nothing waits or is in flight.
  virtual bool is_idle() const = 0;
  // Completes all that was asked for, and blocks meanwhile; then it is idle. False if the deadline
  // passed: what still waited then was cancelled.
  virtual bool close(uint64_t deadline_ns) = 0;

  virtual SpillStatus status() const = 0;
};

}  // namespace obj
