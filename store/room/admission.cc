// SPDX-License-Identifier: Apache-2.0
#include "store/room/admission.hh"

#include <algorithm>
#include <bit>

#include "base/check.hh"
#include "store/extent_allocator.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

constexpr Error kNoRoom{ErrorCode::kOutOfMemory, 0, "create"};

uint64_t bytes_of(const CreateSpec& spec) {
  return transfer_bytes(spec.data_bytes, spec.metadata_bytes);
}

bool lacks_memory(const Result<Placement>& result) {
  return !result && result.error().code == ErrorCode::kOutOfMemory;
}

}  // namespace

std::optional<CreateOutcome> Admission::submit(const CreateSpec& spec, CreateTicket ticket,
                                               uint64_t now_ns, uint64_t deadline_ns) {
  const bool is_tried = !resumed_ && is_next(spec, now_ns);
  if ((is_tried || may_pass_first(now_ns)) && !has_just_failed(spec, now_ns)) {
    const uint32_t evictions_max = evictions_left(now_ns);
    Result<Placement> result = is_tried ? create_first(spec, evictions_max, now_ns)
                                        : store_.create(spec, evictions_max, Search::kQuick);
    if (!lacks_memory(result)) return std::make_optional<CreateOutcome>(ticket, std::move(result));
    if (store_.room().is_clearing()) {
      too_large_bytes_ = UINT64_MAX;
      note_clearing(append(spec, ticket, now_ns, deadline_ns),
                    !is_tried && &queue_of(spec) == &creates_);
      return std::nullopt;
    }
    last_failure_ = {now_ns, bytes_of(spec), spec.creator, store_.ledger()};
  } else if (const auto admissible = store_.admissible(spec); !admissible) {
    // Others wait: this one may not pass them, but need not wait for an answer that is known.
    return CreateOutcome{ticket, std::unexpected(admissible.error())};
  }
  // Those before it may wait only for other nodes, and stop doing so in the next turn.
  if (spares_primaries_ && !is_tried && deadline_ns <= now_ns) needs_turn_ = true;
  const bool may_wait = deadline_ns > now_ns || needs_turn_ || is_looking_at_restore_;
  if (!may_wait && is_tried && last_resort_ && last_resort_()) {
    last_failure_ = {};
    return submit(spec, ticket, now_ns, deadline_ns);
  }
  if (!may_wait) return CreateOutcome{ticket, std::unexpected(kNoRoom)};
  append(spec, ticket, now_ns, deadline_ns);
  return std::nullopt;
}

// A load may interrupt evictions and moves for the first create, because their results remain.
void Admission::note_clearing(Queue::iterator waiting, bool is_passing) {
  needs_turn_ = true;
  const bool is_behind_loads = !restores_.empty() && waiting != restores_.begin();
  if (is_passing || is_behind_loads || store_.room().is_searching())
    resumed_ = {waiting, is_passing};
}

// To find that out reads all clients' pins: once a turn, not for each create that a client asks for
// without time. Another client may have let something go meanwhile.
bool Admission::has_just_failed(const CreateSpec& spec, uint64_t now_ns) const {
  return now_ns == last_failure_.at_ns && spec.creator == last_failure_.creator &&
         bytes_of(spec) >= last_failure_.bytes && store_.ledger() == last_failure_.ledger;
}

// Many creates may come in one turn: the time of others is theirs together.
uint32_t Admission::evictions_left(uint64_t now_ns) {
  const uint64_t evicted = store_.room().work_spent();
  if (now_ns != turn_ns_) evicted_before_ = evicted;
  turn_ns_ = now_ns;
  return kEvictionsMax -
         static_cast<uint32_t>(std::min<uint64_t>(evicted - evicted_before_, kEvictionsMax));
}

// A thorough search may take so long that it would never cease, were it made at each try. Room that
// storage makes is found without.
Result<Placement> Admission::create_first(const CreateSpec& spec, uint32_t evictions_max,
                                          uint64_t now_ns) {
  const Search search = is_thorough_ ? Search::kThorough : Search::kQuick;
  Result<Placement> result = store_.create(spec, evictions_max, search);
  if (result) return result;
  if (lacks_memory(result) && !store_.room().is_clearing() && !is_thorough_ &&
      now_ns >= search_again_ns_) {
    is_thorough_ = true;
    result = store_.create(spec, evictions_max, Search::kThorough);
  }
  if (is_thorough_) search_again_ns_ = now_ns + kLookEveryNs;
  is_thorough_ = is_thorough_ && store_.room().is_clearing();
  return result;
}

void Admission::retry(uint64_t now_ns, std::vector<CreateOutcome>& outcomes) {
  // No create fails that would have succeeded by dropping objects.
  const bool drops = spares_primaries_ && is_hurried(now_ns);
  if (drops) store_.room().spare_primaries(false);
  if (!drops) fail_late(now_ns, outcomes);
  needs_turn_ = false;
  is_looking_at_restore_ = is_looking_at_create_ = false;
  work_before_ = store_.room().work_spent();
  if (resumed_ && resumed_->is_passing) {
    pass_first(std::exchange(resumed_, std::nullopt)->waiting, now_ns, outcomes);
  } else {
    serve_in_order(now_ns, outcomes);
  }
  fail_late(now_ns, outcomes);
  if (drops) store_.room().spare_primaries(true);
}

bool Admission::is_hurried(uint64_t now_ns) const {
  if (by_deadline_.empty()) return false;
  const auto& [deadline_ns, waiting] = *by_deadline_.begin();
  const uint64_t waited_ns = now_ns - std::min(now_ns, waiting->since_ns);
  return deadline_ns <= now_ns || waited_ns >= deadline_ns - now_ns;
}

Admission::Demand Admission::demand() const {
  constexpr size_t kLooksMax = 1024;
  Demand demand;
  for (const Queue* const queue : {&creates_, &restores_}) {
    for (const Waiting& each : *queue) {
      if (demand.all.slots == kLooksMax) break;
      const Space size{Footprint::padded(ExtentAllocator::extent_bytes(bytes_of(each.spec))), 1};
      demand.all = demand.all + size;
      if (&each.spec == first_create()) {
        demand.first = size;
      } else if (queue == &creates_ && each.spec.attributes.is_kept()) {
        demand.kept_behind = demand.kept_behind + size;
      }
    }
  }
  return demand;
}

uint32_t Admission::work_left() const {
  const uint64_t spent = store_.room().work_spent() - work_before_;
  return kEvictionsMax - static_cast<uint32_t>(std::min<uint64_t>(spent, kEvictionsMax));
}

void Admission::serve_in_order(uint64_t now_ns, std::vector<CreateOutcome>& outcomes) {
  if (!resumed_) is_restore_stuck_ = false;
  while (waiting() > 0) {
    const auto resumed = std::exchange(resumed_, std::nullopt);
    const auto next = resumed ? resumed->waiting : front_queue().begin();
    Result<Placement> result = create_first(next->spec, work_left(), now_ns);
    if (!lacks_memory(result)) {
      outcomes.push_back({next->ticket, std::move(result)});
      erase(next);
      if (resumed) is_restore_stuck_ = false;  // it was not tried in this turn
      continue;
    }
    if (store_.room().is_clearing()) return note_clearing(next, false);
    if (&queue_of(next->spec) == &restores_) {
      if (use_reserve(outcomes)) continue;
      look_at_first_restore(now_ns);
      if (is_restore_stuck_ && advance_smallest_load()) continue;
      if (!is_turn_of_creates()) return;
    } else if (next->by_deadline->first <= now_ns) {
      needs_turn_ = give_up(next, outcomes);
      return;
    } else if (is_turn_of_creates()) {
      return begin_passing(now_ns, outcomes);
    }
  }
}

// The first create is past its deadline, and its room cannot be made. Those that came without time
// meanwhile have their try next, in another turn because each try may read all pins. True: there
// is one to make.
bool Admission::give_up(Queue::iterator late, std::vector<CreateOutcome>& outcomes) {
  const bool had_no_time = late->by_deadline->first <= late->since_ns;
  if (had_no_time && last_resort_ && last_resort_()) return true;
  outcomes.push_back({late->ticket, std::unexpected(kNoRoom)});
  erase(late);
  return waiting() > 0;
}

// The first load may wait for the views of a client that needs a later one first.
bool Admission::advance_smallest_load() {
  const auto smallest = std::ranges::min_element(
      restores_, {}, [](const Waiting& load) { return bytes_of(load.spec); });
  if (smallest == restores_.begin()) return false;
  restores_.splice(restores_.begin(), restores_, smallest);
  is_restore_stuck_ = is_restore_hopeless_ = false;
  look_at_restore_ns_ = 0;
  return true;
}

// True: the first restore is served, and maybe others. What is larger than the reserve does not
// hold up the others, whose room there would be of no use to it.
bool Admission::use_reserve(std::vector<CreateOutcome>& outcomes) {
  if (store_.ledger().reserve_capacity_bytes == 0) return false;
  bool is_first_served = false;
  for (auto next = restores_.begin(); next != restores_.end();) {
    const Queue::iterator waiting = next++;
    if (waiting->spec.creator != kSpillSession) continue;
    Result<Placement> result = store_.create_in_reserve(waiting->spec);
    if (lacks_memory(result)) break;
    if (!result && result.error().code == ErrorCode::kTooLarge) continue;
    is_first_served |= waiting == restores_.begin();
    outcomes.push_back({waiting->ticket, std::move(result)});
    erase(waiting);
  }
  return is_first_served;
}

// Whether it would be served before all that wait.
bool Admission::is_next(const CreateSpec& spec, uint64_t now_ns) {
  if (restores_.empty()) return &queue_of(spec) == &restores_ || creates_.empty();
  if (&queue_of(spec) == &restores_ || !creates_.empty() || !is_restore_stuck_) return false;
  look_at_first_restore(now_ns);  // memory that came back since is not for others
  return is_restore_stuck_;
}

bool Admission::may_pass_first(uint64_t now_ns) const {
  const bool is_held_up = is_create_stuck_ && !needs_turn_;
  if (!is_held_up || creates_.empty() || !is_turn_of_creates()) return false;
  return is_time_to_pass(now_ns - creates_.front().since_ns);
}

bool Admission::is_time_to_pass(uint64_t waited_ns) {
  constexpr uint64_t kSecondNs = 1'000'000'000;
  constexpr uint64_t kSecondsMax = 64;
  const uint64_t period_ns =
      std::min(std::bit_floor(waited_ns / kSecondNs + 1), kSecondsMax) * kSecondNs;
  // The first period of each length begins where those before it end.
  return (waited_ns - (period_ns - kSecondNs)) % period_ns >= period_ns / 10;
}

// Whether storage could make room for it, which would be slow to find out each time.
void Admission::look_at_first_create(uint64_t now_ns) {
  if (now_ns < look_again_ns_) return;
  const std::optional<bool> could_fit =
      can_spill_ ? store_.room().could_fit(creates_.front().spec, kEvictionsMax) : false;
  is_looking_at_create_ = !could_fit.has_value();
  if (is_looking_at_create_) return;
  look_again_ns_ = now_ns + kLookEveryNs;
  is_create_stuck_ = !*could_fit;
}

void Admission::begin_passing(uint64_t now_ns, std::vector<CreateOutcome>& outcomes) {
  look_at_first_create(now_ns);
  too_large_bytes_ = UINT64_MAX;
  if (may_pass_first(now_ns)) pass_first(std::next(creates_.begin()), now_ns, outcomes);
}

void Admission::pass_first(Queue::iterator next, uint64_t now_ns,
                           std::vector<CreateOutcome>& outcomes) {
  constexpr int kFailedMax = 16;
  for (int failed = 0; next != creates_.end() && failed < kFailedMax;) {
    const Queue::iterator waiting = next++;
    const uint64_t bytes = bytes_of(waiting->spec);
    if (bytes >= too_large_bytes_) continue;
    Result<Placement> result = store_.create(waiting->spec, work_left(), Search::kQuick);
    if (store_.room().is_clearing()) return note_clearing(waiting, true);
    if (lacks_memory(result)) {
      too_large_bytes_ = bytes;
      failed++;
    } else {
      outcomes.push_back({waiting->ticket, std::move(result)});
      erase(waiting);
    }
    if (!may_pass_first(now_ns)) return;
  }
}

// Each create and each retry() asks for this.
void Admission::look_at_first_restore(uint64_t now_ns) {
  const CreateSpec& first = restores_.front().spec;
  const bool fits_now = store_.room().largest_free_bytes() >= bytes_of(first);
  if (can_spill_ && !fits_now && now_ns >= look_at_restore_ns_) {
    const std::optional<bool> could_fit = store_.room().could_fit(first, kEvictionsMax);
    is_looking_at_restore_ = !could_fit.has_value();
    if (could_fit) {
      is_restore_hopeless_ = !*could_fit;
      look_at_restore_ns_ = store_.room().is_search_slow() ? now_ns + kLookEveryNs : now_ns;
    }
  }
  is_restore_stuck_ = !fits_now && (!can_spill_ || is_restore_hopeless_);
}

// While room is being made, the one that it is for has waited for nobody but us, and so has a
// create that came without time to wait.
void Admission::fail_late(uint64_t now_ns, std::vector<CreateOutcome>& outcomes) {
  for (auto next = by_deadline_.begin(); next != by_deadline_.end() && next->first <= now_ns;) {
    const Queue::iterator late = (next++)->second;
    const bool had_no_time = late->by_deadline->first <= late->since_ns;
    if (is_served(late) || (had_no_time && (needs_turn_ || is_looking_at_restore_))) continue;
    outcomes.push_back({late->ticket, std::unexpected(kNoRoom)});
    erase(late);
  }
}

// What fits into the reserve comes back there, where other nodes can read it. A secondary copy has
// no record of this node's, without which it would not leave the file for memory.
void Admission::restore_to_file(uint64_t since_ns, std::vector<CreateOutcome>& outcomes) {
  for (auto next = restores_.begin(); next != restores_.end();) {
    const Queue::iterator waiting = next++;
    if (is_served(waiting)) return;  // its room is being made
    const bool is_hopeless = !can_spill_ && is_restore_stuck_ && waiting == restores_.begin();
    if (waiting->since_ns > since_ns && !is_hopeless) continue;
    const CreateSpec& spec = waiting->spec;
    if (spec.creator != kSpillSession || spec.role != CopyRole::kPrimary ||
        store_.room().could_fit_in_reserve(bytes_of(spec)))
      continue;
    Result<Placement> result = store_.create_in_file(spec);
    if (lacks_memory(result)) return;
    if (!result && result.error().code == ErrorCode::kTooLarge) continue;
    outcomes.push_back({waiting->ticket, std::move(result)});
    erase(waiting);
  }
}

// What is larger than the file must lie in the arena, and does not hold up the others.
void Admission::use_fallback(uint64_t since_ns, std::vector<CreateOutcome>& outcomes) {
  restore_to_file(since_ns, outcomes);
  for (auto next = creates_.begin(); next != creates_.end() && next->since_ns <= since_ns;) {
    const Queue::iterator waiting = next++;
    if (is_served(waiting)) return;  // its room is being made
    Result<Placement> result = store_.create_in_file(waiting->spec);
    if (lacks_memory(result)) return;
    if (!result && result.error().code == ErrorCode::kTooLarge) continue;
    outcomes.push_back({waiting->ticket, std::move(result)});
    erase(waiting);
  }
}

void Admission::fail_creates(std::vector<CreateOutcome>& outcomes) {
  while (!creates_.empty()) {
    outcomes.push_back({creates_.front().ticket, std::unexpected(kNoRoom)});
    erase(creates_.begin());
  }
}

bool Admission::cancel(CreateTicket ticket) {
  const auto found = by_ticket_.find(ticket);
  if (found == by_ticket_.end()) return false;
  erase(found->second);
  return true;
}

void Admission::cancel_session(SessionId session) {
  // Nobody ends the session that restores are of.
  for (auto waiting = creates_.begin(); waiting != creates_.end();) {
    waiting = waiting->spec.creator == session ? erase(waiting) : std::next(waiting);
  }
}

uint64_t Admission::next_deadline_ns() const {
  if (is_looking_at_restore_ || is_looking_at_create_) return 0;
  return by_deadline_.empty() ? kForeverNs : by_deadline_.begin()->first;
}

Admission::Queue::iterator Admission::append(const CreateSpec& spec, CreateTicket ticket,
                                             uint64_t now_ns, uint64_t deadline_ns) {
  Queue& queue = queue_of(spec);
  const auto waiting = queue.insert(queue.end(), Waiting{spec, ticket, now_ns, {}});
  waiting->by_deadline = by_deadline_.emplace(deadline_ns, waiting);
  OBJ_CHECK(by_ticket_.emplace(ticket, waiting).second);
  return waiting;
}

Admission::Queue::iterator Admission::erase(Queue::iterator waiting) {
  by_ticket_.erase(waiting->ticket);
  by_deadline_.erase(waiting->by_deadline);
  is_thorough_ = false;
  // A plan of the front's is not the next one's.
  if (is_served(waiting)) {
    if (store_.room().is_searching()) store_.room().stop_clearing();
    resumed_.reset();
    needs_turn_ = this->waiting() > 1;
  }
  Queue& queue = queue_of(waiting->spec);
  if (&queue == &restores_ && waiting == restores_.begin()) {
    is_restore_stuck_ = is_restore_hopeless_ = is_looking_at_restore_ = false;
    look_at_restore_ns_ = 0;
  }
  if (&queue == &creates_ && waiting == creates_.begin()) {
    if (resumed_)
      resumed_->is_passing = resumed_->is_passing && resumed_->waiting != std::next(waiting);
    is_create_stuck_ = is_looking_at_create_ = false;
    look_again_ns_ = 0;
  }
  return queue.erase(waiting);
}

bool Admission::is_front(Queue::iterator waiting) { return waiting == front_queue().begin(); }

// Whether room is being made for it.
bool Admission::is_served(Queue::iterator waiting) {
  return needs_turn_ && (resumed_ ? resumed_->waiting == waiting : is_front(waiting));
}

const CreateSpec* Admission::front() const {
  const Queue& queue = is_turn_of_creates() ? creates_ : restores_;
  return queue.empty() ? nullptr : &queue.front().spec;
}

}  // namespace obj
