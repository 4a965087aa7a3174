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

// It evicts clean objects, then moves objects, and drops only copies last: as many bytes as are
// lacking, the coldest first. See "Making room" in docs/internals/memory.md.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class RoomMaker {
 public:
  struct Request {
    uint64_t extent_bytes;
    bool may_drop = false;   // only copies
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

  // Evicts one batch of this worth, for the sake of no new object. Returns how many.
  uint64_t evict_coldest(Worth worth, WorkBudget& budget);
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
  // A full node without storage may copy this many bytes for each byte that it stores. Beyond that
  // it drops capacity / kSpillRatio at once, so that holes become easier to find.
  static constexpr uint64_t kMoveRatio = 8;
  static constexpr uint64_t kMoveAllowanceMin = uint64_t{256} << 20;
  static constexpr uint32_t kRetriesMax = 3;

  // A round runs those from kEvict to kChosenGapAgain in order, until the object fits. A step that
  // needs to search changes nothing before it has all its answers, so it can simply run again.
  enum class Step : uint8_t {
    kCheck,  // whether the attempt can succeed
    kEvict,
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
    uint64_t held_clean_bytes = 0;
    size_t fixed_objects = 0;  // when the last round ended
    uint64_t looks = 0;        // of kCheck
    Step step = Step::kCheck;
    Eviction::Coldest extra{};      // to evict beyond the lacking bytes
    uint64_t last_extra_bytes = 0;  // of the last round
    uint32_t retries = 0;
    bool is_disturbed = false;  // a view or a delete has outdated this round's plan
    bool has_dropped = false;
    bool is_dropping = false;  // the search among the only copies has paused
  };
  // What the last search that was slow and failed had to work with.
  struct Failure {
    uint64_t extent_bytes;
    uint64_t usable_bytes;
    size_t fixed_objects;
  };

  Room find_room(const Request& request, WorkBudget& budget);
  Room evict_without_search(const Request& request, WorkBudget& budget);
  Room evict_copies(uint64_t extent_bytes, WorkBudget& budget);
  bool is_worth_joining(uint64_t extent_bytes) const;
  bool begin_attempt(const Request& request);
  bool can_resume(const Request& request) const;
  Room check(WorkBudget& budget);
  Room run_attempt(WorkBudget& budget);
  bool learn_gaps(WorkBudget& budget);
  Failure state() const;
  void evict(WorkBudget& budget);
  std::optional<uint64_t> evict_batch(const Eviction::Coldest& wanted, WorkBudget& budget);
  uint64_t lacking_bytes() const;
  void start_near_largest_hole(WorkBudget& budget);
  void start_chosen_gap(Step step, WorkBudget& budget);
  void start_next_pass(WorkBudget& budget);
  void start_next_round(uint64_t room_bytes, WorkBudget& budget);
  void go_to(Step step);
  Fragmentation fragmentation_of(const Gaps& gaps) const;
  void add_move_debt(uint64_t units);
  uint64_t move_allowance() const;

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
  bool was_stuck_ = false;  // the last call found no room
  // What the last call has found if it failed after a search, with Inventory's total then.
  std::optional<Fragmentation> found_;
  uint64_t found_allocated_bytes_ = 0;
  uint64_t counted_gaps_ = 0;     // the last snapshot in fixed_steps_
  uint64_t fixed_steps_ = 0;      // the fixed objects of all snapshots
  uint64_t move_debt_bytes_ = 0;  // work beyond kMoveRatio
  uint64_t credited_bytes_ = 0;   // Inventory::allocated_bytes() when the debt was last reduced
};

}  // namespace obj
