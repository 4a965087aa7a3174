// SPDX-License-Identifier: Apache-2.0
#include "store/admission.hh"

#include <algorithm>
#include <bit>

#include "base/check.hh"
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
  const bool is_tried = is_next(spec, now_ns);
  if ((is_tried || may_pass_first(now_ns)) && !has_just_failed(spec, now_ns)) {
    const uint32_t evictions_max = evictions_left(now_ns);
    Result<Placement> result = is_tried ? create_first(spec, evictions_max, now_ns)
                                        : store_.create(spec, evictions_max, Search::kQuick);
    if (!lacks_memory(result)) return std::make_optional<CreateOutcome>(ticket, std::move(result));
    const bool is_clearing = store_.is_clearing();
    if (is_tried) needs_turn_ = is_clearing;
    if (!is_clearing) last_failure_ = {now_ns, bytes_of(spec), spec.creator, store_.ledger()};
  } else if (const auto admissible = store_.admissible(spec); !admissible) {
    // Others wait: this one may not pass them, but need not wait for an answer that is known.
    return CreateOutcome{ticket, std::unexpected(admissible.error())};
  }
  const bool may_wait = deadline_ns > now_ns || needs_turn_;
  if (!may_wait && is_tried && last_resort_ && last_resort_()) {
    last_failure_ = {};
    return submit(spec, ticket, now_ns, deadline_ns);
  }
  if (!may_wait) return CreateOutcome{ticket, std::unexpected(kNoRoom)};
  append(spec, ticket, now_ns, deadline_ns);
  return std::nullopt;
}

// To find that out reads all clients' pins: once a turn, not for each create that a client asks for
// without time. Another client may have let something go meanwhile.
bool Admission::has_just_failed(const CreateSpec& spec, uint64_t now_ns) const {
  return now_ns == last_failure_.at_ns && spec.creator == last_failure_.creator &&
         bytes_of(spec) >= last_failure_.bytes && store_.ledger() == last_failure_.ledger;
}

// Many creates may come in one turn: the time of others is theirs together.
uint32_t Admission::evictions_left(uint64_t now_ns) {
  const uint64_t evicted = store_.work_spent();
  if (now_ns != turn_ns_) evicted_before_ = evicted;
  turn_ns_ = now_ns;
  return kEvictionsMax -
         static_cast<uint32_t>(std::min<uint64_t>(evicted - evicted_before_, kEvictionsMax));
}

// A thorough search may take so long that nobody else would be served, were it made at each try.
// Room that storage makes is found without.
Result<Placement> Admission::create_first(const CreateSpec& spec, uint32_t evictions_max,
                                          uint64_t now_ns) {
  Result<Placement> result = store_.create(spec, evictions_max, Search::kQuick);
  if (lacks_memory(result) && !store_.is_clearing() && now_ns >= search_again_ns_) {
    search_again_ns_ = now_ns + kLookEveryNs;
    result = store_.create(spec, evictions_max, Search::kThorough);
  }
  return result;
}

void Admission::retry(uint64_t now_ns, std::vector<CreateOutcome>& outcomes) {
  fail_late(now_ns, outcomes);
  needs_turn_ = false;
  is_restore_stuck_ = false;
  uint64_t left = kEvictionsMax;
  while (waiting() > 0) {
    const uint64_t evicted_before = store_.work_spent();
    const auto next = front_queue().begin();
    Result<Placement> result = create_first(next->spec, static_cast<uint32_t>(left), now_ns);
    needs_turn_ = store_.is_clearing();
    if (lacks_memory(result)) {
      const bool was_restore = !is_turn_of_creates();
      if (was_restore && !needs_turn_ && use_reserve(outcomes)) continue;
      if (was_restore && !needs_turn_) look_at_first_restore(now_ns);
      if (was_restore && is_restore_stuck_ && advance_smallest_load()) continue;
      if (was_restore && is_turn_of_creates()) continue;
      if (!was_restore && !needs_turn_) pass_first(now_ns, outcomes);
      break;
    }
    outcomes.push_back({next->ticket, std::move(result)});
    erase(next);
    left -= std::min(left, store_.work_spent() - evicted_before);
  }
  fail_late(now_ns, outcomes);
}

// The first load may wait for the views of a client that needs a later one first.
bool Admission::advance_smallest_load() {
  const auto smallest = std::ranges::min_element(
      restores_, {}, [](const Waiting& load) { return bytes_of(load.spec); });
  if (smallest == restores_.begin()) return false;
  restores_.splice(restores_.begin(), restores_, smallest);
  is_restore_stuck_ = false;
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
  look_again_ns_ = now_ns + kLookEveryNs;
  is_create_stuck_ = !can_spill_ || !store_.could_fit(creates_.front().spec);
}

void Admission::pass_first(uint64_t now_ns, std::vector<CreateOutcome>& outcomes) {
  constexpr int kTriedMax = 16;
  look_at_first_create(now_ns);
  if (!may_pass_first(now_ns)) return;
  int tried = 0;
  uint64_t too_large_bytes = UINT64_MAX;  // the smallest for which there was no room
  for (auto next = std::next(creates_.begin()); next != creates_.end() && tried < kTriedMax;) {
    const Queue::iterator waiting = next++;
    const uint64_t bytes = bytes_of(waiting->spec);
    if (bytes >= too_large_bytes) continue;
    tried++;
    Result<Placement> result = store_.create(waiting->spec, kEvictionsMax, Search::kQuick);
    if (lacks_memory(result)) {
      too_large_bytes = bytes;
      continue;
    }
    outcomes.push_back({waiting->ticket, std::move(result)});
    erase(waiting);
  }
}

// Each create and each retry() asks for this.
void Admission::look_at_first_restore(uint64_t now_ns) {
  const CreateSpec& first = restores_.front().spec;
  const bool fits_now = store_.largest_free_bytes() >= bytes_of(first);
  if (can_spill_ && !fits_now && now_ns >= look_at_restore_ns_) {
    is_restore_hopeless_ = !store_.could_fit(first);
    look_at_restore_ns_ = store_.is_search_slow() ? now_ns + kLookEveryNs : now_ns;
  }
  is_restore_stuck_ = !fits_now && (!can_spill_ || is_restore_hopeless_);
}

// While room is being made, the front has waited for nobody but us, and so has a create that came
// without time to wait.
void Admission::fail_late(uint64_t now_ns, std::vector<CreateOutcome>& outcomes) {
  for (auto next = by_deadline_.begin(); next != by_deadline_.end() && next->first <= now_ns;) {
    const Queue::iterator late = (next++)->second;
    if (needs_turn_ && (is_front(late) || late->by_deadline->first <= late->since_ns)) continue;
    outcomes.push_back({late->ticket, std::unexpected(kNoRoom)});
    erase(late);
  }
}

// What fits into the reserve comes back there, where other nodes can read it. A secondary copy has
// no record of this node's, without which it would not leave the file for memory.
void Admission::restore_to_file(uint64_t since_ns, std::vector<CreateOutcome>& outcomes) {
  for (auto next = restores_.begin(); next != restores_.end();) {
    const Queue::iterator waiting = next++;
    if (needs_turn_ && is_front(waiting)) return;  // its room is being made
    const bool is_hopeless = !can_spill_ && is_restore_stuck_ && waiting == restores_.begin();
    if (waiting->since_ns > since_ns && !is_hopeless) continue;
    const CreateSpec& spec = waiting->spec;
    if (spec.creator != kSpillSession || spec.role != CopyRole::kPrimary ||
        store_.could_fit_in_reserve(bytes_of(spec)))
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
    if (needs_turn_ && is_front(waiting)) return;  // its room is being made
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
  return by_deadline_.empty() ? kForeverNs : by_deadline_.begin()->first;
}

void Admission::append(const CreateSpec& spec, CreateTicket ticket, uint64_t now_ns,
                       uint64_t deadline_ns) {
  Queue& queue = queue_of(spec);
  const auto waiting = queue.insert(queue.end(), Waiting{spec, ticket, now_ns, {}});
  waiting->by_deadline = by_deadline_.emplace(deadline_ns, waiting);
  OBJ_CHECK(by_ticket_.emplace(ticket, waiting).second);
}

Admission::Queue::iterator Admission::erase(Queue::iterator waiting) {
  by_ticket_.erase(waiting->ticket);
  by_deadline_.erase(waiting->by_deadline);
  // A plan of the front's is not the next one's.
  if (is_front(waiting)) needs_turn_ = needs_turn_ && this->waiting() > 1;
  Queue& queue = queue_of(waiting->spec);
  if (&queue == &restores_ && waiting == restores_.begin()) {
    is_restore_stuck_ = false;
    look_at_restore_ns_ = 0;
  }
  if (&queue == &creates_ && waiting == creates_.begin()) {
    is_create_stuck_ = false;
    look_again_ns_ = 0;
  }
  return queue.erase(waiting);
}

bool Admission::is_front(Queue::iterator waiting) { return waiting == front_queue().begin(); }

const CreateSpec* Admission::front() const {
  const Queue& queue = is_turn_of_creates() ? creates_ : restores_;
  return queue.empty() ? nullptr : &queue.front().spec;
}

}  // namespace obj
