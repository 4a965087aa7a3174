// SPDX-License-Identifier: Apache-2.0
#include "store/room_maker.hh"

#include <algorithm>
#include <utility>

namespace obj {
namespace {

Going going_for(const RoomMaker::Request& request) {
  return request.may_drop ? Going::kAll : Going::kClean;
}

// A run of neighbours whose holes together are large enough.
struct Window {
  Extent* first;
  uint64_t used_bytes;
};

// Grows from `hole` to the side that has cost fewer used bytes. Nothing: there is none nearby.
std::optional<Window> window_around(ExtentAllocator& extents, Extent& hole, const Gaps::Gap& gap,
                                    uint64_t extent_bytes) {
  struct Side {
    Extent* next;
    uint64_t used_bytes = 0;
    uint64_t unpaid_bytes = 0;  // used bytes beyond its last hole
  };
  const auto cost = [&gap](const Side& side) {
    if (side.next == nullptr || side.next->offset < gap.start || side.next->offset >= gap.end) {
      return UINT64_MAX;
    }
    return side.unpaid_bytes + (side.next->is_free ? 0 : side.next->size_bytes);
  };
  Side below{extents.before(hole)};
  Side above{extents.after(hole)};
  Extent* first = &hole;
  uint64_t free_bytes = hole.size_bytes;
  for (uint64_t steps = 0; free_bytes < extent_bytes; steps++) {
    const bool goes_up = cost(above) <= cost(below);
    Side& side = goes_up ? above : below;
    if (steps == RoomMaker::kQuickSteps || cost(side) == UINT64_MAX) return std::nullopt;
    Extent& taken = *side.next;
    side.next = goes_up ? extents.after(taken) : extents.before(taken);
    if (!taken.is_free) {
      side.unpaid_bytes += taken.size_bytes;
      continue;
    }
    side.used_bytes += std::exchange(side.unpaid_bytes, 0);
    free_bytes += taken.size_bytes;
    if (!goes_up) first = &taken;
  }
  return Window{first, below.used_bytes + above.used_bytes};
}

}  // namespace

RoomMaker::RoomMaker(Inventory& inventory, PinScan& pins, Readers& readers, ArenaMover& mover)
    : inventory_(inventory),
      mover_(mover),
      eviction_(inventory, pins, readers),
      leases_(inventory, readers),
      gaps_(inventory, pins, leases_),
      compaction_(inventory, pins, mover, leases_) {}

Room RoomMaker::make_room(const Request& request, WorkBudget& budget) {
  const uint64_t spent_before = budget.spent();
  const uint64_t evicted_before = evicted().objects;
  const uint64_t steps_before = gaps_.steps();
  const Room room = find_room(request, budget);
  const uint64_t steps = gaps_.steps() - steps_before;
  add_move_debt(budget.spent() - spent_before - (evicted().objects - evicted_before) + steps);
  was_stuck_ = room == Room::kNone;
  if (attempt_) attempt_->free_bytes = inventory_.extents().free_bytes();
  return room;
}

Room RoomMaker::find_room(const Request& request, WorkBudget& budget) {
  if (attempt_ && inventory_.extents().free_bytes() > attempt_->free_bytes) {
    attempt_->is_disturbed = true;
  }
  mover_.advance(budget);
  if (inventory_.moving()) return Room::kUnfinished;
  if (inventory_.has_room(request.extent_bytes)) return Room::kThere;
  if (!can_resume(request)) {
    const Room room = evict_without_search(request, budget);
    if (room != Room::kNone) return room;
    if (!begin_attempt(request)) return Room::kNone;
  }
  const Room room = run_attempt(budget);
  if (room != Room::kUnfinished) attempt_.reset();
  if (room == Room::kThere) failure_.reset();
  return room;
}

// An allocation in between shows that the attempt's caller was served or has given up.
bool RoomMaker::can_resume(const Request& request) const {
  return attempt_ && attempt_->request.extent_bytes == request.extent_bytes &&
         attempt_->request.may_drop == request.may_drop &&
         attempt_->allocated_bytes == inventory_.allocated_bytes();
}

// The common cases, which cost one scan of the pins: a range of clean objects, or a full node
// without storage whose coldest object is as large as the new one.
Room RoomMaker::evict_without_search(const Request& request, WorkBudget& budget) {
  const uint64_t bytes = request.extent_bytes;
  const Room room = eviction_.clear_range(bytes, budget);
  if (room != Room::kNone || !request.may_drop || was_stuck_) return room;
  ExtentAllocator& extents = inventory_.extents();
  const Recency& recency = inventory_.recency();
  const bool lacks_slot_only = extents.fits(bytes) && recency.size(Worth::kClean) == 0;
  // With its padding, an object takes less than twice its size.
  const bool lacks_bytes = extents.usable_bytes(bytes) + 2 * recency.bytes(Worth::kClean) < bytes;
  if (recency.size(Worth::kOnlyCopy) == 0 || !(lacks_slot_only || lacks_bytes)) return Room::kNone;
  if (budget.left() == 0) return Room::kUnfinished;
  eviction_.evict_coldest(Worth::kOnlyCopy, {.object_bytes_min = lacks_bytes ? bytes : 0}, budget);
  return inventory_.has_room(bytes) ? Room::kThere : Room::kNone;
}

bool RoomMaker::begin_attempt(const Request& request) {
  const ExtentAllocator& extents = inventory_.extents();
  const Recency& recency = inventory_.recency();
  const uint64_t bytes = request.extent_bytes;
  const uint64_t clean_bytes = recency.bytes(Worth::kClean);
  const uint64_t only_bytes = recency.bytes(Worth::kOnlyCopy) + recency.bytes(Worth::kBeingSpilled);
  const uint64_t going_bytes = clean_bytes + (request.may_drop ? only_bytes : 0);
  if (extents.free_bytes() + going_bytes < bytes) return false;
  if (!inventory_.has_slot() && going_bytes == 0) return false;
  const bool is_dear =
      extents.usable_bytes(bytes) + clean_bytes < extents.capacity_bytes() / kSpillRatio;
  if (request.may_spill && only_bytes > 0 && is_dear && inventory_.has_slot()) return false;

  const uint64_t steps_before = gaps_.steps();
  leases_.begin_create();
  gaps_.learn();
  const Going going = going_for(request);
  const Failure state{bytes, unheld_bytes(going), gaps_.fixed_objects()};
  const bool is_no_better = failure_ && bytes >= failure_->extent_bytes &&
                            state.usable_bytes <= failure_->usable_bytes &&
                            state.fixed_objects == failure_->fixed_objects;
  if (request.search == Search::kQuick && is_no_better) return false;
  const bool gets_slot = inventory_.has_slot() || gaps_.going(going).objects > 0;
  const bool is_possible = gets_slot && gaps_.can_make_room(bytes, going);
  is_search_slow_ = gaps_.steps() - steps_before > kQuickSteps;
  if (!is_possible) {
    if (is_search_slow_) failure_ = state;
    return false;
  }
  attempt_ = Attempt{.request = request,
                     .allocated_bytes = inventory_.allocated_bytes(),
                     .free_bytes = extents.free_bytes(),
                     .held_clean_bytes = clean_bytes - gaps_.going(Going::kClean).bytes};
  return true;
}

Room RoomMaker::run_attempt(WorkBudget& budget) {
  Attempt& attempt = *attempt_;
  const uint64_t bytes = attempt.request.extent_bytes;
  while (attempt.extra.bytes > 0 || !inventory_.has_room(bytes)) {
    if (budget.left() == 0 || inventory_.moving()) return Room::kUnfinished;
    bool goes_on = true;
    if (attempt.step == Step::kEvict) {
      goes_on = evict(budget);
    } else if (!inventory_.has_slot()) {
      attempt.step = Step::kEvict;
    } else if (compaction_.run(budget) == Room::kNone) {
      goes_on = start_next_pass();
    }
    if (goes_on) continue;
    if (inventory_.has_room(bytes)) break;
    gaps_.learn();
    failure_ = {bytes, unheld_bytes(going_for(attempt.request)), gaps_.fixed_objects()};
    return Room::kNone;
  }
  return Room::kThere;
}

// Evicts one batch, or starts the round's first pass if nothing more must go. False: the attempt
// has failed.
bool RoomMaker::evict(WorkBudget& budget) {
  Attempt& attempt = *attempt_;
  const uint64_t lacking = lacking_bytes();
  if (lacking == 0 && attempt.extra.bytes == 0) return start_near_largest_hole();
  const Eviction::Coldest wanted =
      lacking > 0 ? Eviction::Coldest{.bytes = lacking} : attempt.extra;
  uint64_t gained_bytes = eviction_.evict_coldest(Worth::kClean, wanted, budget);
  if (gained_bytes == 0 && attempt.request.may_drop) {
    gained_bytes = eviction_.evict_coldest(Worth::kOnlyCopy, wanted, budget);
    if (!std::exchange(attempt.has_dropped, true) && move_debt_bytes_ > move_allowance()) {
      attempt.extra = {.bytes = inventory_.extents().capacity_bytes() / kSpillRatio};
    }
  }
  if (gained_bytes > 0) {
    attempt.extra.bytes -= std::min(gained_bytes, attempt.extra.bytes);
    return true;
  }
  if (lacking > 0) return false;
  // If the chosen gap has nothing more to give, objects must leave it for holes elsewhere.
  const bool was_everywhere = attempt.extra.end == UINT64_MAX;
  const bool has_gained = attempt.extra.bytes < attempt.last_extra_bytes;
  attempt.extra = {.bytes = was_everywhere || has_gained ? 0 : attempt.extra.bytes};
  if (was_everywhere && !has_gained) attempt.last_extra_bytes = UINT64_MAX;  // the last round
  return true;
}

// What must be evicted from anywhere, because the passes could not gain it. They evict clean
// objects themselves.
uint64_t RoomMaker::lacking_bytes() const {
  const Request& request = attempt_->request;
  const uint64_t slot_bytes = inventory_.has_slot() ? 0 : 1;
  if (!request.may_drop) return slot_bytes;
  const uint64_t clean_bytes = inventory_.recency().bytes(Worth::kClean);
  const uint64_t usable_bytes = inventory_.extents().usable_bytes(request.extent_bytes) +
                                clean_bytes - std::min(attempt_->held_clean_bytes, clean_bytes);
  return std::max(request.extent_bytes - std::min(usable_bytes, request.extent_bytes), slot_bytes);
}

bool RoomMaker::start_near_largest_hole() {
  ExtentAllocator& extents = inventory_.extents();
  const uint64_t bytes = attempt_->request.extent_bytes;
  gaps_.learn();
  attempt_->is_disturbed = false;
  Extent* const hole = extents.largest_hole();
  if (hole == nullptr) return start_chosen_gap(Step::kChosenGap);
  const Gaps::Gap gap = gaps_.around(*hole);
  const auto window = window_around(extents, *hole, gap, bytes);
  Extent* const first = window ? window->first : hole;
  if (!ExtentAllocator::fits_between(first->offset, gap.end, bytes)) {
    return start_chosen_gap(Step::kChosenGap);
  }
  // Moves to other holes copy at most as many bytes as the new object has.
  const bool slides = window && window->used_bytes <= bytes;
  attempt_->step = Step::kNearLargestHole;
  compaction_.start(first, {.size_bytes = bytes, .end = gap.end, .uses_other_holes = !slides});
  return true;
}

// REQUIRES: gaps_ is up to date.
bool RoomMaker::start_chosen_gap(Step step) {
  const uint64_t bytes = attempt_->request.extent_bytes;
  const Gaps::Choice choice = gaps_.choose(bytes, Going::kClean);
  if (!choice.gap) return start_next_round(choice.room_bytes);
  attempt_->step = step;
  compaction_.start(choice.gap->first, {.size_bytes = bytes,
                                        .end = choice.gap->end,
                                        .uses_other_holes = true,
                                        .evicts_wanted = step == Step::kChosenGapAgain});
  return true;
}

bool RoomMaker::start_next_pass() {
  Attempt& attempt = *attempt_;
  ExtentAllocator& extents = inventory_.extents();
  if (compaction_.has_lost_its_place()) {
    attempt.step = Step::kEvict;
    return true;
  }
  if (attempt.step == Step::kChosenGap) {
    attempt.step = Step::kWholeArena;
    compaction_.start(extents.first(), {.size_bytes = attempt.request.extent_bytes,
                                        .end = extents.capacity_bytes(),
                                        .evicts_wanted = true});
    return true;
  }
  gaps_.learn();
  if (attempt.step == Step::kNearLargestHole) return start_chosen_gap(Step::kChosenGap);
  if (attempt.step == Step::kWholeArena) return start_chosen_gap(Step::kChosenGapAgain);
  attempt.is_disturbed = attempt.is_disturbed || compaction_.was_blocked();
  return start_next_round(extents.largest_free_bytes());
}

// Moves alone leave only `room_bytes`, because of alignment or because views split the arena.
// REQUIRES: gaps_ is up to date.
bool RoomMaker::start_next_round(uint64_t room_bytes) {
  Attempt& attempt = *attempt_;
  attempt.step = Step::kEvict;
  if (attempt.is_disturbed && attempt.retries++ < kRetriesMax) return true;
  if (!attempt.request.may_drop || attempt.last_extra_bytes == UINT64_MAX) return false;
  const uint64_t bytes = attempt.request.extent_bytes;
  const auto gap = gaps_.choose(bytes, Going::kAll).gap;
  if (!gap) return false;
  // Doubling bounds the number of rounds.
  const uint64_t missing_bytes = bytes - std::min(room_bytes, bytes - 1);
  attempt.last_extra_bytes = std::min(std::max(missing_bytes, 2 * attempt.last_extra_bytes),
                                      inventory_.extents().capacity_bytes());
  attempt.extra = {.bytes = attempt.last_extra_bytes, .start = gap->start, .end = gap->end};
  return true;
}

uint64_t RoomMaker::unheld_bytes(Going going) const {
  return inventory_.extents().free_bytes() + gaps_.going(going).bytes;
}

void RoomMaker::add_move_debt(uint64_t units) {
  const uint64_t allocated_bytes = inventory_.allocated_bytes();
  const uint64_t credit_bytes =
      kMoveRatio * (allocated_bytes - std::exchange(credited_bytes_, allocated_bytes));
  move_debt_bytes_ -= std::min(credit_bytes, move_debt_bytes_);
  move_debt_bytes_ =
      std::min(move_debt_bytes_ + units * WorkBudget::kUnitBytes, 2 * move_allowance());
}

uint64_t RoomMaker::move_allowance() const {
  return std::max(2 * inventory_.extents().capacity_bytes(), kMoveAllowanceMin);
}

bool RoomMaker::could_fit(uint64_t extent_bytes) {
  const uint64_t steps_before = gaps_.steps();
  gaps_.learn(true);
  const bool fits = gaps_.can_make_room(extent_bytes, Going::kAll);
  is_search_slow_ = gaps_.steps() - steps_before > kQuickSteps;
  return fits;
}

Fragmentation RoomMaker::fragmentation() {
  gaps_.learn();
  const Going going = inventory_.keeps_only_copies() ? Going::kClean : Going::kAll;
  return {.unheld_bytes = unheld_bytes(going), .largest_gap_bytes = gaps_.largest_bytes()};
}

Holding RoomMaker::evicted() const {
  return {eviction_.evicted().objects + compaction_.evicted().objects,
          eviction_.evicted().bytes + compaction_.evicted().bytes};
}

}  // namespace obj
