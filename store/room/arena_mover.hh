// SPDX-License-Identifier: Apache-2.0
// store/room/arena_mover.hh -- moves one sealed object at a time to another place in the arena.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <utility>

#include "store/inventory.hh"
#include "store/room/move_jobs.hh"
#include "store/room/work_budget.hh"

namespace obj {

// The object keeps its slot and gets a new generation. Its old extent is free at once, although it
// may hold bytes that are not copied yet, so Inventory allocates nothing until the move has ended.
// See "Moves" in docs/internals/pin_protocol.md.
//
// Lifetime: `inventory` and the arena must outlive it.  Threads: the reactor thread.
class ArenaMover {
 public:
  using OriginOf = std::function<uint32_t(const Placement&)>;

  explicit ArenaMover(Inventory& inventory) : inventory_(inventory) {}

  void set_arena(std::span<std::byte> arena) { arena_ = arena; }
  // See ObjectStore::set_workers().
  void set_workers(Workers& workers, std::function<void()> on_copied);
  void set_origin_of(OriginOf origin_of) { origin_of_ = std::move(origin_of); }
  // The origin that the object keeps when its generation changes.
  uint32_t origin_of(const Placement& placement) const {
    return origin_of_ ? origin_of_(placement) : placement.origin;
  }

  // Start a move, and copy as much as the budget allows. False: there is no such place, and nothing
  // has changed. REQUIRES: no move is running; the slot is Evicting, and a scan has found no pin.
  bool move_to_other_hole(ObjectEntry& entry, WorkBudget& budget);
  bool slide_down(ObjectEntry& entry, WorkBudget& budget);

  // Copies the next slice of the running move, if there is one, or ends the move that workers have
  // copied. With an unlimited budget it takes the move back from them, and finishes it.
  void advance(WorkBudget& budget);
  bool is_copying() const { return jobs_ && jobs_->is_running(); }

  const Holding& moved() const { return moved_; }
  // What the moves on workers would have taken from the budgets.
  uint64_t posted_units() const { return posted_units_; }

 private:
  // An object up to this size always moves within one call.
  static constexpr uint64_t kSliceBytesMin = uint64_t{256} << 10;
  // Up to this size the copy costs the core about as much as the way to a worker and back.
  static constexpr uint64_t kUnpostedBytesMax = uint64_t{1} << 20;

  void start(const ObjectEntry& entry, WorkBudget& budget);
  bool copy_slice(uint32_t slot, WorkBudget& budget);

  Inventory& inventory_;
  std::span<std::byte> arena_;  // empty: the store has no bytes, as in tests of its accounts
  OriginOf origin_of_;
  uint64_t from_offset_ = 0;  // of the running move
  Holding moved_;
  uint64_t posted_units_ = 0;
  std::optional<MoveJobs> jobs_;  // nothing: the core copies
};

}  // namespace obj
