// SPDX-License-Identifier: Apache-2.0
// store/room/gaps.hh -- the ranges of the arena between the objects that cannot move.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/inventory.hh"
#include "store/pin_scan.hh"
#include "store/room/arena_mover.hh"
#include "store/room/work_budget.hh"

namespace obj {

// A new object must lie within one gap.
//
// This is a snapshot, which learn() takes in slices. It keeps no pointers, so the store may change
// at any time. Pins and totals are those of the first slice.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class Gaps {
 public:
  // Which objects divide the arena.
  enum class Fixed : uint8_t {
    kNow,
    kAfterSpills,  // those that are being spilled can move then
    kUnspillable,  // also those that could move, but that no spill gets out of the way
  };
  struct Gap {
    uint64_t start;
    uint64_t end;
    uint32_t slot_before;  // of the object that ends at `start`, unless that is 0
  };

  Gaps(Inventory& inventory, PinScan& pins, LeasedMoves& leases)
      : inventory_(inventory), pins_(pins), leases_(leases) {}

  // The next learn() takes a new snapshot. It keeps a large one if pins and ledger are unchanged.
  void forget();
  // The same, but it keeps nothing.
  void forget_all();
  // True: the snapshot is complete, and the functions below may be called until forget().
  // O(n log n) in the number of objects that cannot move, and O(slots) if they are thousands.
  bool learn(WorkBudget& budget, Fixed fixed = Fixed::kNow);
  bool is_forgotten() const { return stage_ == Stage::kForgotten; }
  // Tells snapshots apart.
  uint64_t number() const { return number_; }

  size_t fixed_objects() const { return fixed_objects_; }
  // The evictable objects that nobody holds.
  Holding going(Going going) const;
  // Their bytes, and the free ones.
  uint64_t unheld_bytes(Going going) const { return free_bytes_ + this->going(going).bytes; }
  // What the movable objects that stay take in all gaps together, with their padding.
  uint64_t staying_bytes_max(Going going) const;

  // By address; none is empty.
  const std::vector<Gap>& all() const { return gaps_; }
  uint64_t bytes() const { return gap_bytes_; }
  const Gap& largest() const { return largest_; }
  uint64_t largest_bytes() const { return largest_.end - largest_.start; }
  // Whether any gap is long enough, whatever lies in it.
  bool has_one_for(uint64_t extent_bytes) const;
  // Null: a fixed object was there.
  const Gap* around(uint64_t offset) const;
  // Null: the object before the gap has gone since.
  Extent* first_in(const Gap& gap);

 private:
  // Longer lists would have to be walked in slices, which their changes do not allow.
  static constexpr uint64_t kListedMax = WorkBudget::kLooksMax / 2;

  enum class Stage : uint8_t { kForgotten, kPins, kSlots, kOrder, kComplete };
  // Copied, so that ordering causes no cache misses.
  struct Object {
    uint64_t start;
    uint64_t end;
    uint32_t slot;
    bool is_evictable;
    bool is_clean;
  };

  void begin(Fixed fixed, WorkBudget& budget);
  void read_pins(Fixed fixed);
  std::vector<const PlaceList*> lists() const;
  bool is_fixed(const ObjectEntry& entry) const;
  void add(uint32_t slot);
  bool add_pinned(WorkBudget& budget);
  bool add_by_slot(WorkBudget& budget);
  bool order(WorkBudget& budget);
  void add_gap(uint64_t end);

  Inventory& inventory_;
  PinScan& pins_;
  LeasedMoves& leases_;

  Stage stage_ = Stage::kForgotten;
  uint64_t number_ = 0;
  bool may_keep_ = false;  // the last snapshot is large and complete
  std::vector<uint64_t> new_words_;

  // As of the first slice.
  Fixed fixed_ = Fixed::kNow;
  std::vector<uint64_t> words_;  // pins, and objects that must rest
  Ledger ledger_;
  uint64_t allocated_bytes_ = 0;
  uint64_t free_bytes_ = 0;
  uint64_t padding_bytes_ = 0;
  Holding clean_;
  Holding evictable_;

  size_t next_word_ = 0;
  uint32_t next_slot_ = 0;
  uint32_t slots_end_ = 0;    // 0: the lists were short, so no slot is looked at
  std::vector<Object> heap_;  // the lowest first
  Gap next_gap_{};            // its end is not known yet

  size_t fixed_objects_ = 0;
  Holding fixed_clean_;
  Holding fixed_evictable_;
  std::vector<Gap> gaps_;
  uint64_t gap_bytes_ = 0;
  Gap largest_{};
  uint64_t largest_paged_bytes_ = 0;  // from a page boundary on
};

}  // namespace obj
