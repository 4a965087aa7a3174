// SPDX-License-Identifier: Apache-2.0
// store/room/room_maker.hh -- makes room for one new object, by the cheapest means that suffices.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "store/inventory.hh"
#include "store/room/arena_mover.hh"
#include "store/room/compaction.hh"
#include "store/room/eviction.hh"
#include "store/room/gap_choice.hh"
#include "store/room/gaps.hh"
#include "store/room/work_budget.hh"

namespace obj {

// It evicts clean objects, and then moves others. See "Making room" in docs/internals/memory.md.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class RoomMaker {
 public:
  struct Request {
    uint64_t extent_bytes;
    bool may_spill = false;  // storage will make room soon, and the caller can wait for that
    Search search = Search::kThorough;
    bool spares_cache = false;  // cache objects are leaving for other nodes, so none may be evicted
  };
  // A search among more objects than this takes over half a millisecond.
  static constexpr uint64_t kQuickSteps = 4096;

  RoomMaker(Inventory& inventory, PinScan& pins, Readers& readers, ArenaMover& mover,
            LeasedMoves& leases);

  // Works until the table has a free slot and the arena a hole of this size, or the budget is
  // spent. After kUnfinished, the next call with the same size continues.
  Room make_room(const Request& request, WorkBudget& budget);

  // Evicts one batch of clean objects, for the sake of no new object. Returns how many.
  uint64_t evict_coldest(WorkBudget& budget);
  // See Eviction::evict_chosen().
  void evict_chosen(std::span<const ObjectRef> victims) {
    stop_searches();
    eviction_.evict_chosen(victims);
  }

  // The next call begins its searches anew.
  void stop_searches();

  // How views and unsealed objects split the arena.
  Fragmentation fragmentation();

  void drain_touches() { eviction_.drain_touches(); }
  Holding evicted() const;

 private:
  // Compaction copies about capacity / usable bytes for each byte that it gains. Where that ratio
  // is higher than this, waiting for a spill is cheaper.
  static constexpr uint64_t kSpillRatio = 16;
  static constexpr uint32_t kRetriesMax = 3;

  // A round runs those from kEvict to kChosenGapAgain in order, until the object fits. A step that
  // needs to search changes nothing before it has all its answers, so it can simply run again.
  enum class Step : uint8_t {
    kCheck,            // whether the attempt can succeed
    kEvict,            // for a slot, if the table has none
    kNearLargestHole,  // a pass from near the largest hole to the end of its gap
    kChosenGap,        // a pass over the gap that Gaps chooses
    kWholeArena,       // a pass that joins the holes of each gap
    kChosenGapAgain,
    kFailed,  // it remains to note what it had to work with
  };
  struct Attempt {
    Request request;
    uint64_t allocated_bytes;  // Inventory's total at the start
    uint64_t free_bytes;       // at the end of the last call
    uint64_t choice_steps;     // GapChoice's total at the start
    size_t fixed_objects = 0;  // when the last round ended
    uint64_t looks = 0;        // of kCheck
    Step step = Step::kCheck;
    uint32_t retries = 0;
    bool is_disturbed = false;  // a view or a delete has outdated this round's plan
  };
  // What the last search that was slow and failed had to work with.
  struct Failure {
    uint64_t extent_bytes;
    uint64_t usable_bytes;
    size_t fixed_objects;
  };

  Room find_room(const Request& request, WorkBudget& budget);
  Room evict_copies(uint64_t extent_bytes, WorkBudget& budget);
  bool is_worth_joining(uint64_t extent_bytes) const;
  bool begin_attempt(const Request& request);
  bool can_resume(const Request& request) const;
  Room check(WorkBudget& budget);
  Room run_attempt(WorkBudget& budget);
  Failure state() const;
  void evict(WorkBudget& budget);
  void start_near_largest_hole(WorkBudget& budget);
  void start_chosen_gap(Step step, WorkBudget& budget);
  void start_next_pass(WorkBudget& budget);
  void start_next_round();
  void go_to(Step step);

  Inventory& inventory_;
  ArenaMover& mover_;
  Eviction eviction_;
  LeasedMoves& leases_;
  Gaps gaps_;
  GapChoice choice_;
  Gaps explained_;  // of fragmentation(), which may come in the middle of a search
  Compaction compaction_;

  std::optional<Attempt> attempt_;
  std::optional<Failure> failure_;
  // What the last call has found if it failed after a search, with Inventory's total then.
  std::optional<Fragmentation> found_;
  uint64_t found_allocated_bytes_ = 0;
};

}  // namespace obj
