// SPDX-License-Identifier: Apache-2.0
// spill/disk/orphaned_records.hh -- what dead nodes left in directories that nodes share: who tells
// of it, and who deletes it.
//
// Only who wrote a record may clear its index entry. For a node that is gone another one does it in
// its name: it takes that node's lock, opens its segments as it would itself, removes, and lets go.
// So what is removed stays removed when the writer returns; and a writer that has returned holds
// its lock, and is left alone.
//
// All nodes that were ever here are a ring, by their numbers. Each speaks for those before it, up
// to the next that lives: so of the records of each dead node one other tells, and none needs to
// agree with another.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/loop/workers.hh"
#include "spill/disk/spill_directory.hh"
#include "spill/spill_tier.hh"

namespace obj {

// Each visit to a directory is a job. One that is under way at the end is left to itself, which is
// as safe as a crash.
//
// Threads: one.
class OrphanedRecords {
 public:
  struct News {
    std::vector<LeftRecord> removed;  // for good
    std::vector<LeftRecord> found;
  };

  // For each visit to a directory one, which its job uses alone.
  using OpenDisk = std::function<Result<std::unique_ptr<DiskIo>>()>;

  // `workers`: null, and step() makes the visits itself.
  OrphanedRecords(OpenDisk open_disk, Workers* workers);

  // `directory`: as this node has it.
  void remove(const SpillDirectoryOptions& directory, const LeftRecord& record);
  // All records for which this node speaks there.
  void look(const SpillDirectoryOptions& directory);
  // Begins the next visit. Returns what was done since the last call.
  News step();
  // Whether step() is due.
  bool has_work() const { return visit_ != nullptr ? has_visited_ : !orders_.empty(); }
  // Something was asked for that step() has not seen the end of.
  bool is_busy() const { return visit_ != nullptr || !orders_.empty(); }
  // The same for look(), but only for half a minute: the server may never answer.
  bool is_looking() const;

 private:
  struct Order {
    SpillDirectoryOptions directory;  // its owner: the dead node, or who looks
    LeftRecord record;                // of no place: look
  };

  struct Visit;

  std::vector<Order> take_orders();

  const OpenDisk open_disk_;
  const std::unique_ptr<JobQueue> visits_;
  std::deque<Order> orders_;
  std::shared_ptr<Visit> visit_;
  bool has_visited_ = false;
  uint64_t paused_until_ns_ = 0;
  size_t pending_looks_ = 0;
  uint64_t looking_since_ns_ = 0;
};

}  // namespace obj
