// SPDX-License-Identifier: Apache-2.0
// store/room/arena_mover.hh -- moves one sealed object at a time to another place in the arena.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/loop/workers.hh"
#include "store/inventory.hh"
#include "store/readers.hh"
#include "store/room/work_budget.hh"
#include "store/shared/pin_cell.hh"

namespace obj {

// Copies the bytes of one move on workers.
//
// Each job copies one part. The new place may overlap the old one from below, so a part starts only
// when the bytes that it overwrites were copied, or are its own. A move by less than two parts
// therefore has one job at a time.
//
// Lifetime: `workers` must outlive it, and so must the bytes. Its destructor waits for the jobs.
// Threads:  the core's thread.
class MoveJobs {
 public:
  // About half a millisecond, so that other jobs need not wait long for a worker.
  static constexpr uint64_t kPartBytes = uint64_t{2} << 20;

  // `on_ready` hears how many bytes from the front have arrived.
  MoveJobs(Workers& workers, std::function<void(uint64_t ready_bytes)> on_ready)
      : workers_(workers), on_ready_(std::move(on_ready)) {}

  // REQUIRES: none is running; size_bytes > 0; the places overlap only if `to` is lower.
  void start(std::byte* to, const std::byte* from, uint64_t size_bytes);
  bool is_running() const { return !parts_.empty(); }
  // Waits for the jobs, and posts no more. Returns how many bytes from the front have arrived;
  // none of the others has been overwritten.
  uint64_t stop();

 private:
  struct Part {
    std::byte* to;
    const std::byte* from;
    uint64_t size_bytes;
    bool is_copied = false;  // the job's, until it is reported or the queue is closed
    bool is_reported = false;
  };

  static void copy(Part& part);
  void post_parts();
  void on_done(Part& part);

  Workers& workers_;
  const std::function<void(uint64_t)> on_ready_;
  std::byte* to_ = nullptr;
  const std::byte* from_ = nullptr;
  uint64_t size_bytes_ = 0;
  uint64_t ready_bytes_ = 0;
  uint64_t posted_bytes_ = 0;
  std::deque<Part> parts_;           // from ready_bytes_ to posted_bytes_
  std::unique_ptr<JobQueue> queue_;  // last, because its jobs use the parts
};

// The object keeps its slot and gets a new generation. Its old extent is free at once, although it
// may hold bytes that are not copied yet, so Inventory allocates nothing until the move has ended.
// Meanwhile the object, ObjectTable::moving(), is sealed and can be pinned at its new place, but
// only its ready bytes may be read.
// See "Moves" in docs/internals/pin_protocol.md.
//
// Lifetime: `inventory` and the arena must outlive it.  Threads: the reactor thread.
class ArenaMover {
 public:
  using OriginOf = std::function<uint32_t(const Placement&)>;

  explicit ArenaMover(Inventory& inventory) : inventory_(inventory) {}

  // The bytes that moves copy. Without them, only offsets change.
  void set_arena(std::span<std::byte> arena) { arena_ = arena; }
  // From now on workers copy large moves. `on_copied` is called between two steps, when
  // is_copying() has become false. `workers` must outlive the store.
  void set_workers(Workers& workers, std::function<void()> on_copied);
  // Computes the origin of a put, which its object keeps when a move changes its generation.
  void set_origin_of(OriginOf origin_of) { origin_of_ = std::move(origin_of); }
  // The origin that the object keeps when its generation changes.
  uint32_t origin_of(const Placement& placement) const {
    return origin_of_ ? origin_of_(placement) : placement.origin;
  }

  // Both start a move and copy as much as the budget allows. If there is no such place, they fail
  // and change nothing.
  // REQUIRES: no move is running; the slot is Evicting, and a scan has found no pin.
  bool move_to_other_hole(ObjectEntry& entry, WorkBudget& budget);
  bool slide_down(ObjectEntry& entry, WorkBudget& budget);

  // Copies the next slice of the running move, if there is one, or ends the move that workers have
  // copied. With an unlimited budget it takes the move back from them, and finishes it.
  void advance(WorkBudget& budget);
  void advance(uint32_t work_max = UINT32_MAX) {
    WorkBudget budget(work_max);
    advance(budget);
  }
  // Whether the move waits for workers, so that a call with a limit achieves nothing.
  bool is_copying() const { return jobs_ && jobs_->is_running(); }
  // Tells the listeners where the object of `from` is now.
  void announce(const Placement& from) const;

  const Holding& moved() const { return moved_; }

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
  std::optional<MoveJobs> jobs_;  // empty if the core copies
};

// Limits how often an object moves while another node reads it.
//
// Each move costs a remote reader its unverified chunks and a message from the directory. An object
// therefore moves for at most kMovesMax creates during one read lease, and then rests until the
// lease expires.
//
// Lifetime: both must outlive it.  Threads: the reactor thread.
class LeasedMoves {
 public:
  static constexpr uint32_t kMovesMax = 4;

  LeasedMoves(const Inventory& inventory, Readers& readers)
      : inventory_(inventory), readers_(readers) {}

  // The moves until the next call are for one create, and count as one.
  void begin_create() { create_++; }
  // Reads the leases. The other functions answer as of this call.
  void learn() {
    leases_.clear();
    readers_.collect_leases(leases_);
    std::ranges::sort(leases_);
    std::erase_if(moves_, [this](const auto& each) {
      const auto& [slot, moves] = each;
      return !inventory_.table().holds({slot, moves.generation}) ||
             !std::ranges::binary_search(leases_, moves.lease);
    });
  }

  bool is_leased(uint32_t slot) const {
    const uint64_t word = make_pin(slot, inventory_.table().generation(slot));
    return std::ranges::binary_search(leases_, word) || moves_.contains(slot);
  }
  bool must_rest(uint32_t slot) const {
    const auto found = moves_.find(slot);
    return found != moves_.end() && is_used_up(found->second);
  }
  template <class Visit>
  void for_each_resting(Visit visit) const {
    for (const auto& [slot, moves] : moves_) {
      if (is_used_up(moves)) visit(slot);
    }
  }

  void on_moved(ObjectRef from) {
    const uint64_t word = make_pin(from.slot, from.generation);
    if (!moves_.contains(from.slot) && !std::ranges::binary_search(leases_, word)) return;
    Moves& moves = moves_.try_emplace(from.slot, Moves{.lease = word}).first->second;
    moves.generation = inventory_.table().generation(from.slot);
    if (std::exchange(moves.last_create, create_) != create_) moves.count++;
  }

 private:
  struct Moves {
    uint64_t lease;           // the pin word of the lease at the first move
    uint64_t generation = 0;  // the object's present one
    uint64_t last_create = 0;
    uint32_t count = 0;
  };

  bool is_used_up(const Moves& moves) const {
    return moves.count >= kMovesMax && moves.last_create != create_;
  }

  const Inventory& inventory_;
  Readers& readers_;
  std::vector<uint64_t> leases_;     // pin words, ascending
  std::map<uint32_t, Moves> moves_;  // by slot
  uint64_t create_ = 0;
};

}  // namespace obj
