// SPDX-License-Identifier: Apache-2.0
// store/room/compaction.hh -- one pass over a range of the arena that joins its holes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "store/inventory.hh"
#include "store/pin_scan.hh"
#include "store/room/arena_mover.hh"
#include "store/room/work_budget.hh"

namespace obj {

// The pass goes from low to high addresses and pushes a growing hole ahead of it. It evicts the
// clean objects that it meets, moves the others into holes elsewhere, and slides down those that
// fit in none. It stops as soon as the new object fits.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class Compaction {
 public:
  struct Pass {
    uint64_t size_bytes = 0;  // of the new object
    uint64_t end = 0;         // of the range
    bool uses_other_holes = false;
    // Whether leased and prefetched copies are evicted like other clean objects, or moved.
    bool evicts_wanted = false;
  };

  Compaction(Inventory& inventory, PinScan& pins, ArenaMover& mover, LeasedMoves& leases)
      : inventory_(inventory), pins_(pins), mover_(mover), leases_(leases) {}

  void start(Extent* first, const Pass& pass);
  // kNone: the pass is over.
  Room run(WorkBudget& budget);
  // Whether passes move the only copies of cache objects instead of evicting them.
  void spare_cache(bool is_spared) { spares_cache_ = is_spared; }

  // Whether the pass has met an object that cannot move.
  bool was_blocked() const { return was_blocked_; }
  // Whether it ended because its next object was deleted between two calls.
  bool has_lost_its_place() const { return has_lost_its_place_; }
  const Holding& evicted() const { return evicted_; }

 private:
  // Each batch costs a scan of all pins. The first is small, because one move is often enough.
  static constexpr size_t kFirstBatch = 8;
  static constexpr size_t kBatchMax = 1024;

  ObjectEntry* object_from(Extent* extent);
  ObjectEntry* object_after(Extent& extent);
  bool can_move(const ObjectEntry& entry) const;
  bool is_evicted(const ObjectEntry& entry) const;
  bool can_make_way(ObjectEntry& entry);
  ObjectEntry* skip_stuck(ObjectEntry* entry, WorkBudget& budget);
  ObjectEntry* run_batch(ObjectEntry& first, WorkBudget& budget);
  void stop_readers(ObjectEntry& first, WorkBudget& budget);
  ObjectEntry* make_way(ObjectEntry& entry, WorkBudget& budget);
  bool is_paused();
  void resume_at(const ObjectEntry* entry);

  Inventory& inventory_;
  PinScan& pins_;
  ArenaMover& mover_;
  LeasedMoves& leases_;
  Holding evicted_;

  Pass pass_;
  std::optional<ObjectRef> next_;  // empty once the pass is over
  size_t batch_max_ = kFirstBatch;
  bool spares_cache_ = false;
  bool was_blocked_ = false;
  bool has_lost_its_place_ = false;
  std::vector<uint32_t> batch_;   // slots that are Evicting and have no pin, by address
  std::vector<uint32_t> pinned_;  // scratch
};

}  // namespace obj
