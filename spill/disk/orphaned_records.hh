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

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "spill/disk/spill_directory.hh"
#include "spill/spill_tier.hh"

namespace obj {

// Threads: one asks; a thread of its own does what blocks. The mutex guards the queues alone.
class OrphanedRecords {
 public:
  struct News {
    std::vector<LeftRecord> removed;  // for good
    std::vector<LeftRecord> found;
  };

  // For each visit to a directory one, which that thread uses alone.
  using OpenDisk = std::function<Result<std::unique_ptr<DiskIo>>()>;

  explicit OrphanedRecords(OpenDisk open_disk) : open_disk_(std::move(open_disk)) {}
  // Waits for what is under way; what still waits is not done.
  ~OrphanedRecords();
  OrphanedRecords(const OrphanedRecords&) = delete;
  OrphanedRecords& operator=(const OrphanedRecords&) = delete;

  // `directory`: as this node has it.
  void remove(const SpillDirectoryOptions& directory, const LeftRecord& record);
  // All records for which this node speaks there.
  void look(const SpillDirectoryOptions& directory);
  // Since the last call.
  News take_news();
  // Something was asked for that take_news() has not seen the end of.
  bool is_busy() const { return pending_ > 0; }
  // The same for look(), but only for half a minute: the server may never answer.
  bool is_looking() const;

 private:
  struct Order {
    SpillDirectoryOptions directory;  // its owner: the dead node, or who looks
    LeftRecord record;                // of no place: look
  };

  void ask(const SpillDirectoryOptions& directory, const LeftRecord& record);
  void work();
  std::vector<Order> take_orders();

  // Fixed after construction.
  OpenDisk open_disk_;

  // The asker's.
  size_t pending_ = 0;
  size_t pending_looks_ = 0;
  uint64_t looking_since_ns_ = 0;
  std::thread thread_;  // not before the first order

  // Shared, under the mutex.
  std::mutex mutex_;
  std::condition_variable has_orders_;
  std::deque<Order> orders_;
  News news_;
  size_t done_ = 0;  // orders, since the last take_news()
  size_t done_looks_ = 0;
  bool is_ending_ = false;
};

}  // namespace obj
