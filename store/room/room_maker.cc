// SPDX-License-Identifier: Apache-2.0
#include "store/room/room_maker.hh"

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
      choice_(inventory, gaps_),
      explained_(inventory, pins, leases_),
      compaction_(inventory, pins, mover, leases_) {}

Room RoomMaker::make_room(const Request& request, WorkBudget& budget) {
  const auto units = [&] {
    return budget.spent() - evicted().objects + fixed_steps_ + choice_.steps() +
           mover_.posted_units();
  };
  const uint64_t units_before = units();
  found_.reset();
  const Room room = find_room(request, budget);
  add_move_debt(units() - units_before);
  was_stuck_ = room == Room::kNone;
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
    const Room room = evict_without_search(request, budget);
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

uint64_t RoomMaker::evict_coldest(Worth worth, WorkBudget& budget) {
  const uint64_t before = eviction_.evicted().objects;
  (void)eviction_.evict_coldest(worth, {}, budget);
  return eviction_.evicted().objects - before;
}

void RoomMaker::stop_searches() {
  attempt_.reset();
  eviction_.stop_searches();
}

// An allocation in between shows that the attempt's caller was served or has given up.
bool RoomMaker::can_resume(const Request& request) const {
  return attempt_ && attempt_->request.extent_bytes == request.extent_bytes &&
         attempt_->request.may_drop == request.may_drop &&
         attempt_->request.spares_cache == request.spares_cache &&
         attempt_->allocated_bytes == inventory_.allocated_bytes();
}

// The common cases, which cost one scan of the pins: a range of clean objects, or a full node
// without storage whose coldest object is as large as the new one.
Room RoomMaker::evict_without_search(const Request& request, WorkBudget& budget) {
  const uint64_t bytes = request.extent_bytes;
  if (request.spares_cache) return evict_copies(bytes, budget);
  const Room room = eviction_.clear_range(bytes, budget);
  if (room != Room::kNone || !request.may_drop || was_stuck_) return room;
  ExtentAllocator& extents = inventory_.extents();
  const Recency& recency = inventory_.recency();
  const bool lacks_slot_only = extents.fits(bytes) && recency.size(Worth::kClean) == 0;
  // With its padding, an object takes less than twice its size.
  const bool lacks_bytes = extents.usable_bytes(bytes) + 2 * recency.bytes(Worth::kClean) < bytes;
  if (recency.size(Worth::kOnlyCopy) == 0 || !(lacks_slot_only || lacks_bytes)) return Room::kNone;
  if (budget.left() == 0) return Room::kUnfinished;
  const Eviction::Coldest wanted{.object_bytes_min = lacks_bytes ? bytes : 0};
  if (!eviction_.evict_coldest(Worth::kOnlyCopy, wanted, budget)) return Room::kUnfinished;
  return inventory_.has_room(bytes) ? Room::kThere : Room::kNone;
}

// Evicts the clean objects that are colder than the first cache object.
Room RoomMaker::evict_copies(uint64_t extent_bytes, WorkBudget& budget) {
  while (!inventory_.has_room(extent_bytes) && !is_worth_joining(extent_bytes)) {
    if (budget.left() == 0 || budget.is_cut()) return Room::kUnfinished;
    const auto bytes = eviction_.evict_coldest(
        Worth::kClean, {.bytes = extent_bytes, .ends_at_cache = true}, budget);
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
  const uint64_t going_bytes = clean_bytes + (request.may_drop ? only_bytes : 0);
  if (extents.free_bytes() + going_bytes < bytes) return false;
  if (!inventory_.has_slot() && going_bytes == 0) return false;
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
  const Going going = going_for(attempt.request);
  const uint64_t looks_before = budget.looks();
  if (!learn_gaps(budget)) return Room::kUnfinished;
  const Failure now = state();
  const bool is_no_better = failure_ && bytes >= failure_->extent_bytes &&
                            now.usable_bytes <= failure_->usable_bytes &&
                            now.fixed_objects == failure_->fixed_objects;
  if (attempt.request.search == Search::kQuick && is_no_better) return Room::kNone;
  const bool gets_slot = inventory_.has_slot() || gaps_.going(going).objects > 0;
  const std::optional<bool> is_possible =
      gets_slot ? choice_.can_make_room(bytes, going, budget) : false;
  attempt.looks += budget.looks() - looks_before;
  if (!is_possible) return Room::kUnfinished;
  if (!*is_possible) {
    const uint64_t steps = gaps_.fixed_objects() + choice_.steps() - attempt.choice_steps;
    if (std::max(steps, attempt.looks) > kQuickSteps) failure_ = now;
    return Room::kNone;
  }
  attempt.held_clean_bytes = gaps_.fixed_clean_bytes();
  go_to(Step::kEvict);
  return Room::kThere;
}

Room RoomMaker::run_attempt(WorkBudget& budget) {
  Attempt& attempt = *attempt_;
  const uint64_t bytes = attempt.request.extent_bytes;
  while (attempt.step != Step::kFailed &&
         (attempt.extra.bytes > 0 || !inventory_.has_room(bytes))) {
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
  if (!learn_gaps(budget)) return Room::kUnfinished;
  // A failure that passing views have caused says nothing about the next attempt.
  if (!attempt.is_disturbed && attempt.fixed_objects == gaps_.fixed_objects()) failure_ = state();
  return Room::kNone;
}

bool RoomMaker::learn_gaps(WorkBudget& budget) {
  if (!gaps_.learn(budget)) return false;
  if (std::exchange(counted_gaps_, gaps_.number()) != gaps_.number()) {
    fixed_steps_ += gaps_.fixed_objects();
  }
  return true;
}

RoomMaker::Failure RoomMaker::state() const {
  const Request& request = attempt_->request;
  return {request.extent_bytes, gaps_.unheld_bytes(going_for(request)), gaps_.fixed_objects()};
}

// Each step learns the gaps anew.
void RoomMaker::go_to(Step step) {
  attempt_->step = step;
  attempt_->is_dropping = false;
  gaps_.forget();
}

// Evicts one batch, or starts the round's first pass if nothing more must go.
void RoomMaker::evict(WorkBudget& budget) {
  Attempt& attempt = *attempt_;
  const uint64_t lacking = lacking_bytes();
  if (lacking == 0 && attempt.extra.bytes == 0) return start_near_largest_hole(budget);
  gaps_.forget();
  const std::optional<uint64_t> gained_bytes =
      evict_batch(lacking > 0 ? Eviction::Coldest{.bytes = lacking} : attempt.extra, budget);
  if (!gained_bytes) return;
  if (*gained_bytes > 0) {
    attempt.extra.bytes -= std::min(*gained_bytes, attempt.extra.bytes);
    return;
  }
  if (lacking > 0) {
    attempt.is_disturbed = true;  // the check has counted on objects that are held now
    return go_to(Step::kFailed);
  }
  // If the chosen gap has nothing more to give, objects must leave it for holes elsewhere.
  const bool was_everywhere = attempt.extra.end == UINT64_MAX;
  const bool has_gained = attempt.extra.bytes < attempt.last_extra_bytes;
  attempt.extra = {.bytes = was_everywhere || has_gained ? 0 : attempt.extra.bytes};
  if (was_everywhere && !has_gained) attempt.last_extra_bytes = UINT64_MAX;  // the last round
}

// Clean objects if there are any, else only copies. Returns nothing if the search has paused.
std::optional<uint64_t> RoomMaker::evict_batch(const Eviction::Coldest& wanted,
                                               WorkBudget& budget) {
  Attempt& attempt = *attempt_;
  if (!attempt.is_dropping) {
    const auto clean_bytes = eviction_.evict_coldest(Worth::kClean, wanted, budget);
    if (clean_bytes != uint64_t{0} || !attempt.request.may_drop) return clean_bytes;
  }
  const auto dropped_bytes = eviction_.evict_coldest(Worth::kOnlyCopy, wanted, budget);
  attempt.is_dropping = budget.is_cut();
  if (dropped_bytes && !std::exchange(attempt.has_dropped, true) &&
      move_debt_bytes_ > move_allowance()) {
    attempt.extra = {.bytes = inventory_.extents().capacity_bytes() / kSpillRatio};
  }
  return dropped_bytes;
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

void RoomMaker::start_near_largest_hole(WorkBudget& budget) {
  ExtentAllocator& extents = inventory_.extents();
  const uint64_t bytes = attempt_->request.extent_bytes;
  if (gaps_.is_forgotten()) attempt_->is_disturbed = false;
  if (!learn_gaps(budget)) return;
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
  const auto choice = choice_.choose(bytes, Going::kClean, budget);
  if (!choice) return;
  if (!choice->gap) return start_next_round(choice->room_bytes, budget);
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
  if (!learn_gaps(budget)) return;
  if (attempt.step == Step::kNearLargestHole) return start_chosen_gap(Step::kChosenGap, budget);
  if (attempt.step == Step::kWholeArena) return start_chosen_gap(Step::kChosenGapAgain, budget);
  attempt.is_disturbed = attempt.is_disturbed || compaction_.was_blocked();
  start_next_round(extents.largest_free_bytes(), budget);
}

// Moves alone leave only `room_bytes`, because of alignment or because views split the arena.
// REQUIRES: the gaps are learnt.
void RoomMaker::start_next_round(uint64_t room_bytes, WorkBudget& budget) {
  Attempt& attempt = *attempt_;
  attempt.fixed_objects = gaps_.fixed_objects();
  if (attempt.is_disturbed && attempt.retries++ < kRetriesMax) return go_to(Step::kEvict);
  if (!attempt.request.may_drop || attempt.last_extra_bytes == UINT64_MAX) {
    return go_to(Step::kFailed);
  }
  const uint64_t bytes = attempt.request.extent_bytes;
  const auto choice = choice_.choose(bytes, Going::kAll, budget);
  if (!choice) return;
  const std::optional<Gaps::Gap>& gap = choice->gap;
  if (!gap) return go_to(Step::kFailed);
  // Doubling bounds the number of rounds.
  const uint64_t missing_bytes = bytes - std::min(room_bytes, bytes - 1);
  attempt.last_extra_bytes = std::min(std::max(missing_bytes, 2 * attempt.last_extra_bytes),
                                      inventory_.extents().capacity_bytes());
  attempt.extra = {.bytes = attempt.last_extra_bytes, .start = gap->start, .end = gap->end};
  go_to(Step::kEvict);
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

Fragmentation RoomMaker::fragmentation() {
  const bool has_found = found_ && found_allocated_bytes_ == inventory_.allocated_bytes();
  WorkBudget budget(has_found ? 0 : UINT32_MAX);
  explained_.forget();
  return explained_.learn(budget) ? fragmentation_of(explained_) : *found_;
}

Fragmentation RoomMaker::fragmentation_of(const Gaps& gaps) const {
  const Going going = inventory_.has_storage() ? Going::kClean : Going::kAll;
  return {.unheld_bytes = gaps.unheld_bytes(going), .largest_gap_bytes = gaps.largest_bytes()};
}

Holding RoomMaker::evicted() const {
  return {eviction_.evicted().objects + compaction_.evicted().objects,
          eviction_.evicted().bytes + compaction_.evicted().bytes};
}

}  // namespace obj
