// SPDX-License-Identifier: Apache-2.0
// spill/io/disk_work.hh -- reads and writes that end whole or fail: short ones are continued.
#pragma once

#include <cstdint>
#include <vector>

#include "spill/answer_watch.hh"
#include "spill/io/disk_io.hh"

namespace obj {

// Who posted. `tag` is the poster's.
class DiskTask {
 public:
  virtual ~DiskTask() = default;
  virtual void on_work_done(uint64_t tag, const Result<void>& result) = 0;
};

// Also counts what is in flight, by which its users bound themselves. Each directory has its own.
class DiskWork : public DiskCompletions, public AnswerSource {
 public:
  // REQUIRES: `io` outlives this, or has nothing in flight any more.
  explicit DiskWork(DiskIo& io) : io_(io) {}

  // Completes once, later. kInvalid: a read came to the end of the file. A write that the medium
  // fails is repeated a few times.
  // REQUIRES: `task` lives until then.
  void post(DiskOrder order, DiskTask& task, uint64_t tag);
  void submit();
  // The same, once the disk would have twice as much as now: it begins while the next orders are
  // made. Each call rings a doorbell, for which a virtual machine is left.
  void submit_if_worth_it();

  uint32_t reads_in_flight() const { return reads_in_flight_; }
  uint32_t writes_in_flight() const { return writes_in_flight_; }
  uint32_t in_flight() const override { return in_flight_; }
  // How often the disk told of something that had been in flight.
  uint64_t answers() const override { return answers_; }

  uint64_t repeated_writes() const { return repeated_writes_; }

  void on_disk_done(uint64_t cookie, const Result<uint64_t>& bytes) override;

 private:
  struct Slot {
    DiskOrder order;  // what is left of it
    uint64_t tag = 0;
    DiskTask* task = nullptr;
    uint32_t generation = 0;
    uint32_t tries_without_progress = 0;
    uint32_t repeats = 0;
  };

  uint32_t free_slot();
  void count(DiskOrder::Kind kind, uint32_t by);
  void post_rest(uint32_t index);
  void end(uint32_t index, const Result<void>& result);

  DiskIo& io_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> free_slots_;
  uint32_t reads_in_flight_ = 0;
  uint32_t writes_in_flight_ = 0;
  uint32_t in_flight_ = 0;
  uint64_t answers_ = 0;
  uint64_t repeated_writes_ = 0;
  uint32_t posted_ = 0;  // since the last submit()
};

}  // namespace obj
