// SPDX-License-Identifier: Apache-2.0
// store/room/spill_choice.hh -- which only copies storage should write, and whether that would
// help.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "store/inventory.hh"
#include "store/room/clearing.hh"
#include "store/room/gap_choice.hh"
#include "store/room/gaps.hh"
#include "store/pin_scan.hh"
#include "store/room/work_budget.hh"

namespace obj {

// Whether there would be room if all only copies that nobody holds were spilled.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class SpillOutlook {
 public:
  SpillOutlook(Inventory& inventory, PinScan& pins, LeasedMoves& leases)
      : gaps_(inventory, pins, leases), choice_(inventory, gaps_, Going::kAll) {}

  // Returns nothing if the search has paused. The next call with this size continues it.
  std::optional<bool> could_fit(uint64_t extent_bytes, WorkBudget& budget);
  void stop() { extent_bytes_ = 0; }
  // Whether the last search was too long for one call with a limit.
  bool was_slow() const { return looks_ >= WorkBudget::kLooksMax; }

 private:
  Gaps gaps_;
  GapChoice choice_;
  uint64_t extent_bytes_ = 0;  // 0: no search is under way
  uint64_t looks_ = 0;
};

// Lifetime: all must outlive it.  Threads: the reactor thread.
class SpillChoice {
 public:
  struct Batch {
    uint64_t bytes_max;
    size_t count_max;
    std::vector<Placement>& out;
    uint64_t bytes = 0;
  };

  SpillChoice(Inventory& inventory, PinScan& pins, LeasedMoves& leases);

  // Both append primaries that are only copies and that no reader holds: at least one if there is
  // one, and then as many as the batch allows.
  void take_coldest(Batch batch);
  // Those that should be made safe so that an object of this size fits. kNone: nothing in the
  // arena helps. kUnfinished: the next call with this size goes on, and chooses among the objects
  // that nobody held at the first.
  Room take_for(uint64_t size_bytes, Batch batch, WorkBudget& budget);
  void stop() { size_bytes_ = 0; }

 private:
  // A stretch around one of so many of the coldest is preferred to any other.
  static constexpr uint32_t kColdestMax = 1024;

  enum class Stage : uint8_t { kNearColdest, kAnywhere, kOutlook, kTaking };

  Room search(Batch& batch, WorkBudget& budget);
  Room anywhere(WorkBudget& budget);
  bool is_long_enough(const Gaps::Gap* gap) const;
  ObjectEntry* cold_seed_in_gaps(Worth worth);
  ObjectEntry* any_seed_in_gaps(WorkBudget& budget);
  Room take_stretch(Batch& batch, WorkBudget& budget);
  bool take(const ObjectEntry& entry, Batch& batch);

  Inventory& inventory_;
  PinScan& pins_;
  KnownPins held_;       // as of the first call of take_for()
  KnownPins held_cold_;  // of take_coldest(), which may come between two of those calls
  Clearing clearing_;
  Gaps gaps_;
  SpillOutlook outlook_;

  uint64_t size_bytes_ = 0;  // 0: no search is under way
  Stage stage_ = Stage::kNearColdest;
  size_t next_gap_ = 0;
  Clearing::Victims stretch_;
};

}  // namespace obj
