// SPDX-License-Identifier: Apache-2.0
// store/gaps.hh -- the ranges of the arena between the objects that cannot move.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "store/inventory.hh"
#include "store/known_pins.hh"
#include "store/leased_moves.hh"
#include "store/pin_scan.hh"

namespace obj {

// A new object must lie within one gap. This class finds the gap that can be emptied for it.
//
// It is a snapshot: call learn() again after the store has changed.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class Gaps {
 public:
  struct Gap {
    uint64_t start;
    uint64_t end;
    Extent* first;
  };
  struct Choice {
    std::optional<Gap> gap;  // nothing: none can be emptied far enough
    uint64_t room_bytes;     // the most that a gap can offer
  };

  Gaps(Inventory& inventory, PinScan& pins, LeasedMoves& leases)
      : inventory_(inventory), pins_(pins), leases_(leases) {}

  // Scans the pins. With `after_spills`, objects that are being spilled count as movable.
  // O(n log n) in the number of objects that cannot move.
  void learn(bool after_spills = false);

  size_t fixed_objects() const { return fixed_.size(); }
  // The evictable objects that nobody holds.
  Holding going(Going going) const;
  uint64_t largest_bytes() const { return largest_.end - largest_.start; }
  // Whether any gap is long enough, whatever lies in it.
  bool has_one_for(uint64_t extent_bytes) const;
  // The gap around a free extent.
  Gap around(const Extent& hole) const;

  // Whether choose() would find a gap. Faster where the totals show that.
  bool can_make_room(uint64_t extent_bytes, Going going);
  // A gap in which the extent fits, once the objects that stay are packed or moved to other gaps.
  // Walks over all objects unless the largest gap is certain to do.
  Choice choose(uint64_t extent_bytes, Going going);

  // Objects that learn() and choose() have looked at since the start.
  uint64_t steps() const { return steps_; }

 private:
  static constexpr size_t kCandidatesMax = 8;

  struct Fixed {
    uint64_t start;  // copied, so that sorting causes no cache misses
    ObjectEntry* entry;
  };
  // The objects that stay in one gap.
  struct Load {
    Footprint footprint;
    size_t first;  // in staying_
    size_t count;
  };

  void collect_fixed(bool after_spills);
  void add_gap(ObjectEntry* before, uint64_t end);
  uint64_t staying_bytes_max(Going going) const;
  void measure_loads(Going going);
  uint64_t room_in(size_t gap, uint64_t extent_bytes) const;
  uint64_t room_after_moves(size_t gap, uint64_t extent_bytes);

  Inventory& inventory_;
  PinScan& pins_;
  LeasedMoves& leases_;
  std::vector<Fixed> fixed_;  // by address
  Holding fixed_clean_;       // those of fixed_ that are evictable and clean
  Holding fixed_evictable_;
  std::vector<Gap> gaps_;  // by address; none is empty
  uint64_t gap_bytes_ = 0;
  Gap largest_{};
  std::vector<Load> loads_;        // one for each gap
  std::vector<uint64_t> staying_;  // extent sizes
  uint64_t steps_ = 0;
};

}  // namespace obj
