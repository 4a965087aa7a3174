// SPDX-License-Identifier: Apache-2.0
// store/room/eviction.hh -- makes room by giving up cold objects that nobody holds.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "store/inventory.hh"
#include "store/pin_scan.hh"
#include "store/readers.hh"
#include "store/room/clearing.hh"
#include "store/room/work_budget.hh"

namespace obj {

// Remembers where a walk from the coldest object to the warmest has paused.
//
// The object at which the walk paused may be used or deleted before it goes on. It then falls back
// to the pause before that, so it sees some objects twice and misses none.
class RecencyWalk {
 public:
  bool is_paused() const { return !pauses_.empty(); }
  void end() { pauses_.clear(); }
  // REQUIRES: `entry` stays in the list.
  void pause_after(const Inventory& inventory, const ObjectEntry& entry) {
    pauses_.push_back({inventory.slot_of(entry), entry.used_at});
  }
  // The object to look at first; null if there is none.
  ObjectEntry* resume(Inventory& inventory, Worth worth) {
    for (; !pauses_.empty(); pauses_.pop_back()) {
      ObjectEntry* const entry = inventory.in_recency(pauses_.back().slot, worth);
      if (entry != nullptr && entry->used_at == pauses_.back().used_at) {
        return inventory.recency().next_warmer(*entry);
      }
    }
    return inventory.recency().coldest(worth);
  }

 private:
  struct Pause {
    uint32_t slot;
    uint64_t used_at;  // each use raises it
  };

  std::vector<Pause> pauses_;
};

// Victims go in batches, because all pin cells must be read once for each batch: stop new pins on
// all of them, read the cells, give back those that are held, discard the rest.
//
// What readers elsewhere are in the middle of goes only where nothing else makes room.
//
// A call ends: each round frees objects, or finds that readers came to hold all that were chosen,
// which it takes so often and no more. It costs O(budget + pins).
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class Eviction {
 public:
  struct Coldest {
    uint64_t bytes = 0;          // with their padding
    bool ends_at_cache = false;  // the only copy of a cache object ends the batch
  };

  Eviction(Inventory& inventory, PinScan& pins, Readers& readers);

  // Evicts clean objects until the table has a free slot and the arena a hole of this size.
  //
  // kNone: no range around the coldest clean objects can be cleared; then little or nothing was
  // evicted. kUnfinished: the next call with this size goes on with the same search or
  // range, unless somebody came to hold a part of it; then another is chosen.
  Room clear_range(uint64_t size_bytes, WorkBudget& budget);

  // Evicts one batch of the coldest clean objects, and returns their bytes with padding.
  // 0: no such object can go. Nothing: the search goes on in the next call.
  std::optional<uint64_t> evict_coldest(const Coldest& wanted, WorkBudget& budget);

  // Evicts those that nobody reads, and that are not moving. REQUIRES: they are evictable.
  void evict_chosen(std::span<const ObjectRef> victims);

  // The next calls begin their searches anew.
  void stop_searches();

  // Learns what readers have used meanwhile. The functions above do so first.
  void drain_touches();

  const Holding& evicted() const { return evicted_; }

 private:
  // Evict a little more than asked for, so that the next creates need no scan of their own.
  static constexpr uint64_t kAheadBytes = uint64_t{256} << 10;
  static constexpr uint32_t kAheadObjects = 256;
  // As much again for so many pins, up to a limit: else who holds n objects while he gets them
  // would cost n * n looks at a cell.
  static constexpr size_t kPinsAStep = 1024;
  static constexpr size_t kStepsMax = 16;
  static constexpr uint32_t kAheadShare = 128;  // and no more than this part of the whole
  static constexpr size_t kTouchesMax = 65536;  // of one call; older ones count for nothing
  static constexpr uint32_t kVainRoundsMax = 16;

  // What a batch of evict_coldest() leaves alone, in the order in which that is tried.
  enum class Spared : uint8_t { kUnreadAndLeased, kLeased, kNothing };

  // How clear_range() looks for a range. It tries again and spares less, and then with care.
  struct RangeSearch {
    bool is_careful;  // it has asked for the pins first
    bool spares_unread;
    bool spares_leases;
    uint64_t allocated_bytes;  // Inventory's total; a new object voids the search
  };

  void learn_pins();
  bool may_fit(uint64_t size_bytes) const;
  bool choose_victims(uint64_t size_bytes, WorkBudget& budget);
  bool begin_search(bool is_careful, uint64_t size_bytes);
  bool spare_less(uint64_t size_bytes);
  void restart_clearing();
  Room take_cold_ranges(uint64_t stretch_bytes, WorkBudget& budget);
  Room choose_coldest(const Coldest& wanted, WorkBudget& budget);
  bool take_coldest(const Coldest& wanted, WorkBudget& budget);
  void end_walk();
  Holding ahead_max() const;
  void take_in_hand(const Clearing::Victims& stretch);
  void take_in_hand(ObjectEntry& entry);
  void take_planned(WorkBudget& budget);
  bool evict_victims();

  Inventory& inventory_;
  PinScan& pins_;
  Readers& readers_;
  KnownPins known_pins_;
  KnownPins leased_;       // as of the last choose_victims()
  KnownPins walk_pins_;    // of evict_coldest()
  KnownPins walk_leased_;  // the same
  Clearing clearing_;
  const uint64_t ahead_bytes_max_;
  const uint32_t ahead_objects_max_;
  Holding evicted_;

  // The last call failed. The next one asks for the pins before it disturbs any object, so that it
  // fails cheaply if nothing has changed.
  bool was_stuck_ = false;
  bool are_pins_known_ = false;  // all of them were learnt in this call

  uint32_t victims_max_ = 0;       // of the round
  std::vector<uint32_t> victims_;  // slots, Evicting
  uint64_t victim_bytes_ = 0;

  std::optional<RangeSearch> search_;  // nothing: none is under way
  Plan planned_;
  uint64_t planned_for_bytes_ = 0;

  RecencyWalk walk_;
  uint64_t walk_allocated_bytes_ = 0;  // Inventory's total; a new object voids the walk
  Spared spared_ = Spared::kUnreadAndLeased;

  std::vector<uint32_t> pinned_;   // scratch
  Clearing::Victims stretch_;      // scratch
  std::vector<uint32_t> touches_;  // scratch
};

}  // namespace obj
