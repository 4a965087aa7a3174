// SPDX-License-Identifier: Apache-2.0
// directory/client/report_queue.hh -- a node's reports: the last state of each object, one batch in
// flight.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "base/object_id.hh"
#include "directory/location.hh"

namespace obj::directory {

// While a batch is in flight, further reports of an object replace the one that waits: the
// directory is told the last state of each, in one batch, however many there were between.
// The index has a fixed size and forgets an id on a collision. That object's next report then
// queues behind its earlier one, which leads the directory to the same state.
//
// Threads: the reactor thread.
class ReportQueue {
 public:
  // `hash_seed`: random; ids are the users' choice.
  explicit ReportQueue(uint64_t hash_seed) : hash_{hash_seed} {}

  void put(const CopyReport& report);
  size_t waiting() const { return queue_.size() - head_; }
  // How many have left, and how many will have when all that wait now have.
  uint64_t taken() const { return first_ordinal_ + head_; }
  uint64_t put_so_far() const { return first_ordinal_ + queue_.size(); }

  // Moves up to `count_max` of those that have waited longest to the batch in flight, after what is
  // in it and as far as a message has room. REQUIRES: the batch in flight is not yet sent.
  void take(size_t count_max);
  // Adds to the batch what is no answer to a change: an inventory's records.
  std::vector<CopyReport>& batch() { return in_flight_; }
  std::span<const CopyReport> in_flight() const { return in_flight_; }

  // The directory has the batch.
  void acknowledge() { in_flight_.clear(); }
  // It is told in another way: what waits, or that and the batch.
  void forget_waiting();
  void forget_all();

 private:
  static constexpr size_t kIndexSlots = 4096;

  const SeededIdHash hash_;
  std::vector<CopyReport> queue_;  // those before head_ have left
  size_t head_ = 0;
  uint64_t first_ordinal_ = 0;  // of queue_.front()
  // By the hash of an id, the ordinal of the last report that had this hash.
  std::array<uint64_t, kIndexSlots> ordinals_{};
  std::vector<CopyReport> in_flight_;
};

}  // namespace obj::directory
