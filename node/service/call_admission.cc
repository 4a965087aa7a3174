// SPDX-License-Identifier: Apache-2.0
#include "node/service/call_admission.hh"

#include <algorithm>
#include <iterator>
#include <utility>

#include "store/object_extent.hh"

namespace obj {
namespace {

// The directory normally locates all members within this time: 5 ms, and 4 us for each. Until then
// it is not known whether the call fits at all.
uint64_t locating_ns(const Call& call) { return 5'000'000 + call.members.size() * 4'000; }

void set_may_load(Call& call, bool may_load, std::vector<Call*>& changed) {
  if (std::exchange(call.may_load, may_load) != may_load) changed.push_back(&call);
}

}  // namespace

// ---- the lists ----------------------------------------------------------------------------------

// A revocable call that becomes complete goes on loading, until the next plan has judged it.
void CallAdmission::update(Call& call, uint64_t now_ns) {
  const Space charge = call.may_load ? call.size() : Space{};
  const bool was_complete = call.queue == Queue::kWaiting || call.queue == Queue::kAdmitted;
  if (call.missing() == 0 ? was_complete : call.queue == Queue::kRevocable) {
    recharge(call, charge);
  } else if (call.missing() == 0) {
    call.queued_at_ns = now_ns;
    call.rests_until_ns = 0;
    move(call, Queue::kWaiting, charge);
  } else if (call.may_load) {
    move(call, Queue::kRevocable, charge);
  } else if (call.slots == 0) {
    return remove(call);
  } else if (call.queue != Queue::kIncomplete) {
    call.rests_until_ns = now_ns + locating_ns(call);
    move(call, Queue::kIncomplete);
  }
  is_dirty_ = true;
}

void CallAdmission::set_ready(Call& call) {
  move(call, Queue::kReady, call.size());
  is_dirty_ = true;
}

void CallAdmission::remove(Call& call) {
  if (call.queue == Queue::kNone) return;
  move(call, Queue::kNone);
  is_dirty_ = true;
}

void CallAdmission::on_delivered(Space size, uint64_t now_ns) {
  delivered_ = delivered_ + size;
  delivered_at_ns_ = now_ns;
}

void CallAdmission::move(Call& call, Queue queue, Space charge) {
  if (call.queue != Queue::kNone) {
    List& from = list(call.queue);
    from.calls.erase(from.calls.iterator_to(call));
    from.charges = from.charges - call.charge;
  }
  call.queue = queue;
  call.charge = charge;
  if (queue == Queue::kNone) return;
  list(queue).calls.push_back(call);
  list(queue).charges = list(queue).charges + charge;
}

void CallAdmission::recharge(Call& call, Space charge) {
  Space& charges = list(call.queue).charges;
  charges = charges - std::exchange(call.charge, charge) + charge;
}

void CallAdmission::grant(Call& call, Space charge, std::vector<Call*>& changed) {
  move(call, call.missing() == 0 ? Queue::kAdmitted : Queue::kRevocable, charge);
  set_may_load(call, true, changed);
}

Space CallAdmission::charges() const {
  Space sum;
  for (const List& each : lists_) sum = sum + each.charges;
  return sum;
}

bool CallAdmission::is_resting(const Call& call, uint64_t now_ns) {
  if (call.rests_until_ns <= now_ns) return false;
  rested_at_ns_ = std::min(rested_at_ns_, call.rests_until_ns);
  return true;
}

// ---- planning -----------------------------------------------------------------------------------

uint64_t CallAdmission::due_ns() const {
  const bool is_contested =
      waiting() > 0 || (!list(Queue::kRevocable).calls.empty() && tickets_.waiting_creates() > 0);
  if (is_dirty_ || (is_contested && tickets_.wakes() != wakes_seen_)) return 0;
  if (!is_contested && list(Queue::kIncomplete).calls.empty()) return kForeverNs;
  return std::min(rested_at_ns_, planned_at_ns_ + kReplanNs);
}

void CallAdmission::plan(uint64_t now_ns, std::vector<Call*>& changed) {
  if (waiting() > 0 || tickets_.waiting() > 0) pause_unserved(now_ns, changed);
  tickets_.waiting() > 0 ? relieve_stall(now_ns, changed) : on_progress();
  if (due_ns() <= now_ns) {
    wakes_seen_ = tickets_.wakes();
    planned_at_ns_ = now_ns;
    rested_at_ns_ = kForeverNs;
    is_dirty_ = !plan_by_estimate(now_ns, changed);
    if (is_dirty_ && now_ns >= exact_plan_at_ns_) plan_exactly(now_ns, changed);
  }
  // The pins of a prefetch cannot move, and may be what an admitted call is stuck behind.
  stops_prefetches_ = list(Queue::kAdmitted).charges.bytes > 0 && stalled_since_ns_ <= now_ns &&
                      now_ns - stalled_since_ns_ < kStallNs;
  const Space admitted = list(Queue::kAdmitted).charges + list(Queue::kReady).charges;
  budget_.set_waiting_calls(waiting() > 0);
  budget_.set_admitted_bytes(stops_prefetches_ ? budget_.capacity().bytes : admitted.bytes);
}

// Counts shared objects several times and delivered ones as still viewed, and so needs no scan of
// the pins and no table. False: the estimate leaves some call without room.
bool CallAdmission::plan_by_estimate(uint64_t now_ns, std::vector<Call*>& changed) {
  auto& waiting_calls = list(Queue::kWaiting).calls;
  auto& incomplete = list(Queue::kIncomplete).calls;
  const bool has_lent = !list(Queue::kRevocable).calls.empty();
  if (waiting_calls.empty() && incomplete.empty() && !has_lent) return true;
  if (tickets_.is_load_stuck()) return false;  // there may be views that nobody has counted
  const Space whole_room = budget_.room();
  const Space room = whole_room - delivered_ - waiting_create(whole_room);
  const auto fits = [&](const Call& call) {
    return (charges() - call.charge + call.size()).fits_into(room);
  };
  while (!waiting_calls.empty()) {
    Call& call = waiting_calls.front();
    if (is_resting(call, now_ns) || !fits(call)) return false;
    grant(call, call.size(), changed);
  }
  for (auto next = incomplete.begin(); next != incomplete.end();) {
    Call& call = *next++;
    if (is_resting(call, now_ns)) continue;
    if (!fits(call)) return false;
    grant(call, call.size(), changed);
  }
  return !has_lent || charges().fits_into(room);
}

[[gnu::noinline]] void CallAdmission::plan_exactly(uint64_t now_ns, std::vector<Call*>& changed) {
  // About four times the cost of an object, so that planning leaves most of the time to others.
  constexpr uint64_t kPauseNsPerObject = 200;
  budget_.count_views(now_ns);
  delivered_ = {};
  RoomTally tally(store_, budget_);
  const auto count = [&](Queue queue) {
    for (Call& call : list(queue).calls) {
      const bool overflows = queue == Queue::kAdmitted && call.overflows;
      recharge(call, overflows ? Space{} : tally.need_of(call).padded);
      if (!overflows) tally.take(call, call.charge);
    }
  };
  count(Queue::kReady);
  const Space room = tally.left();
  count(Queue::kAdmitted);
  const bool is_blocked = admit_waiting(tally, room, now_ns, changed);
  for (Call& call : list(Queue::kWaiting).calls) {
    recharge(call, {});
    set_may_load(call, false, changed);
  }
  lend_rest(tally, is_blocked ? room : waiting_create(room), now_ns, changed);
  is_dirty_ = false;
  const uint64_t objects = tally.members_seen() + budget_.viewed().slots + waiting() / 8;
  exact_plan_at_ns_ = now_ns + objects * kPauseNsPerObject;
}

// `room`: what would be left without admitted calls. True: a waiting call lets no other start.
bool CallAdmission::admit_waiting(RoomTally& tally, Space room, uint64_t now_ns,
                                  std::vector<Call*>& changed) {
  auto& calls = list(Queue::kWaiting).calls;
  const Space create = waiting_create(room);
  uint32_t passed = 0;
  for (auto next = calls.begin(); next != calls.end();) {
    Call& call = *next++;
    if (is_resting(call, now_ns) || needs_unresponsive_storage(call)) continue;
    const RoomTally::Need need = tally.need_of(call);
    const bool is_alone = list(Queue::kAdmitted).charges == Space{};
    const bool fits = (is_alone ? need.tight : need.padded + create).fits_into(tally.left());
    const bool waits_for_clients = !need.tight.fits_into(room);
    call.overflows = !fits && waits_for_clients && may_overflow(call, now_ns);
    if (fits) {
      tally.take(call, need.padded);
      grant(call, need.padded, changed);
    } else if (call.overflows) {
      grant(call, {}, changed);
    } else if (blocks_later_calls(call, waits_for_clients, now_ns)) {
      return true;
    } else if (!waits_for_clients && ++passed > kPassedMax) {
      break;
    }
  }
  return false;
}

// Incomplete calls load what exists of their objects, in the room that nobody else asks for.
void CallAdmission::lend_rest(RoomTally& tally, Space kept, uint64_t now_ns,
                              std::vector<Call*>& changed) {
  // As in admit_waiting(), only a call that has the room to itself is measured without padding.
  bool is_alone = kept == Space{} && list(Queue::kAdmitted).charges == Space{};
  const auto take = [&](const Call& call, const RoomTally::Need& need) {
    if (!(is_alone ? need.tight : need.padded + kept).fits_into(tally.left())) return false;
    tally.take(call, need.padded);
    is_alone = is_alone && need.padded == Space{};
    return true;
  };
  auto& lent = list(Queue::kRevocable).calls;
  for (auto next = lent.begin(); next != lent.end();) {
    Call& call = *next++;
    const RoomTally::Need need = tally.need_of(call);
    recharge(call, need.padded);
    if (take(call, need)) continue;
    call.rests_until_ns = now_ns + kReplanNs;
    move(call, Queue::kIncomplete);
    set_may_load(call, false, changed);
  }
  auto& incomplete = list(Queue::kIncomplete).calls;
  uint32_t passed = 0;
  for (auto next = incomplete.begin(); next != incomplete.end() && passed <= kPassedMax;) {
    Call& call = *next++;
    if (is_resting(call, now_ns)) continue;
    const RoomTally::Need need = tally.need_of(call);
    if (take(call, need)) {
      grant(call, need.padded, changed);
    } else {
      passed++;
    }
  }
}

// The first waiting create has a claim on the room too, unless it waits for clients anyway.
Space CallAdmission::waiting_create(Space room) const {
  const CreateSpec* const create = tickets_.first_create();
  if (create == nullptr) return {};
  const uint64_t bytes = extent_bytes(create->data_bytes, create->metadata_bytes);
  return Space{bytes, 1}.fits_into(room) ? Space{bytes + padding_after(bytes), 1} : Space{};
}

// Restores can also use the reserve and the fallback file, so they need not wait for views. A call
// of several objects would hold some of them meanwhile, and so tries that last, and alone.
bool CallAdmission::may_overflow(const Call& call, uint64_t now_ns) const {
  if (call.remote() > 0) return false;
  if (call.slots == 1) return true;
  if (!list(Queue::kAdmitted).calls.empty() || now_ns - call.queued_at_ns < kStallNs) return false;
  uint64_t stored_bytes = 0;
  for (const CallMember& member : call.members) {
    const bool counts = member.state == CallMember::State::kStored && !member.is_duplicate;
    stored_bytes += counts ? member.arena_bytes : 0;
  }
  const Ledger& ledger = store_.ledger();
  return stored_bytes <= ledger.reserve_capacity_bytes + ledger.fallback_capacity_bytes;
}

// Admitted calls end by themselves, so a call that waits only for them lets nobody pass. Views may
// belong to a client that needs a later call first. A call that waits for views therefore stops
// later calls only at times, and only while those that passed it may still release theirs.
bool CallAdmission::blocks_later_calls(const Call& call, bool waits_for_clients,
                                       uint64_t now_ns) const {
  const uint64_t waited_ns = now_ns - call.queued_at_ns;
  if (waited_ns < kAgeingNs) return false;
  if (!waits_for_clients) return true;
  const bool may_be_released = now_ns - delivered_at_ns_ < kStallNs + waited_ns / 64;
  return may_be_released && !Admission::is_time_to_pass(waited_ns);
}

// ---- stalls -------------------------------------------------------------------------------------

bool CallAdmission::needs_unresponsive_storage(const Call& call) const {
  return call.stored() > 0 && std::ranges::any_of(call.members, [this](const CallMember& member) {
           return member.state == CallMember::State::kStored &&
                  context_.storage->is_unresponsive(member.id);
         });
}

// Such a call would keep its room until its deadline.
[[gnu::noinline]] void CallAdmission::pause_unserved(uint64_t now_ns, std::vector<Call*>& changed) {
  if (now_ns - storage_checked_at_ns_ < kStallNs) return;
  storage_checked_at_ns_ = now_ns;
  auto& calls = list(Queue::kAdmitted).calls;
  for (auto next = calls.begin(); next != calls.end();) {
    Call& call = *next++;
    if (needs_unresponsive_storage(call)) pause(call, now_ns, changed);
  }
}

// The budget knows nothing of gaps between views, or of storage that takes no writes. Calls that
// fit by the budget can therefore each hold memory that the other needs.
bool CallAdmission::is_stalled() const {
  if (!tickets_.is_load_stuck() && !tickets_.is_create_stuck()) return false;
  const uint64_t loading = store_.being_pulled().objects + store_.being_restored().objects;
  return loading == 0 && !tickets_.needs_turn();
}

[[gnu::noinline]] void CallAdmission::relieve_stall(uint64_t now_ns, std::vector<Call*>& changed) {
  if (!is_stalled()) return on_progress();
  stalled_since_ns_ = std::min(stalled_since_ns_, now_ns);
  if (now_ns - std::max(stalled_since_ns_, relieved_at_ns_) < kStallNs) return;
  relieved_at_ns_ = now_ns;
  const bool holds = store_.held().objects > 0 || store_.ledger().reserve.objects > 0;
  if (holds && !list(Queue::kRevocable).calls.empty()) {
    return pause(Queue::kRevocable, 0, now_ns, changed);
  }
  if (!tickets_.is_load_stuck()) return;
  if (holds && list(Queue::kAdmitted).calls.size() > 1) {
    pause(Queue::kAdmitted, 1, now_ns, changed);
  } else if (waiting() > 0 || (holds && tickets_.waiting_creates() > 0)) {
    pause(Queue::kAdmitted, 0, now_ns, changed);
  }
}

// Sends all but the first `spared` calls of the list to the back of the queue.
void CallAdmission::pause(Queue queue, size_t spared, uint64_t now_ns,
                          std::vector<Call*>& changed) {
  auto& calls = list(queue).calls;
  while (calls.size() > spared) {
    pause(*std::next(calls.begin(), static_cast<ptrdiff_t>(spared)), now_ns, changed);
  }
}

void CallAdmission::pause(Call& call, uint64_t now_ns, std::vector<Call*>& changed) {
  call.queued_at_ns = now_ns;
  call.rests_until_ns = now_ns + 2 * kStallNs;
  call.overflows = false;
  pauses_++;
  move(call, call.missing() == 0 ? Queue::kWaiting : Queue::kIncomplete);
  set_may_load(call, false, changed);
  is_dirty_ = true;
}

}  // namespace obj
