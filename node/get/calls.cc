// SPDX-License-Identifier: Apache-2.0
#include "node/get/calls.hh"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <ranges>
#include <utility>

#include "fabric/pull/pull_options.hh"
#include "node/get/pull_driver.hh"
#include "store/object_entry.hh"

namespace obj {
namespace {

using session::Outcome;

size_t unawaited_count(Call::Kind kind) {
  return kind == Call::Kind::kPrefetch || kind == Call::Kind::kLeftOver ? 1 : 0;
}

// Only a replica's requester is told of a lack of memory.
Outcome outcome_of_pull(const Call& call, const PullFailure& failure) {
  const ErrorCode code = failure.error.code;
  if (failure.is_damaged) return Outcome::kDamaged;
  if (code == ErrorCode::kOutOfMemory && !call.has_client()) return Outcome::kOutOfMemory;
  return code == ErrorCode::kTooLarge ? Outcome::kTooLarge : Outcome::kUnavailable;
}

// Only a client's request counts as a use of the object.
std::optional<Placement> find_for(const Call& call, ObjectStore& store, const ObjectId& id) {
  if (call.has_client()) return store.find_sealed(id);
  const auto object = store.look_up(id);
  return object && object->sealed ? std::optional(object->placement) : std::nullopt;
}

}  // namespace

// ---- the table ----------------------------------------------------------------------------------

Call& CallTable::add(SessionId session, Call::Kind kind) {
  std::list<Call>& spares = spares_[kind >= Call::Kind::kWait ? 1 : 0];
  if (spares.empty()) spares.emplace_back();
  calls_.splice(calls_.end(), spares, spares.begin());
  Call& call = calls_.back();
  call.place = std::prev(calls_.end());
  call.session = session;
  call.kind = kind;
  unawaited_ += unawaited_count(kind);
  return call;
}

void CallTable::erase(Call& call) {
  unawaited_ -= unawaited_count(call.kind);
  std::list<Call>& spares = spares_[call.is_background() ? 1 : 0];
  if (spares.size() >= kSparesMax || call.members.capacity() > kSpareMembersMax) {
    calls_.erase(call.place);
    return;
  }
  spares.splice(spares.begin(), calls_, call.place);
  std::vector<CallMember> members = std::move(call.members);
  members.clear();
  std::destroy_at(&call);
  std::construct_at(&call);
  call.members = std::move(members);
}

void CallTable::end_by(Call& call, uint64_t deadline_ns) {
  if (call.deadline_ns <= deadline_ns) return;
  if (call.deadline_ns != kForeverNs) by_deadline_.erase(call.by_deadline);
  call.deadline_ns = deadline_ns;
  call.by_deadline = by_deadline_.emplace(deadline_ns, &call);
}

std::vector<Call*> CallTable::oldest(Call::Kind kind, size_t count) {
  std::vector<Call*> found;
  for (auto next = calls_.begin(); next != calls_.end() && found.size() < count; ++next) {
    if (next->kind == kind) found.push_back(&*next);
  }
  return found;
}

void CallTable::start(Call& call) {
  call.is_started = true;
  auto& requests = requests_.of(call.session);
  for (CallMember& member : call.members) {
    member.call = &call;
    link(member);
    if (member.tag == CallMember::kNoTag) continue;
    requests.add(member.tag, &member);
    call.requests++;
  }
  request_count_ += call.requests;
  if (call.deadline_ns == kForeverNs) return;
  call.by_deadline = by_deadline_.emplace_hint(by_deadline_.end(), call.deadline_ns, &call);
}

void CallTable::stop(Call& call) {
  if (!std::exchange(call.is_started, false)) return;
  for (CallMember& member : call.members) unlink(member);
  if (call.requests > 0) {
    auto& requests = requests_.of(call.session);
    for (CallMember& member : call.members) {
      const uint32_t tag = std::exchange(member.tag, CallMember::kNoTag);
      if (tag != CallMember::kNoTag) requests.erase(tag);
    }
    request_count_ -= std::exchange(call.requests, 0);
  }
  if (call.deadline_ns != kForeverNs) by_deadline_.erase(call.by_deadline);
}

void CallTable::link(CallMember& member) {
  CallMember* const first = &by_id_.find_or_insert(member.id, [&]() -> auto& { return member; });
  if (first == &member) {
    member.next = member.previous = &member;
    return;
  }
  CallMember* const last = std::exchange(first->previous, &member);
  last->next = &member;
  member.next = first;
  member.previous = last;
  member.is_duplicate = last->call == member.call;
}

void CallTable::unlink(CallMember& member) {
  if (member.next == &member) return by_id_.erase(member);
  member.next->previous = member.previous;
  member.previous->next = member.next;
  if (by_id_.contains(member)) by_id_.replace(member, *member.next);
}

CallMember* CallTable::find(SessionId session, uint32_t tag) {
  CallMember* const* const member = requests_.find(session, tag);
  return member == nullptr ? nullptr : *member;
}

void CallTable::forget_request(CallMember& member) {
  if (member.tag == CallMember::kNoTag) return;
  requests_.erase(member.call->session, std::exchange(member.tag, CallMember::kNoTag));
  member.call->requests--;
  request_count_--;
}

std::vector<Call*> CallTable::take_session(SessionId session) {
  std::vector<Call*> calls;
  for (CallMember* const member : requests_.take_session(session)) {
    member->tag = CallMember::kNoTag;
    request_count_--;
    if (--member->call->requests == 0) calls.push_back(member->call);
  }
  return calls;
}

Call* CallTable::first_expired(uint64_t now_ns) const {
  const bool is_due = !by_deadline_.empty() && by_deadline_.begin()->first <= now_ns;
  return is_due ? by_deadline_.begin()->second : nullptr;
}

uint64_t CallTable::next_deadline_ns() const {
  return by_deadline_.empty() ? kForeverNs : by_deadline_.begin()->first;
}

// ---- members ------------------------------------------------------------------------------------

inline void CallLoader::set_state(CallMember& member, State state, uint64_t arena_bytes) {
  Call& call = *member.call;
  call.set_state(member, state, arena_bytes);
  if (std::exchange(member.has_arrived, false)) call.arrivals--;
  if (member.is_linked() && !member.is_elsewhere()) parts_.cluster->driver.manager().drop(member);
  if (state == State::kMissing && !member.is_linked()) call.needs_request = true;
  note_change(call);
}

void CallLoader::add(Call& call) {
  call.count(State::kMissing) = static_cast<uint32_t>(call.members.size());
  call.is_resized = true;
  call.needs_request = true;
  note_change(call);
  for (CallMember& member : std::views::reverse(call.members)) find_here(member);
  if (call.has_client()) parts_.counters.restores += call.stored();
}

inline void CallLoader::find_here(CallMember& member) {
  const auto found = find_for(*member.call, parts_.store, member.id);
  if (found) return on_sealed(member, *found);
  release_hold(member);
  const SpillCopy* const copy = parts_.find_cold(member.id);
  if (copy == nullptr && member.is_linked()) return;  // the cluster says where it is
  if (copy == nullptr && member.state == State::kMissing && member.call->needs_request) return;
  if (copy == nullptr) return set_state(member, State::kMissing, 0);
  set_state(member, State::kStored, extent_bytes(copy->data_bytes, copy->metadata_bytes));
}

// A background call whose object has gone to storage must be admitted for the restore.
void CallLoader::look_again(CallMember& member) {
  find_here(member);
  if (member.call->is_loading && !member.call->is_background()) load(member);
}

void CallLoader::find_arrivals(Call& call) {
  call.arrivals = 0;
  for (CallMember& member : call.members) {
    if (std::exchange(member.has_arrived, false)) look_again(member);
  }
}

void CallLoader::on_sealed(CallMember& member, const Placement& placement) {
  const bool is_in_arena = placement.offset < capacity_bytes_;
  if (!is_in_arena) member.call->may_grow = true;
  set_state(member, State::kInMemory, is_in_arena ? extent_bytes(placement) : 0);
  if (member.is_held && member.ref != placement.ref) release_hold(member);
  member.ref = placement.ref;
  const Call& call = *member.call;
  // The last object needs no hold, because GetService answers the call next.
  const bool is_last = call.missing() + call.remote() + call.stored() == 0;
  if (call.is_loading && !is_last && !member.is_held)
    member.is_held = parts_.store.hold(member.ref);
}

void CallLoader::hold_replaced(CallMember& member, const Placement& placement) {
  release_hold(member);
  set_state(member, State::kInMemory, extent_bytes(placement));
  member.ref = placement.ref;
  member.is_held = member.is_replaced = true;
  parts_.pins.add(member.ref);
}

void CallLoader::hold_confirmed(CallMember& member) {
  release_hold(member);
  member.is_held = parts_.store.hold(member.ref);
}

void CallLoader::fail(CallMember& member, Outcome outcome, const std::string& why) {
  release_hold(member);
  set_state(member, State::kFailed, 0);
  member.outcome = outcome;
  std::vector<std::string>& reasons = member.call->reasons;
  if (!why.empty() && (reasons.empty() || reasons.back() != why)) reasons.push_back(why);
  member.reason = why.empty() ? 0 : static_cast<uint32_t>(reasons.size());
}

// ---- loading ------------------------------------------------------------------------------------

// A restore cannot be cancelled. Those of a stopped call bring objects that nothing holds.
void CallLoader::follow_admission(Call& call) {
  if (std::exchange(call.is_loading, call.may_load) == call.may_load) return;
  for (CallMember& member : call.members) {
    if (member.is_linked()) {
      parts_.cluster->driver.manager().set_pulling(member, call.is_loading);
    } else {
      call.is_loading ? load(member) : release_hold(member);
    }
  }
}

// The object may have left memory or storage while the call waited.
inline void CallLoader::load(CallMember& member) {
  if (member.is_elsewhere()) return;
  if (member.state == State::kInMemory && member.call->is_background()) {
    return note_change(*member.call);  // it has only waited for its turn
  }
  if (member.state == State::kInMemory && !member.is_held) {
    member.is_held = parts_.store.hold(member.ref);
    if (!member.is_held) find_here(member);
  }
  if (member.state == State::kStored && !parts_.is_cold(member.id)) find_here(member);
  if (member.state != State::kStored) return;
  parts_.storage->restore(member.id, member.call->deadline_ns, parts_.now_ns);
}

void CallLoader::hold_all(Call& call) {
  for (CallMember& member : call.members) {
    if (member.is_held) continue;
    const auto object = parts_.store.look_up(member.id);
    if (object) member.ref = object->placement.ref;
    member.is_held = object && parts_.store.hold(member.ref);
  }
}

// Each becomes the warmest, so the later members will leave first.
void CallLoader::release_holds(Call& call) {
  for (CallMember& member : std::views::reverse(call.members)) release_hold(member);
}

inline void CallLoader::release_hold(CallMember& member) {
  if (!std::exchange(member.is_held, false)) return;
  if (member.is_replaced) [[unlikely]] {
    member.is_replaced = false;
    if (parts_.cluster != nullptr) parts_.pins.remove(member.ref);
  } else {
    parts_.store.release_hold(member.ref);
  }
  parts_.admission.wake();
}

// ---- other nodes --------------------------------------------------------------------------------

// Without a cluster, or while the node shuts down, a client's members wait for a local put.
void CallLoader::request_missing(Call& call) {
  if (!std::exchange(call.needs_request, false)) return;
  for (CallMember& member : call.members) {
    if (member.state != State::kMissing || member.is_linked()) continue;
    const Result<uint64_t> bytes =
        parts_.cluster != nullptr ? parts_.cluster->driver.want(member, member.id, parts_.now_ns)
                                  : std::unexpected(Error{ErrorCode::kDisconnected});
    if (bytes) {
      if (*bytes > 0) on_located(member, *bytes);
      if (call.is_loading) parts_.cluster->driver.manager().set_pulling(member, true);
    } else if (bytes.error().code == ErrorCode::kLimit || !call.has_client()) {
      if (call.has_client()) parts_.counters.remote_failures++;
      fail(member, Outcome::kLimit, "too many objects of other nodes are wanted at once");
    }
  }
}

void CallLoader::drop_wants(Call& call) {
  if (call.claim_hook.is_linked()) claims_.erase(claims_.iterator_to(call));
  if (call.missing() + call.remote() == 0) return;
  for (CallMember& member : call.members) {
    if (member.is_linked()) parts_.cluster->driver.manager().drop(member);
  }
}

void CallLoader::on_located(Want& want, uint64_t extent_bytes) {
  auto& member = static_cast<CallMember&>(want);
  Call& call = *member.call;
  call.set_state(member, extent_bytes > 0 ? State::kRemote : State::kMissing, extent_bytes);
  if (extent_bytes > 0) call.has_new_holders = call.has_progressed = true;
  note_change(call);
}

// The store is in the middle of a seal, and on_sealed() normally follows.
void CallLoader::on_arrived(Want& want) {
  auto& member = static_cast<CallMember&>(want);
  Call& call = *member.call;
  member.has_arrived = call.has_progressed = true;
  call.arrivals++;
  note_change(call);
}

void CallLoader::on_failed(Want& want, const PullFailure& failure) {
  auto& member = static_cast<CallMember&>(want);
  if (member.call->has_client()) parts_.counters.remote_failures++;
  fail(member, outcome_of_pull(*member.call, failure), to_text(failure));
}

// ---- claims -------------------------------------------------------------------------------------

void CallLoader::start_claim_timer(Call& call) {
  constexpr uint64_t kDelayNs = 2'000'000;
  constexpr uint64_t kDelayNsPerObject = 16'000;
  call.has_new_holders = false;
  if (call.claim_hook.is_linked() || call.kind == Call::Kind::kPrefetch) return;
  call.claim_delay_ns = kDelayNs + (call.missing() + call.remote()) * kDelayNsPerObject;
  set_claim_timer(call);
}

void CallLoader::set_claim_timer(Call& call) {
  call.has_progressed = false;
  call.claim_at_ns = parts_.now_ns + call.claim_delay_ns;
  claims_.insert(claims_.end(), call);
}

// A claim costs as much as the read of a small object, so a call of small objects claims none while
// it makes progress.
void CallLoader::claim_overdue() {
  while (next_deadline_ns() <= parts_.now_ns) {
    Call& call = *claims_.begin();
    claims_.erase(claims_.begin());
    uint64_t wants = 0;
    uint64_t bytes = 0;
    for (const CallMember& member : call.members) {
      wants += member.is_linked() ? 1U : 0U;
      bytes += member.is_linked() ? member.arena_bytes : 0;
    }
    if (call.has_progressed && bytes <= wants * PullOptions{}.small_bytes_max) {
      set_claim_timer(call);  // the delay does not shrink, since each look goes over all members
      continue;
    }
    bool looks_again = false;
    for (const CallMember& member : call.members) {
      if (!member.is_linked()) continue;
      looks_again |= !parts_.cluster->driver.claim_copy(member, parts_.now_ns);
    }
    if (looks_again) start_claim_timer(call);
  }
}

// ---- changed calls ------------------------------------------------------------------------------

void CallLoader::forget(Call& call) {
  if (!std::exchange(call.is_changed, false)) return;
  const auto found = std::find(changed_.rbegin(), changed_.rend(), &call);
  if (found != changed_.rend()) *found = nullptr;
}

}  // namespace obj
