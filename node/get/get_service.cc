// SPDX-License-Identifier: Apache-2.0
#include "node/get/get_service.hh"

#include <algorithm>
#include <utility>

#include "node/get/pull_driver.hh"
#include "node/lookup/cluster_locator.hh"
#include "node/replicas/replication.hh"

namespace obj {
namespace {

using session::Outcome;

bool is_absent(const CallMember& member) {
  return member.state != CallMember::State::kInMemory && member.state != CallMember::State::kFailed;
}

// Unlike find_sealed(), this does not count as a second use of the object.
[[gnu::noinline]] std::optional<Placement> peek_sealed(const ObjectStore& store,
                                                       const ObjectId& id) {
  const auto object = store.look_up(id);
  return object && object->sealed ? std::optional(object->placement) : std::nullopt;
}

// The same for a member. Its reference saves the search by id.
inline std::optional<Placement> peek_sealed(const ObjectStore& store, const CallMember& member) {
  const bool has_ref = member.state == CallMember::State::kInMemory;
  std::optional<Placement> found = has_ref ? store.sealed(member.ref) : std::nullopt;
  if (!found)
    found = member.is_replaced ? store.inventory().placement(member.ref.slot)
                               : peek_sealed(store, member.id);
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
  parts_.counters.slow_gets++;
  if (get.call != 0) return take_view(request, get);
  if (get.timeout_ms == 0 && awaits_confirmation(get.id)) {
    Call& call = add_single(request, Call::Kind::kGet, get.id, kConfirmMs);
    call.members.front().pin_cell = get.pin_cell;
    call.members.front().hints.if_exists = call.has_hints = true;
    return start(call);
  }
  if (get.timeout_ms == 0) {
    // A poll that misses has not asked the other nodes, and a get that does usually follows.
    const Outcome outcome = poll(request, get.id, get.pin_cell);
    if (outcome == Outcome::kOk || parts_.cluster == nullptr) count_get(outcome);
    return;
  }
  if (arriving_ != nullptr && arriving_->session != request.session) start_arriving();
  if (arriving_ == nullptr) arriving_ = &calls_.add(request.session, Call::Kind::kGet);
  arriving_->deadline_ns = deadline_after_ms(parts_.now_ns, get.timeout_ms);
  CallMember& member = arriving_->members.emplace_back(get.id);
  member.tag = request.tag;
  member.pin_cell = get.pin_cell;
  member.hints = get.hints;
  arriving_->has_hints |= get.hints.any();
  if (!get.more) start_arriving();
}

bool GetService::awaits_confirmation(const ObjectId& id) const {
  return parts_.cluster != nullptr && parts_.cluster->driver.unconfirmed().contains(id) &&
         parts_.cluster->directory.has_leader();
}

// A poll asks only this node. It starts a restore for the next get.
Outcome GetService::poll(RequestId request, const ObjectId& id, uint32_t pin_cell) {
  if (const auto found = parts_.store.find_sealed(id)) {
    if (parts_.refuses_manifest(request, *found)) return Outcome::kTooLarge;
    parts_.answers.set_pin(request.session, pin_cell, found->ref);
    answer(request, *found);
    return Outcome::kOk;
  }
  if (parts_.is_cold(id)) {
    parts_.counters.restores++;
    parts_.storage->restore(id, parts_.now_ns + kKeepAfterPollNs, parts_.now_ns);
  }
  const Miss miss = misses_.here(id);
  parts_.answer(request, miss.outcome, miss.why);
  return miss.outcome;
}

void GetService::fetch_newer(const VersionWatch::Get& get) {
  parts_.counters.slow_gets++;
  // The restore of a call would end with its deadline.
  if (get.deadline_ns <= parts_.now_ns && parts_.is_cold(get.id)) {
    poll(get.request, get.id, get.pin_cell.value());
    return;
  }
  Call& call = add_single(get.request, Call::Kind::kGet, get.id, 0);
  call.deadline_ns = get.deadline_ns;
  call.wants_newer = true;
  call.after = get.after;
  call.members.front().pin_cell = get.pin_cell.value();
  start(call);
}

void GetService::wait(RequestId request, const op::Wait& wait) {
  parts_.counters.waits++;
  if (const auto found = parts_.store.find_sealed(wait.id)) {
    return answer(request, *found);
  }
  if (parts_.is_cold(wait.id)) return parts_.answer(request, Outcome::kOk);
  const bool is_poll = wait.timeout_ms == 0;
  if (!is_poll || awaits_confirmation(wait.id)) {
    Call& call =
        add_single(request, Call::Kind::kWait, wait.id, is_poll ? kConfirmMs : wait.timeout_ms);
    call.members.front().hints.if_exists = call.has_hints = is_poll;
    call.members.front().pull_class = PullClass::kWait;
    return start(call);
  }
  const Miss miss = misses_.here(wait.id);
  parts_.answer(request, miss.outcome, miss.why);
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
  if (const auto found = parts_.store.find_sealed(id)) {
    if (parts_.refuses_manifest(request, *found)) return;
    if (owner.empty()) return answer(request, *found);
    return parts_.answer(request, parts_.store.pin(id, owner));
  }
  const bool is_unconfirmed = awaits_confirmation(id);
  if (is_unconfirmed && timeout_ms == 0) timeout_ms = kConfirmMs;
  if (!parts_.is_cold(id) && !is_unconfirmed) {
    // Another node may still have an object that this one evicted.
    const std::string why = parts_.cluster == nullptr ? misses_.here(id).why : "";
    return parts_.answer(request, Outcome::kNotFound, why);
  }
  if (timeout_ms == 0) {
    poll(request, id, 0);
    return;
  }
  const Call::Kind kind = owner.empty() ? Call::Kind::kRestore : Call::Kind::kPin;
  Call& call = add_single(request, kind, id, timeout_ms);
  call.owner = owner;
  call.members.front().hints.if_exists = call.has_hints = is_unconfirmed;
  start(call);
}

Call& GetService::add_single(RequestId request, Call::Kind kind, const ObjectId& id,
                             int32_t timeout_ms) {
  Call& call = calls_.add(request.session, kind);
  call.deadline_ns = deadline_after_ms(parts_.now_ns, timeout_ms);
  call.members.emplace_back(id).tag = request.tag;
  return call;
}

bool GetService::cancel(RequestId request) {
  start_arriving();
  CallMember* const member = calls_.find(request.session, request.tag);
  if (member == nullptr) return watch_.cancel(request);
  Call& call = *member->call;
  calls_.forget_request(*member);
  if (call.kind == Call::Kind::kLongGet) {
    for (CallMember& each : call.members) loader_.fail(each, Outcome::kCancelled, {});
  } else if (call.requests > 0) {
    loader_.fail(*member, Outcome::kCancelled, {});
  } else {
    if (call.kind == Call::Kind::kWait) {
      keep_transfers(call, std::min(call.deadline_ns, parts_.now_ns + kKeepAfterWaitNs));
    }
    discard(call);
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
  watch_.end_session(session);
  for (Call* const call : calls_.take_session(session)) discard(*call);
}

// ---- long gets ----------------------------------------------------------------------------------

void GetService::add_to_call(RequestId request, const op::CallAdd& add) {
  size_t& ids = long_ids_[request.session];
  if (ids >= add.ids_max) {
    return parts_.answer(request, Outcome::kLimit, "multi-gets name more objects than pins_max");
  }
  Call*& call = long_gets_[{request.session, add.call}];
  if (call == nullptr) call = &calls_.add(request.session, Call::Kind::kLongGet);
  if (call->is_started || call->queue == Call::Queue::kReady) {
    return parts_.answer(request, Outcome::kExists);
  }
  call->members.emplace_back(add.id).hints = add.hints;
  call->has_hints |= add.hints.any();
  ids++;
  parts_.answer(request, Outcome::kOk);
}

void GetService::wait_for_call(RequestId request, const op::CallWait& wait) {
  const auto found = long_gets_.find({request.session, wait.call});
  if (found == long_gets_.end()) return parts_.answer(request, Outcome::kNotFound);
  Call& call = *found->second;
  if (call.is_started || call.queue == Call::Queue::kReady) {
    return parts_.answer(request, Outcome::kExists);
  }
  call.deadline_ns = deadline_after_ms(parts_.now_ns, wait.timeout_ms);
  call.members.front().tag = request.tag;
  start(call);
}

void GetService::take_view(RequestId request, const op::Get& get) {
  const auto found = long_gets_.find({request.session, get.call});
  const bool is_ready = found != long_gets_.end() && found->second->queue == Call::Queue::kReady;
  if (!is_ready || get.member >= found->second->members.size()) {
    return parts_.answer(request, Outcome::kNotFound);
  }
  CallMember& member = found->second->members[get.member];
  member.pin_cell = get.pin_cell;
  // Another node's put may have replaced the object since the call became ready.
  if (has_seen_replace_ && member.state == CallMember::State::kInMemory &&
      !peek_sealed(parts_.store, member)) [[unlikely]] {
    constexpr int32_t kFetchAgainMs = 5000;
    return this->get(request, {.id = member.id,
                               .timeout_ms = kFetchAgainMs,
                               .pin_cell = get.pin_cell,
                               .hints = {.if_exists = true}});
  }
  answer(request, member);
}

void GetService::end_call(RequestId request, const op::CallEnd& end) {
  const auto found = long_gets_.find({request.session, end.call});
  if (found != long_gets_.end()) {
    const uint32_t waiting_tag = found->second->members.front().tag;
    discard(found);
    if (waiting_tag != CallMember::kNoTag) {
      parts_.answer({request.session, waiting_tag}, Outcome::kCancelled);
    }
  }
  parts_.answer(request, Outcome::kOk);
}

GetService::LongGets::iterator GetService::discard(LongGets::iterator long_get) {
  Call& call = *long_get->second;
  long_ids_[call.session] -= call.members.size();
  if (call.queue == Call::Queue::kReady) admission_.on_delivered(call.size(), parts_.now_ns);
  discard(call);
  return long_gets_.erase(long_get);
}

// ---- calls without a request --------------------------------------------------------------------

// The call is started, and the next settle() goes on with it.
Call& GetService::add_background(Call::Kind kind, const ObjectId& id, PullClass pull_class,
                                 Want::Purpose purpose, uint64_t deadline_ns) {
  Call& call = calls_.add(kPullSession, kind);
  call.deadline_ns = deadline_ns;
  CallMember& member = call.members.emplace_back(id);
  member.pull_class = pull_class;
  member.purpose = purpose;
  calls_.start(call);
  loader_.add(call);
  return call;
}

void GetService::prefetch(const ObjectId& id, uint64_t deadline_ns, GetHints hints) {
  Call& call = add_background(Call::Kind::kPrefetch, id, PullClass::kPrefetch,
                              Want::Purpose::kPrefetch, deadline_ns);
  call.members.front().hints = hints;
  call.has_hints = hints.holder != 0;
  settle();
}

void GetService::cancel_oldest_prefetches(size_t count) {
  for (Call* const call : calls_.oldest(Call::Kind::kPrefetch, count)) discard(*call);
}

void GetService::fetch_replica(const ObjectId& id, PullClass pull_class) {
  add_background(Call::Kind::kReplica, id, pull_class, Want::Purpose::kReplica, kForeverNs);
  if (pull_class == PullClass::kWait) settle();  // so that the caller can name its source
}

void GetService::cancel_replica(const ObjectId& id) {
  Call* replica = nullptr;
  calls_.for_each_member(id, [&](const CallMember& member) {
    if (member.call->kind == Call::Kind::kReplica) replica = member.call;
  });
  if (replica != nullptr) discard(*replica);
}

// Each transfer becomes a call of its own. Its want is linked before the old one is dropped, so a
// running pull goes on.
void GetService::keep_transfers(const Call& call, uint64_t until_ns) {
  const bool has_room =
      call.is_loading || call.is_background() || call.size().bytes <= admission_.spare_bytes();
  if (!has_room || until_ns <= parts_.now_ns) return;
  for (const CallMember& member : call.members) {
    if (calls_.unawaited() >= kUnawaitedMax) return;
    if (member.state != CallMember::State::kRemote || member.is_duplicate) continue;
    Call& rest = add_background(Call::Kind::kLeftOver, member.id, member.pull_class,
                                Want::Purpose::kClient, until_ns);
    rest.may_load = rest.is_loading = call.is_loading;
    loader_.request_missing(rest);
  }
}

// ---- the life of a call -------------------------------------------------------------------------

void GetService::start_arriving() {
  if (arriving_ != nullptr) start(*std::exchange(arriving_, nullptr));
}

void GetService::start(Call& call) {
  calls_.start(call);
  loader_.add(call);
  call.began_in_memory = call.count(CallMember::State::kInMemory);
  call.began_stored = call.stored();
  settle();
}

void GetService::advance_calls() {
  start_arriving();  // with the gets that have come, if its client stopped halfway
  settle();
  // The prefetches of a whole epoch share one deadline, so they end over several turns.
  size_t unrequested_left = 1024;
  while (Call* const call = calls_.first_expired(parts_.now_ns)) {
    if (!call->has_client() && unrequested_left-- == 0) break;
    call->has_client() ? expire(*call) : discard(*call);
  }
  if (loader_.has_changed() || admission_.needs_plan(parts_.now_ns)) admit();
  if (loader_.next_deadline_ns() <= parts_.now_ns) loader_.claim_overdue();
}

void GetService::set_alarm_for_calls() {
  if (loader_.has_changed()) return alarm_.wake();
  alarm_.fire_at(std::min(
      {calls_.next_deadline_ns(), admission_.next_deadline_ns(), loader_.next_deadline_ns()}));
}

[[gnu::noinline]] void GetService::admit() {
  settle();
  while (admission_.needs_plan(parts_.now_ns)) {
    replanned_.clear();
    admission_.plan(parts_.now_ns, replanned_);
    if (replanned_.empty()) return;
    for (Call* const call : replanned_) follow_admission(*call);
    settle();
  }
}

void GetService::follow_admission(Call& call) {
  loader_.follow_admission(call);
  if (call.is_restore && call.is_loading) calls_.end_by(call, parts_.now_ns + kPrefetchRestoreNs);
}

void GetService::settle(Call& call) {
  if (!call.is_started) return;
  if (call.arrivals > 0) loader_.find_arrivals(call);
  // Storage is good enough for all background calls but a prefetch. That also waits for its turn if
  // its object is in memory, because the object may leave before its reader comes.
  const bool is_prefetch = call.kind == Call::Kind::kPrefetch;
  const bool needs_memory = is_prefetch || !call.is_background();
  const bool awaits_turn =
      is_prefetch && !call.is_loading && call.count(CallMember::State::kInMemory) > 0;
  if (call.missing() + call.remote() + (needs_memory ? call.stored() : 0) == 0 && !awaits_turn) {
    if (find_all(call)) finish(call);
    return;
  }
  const bool is_resized = std::exchange(call.is_resized, false);
  const bool may_not_fit =
      is_resized && !call.size().fits_into(parts_.admission.budget().capacity());
  if (const auto miss = may_not_fit ? misses_.too_large(call) : std::nullopt) {
    if (call.has_client()) parts_.counters.remote_failures += call.remote();
    for (CallMember& member : call.members) {
      if (is_absent(member)) loader_.fail(member, miss->outcome, miss->why);
    }
    return;
  }
  if (is_resized || call.is_background()) admission_.update(call, parts_.now_ns);
  if (call.is_background()) follow_admission(call);
  if (call.has_new_holders) loader_.start_claim_timer(call);
  if (call.has_hints && call.needs_request) follow_hints(call);
  if (call.needs_request && call.members.size() <= HolderQueries::kGuessingIdsMax)
    guess_holders(call);
  loader_.request_missing(call);
}

// REQUIRES: the cluster is asked for the same members next, before the driver's step.
void GetService::follow_hints(Call& call) {
  for (CallMember& member : call.members) {
    if (member.state != CallMember::State::kMissing || member.is_linked()) continue;
    if (parts_.cluster == nullptr) {
      fail_if_not_waiting(member);
    } else if (member.hints.any()) {
      member.get_number =
          parts_.cluster->locator.follow(member.id, member.hints, call.deadline_ns, parts_.now_ns);
    }
  }
}

void GetService::guess_holders(const Call& call) {
  if (parts_.cluster == nullptr || call.is_background() ||
      call.deadline_ns < parts_.now_ns + HolderQueries::kGuessingCallNsMin) {
    return;
  }
  for (const CallMember& member : call.members) {
    if (member.state == CallMember::State::kMissing && !member.is_linked() &&
        member.hints.holder == 0) {
      parts_.cluster->locator.guess(member.id);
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
    if (parts_.store.inventory().has_sealed(member.ref) || member.is_replaced) continue;
    loader_.look_again(member);
    are_all_there = false;
  }
  return are_all_there;
}

[[gnu::noinline]] void GetService::expire(Call& call) {
  const bool lacks_room = !call.is_loading && call.kind != Call::Kind::kWait &&
                          (call.queue == Call::Queue::kWaiting || call.missing() > 0);
  keep_transfers(call, parts_.now_ns + kKeepAfterPollNs);
  for (CallMember& member : call.members) {
    if (member.state == CallMember::State::kFailed || peek_sealed(parts_.store, member)) continue;
    Miss miss = misses_.at_deadline(member.id, lacks_room);
    // Such a get fails as soon as an answer from after its start denies the object. None came.
    if (member.hints.if_exists && miss.outcome == Outcome::kNotFound && parts_.cluster != nullptr) {
      miss = {Outcome::kTimeout, "the directory or the ticket's holder did not answer in time"};
    }
    loader_.fail(member, miss.outcome, miss.why);
  }
  finish(call);
}

void GetService::finish(Call& call) {
  if (!call.has_client()) return finish_unrequested(call);
  if (call.wants_newer && return_to_watch(call)) return;
  if (call.kind <= Call::Kind::kLongGet) count_gets(call);
  if (call.kind == Call::Kind::kLongGet) {
    const uint32_t tag = call.members.front().tag;
    loader_.hold_all(call);
    loader_.drop_wants(call);
    calls_.stop(call);
    admission_.set_ready(call);
    if (tag != CallMember::kNoTag) parts_.answer({call.session, tag}, Outcome::kOk);
    return;
  }
  for (const CallMember& member : call.members) {
    if (member.tag != CallMember::kNoTag) answer({call.session, member.tag}, member);
  }
  if (call.kind == Call::Kind::kGet) admission_.on_delivered(call.size(), parts_.now_ns);
  discard(call);
}

// True: the newer version has gone during the get, which has found an older one or none.
[[gnu::noinline]] bool GetService::return_to_watch(Call& call) {
  const CallMember& member = call.members.front();
  const std::optional<Placement> found = peek_sealed(parts_.store, member);
  if (found ? found->version > call.after : member.outcome != Outcome::kNotFound) return false;
  const VersionWatch::Get get{
      {call.session, member.tag}, member.id, call.after, call.deadline_ns, member.pin_cell};
  discard(call);
  watch_.park(get);
  return true;
}

// It works from the call's sums, so that a get that succeeds costs nothing for each object.
void GetService::count_gets(Call& call) {
  const uint32_t failed = call.count(CallMember::State::kFailed);
  const uint64_t found = call.members.size() - failed;
  const uint64_t in_memory = std::min<uint64_t>(found, call.began_in_memory);
  const uint64_t stored = std::min<uint64_t>(found - in_memory, call.began_stored);
  counts_.local_memory += in_memory;
  counts_.local_storage += stored;
  counts_.elsewhere += found - in_memory - stored;
  if (failed == 0) return;
  for (const CallMember& member : call.members) {
    if (member.state == CallMember::State::kFailed) count_get(member.outcome);
  }
}

// For a poll or a failure.
void GetService::count_get(Outcome outcome) {
  if (outcome == Outcome::kOk) {
    counts_.local_memory++;
  } else if (outcome == Outcome::kNotFound || outcome == Outcome::kLost) {
    counts_.nowhere++;
  } else {
    counts_.unknown++;
  }
}

[[gnu::noinline]] void GetService::finish_unrequested(Call& call) {
  const CallMember& member = call.members.front();
  const bool has_failed = member.state == CallMember::State::kFailed;
  const Call::Kind kind = call.kind;
  const std::optional<Placement> copy =
      has_failed ? std::nullopt : peek_sealed(parts_.store, member);
  const ObjectId id = member.id;
  const Outcome outcome = has_failed ? member.outcome : Outcome::kOk;
  const std::string why = member.reason != 0 ? call.reasons[member.reason - 1] : "";
  discard(call);
  if (kind == Call::Kind::kPrefetch) on_prefetch_ended_(copy ? &*copy : nullptr);
  if (kind == Call::Kind::kReplica)
    parts_.cluster->replication.keeper().on_fetched(id, outcome, why);
}

inline void GetService::answer(RequestId request, const CallMember& member) {
  const std::optional<Placement> found = peek_sealed(parts_.store, member);
  const Call& call = *member.call;
  if (!found) {
    // For a wait, being in this node's storage is enough.
    const bool is_stored = member.state == CallMember::State::kStored;
    static const std::string kNoReason;
    return parts_.answer(request, is_stored ? Outcome::kOk : member.outcome,
                         member.reason == 0 ? kNoReason : call.reasons[member.reason - 1]);
  }
  if (found->data_bytes == kManifestBytes && call.kind != Call::Kind::kWait &&
      parts_.refuses_manifest(request, *found)) [[unlikely]] {
    return;
  }
  if (call.kind == Call::Kind::kPin) {
    return parts_.answer(request, parts_.store.pin(member.id, call.owner));
  }
  if (call.kind == Call::Kind::kGet || call.kind == Call::Kind::kLongGet) {
    parts_.answers.set_pin(request.session, member.pin_cell, found->ref);
  }
  answer(request, *found);
}

// The client reads the bytes as soon as it has the answer, so that waits while the object moves.
// The object is found and pinned like any other, so no get misses it or times out.
inline void GetService::answer(RequestId request, const Placement& found) {
  if (parts_.store.table().moving() == found.ref) [[unlikely]]
    return after_move_.push_back({request, found});
  session::Completion completion = completion_of(request.tag, found);
  completion.set_version(found.version);
  parts_.answers.complete(request.session, completion, {});
}

[[gnu::noinline]] void GetService::answer_after_move() {
  for (const auto& [request, found] : std::exchange(after_move_, {})) answer(request, found);
}

void GetService::discard(Call& call) {
  loader_.drop_wants(call);
  loader_.release_holds(call);
  loader_.forget(call);
  admission_.remove(call);
  calls_.stop(call);
  calls_.erase(call);
}

// ---- events -------------------------------------------------------------------------------------

// An object that another call waits for has had its reader. A prefetch would only bring it again,
// or keep it for nobody.
void GetService::on_sealed(const Placement& placement) {
  bool has_prefetch = false;
  bool has_reader = false;
  calls_.for_each_member(placement.id, [&](CallMember& member) {
    if (member.state == CallMember::State::kFailed) return;
    (member.purpose == Want::Purpose::kPrefetch ? has_prefetch : has_reader) = true;
    if (member.call->is_loading) admission_.on_progress();
    loader_.on_sealed(member, placement);
  });
  if (has_prefetch && has_reader) {
    calls_.for_each_member(placement.id, [this](CallMember& member) {
      if (member.purpose == Want::Purpose::kPrefetch) loader_.fail(member, Outcome::kCancelled, {});
    });
  }
  if (has_prefetch || has_reader) settle();
}

void GetService::on_replaced_pulled(const Placement& placement) {
  calls_.for_each_member(placement.id, [&](CallMember& member) {
    if (member.is_linked() && member.may_take_replaced()) loader_.hold_replaced(member, placement);
  });
  admission_.on_progress();
  settle();
}

void GetService::on_unconfirmed_pulled(const Placement& placement) {
  calls_.for_each_member(placement.id, [&](CallMember& member) {
    const bool is_get = member.call->kind <= Call::Kind::kLongGet;
    if (is_get && member.is_linked() && member.is_pulling && member.joined_at_bytes == 0)
      loader_.hold_replaced(member, placement);
  });
  admission_.on_progress();
  settle();
}

void GetService::on_confirmed(const Placement& placement) {
  calls_.for_each_member(placement.id, [&](CallMember& member) {
    if (member.is_replaced && member.ref == placement.ref) loader_.hold_confirmed(member);
  });
  on_sealed(placement);
}

bool GetService::is_wanted_by_stream(const WantedObject& object) {
  for (const Want* want = object.wants; want != nullptr; want = want->next_want) {
    const auto& member = static_cast<const CallMember&>(*want);
    if (want->purpose == Want::Purpose::kPrefetch && member.hints.holder != 0) return true;
  }
  return false;
}

// Otherwise a multi-get of objects that change often would never have all of them at once.
bool GetService::keep_replaced(CallMember& member) {
  if (parts_.cluster == nullptr || !member.is_held || !member.call->takes_replaced()) return false;
  const std::optional<Placement> replaced = parts_.store.withdrawn(member.ref);
  if (!replaced || member.arena_bytes == 0) return false;
  loader_.hold_replaced(member, *replaced);
  return true;
}

// A pin or a restore meant the deleted object, and so did a multi-get whose objects were all on
// this node. Other gets go on waiting, for another put of the id.
void GetService::on_deleted(const ObjectId& id, bool is_replaced) {
  has_seen_replace_ = has_seen_replace_ || is_replaced;
  misses_.on_deleted(id);
  watch_.on_change(id);
  calls_.for_each_member(id, [&](CallMember& member) {
    const bool was_here =
        member.state == CallMember::State::kInMemory || member.state == CallMember::State::kStored;
    if (!was_here || peek_sealed(parts_.store, id)) return;
    if (is_replaced && keep_replaced(member)) return;
    const Call& call = *member.call;
    const bool is_single_get = call.kind == Call::Kind::kGet && call.members.size() == 1;
    const bool is_any_get = call.kind == Call::Kind::kGet || call.kind == Call::Kind::kLongGet;
    // The removed put may have lost a race, so only the directory can call the id absent.
    const bool asks_cluster = member.hints.if_exists && parts_.cluster != nullptr;
    if (is_single_get || ((is_replaced || asks_cluster) && is_any_get) || call.is_background() ||
        call.missing() + call.remote() > 0) {
      return loader_.look_again(member);
    }
    loader_.fail(member, Outcome::kNotFound, "it was deleted while the call waited");
  });
}

bool GetService::on_lost(const ObjectId& id, const std::string& why) {
  // A pull from the lost holder may still have its memory.
  const auto here = parts_.store.look_up(id);
  if (here && here->creator != kPullSession) return false;
  watch_.on_lost(id, why);
  calls_.for_each_member(id, [&](CallMember& member) {
    if (member.state != CallMember::State::kMissing || !member.call->has_client()) return;
    parts_.counters.remote_failures++;
    loader_.fail(member, Outcome::kLost, why);
  });
  settle();
  return true;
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
  // The restore ran until the latest deadline of its calls, so advance() ends them.
  if (error.code == ErrorCode::kOutOfMemory) return;
  calls_.for_each_member(id, [&](CallMember& member) {
    // A pull that reads shared storage tries again, which only a client does not wait for.
    if (!is_absent(member) || (member.is_linked() && !member.call->has_client())) return;
    if (member.call->has_client()) parts_.counters.restore_failures++;
    loader_.fail(member, outcome_of_restore(error), why);
  });
  settle();
}

void GetService::on_record_dropped(const ObjectId& id) {
  watch_.on_change(id);
  calls_.for_each_member(id, [this](CallMember& member) {
    if (member.state == CallMember::State::kStored) loader_.look_again(member);
  });
}

// The record kept these gets from failing, so they ask again. Only a node of a cluster withholds.
void GetService::on_withheld_gone(const ObjectId& id) {
  if (parts_.cluster == nullptr) return;
  calls_.for_each_member(id, [&](const CallMember& member) {
    if (!member.hints.if_exists || !is_absent(member)) return;
    parts_.cluster->locator.follow(id, {.if_exists = true}, member.call->deadline_ns,
                                   parts_.now_ns);
  });
}

void GetService::on_record_found(const ObjectId& id) {
  watch_.on_change(id);
  calls_.for_each_member(id, [this](CallMember& member) {
    if (is_absent(member)) loader_.look_again(member);
  });
}

void GetService::on_located_batch(uint64_t now_ns) {
  parts_.now_ns = now_ns;
  admit();
}

}  // namespace obj
