// SPDX-License-Identifier: Apache-2.0
#include "store/room/room_maker.hh"

#include <algorithm>
#include <utility>

namespace obj {
namespace {

Fragmentation fragmentation_of(const Gaps& gaps) {
  return {.unheld_bytes = gaps.unheld_bytes(Going::kClean),
          .largest_gap_bytes = gaps.largest_bytes()};
}

// A run of neighbours whose holes together are large enough.
struct Window {
  Extent* first;
  uint64_t used_bytes;
};

// Grows from `hole` to the side that has cost fewer used bytes. Fails if there is none nearby.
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

RoomMaker::RoomMaker(Inventory& inventory, PinScan& pins, Readers& readers, ArenaMover& mover,
                     LeasedMoves& leases)
    : inventory_(inventory),
      mover_(mover),
      eviction_(inventory, pins, readers),
      leases_(leases),
      gaps_(inventory, pins, leases_),
      choice_(inventory, gaps_, Going::kClean),
      explained_(inventory, pins, leases_),
      compaction_(inventory, pins, mover, leases_) {}

Room RoomMaker::make_room(const Request& request, WorkBudget& budget) {
  found_.reset();
  const Room room = find_room(request, budget);
  if (attempt_) attempt_->free_bytes = inventory_.extents().free_bytes();
  return room;
}

Room RoomMaker::find_room(const Request& request, WorkBudget& budget) {
  if (attempt_ && inventory_.extents().free_bytes() > attempt_->free_bytes) {
    attempt_->is_disturbed = true;
  }
  mover_.advance(budget);
  if (inventory_.table().moving()) return Room::kUnfinished;
  if (inventory_.has_room(request.extent_bytes)) return Room::kThere;
  if (!can_resume(request)) {
    // The common case, which costs one scan of the pins.
    const Room room = request.spares_cache ? evict_copies(request.extent_bytes, budget)
                                           : eviction_.clear_range(request.extent_bytes, budget);
    if (room != Room::kNone) return room;
    if (!begin_attempt(request)) return Room::kNone;
  }
  Room room = attempt_->step == Step::kCheck ? check(budget) : Room::kThere;
  if (room == Room::kThere) room = run_attempt(budget);
  if (room != Room::kUnfinished) attempt_.reset();
  if (room == Room::kThere) failure_.reset();
  if (room == Room::kNone) {
    found_ = fragmentation_of(gaps_);
    found_allocated_bytes_ = inventory_.allocated_bytes();
  }
  return room;
}

uint64_t RoomMaker::evict_coldest(WorkBudget& budget) {
  const uint64_t before = eviction_.evicted().objects;
  (void)eviction_.evict_coldest({}, budget);
  return eviction_.evicted().objects - before;
}

void RoomMaker::stop_searches() {
  attempt_.reset();
  eviction_.stop_searches();
}

// An allocation in between shows that the attempt's caller was served or has given up.
bool RoomMaker::can_resume(const Request& request) const {
  return attempt_ && attempt_->request.extent_bytes == request.extent_bytes &&
         attempt_->request.spares_cache == request.spares_cache &&
         attempt_->allocated_bytes == inventory_.allocated_bytes();
}

// Evicts the clean objects that are colder than the first cache object.
Room RoomMaker::evict_copies(uint64_t extent_bytes, WorkBudget& budget) {
  while (!inventory_.has_room(extent_bytes) && !is_worth_joining(extent_bytes)) {
    if (budget.left() == 0 || budget.is_cut()) return Room::kUnfinished;
    const auto bytes =
        eviction_.evict_coldest({.bytes = extent_bytes, .ends_at_cache = true}, budget);
    if (!bytes) return Room::kUnfinished;
    if (*bytes == 0) return Room::kNone;
  }
  return inventory_.has_room(extent_bytes) ? Room::kThere : Room::kNone;
}

// While clean objects can leave, waiting for that is cheaper than joining the last few holes.
bool RoomMaker::is_worth_joining(uint64_t extent_bytes) const {
  const ExtentAllocator& extents = inventory_.extents();
  const bool has_clean = inventory_.recency().size(Worth::kClean) > 0;
  const uint64_t slack_bytes = has_clean ? extents.capacity_bytes() / (2 * kSpillRatio) : 0;
  return inventory_.has_slot() && extents.usable_bytes(extent_bytes) >= extent_bytes + slack_bytes;
}

bool RoomMaker::begin_attempt(const Request& request) {
  if (request.spares_cache && !is_worth_joining(request.extent_bytes)) return false;
  const ExtentAllocator& extents = inventory_.extents();
  const Recency& recency = inventory_.recency();
  const uint64_t bytes = request.extent_bytes;
  const uint64_t clean_bytes = recency.bytes(Worth::kClean);
  const uint64_t only_bytes = recency.bytes(Worth::kOnlyCopy) + recency.bytes(Worth::kBeingSpilled);
  if (extents.free_bytes() + clean_bytes < bytes) return false;
  if (!inventory_.has_slot() && clean_bytes == 0) return false;
  const bool is_dear =
      extents.usable_bytes(bytes) + clean_bytes < extents.capacity_bytes() / kSpillRatio;
  if (request.may_spill && only_bytes > 0 && is_dear && inventory_.has_slot()) return false;

  leases_.begin_create();
  compaction_.spare_cache(request.spares_cache);
  gaps_.forget();
  if (request.search == Search::kThorough) gaps_.forget_all();
  attempt_ = Attempt{.request = request,
                     .allocated_bytes = inventory_.allocated_bytes(),
                     .free_bytes = extents.free_bytes(),
                     .choice_steps = choice_.steps()};
  return true;
}

// kThere: the attempt may begin. Nothing is evicted or moved for one that cannot succeed.
Room RoomMaker::check(WorkBudget& budget) {
  Attempt& attempt = *attempt_;
  const uint64_t bytes = attempt.request.extent_bytes;
  const uint64_t looks_before = budget.looks();
  if (!gaps_.learn(budget)) return Room::kUnfinished;
  const Failure now = state();
  const bool is_no_better = failure_ && bytes >= failure_->extent_bytes &&
                            now.usable_bytes <= failure_->usable_bytes &&
                            now.fixed_objects == failure_->fixed_objects;
  if (attempt.request.search == Search::kQuick && is_no_better) return Room::kNone;
  const bool gets_slot = inventory_.has_slot() || gaps_.going(Going::kClean).objects > 0;
  const std::optional<bool> is_possible = gets_slot ? choice_.can_make_room(bytes, budget) : false;
  attempt.looks += budget.looks() - looks_before;
  if (!is_possible) return Room::kUnfinished;
  if (!*is_possible) {
    const uint64_t steps = gaps_.fixed_objects() + choice_.steps() - attempt.choice_steps;
    if (std::max(steps, attempt.looks) > kQuickSteps) failure_ = now;
    return Room::kNone;
  }
  go_to(Step::kEvict);
  return Room::kThere;
}

Room RoomMaker::run_attempt(WorkBudget& budget) {
  Attempt& attempt = *attempt_;
  const uint64_t bytes = attempt.request.extent_bytes;
  while (attempt.step != Step::kFailed && !inventory_.has_room(bytes)) {
    if (budget.left() == 0 || budget.is_cut() || inventory_.table().moving())
      return Room::kUnfinished;
    if (attempt.step == Step::kEvict) {
      evict(budget);
    } else if (!inventory_.has_slot()) {
      go_to(Step::kEvict);
    } else if (compaction_.run(budget) == Room::kNone) {
      start_next_pass(budget);
    }
  }
  if (inventory_.has_room(bytes)) return Room::kThere;
  if (!gaps_.learn(budget)) return Room::kUnfinished;
  // A failure that passing views have caused says nothing about the next attempt.
  if (!attempt.is_disturbed && attempt.fixed_objects == gaps_.fixed_objects()) failure_ = state();
  return Room::kNone;
}

RoomMaker::Failure RoomMaker::state() const {
  return {attempt_->request.extent_bytes, gaps_.unheld_bytes(Going::kClean), gaps_.fixed_objects()};
}

// Each step learns the gaps anew.
void RoomMaker::go_to(Step step) {
  attempt_->step = step;
  gaps_.forget();
}

// Evicts one batch for a slot, or starts the round's first pass. The passes evict for bytes.
void RoomMaker::evict(WorkBudget& budget) {
  if (inventory_.has_slot()) return start_near_largest_hole(budget);
  gaps_.forget();
  const std::optional<uint64_t> gained_bytes = eviction_.evict_coldest({.bytes = 1}, budget);
  if (!gained_bytes || *gained_bytes > 0) return;
  attempt_->is_disturbed = true;  // the check has counted on objects that are held now
  go_to(Step::kFailed);
}

void RoomMaker::start_near_largest_hole(WorkBudget& budget) {
  ExtentAllocator& extents = inventory_.extents();
  const uint64_t bytes = attempt_->request.extent_bytes;
  if (gaps_.is_forgotten()) attempt_->is_disturbed = false;
  if (!gaps_.learn(budget)) return;
  Extent* const hole = choice_.has_begun() ? nullptr : extents.largest_hole();
  const Gaps::Gap* const gap = hole != nullptr ? gaps_.around(hole->offset) : nullptr;
  if (gap == nullptr) return start_chosen_gap(Step::kChosenGap, budget);
  const auto window = window_around(extents, *hole, *gap, bytes);
  Extent* const first = window ? window->first : hole;
  if (!ExtentAllocator::fits_between(first->offset, gap->end, bytes)) {
    return start_chosen_gap(Step::kChosenGap, budget);
  }
  // Moves to other holes copy at most as many bytes as the new object has.
  const bool slides = window && window->used_bytes <= bytes;
  compaction_.start(first, {.size_bytes = bytes, .end = gap->end, .uses_other_holes = !slides});
  go_to(Step::kNearLargestHole);
}

// REQUIRES: the gaps are learnt.
void RoomMaker::start_chosen_gap(Step step, WorkBudget& budget) {
  const uint64_t bytes = attempt_->request.extent_bytes;
  const auto choice = choice_.choose(bytes, budget);
  if (!choice) return;
  if (!choice->gap) return start_next_round();
  Extent* const first = gaps_.first_in(*choice->gap);
  if (first == nullptr) return go_to(Step::kEvict);
  compaction_.start(first, {.size_bytes = bytes,
                            .end = choice->gap->end,
                            .uses_other_holes = true,
                            .evicts_wanted = step == Step::kChosenGapAgain});
  go_to(step);
}

void RoomMaker::start_next_pass(WorkBudget& budget) {
  Attempt& attempt = *attempt_;
  ExtentAllocator& extents = inventory_.extents();
  if (compaction_.has_lost_its_place()) return go_to(Step::kEvict);
  if (attempt.step == Step::kChosenGap) {
    compaction_.start(extents.first(), {.size_bytes = attempt.request.extent_bytes,
                                        .end = extents.capacity_bytes(),
                                        .evicts_wanted = true});
    return go_to(Step::kWholeArena);
  }
  if (!gaps_.learn(budget)) return;
  if (attempt.step == Step::kNearLargestHole) return start_chosen_gap(Step::kChosenGap, budget);
  if (attempt.step == Step::kWholeArena) return start_chosen_gap(Step::kChosenGapAgain, budget);
  attempt.is_disturbed = attempt.is_disturbed || compaction_.was_blocked();
  start_next_round();
}

// The moves have not made room, because of alignment or because views split the arena.
// REQUIRES: the gaps are learnt.
void RoomMaker::start_next_round() {
  Attempt& attempt = *attempt_;
  attempt.fixed_objects = gaps_.fixed_objects();
  const bool tries_again = attempt.is_disturbed && attempt.retries++ < kRetriesMax;
  go_to(tries_again ? Step::kEvict : Step::kFailed);
}

Fragmentation RoomMaker::fragmentation() {
  const bool has_found = found_ && found_allocated_bytes_ == inventory_.allocated_bytes();
  WorkBudget budget(has_found ? 0 : UINT32_MAX);
  explained_.forget();
  return explained_.learn(budget) ? fragmentation_of(explained_) : *found_;
}

Holding RoomMaker::evicted() const {
  return {eviction_.evicted().objects + compaction_.evicted().objects,
          eviction_.evicted().bytes + compaction_.evicted().bytes};
}

}  // namespace obj
