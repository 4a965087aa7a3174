// SPDX-License-Identifier: Apache-2.0
#include "node/service/get_service.hh"

#include <algorithm>
#include <utility>

namespace obj {
namespace {

using session::Outcome;

bool is_absent(const CallMember& member) {
  return member.state != CallMember::State::kInMemory && member.state != CallMember::State::kFailed;
}

// Unlike find_sealed(), this does not count as a second use of the object.
std::optional<Placement> peek_sealed(const ObjectStore& store, const ObjectId& id) {
  const auto object = store.look_up(id);
  return object && object->sealed ? std::optional(object->placement) : std::nullopt;
}

// The same for a member. Its reference saves the search by id.
std::optional<Placement> peek_sealed(const ObjectStore& store, const CallMember& member) {
  const bool has_ref = member.state == CallMember::State::kInMemory;
  std::optional<Placement> found = has_ref ? store.sealed(member.ref) : std::nullopt;
  if (!found) found = peek_sealed(store, member.id);
  return found;
}

Outcome outcome_of_restore(const Error& error) {
  switch (error.code) {
    case ErrorCode::kInvalid:
    case ErrorCode::kNotFound: return Outcome::kDamaged;
    case ErrorCode::kTooLarge: return Outcome::kTooLarge;
    default: return Outcome::kUnavailable;
  }
}

}  // namespace

// ---- requests -----------------------------------------------------------------------------------

void GetService::get(RequestId request, const op::Get& get) {
  context_.counters.slow_gets++;
  if (get.call != 0) return take_view(request, get);
  if (get.timeout_ms == 0) return poll(request, get.id, get.pin_cell);
  if (arriving_ != nullptr && arriving_->session != request.session) start_arriving();
  if (arriving_ == nullptr) arriving_ = &calls_.add(request.session, Call::Kind::kGet);
  arriving_->deadline_ns = deadline_after_ms(context_.now_ns, get.timeout_ms);
  CallMember& member = arriving_->members.emplace_back(get.id);
  member.tag = request.tag;
  member.pin_cell = get.pin_cell;
  member.hints = get.hints;
  arriving_->has_hints |= get.hints.any();
  if (!get.more) start_arriving();
}

// A poll asks only this node. It starts a restore for the next get.
void GetService::poll(RequestId request, const ObjectId& id, uint32_t pin_cell) {
  if (const auto found = context_.store.find_sealed(id)) {
    context_.answers.set_pin(request.session, pin_cell, found->ref);
    return context_.answer(request, *found);
  }
  if (context_.is_cold(id)) {
    context_.counters.restores++;
    context_.storage->restore(id, context_.now_ns + kKeepAfterPollNs, context_.now_ns);
  }
  const Miss miss = misses_.here(id);
  context_.answer(request, miss.outcome, miss.why);
}

void GetService::wait(RequestId request, const op::Wait& wait) {
  context_.counters.waits++;
  if (const auto found = context_.store.find_sealed(wait.id)) {
    return context_.answer(request, *found);
  }
  if (context_.is_cold(wait.id)) return context_.answer(request, Outcome::kOk);
  if (wait.timeout_ms != 0) {
    return start(add_single(request, Call::Kind::kWait, wait.id, wait.timeout_ms));
  }
  const Miss miss = misses_.here(wait.id);
  context_.answer(request, miss.outcome, miss.why);
}

void GetService::pin(RequestId request, const op::Pin& pin) {
  start_local(request, pin.id, pin.timeout_ms, pin.owner);
}

void GetService::restore(RequestId request, const op::Restore& restore) {
  start_local(request, restore.id, restore.timeout_ms, {});
}

// Pin and restore apply only to an object that this node has.
void GetService::start_local(RequestId request, const ObjectId& id, int32_t timeout_ms,
                             const std::string& owner) {
  if (const auto found = context_.store.find_sealed(id)) {
    if (owner.empty()) return context_.answer(request, *found);
    return context_.answer(request, context_.store.pin(id, owner));
  }
  if (!context_.is_cold(id)) {
    // Another node may still have an object that this one evicted.
    const std::string why = context_.cluster == nullptr ? misses_.here(id).why : "";
    return context_.answer(request, Outcome::kNotFound, why);
  }
  if (timeout_ms == 0) return poll(request, id, 0);
  const Call::Kind kind = owner.empty() ? Call::Kind::kRestore : Call::Kind::kPin;
  Call& call = add_single(request, kind, id, timeout_ms);
  call.owner = owner;
  start(call);
}

Call& GetService::add_single(RequestId request, Call::Kind kind, const ObjectId& id,
                             int32_t timeout_ms) {
  Call& call = calls_.add(request.session, kind);
  call.deadline_ns = deadline_after_ms(context_.now_ns, timeout_ms);
  call.members.push_back({.id = id, .tag = request.tag});
  return call;
}

bool GetService::cancel(RequestId request) {
  start_arriving();
  CallMember* const member = calls_.find(request.session, request.tag);
  if (member == nullptr) return false;
  Call& call = *member->call;
  calls_.forget_request(*member);
  if (call.kind == Call::Kind::kLongGet) {
    for (CallMember& each : call.members) loader_.fail(each, Outcome::kCancelled, {});
  } else if (call.requests > 0) {
    loader_.fail(*member, Outcome::kCancelled, {});
  } else {
    const uint64_t keep_ns = call.kind == Call::Kind::kWait ? kKeepAfterWaitNs : 0;
    discard(call, std::min(call.deadline_ns, context_.now_ns + keep_ns));
  }
  settle();
  return true;
}

void GetService::end_session(SessionId session) {
  if (arriving_ != nullptr && arriving_->session == session) {
    discard(*std::exchange(arriving_, nullptr));
  }
  auto next = long_gets_.lower_bound({session, 0});
  while (next != long_gets_.end() && next->first.first == session) next = discard(next);
  long_ids_.erase(session);
  for (Call* const call : calls_.take_session(session)) discard(*call);
}

// ---- long gets ----------------------------------------------------------------------------------

void GetService::add_to_call(RequestId request, const op::CallAdd& add) {
  size_t& ids = long_ids_[request.session];
  if (ids >= add.ids_max) {
    return context_.answer(request, Outcome::kLimit, "multi-gets name more objects than pins_max");
  }
  Call*& call = long_gets_[{request.session, add.call}];
  if (call == nullptr) call = &calls_.add(request.session, Call::Kind::kLongGet);
  if (call->is_started || call->queue == Call::Queue::kReady) {
    return context_.answer(request, Outcome::kExists);
  }
  call->members.push_back({.id = add.id, .hints = add.hints});
  call->has_hints |= add.hints.any();
  ids++;
  context_.answer(request, Outcome::kOk);
}

void GetService::wait_for_call(RequestId request, const op::CallWait& wait) {
  const auto found = long_gets_.find({request.session, wait.call});
  if (found == long_gets_.end()) return context_.answer(request, Outcome::kNotFound);
  Call& call = *found->second;
  if (call.is_started || call.queue == Call::Queue::kReady) {
    return context_.answer(request, Outcome::kExists);
  }
  call.deadline_ns = deadline_after_ms(context_.now_ns, wait.timeout_ms);
  call.members.front().tag = request.tag;
  start(call);
}

void GetService::take_view(RequestId request, const op::Get& get) {
  const auto found = long_gets_.find({request.session, get.call});
  const bool is_ready = found != long_gets_.end() && found->second->queue == Call::Queue::kReady;
  if (!is_ready || get.member >= found->second->members.size()) {
    return context_.answer(request, Outcome::kNotFound);
  }
  CallMember& member = found->second->members[get.member];
  member.pin_cell = get.pin_cell;
  answer(request, member);
}

void GetService::end_call(RequestId request, const op::CallEnd& end) {
  const auto found = long_gets_.find({request.session, end.call});
  if (found != long_gets_.end()) {
    const uint32_t waiting_tag = found->second->members.front().tag;
    discard(found);
    if (waiting_tag != CallMember::kNoTag) {
      context_.answer({request.session, waiting_tag}, Outcome::kCancelled);
    }
  }
  context_.answer(request, Outcome::kOk);
}

GetService::LongGets::iterator GetService::discard(LongGets::iterator long_get) {
  Call& call = *long_get->second;
  long_ids_[call.session] -= call.members.size();
  if (call.queue == Call::Queue::kReady) admission_.on_delivered(call.size(), context_.now_ns);
  discard(call);
  return long_gets_.erase(long_get);
}

// ---- the life of a call -------------------------------------------------------------------------

void GetService::start_arriving() {
  if (arriving_ != nullptr) start(*std::exchange(arriving_, nullptr));
}

void GetService::start(Call& call) {
  calls_.start(call);
  loader_.add(call);
  settle();
}

void GetService::advance_calls() {
  start_arriving();  // with the gets that have come, if its client stopped halfway
  settle();
  while (Call* const call = calls_.first_expired(context_.now_ns)) expire(*call);
  if (loader_.has_changed() || admission_.needs_plan(context_.now_ns)) admit();
}

uint64_t GetService::next_call_deadline_ns() const {
  if (loader_.has_changed()) return context_.now_ns;
  return std::max(context_.now_ns,
                  std::min(calls_.next_deadline_ns(), admission_.next_deadline_ns()));
}

[[gnu::noinline]] void GetService::admit() {
  settle();
  while (admission_.needs_plan(context_.now_ns)) {
    replanned_.clear();
    admission_.plan(context_.now_ns, replanned_);
    if (replanned_.empty()) return;
    for (Call* const call : replanned_) loader_.follow_admission(*call);
    settle();
  }
}

void GetService::settle(Call& call) {
  if (!call.is_started) return;
  const bool is_wait = call.kind == Call::Kind::kWait;
  const uint32_t absent = call.missing() + call.remote() + (is_wait ? 0 : call.stored());
  if (absent == 0) {
    if (find_all(call)) finish(call, 0);
    return;
  }
  const bool is_resized = std::exchange(call.is_resized, false) && !is_wait;
  const bool may_not_fit =
      is_resized && !call.size().fits_into(context_.admission.budget().capacity());
  if (const auto miss = may_not_fit ? misses_.too_large(call) : std::nullopt) {
    context_.counters.remote_failures += call.remote();
    for (CallMember& member : call.members) {
      if (is_absent(member)) loader_.fail(member, miss->outcome, miss->why);
    }
    return;
  }
  if (is_resized) admission_.update(call, context_.now_ns);
  if (call.has_hints && call.needs_bundle) follow_hints(call);
  loader_.request_missing(call);
}

// REQUIRES: the cluster is asked for the same members next, before the driver's step.
void GetService::follow_hints(Call& call) {
  for (CallMember& member : call.members) {
    if (member.state != CallMember::State::kMissing || member.bundle != 0) continue;
    if (context_.locator == nullptr) {
      fail_if_not_waiting(member);
    } else if (member.hints.any()) {
      member.get_number =
          context_.locator->follow(member.id, member.hints, call.deadline_ns, context_.now_ns);
    }
  }
}

// No node has the object.
void GetService::fail_if_not_waiting(CallMember& member) {
  if (!member.hints.if_exists) return;
  if (const auto miss = misses_.nowhere(member.id)) loader_.fail(member, miss->outcome, miss->why);
}

// False: an object has left memory, unheld or superseded by a later put, and the call goes on.
bool GetService::find_all(Call& call) {
  bool are_all_there = true;
  for (CallMember& member : call.members) {
    if (member.state != CallMember::State::kInMemory) continue;
    if (context_.store.is_sealed(member.ref)) continue;
    loader_.look_again(member);
    are_all_there = false;
  }
  return are_all_there;
}

[[gnu::noinline]] void GetService::expire(Call& call) {
  const bool lacks_room = !call.is_loading && call.kind != Call::Kind::kWait &&
                          (call.queue == Call::Queue::kWaiting || call.missing() > 0);
  // Before the bundles end: only they keep the directory's answers at hand.
  for (CallMember& member : call.members) {
    if (member.state == CallMember::State::kFailed || peek_sealed(context_.store, member)) continue;
    Miss miss = misses_.at_deadline(member.id, lacks_room);
    // Such a get fails as soon as an answer from after its start denies the object. None came.
    if (member.hints.if_exists && miss.outcome == Outcome::kNotFound &&
        context_.locator != nullptr) {
      miss = {Outcome::kTimeout, "the directory or the ticket's holder did not answer in time"};
    }
    loader_.fail(member, miss.outcome, miss.why);
  }
  finish(call, context_.now_ns + kKeepAfterPollNs);
}

void GetService::finish(Call& call, uint64_t keep_until_ns) {
  if (call.kind == Call::Kind::kLongGet) {
    const uint32_t tag = call.members.front().tag;
    loader_.hold_all(call);
    loader_.end_bundles(call, keep_until_ns);
    calls_.stop(call);
    admission_.set_ready(call);
    if (tag != CallMember::kNoTag) context_.answer({call.session, tag}, Outcome::kOk);
    return;
  }
  for (const CallMember& member : call.members) {
    if (member.tag != CallMember::kNoTag) answer({call.session, member.tag}, member);
  }
  if (call.kind == Call::Kind::kGet) admission_.on_delivered(call.size(), context_.now_ns);
  discard(call, keep_until_ns);
}

inline void GetService::answer(RequestId request, const CallMember& member) {
  const std::optional<Placement> found = peek_sealed(context_.store, member);
  const Call& call = *member.call;
  if (!found) {
    // For a wait, being in this node's storage is enough.
    const bool is_stored = member.state == CallMember::State::kStored;
    static const std::string kNoReason;
    return context_.answer(request, is_stored ? Outcome::kOk : member.outcome,
                           member.reason == 0 ? kNoReason : call.reasons[member.reason - 1]);
  }
  if (call.kind == Call::Kind::kPin) {
    return context_.answer(request, context_.store.pin(member.id, call.owner));
  }
  if (call.kind == Call::Kind::kGet || call.kind == Call::Kind::kLongGet) {
    context_.answers.set_pin(request.session, member.pin_cell, found->ref);
  }
  context_.answer(request, *found);
}

void GetService::discard(Call& call, uint64_t keep_until_ns) {
  loader_.end_bundles(call, keep_until_ns);
  loader_.release_holds(call);
  loader_.forget(call);
  admission_.remove(call);
  calls_.stop(call);
  calls_.erase(call);
}

// ---- events -------------------------------------------------------------------------------------

bool GetService::on_sealed(const Placement& placement) {
  bool is_wanted = false;
  calls_.for_each_member(placement.id, [&](CallMember& member) {
    if (member.state == CallMember::State::kFailed) return;
    is_wanted = true;
    if (member.call->is_loading) admission_.on_progress();
    loader_.on_sealed(member, placement);
  });
  if (is_wanted) settle();
  return is_wanted;
}

// A pin or a restore meant the deleted object, and so did a multi-get whose objects were all on
// this node. Other gets go on waiting, for another put of the id.
void GetService::on_deleted(const ObjectId& id) {
  misses_.on_deleted(id);
  calls_.for_each_member(id, [&](CallMember& member) {
    const bool was_here =
        member.state == CallMember::State::kInMemory || member.state == CallMember::State::kStored;
    if (!was_here || peek_sealed(context_.store, id)) return;
    const Call& call = *member.call;
    const bool is_single_get = call.kind == Call::Kind::kGet && call.members.size() == 1;
    if (is_single_get || call.missing() + call.remote() > 0) return loader_.look_again(member);
    loader_.fail(member, Outcome::kNotFound, "it was deleted while the call waited");
  });
}

void GetService::on_restored(const Placement& placement) {
  const bool is_prefetch = prefetcher_.on_restore_ended(placement.id);
  if (!on_sealed(placement) && is_prefetch) prefetcher_.on_prefetched(placement.ref);
}

void GetService::on_lost(const ObjectId& id, const std::string& why) {
  if (context_.store.look_up(id)) return;  // a client of this node is putting it again
  calls_.for_each_member(id, [&](CallMember& member) {
    if (member.state != CallMember::State::kMissing) return;
    context_.counters.remote_failures++;
    loader_.fail(member, Outcome::kLost, why);
  });
  settle();
}

void GetService::on_nowhere(const ObjectId& id, uint64_t last_get) {
  calls_.for_each_member(id, [&](CallMember& member) {
    if (member.get_number > last_get) return;
    if (is_absent(member) && member.state != CallMember::State::kStored)
      fail_if_not_waiting(member);
  });
  settle();
}

void GetService::on_restore_failed(const ObjectId& id, const Error& error, const std::string& why) {
  prefetcher_.on_restore_ended(id);
  // The restore ran until the latest deadline of its calls, so advance() ends them.
  if (error.code == ErrorCode::kOutOfMemory) return;
  calls_.for_each_member(id, [&](CallMember& member) {
    if (!is_absent(member)) return;
    context_.counters.restore_failures++;
    loader_.fail(member, outcome_of_restore(error), why);
  });
  settle();
}

void GetService::on_record_dropped(const ObjectId& id) {
  calls_.for_each_member(id, [this](CallMember& member) {
    if (member.state == CallMember::State::kStored) loader_.look_again(member);
  });
}

// The record kept these gets from failing, so they ask again. Only a node of a cluster withholds.
void GetService::on_withheld_gone(const ObjectId& id) {
  if (context_.locator == nullptr) return;
  calls_.for_each_member(id, [&](const CallMember& member) {
    if (!member.hints.if_exists || !is_absent(member)) return;
    context_.locator->follow(id, {.if_exists = true}, member.call->deadline_ns, context_.now_ns);
  });
}

void GetService::on_record_found(const ObjectId& id) {
  calls_.for_each_member(id, [this](CallMember& member) {
    if (is_absent(member)) loader_.look_again(member);
  });
}

void GetService::on_located(const ObjectId& id, uint64_t arena_bytes) {
  calls_.for_each_member(id, [&](CallMember& member) { loader_.on_located(member, arena_bytes); });
}

void GetService::on_located_batch(uint64_t now_ns) {
  context_.now_ns = now_ns;
  admit();
}

void GetService::on_bundle_done(BundleId bundle, uint64_t now_ns) {
  context_.now_ns = now_ns;
  if (prefetcher_.on_bundle_ended(bundle)) return;
  loader_.on_bundle_done(bundle);
  settle();
}

void GetService::on_bundle_failed(BundleId bundle, std::span<const PullFailure> failures,
                                  uint64_t now_ns) {
  context_.now_ns = now_ns;
  if (prefetcher_.on_bundle_ended(bundle)) return;
  loader_.on_bundle_failed(bundle, failures);
  settle();
}

void GetService::on_bundle_split(BundleId bundle, BundleId part, std::span<const ObjectId> ids) {
  if (!prefetcher_.on_bundle_split(bundle, part, ids.size())) {
    loader_.on_bundle_split(bundle, part, ids);
  }
}

}  // namespace obj
