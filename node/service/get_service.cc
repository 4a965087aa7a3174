// SPDX-License-Identifier: Apache-2.0
#include "node/service/get_service.hh"

#include <algorithm>
#include <bit>
#include <map>
#include <unordered_set>
#include <utility>

#include "base/size_text.hh"
#include "store/object_extent.hh"
#include "store/shared/slot.hh"

namespace obj {
namespace {

using session::Outcome;

RequestId request_of(const Waiter& waiter) { return {waiter.session, waiter.tag}; }

std::vector<ObjectId> ids_of_waiters(std::span<const Waiter> waiters) {
  std::vector<ObjectId> ids(waiters.size());
  std::ranges::transform(waiters, ids.begin(), &Waiter::id);
  return ids;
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

Waiter GetService::waiter_of(RequestId request, const ObjectId& id, int32_t timeout_ms) const {
  return {request.session, request.tag, id, deadline_after_ms(context_.now_ns, timeout_ms), {}};
}

void GetService::get(RequestId request, const op::Get& get) {
  context_.counters.slow_gets++;
  if (!call_.empty() && call_.front().session != request.session) start_call();
  call_.emplace_back(waiter_of(request, get.id, get.timeout_ms)).pin_cell = get.pin_cell;
  if (!get.more) start_call();
}

void GetService::wait(RequestId request, const op::Wait& wait) {
  context_.counters.waits++;
  const Waiter waiter = waiter_of(request, wait.id, wait.timeout_ms);
  start({&waiter, 1}, PullClass::kWait);
}

void GetService::pin(RequestId request, const op::Pin& pin) {
  Waiter waiter = waiter_of(request, pin.id, pin.timeout_ms);
  waiter.owner = pin.owner;
  start_local(waiter);
}

void GetService::restore(RequestId request, const op::Restore& restore) {
  start_local(waiter_of(request, restore.id, restore.timeout_ms));
}

bool GetService::cancel(RequestId request, bool is_wanted_again) {
  start_call();  // the request may belong to a call whose last get has not arrived
  auto waiter = waiters_.cancel(request.session, request.tag);
  if (!waiter) return false;
  uint64_t keep_ns = is_wanted_again ? kKeepAfterPollNs : 0;
  if (!waiter->pin_cell && waiter->owner.empty()) keep_ns = kKeepAfterWaitNs;
  leave_bundle(*waiter, std::min(waiter->deadline_ns, context_.now_ns + keep_ns));
  return true;
}

void GetService::end_session(SessionId session) {
  if (!call_.empty() && call_.front().session == session) call_.clear();
  for (Waiter& waiter : waiters_.cancel_session(session)) leave_bundle(waiter);
}

void GetService::advance() {
  due_.clear();
  waiters_.take_expired(context_.now_ns, due_);
  for (Waiter& waiter : due_) {
    expire(waiter);
    leave_bundle(waiter, context_.now_ns + kKeepAfterPollNs);
  }
  start_call();  // with the gets that have arrived, if its client stopped halfway
  start_admitted_calls();
}

// ---- calls --------------------------------------------------------------------------------------

// A multi-get of local objects that needs restores waits for its turn: see CallTurns. A call that
// also waits for a put or a pull takes no turn, because it could keep that turn for ever.
void GetService::start_call() {
  if (call_.empty()) return;
  std::vector<Waiter> call = std::exchange(call_, {});
  if (needs_restore(call)) {
    const auto is_local = [this](const Waiter& waiter) {
      return context_.is_cold(waiter.id) || context_.store.find_sealed(waiter.id);
    };
    const uint64_t bytes = arena_bytes_of(call);
    if (!refuse_too_large(call, bytes) && call.size() > 1 && std::ranges::all_of(call, is_local)) {
      turns_.add(call, bytes, waiters_);
      return start_admitted_calls();
    }
  }
  start(call, PullClass::kGet);
}

void GetService::start_admitted_calls() {
  if (turns_.waiting() == 0) return;
  const uint64_t capacity_bytes = context_.store.ledger().capacity_bytes;
  for (auto call = turns_.take_next(capacity_bytes, waiters_); !call.empty();
       call = turns_.take_next(capacity_bytes, waiters_)) {
    for (Waiter& waiter : call) {
      // The turn does not wait for an object that has left this node meanwhile.
      if (!context_.store.find_sealed(waiter.id) && !context_.is_cold(waiter.id)) waiter.turn = 0;
    }
    start(call, PullClass::kGet);
  }
}

void GetService::start(std::span<const Waiter> call, PullClass pull_class) {
  std::vector<Waiter> absent;
  for (const Waiter& waiter : call) {
    if (const auto placement = context_.store.find_sealed(waiter.id)) {
      grant(waiter, *placement);
    } else if (!context_.is_cold(waiter.id)) {
      const bool is_poll = waiter.deadline_ns <= context_.now_ns;  // asks only this node
      is_poll ? expire_local(waiter) : absent.push_back(waiter);
    } else if (pull_class == PullClass::kWait) {
      context_.answer(request_of(waiter), Outcome::kOk);  // being on this node is enough
    } else {
      wait_for_restore(waiter);
    }
  }
  wait_for_pull(absent, pull_class);
}

// For pin and restore, which apply only to an object that this node has.
void GetService::start_local(const Waiter& waiter) {
  if (const auto found = context_.store.find_sealed(waiter.id)) return grant(waiter, *found);
  if (!context_.is_cold(waiter.id)) {
    // Another node may still have an object that this one evicted.
    if (context_.cluster != nullptr) return context_.answer(request_of(waiter), Outcome::kNotFound);
    return not_found(waiter);
  }
  std::vector<Waiter> call{waiter};
  if (needs_restore(call) && refuse_too_large(call, arena_bytes_of(call))) return;
  wait_for_restore(waiter);
}

bool GetService::on_sealed(const Placement& placement) {
  due_.clear();
  waiters_.take_sealed(placement.id, due_);
  for (Waiter& waiter : due_) {
    grant(waiter, placement);
    leave_bundle(waiter);
  }
  return !due_.empty();
}

// A plain get goes on waiting, for another put of the id. A pin or a restore meant the deleted
// object, and a call that has a turn keeps other calls waiting, so these fail.
void GetService::on_deleted(const ObjectId& id, bool was_cold) {
  evictions_.forget(id);
  due_.clear();
  if (was_cold) waiters_.take_sealed(id, due_);
  const auto gets = std::ranges::stable_partition(
      due_, [](const Waiter& waiter) { return !waiter.pin_cell.has_value() || waiter.turn != 0; });
  std::vector<Waiter> still_waiting(gets.begin(), gets.end());
  due_.erase(gets.begin(), gets.end());
  waiters_.take_held_back(id, due_);
  fail(due_, Outcome::kNotFound, {});
  pull_instead(still_waiting);
}

// ---- objects in this node's storage -------------------------------------------------------------

bool GetService::needs_restore(std::span<const Waiter> call) const {
  const auto is_cold = [this](const Waiter& waiter) { return context_.is_cold(waiter.id); };
  return call.front().deadline_ns > context_.now_ns && std::ranges::any_of(call, is_cold);
}

// Leaves out objects of other nodes and objects in the fallback file.
uint64_t GetService::arena_bytes_of(std::span<const Waiter> call) {
  std::vector<ObjectId> ids = ids_of_waiters(call);
  std::ranges::sort(ids, {}, [](const ObjectId& id) { return std::bit_cast<__uint128_t>(id); });
  ids.erase(std::ranges::unique(ids).begin(), ids.end());
  uint64_t bytes = 0;
  for (const ObjectId& id : ids) {
    if (const auto found = context_.store.find_sealed(id)) {
      if (found->offset < context_.store.ledger().capacity_bytes) bytes += extent_bytes(*found);
    } else if (const SpillCopy* const copy = context_.find_cold(id)) {
      bytes += extent_bytes(copy->data_bytes, copy->metadata_bytes);
    }
  }
  return bytes;
}

// A client views all objects of a call at once. If they cannot fit together, this fails the gets of
// the cold ones, removes them from `call`, and returns true.
bool GetService::refuse_too_large(std::vector<Waiter>& call, uint64_t bytes) {
  const uint64_t capacity_bytes = context_.store.ledger().capacity_bytes;
  if (bytes <= capacity_bytes) return false;
  const std::string why = "the objects of this call take " + size_text(bytes) +
                          ", and the arena has " + size_text(capacity_bytes) +
                          " (object_store_memory): ask for fewer at once";
  std::erase_if(call, [&](const Waiter& waiter) {
    if (!context_.is_cold(waiter.id)) return false;
    context_.answer(request_of(waiter), Outcome::kTooLarge, why);
    return true;
  });
  return true;
}

void GetService::wait_for_restore(const Waiter& waiter) {
  const uint64_t now_ns = context_.now_ns;
  const bool is_poll = waiter.deadline_ns <= now_ns;
  context_.counters.restores++;
  context_.storage->restore(waiter.id, is_poll ? now_ns + kKeepAfterPollNs : waiter.deadline_ns,
                            now_ns);
  is_poll ? expire(waiter) : waiters_.add(waiter);
}

void GetService::on_restored(const Placement& placement) {
  const bool is_prefetch = prefetcher_.on_restore_ended(placement.id);
  if (!on_sealed(placement) && is_prefetch) prefetcher_.on_prefetched(placement.ref);
}

void GetService::on_restore_failed(const ObjectId& id, const Error& error, const std::string& why) {
  prefetcher_.on_restore_ended(id);
  // The restore ran until the latest deadline of its waiters, so advance() expires them.
  if (error.code == ErrorCode::kOutOfMemory) return;
  due_.clear();
  waiters_.take_held_back(id, due_);
  waiters_.take_sealed(id, due_);
  fail(due_, outcome_of_restore(error), why);
}

// Waiters that are held back find the object gone when their call gets its turn.
void GetService::on_record_dropped(const ObjectId& id) {
  due_.clear();
  waiters_.take_sealed(id, due_);
  pull_instead(due_);
}

void GetService::on_record_found(const ObjectId& id) {
  due_.clear();
  waiters_.take_sealed(id, due_);
  for (Waiter& waiter : due_) {
    leave_bundle(waiter);
    wait_for_restore(waiter);
  }
}

// ---- objects of other nodes ---------------------------------------------------------------------

// Without a cluster, or while the node shuts down, the waiters wait for a local put.
void GetService::wait_for_pull(std::span<const Waiter> waiters, PullClass pull_class) {
  if (context_.cluster != nullptr && !waiters.empty()) {
    const auto bundle =
        context_.cluster->request(pull_class, ids_of_waiters(waiters), context_.now_ns);
    if (bundle) return join_bundle(*bundle, pull_class, waiters.size(), waiters);
    if (bundle.error().code == ErrorCode::kLimit) {
      context_.counters.remote_failures += waiters.size();
      for (const Waiter& waiter : waiters) {
        context_.answer(request_of(waiter), Outcome::kLimit,
                        "too many objects of other nodes are wanted at once");
      }
      return;
    }
  }
  for (const Waiter& waiter : waiters) waiters_.add(waiter);
}

// Makes one bundle of each run of waiters that share a session.
void GetService::pull_instead(std::span<Waiter> waiters) {
  size_t first = 0;
  for (size_t i = 0; i < waiters.size(); i++) {
    leave_bundle(waiters[i]);
    waiters[i].turn = 0;  // a turn waits only for objects that are certain to come
    if (i + 1 < waiters.size() && waiters[i + 1].session == waiters[i].session) continue;
    wait_for_pull(waiters.subspan(first, i + 1 - first), PullClass::kGet);
    first = i + 1;
  }
}

void GetService::join_bundle(BundleId bundle, PullClass pull_class, size_t ids,
                             std::span<const Waiter> waiters) {
  if (waiters.empty()) return context_.cluster->cancel(bundle);
  Bundle& joined = bundles_[bundle] = {pull_class, ids, waiters.size()};
  joined.members.reserve(waiters.size());
  for (Waiter waiter : waiters) {
    waiter.bundle = bundle;
    waiters_.add(waiter);
    joined.members.push_back(request_of(waiter));
  }
}

// The last waiter to leave cancels the bundle, unless its client may ask again before
// `keep_until_ns` and the object is on its way.
void GetService::leave_bundle(Waiter& waiter, uint64_t keep_until_ns) {
  if (waiter.bundle == 0) return;
  const BundleId bundle = std::exchange(waiter.bundle, 0);
  if (--bundles_.at(bundle).waiting > 0) return;
  const size_t ids = extract(bundles_, bundle)->ids;
  if (keep_until_ns > context_.now_ns) {
    const Availability where = context_.cluster->availability(waiter.id);
    const bool is_coming = where == Availability::kInMemory || where == Availability::kSpilled;
    if (is_coming && prefetcher_.adopt(bundle, ids, keep_until_ns)) return;
  }
  context_.cluster->cancel(bundle);
}

// Moves the bundle's record to `ended`, and removes and returns the requests that still wait.
std::vector<Waiter> GetService::take_waiters(BundleId bundle, Bundle& ended) {
  ended = extract(bundles_, bundle).value_or(Bundle{});
  std::vector<Waiter> taken;
  for (const RequestId& member : ended.members) {
    const Waiter* const waiter = waiters_.find(member.session, member.tag);
    if (waiter == nullptr || waiter->bundle != bundle) continue;
    taken.emplace_back(*waiters_.cancel(member.session, member.tag)).bundle = 0;
  }
  return taken;
}

// on_pulled() has answered for the objects that were pulled. Any others were here already.
void GetService::on_bundle_done(BundleId bundle, uint64_t now_ns) {
  context_.now_ns = now_ns;
  if (prefetcher_.on_bundle_ended(bundle)) return;
  Bundle ended;
  std::vector<Waiter> waiters = take_waiters(bundle, ended);
  std::erase_if(waiters, [this](const Waiter& waiter) {
    const auto placement = context_.store.find_sealed(waiter.id);
    if (placement) grant(waiter, *placement);
    return placement.has_value();
  });
  wait_for_pull(waiters, ended.pull_class);
}

void GetService::on_bundle_failed(BundleId bundle, std::span<const PullFailure> failures,
                                  uint64_t now_ns) {
  context_.now_ns = now_ns;
  if (prefetcher_.on_bundle_ended(bundle)) return;
  std::map<ObjectId, const PullFailure*> by_id;
  for (const PullFailure& each : failures) by_id.emplace(each.object, &each);
  Bundle ended;
  for (const Waiter& waiter : take_waiters(bundle, ended)) {
    const auto found = by_id.find(waiter.id);
    const PullFailure& why = found == by_id.end() ? failures.front() : *found->second;
    const bool is_too_large = why.error.code == ErrorCode::kTooLarge;
    context_.counters.remote_failures++;
    const Outcome outcome = why.is_damaged ? Outcome::kDamaged : Outcome::kUnavailable;
    context_.answer(request_of(waiter), is_too_large ? Outcome::kTooLarge : outcome, to_text(why));
  }
}

void GetService::on_bundle_split(BundleId bundle, BundleId part, std::span<const ObjectId> ids) {
  if (prefetcher_.on_bundle_split(bundle, part, ids.size())) return;
  if (!bundles_.contains(bundle)) return context_.cluster->cancel(part);
  const std::unordered_set<ObjectId, SeededIdHash> leaving(ids.begin(), ids.end(), ids.size(),
                                                           SeededIdHash::random());
  Bundle whole;
  std::vector<Waiter> waiters = take_waiters(bundle, whole);
  const auto moved = std::ranges::stable_partition(
      waiters, [&](const Waiter& waiter) { return !leaving.contains(waiter.id); });
  const size_t moved_ids = std::min(ids.size(), whole.ids);
  join_bundle(bundle, whole.pull_class, whole.ids - moved_ids, {waiters.begin(), moved.begin()});
  join_bundle(part, whole.pull_class, moved_ids, moved);
}

// ---- answers ------------------------------------------------------------------------------------

void GetService::grant(const Waiter& waiter, const Placement& placement) {
  if (!waiter.owner.empty()) {
    return context_.answer(request_of(waiter), context_.store.pin(placement.id, waiter.owner));
  }
  if (waiter.pin_cell) context_.answers.set_pin(waiter.session, *waiter.pin_cell, placement.ref);
  context_.answer(request_of(waiter), placement);
}

void GetService::fail(std::span<Waiter> waiters, Outcome outcome, const std::string& why) {
  for (Waiter& waiter : waiters) {
    context_.counters.restore_failures++;
    context_.answer(request_of(waiter), outcome, why);
    leave_bundle(waiter);
  }
}

void GetService::not_found(const Waiter& waiter) {
  context_.answer(request_of(waiter), Outcome::kNotFound, evictions_.explain(waiter.id));
}

void GetService::expire(const Waiter& waiter) {
  // The object is in memory if the waiter was held back for its call's turn.
  if (const auto found = context_.store.find_sealed(waiter.id)) return grant(waiter, *found);
  if (const SpillCopy* const copy = context_.find_cold(waiter.id))
    return expire_cold(waiter, *copy);
  if (context_.cluster == nullptr || context_.store.look_up(waiter.id)) return expire_local(waiter);
  expire_remote(waiter);
}

void GetService::expire_local(const Waiter& waiter) {
  if (!context_.store.look_up(waiter.id)) return not_found(waiter);
  context_.answer(request_of(waiter), Outcome::kTimeout);  // it is not sealed yet
}

// While nothing can be spilled, only the reserve and the fallback file are certain to have room.
void GetService::expire_cold(const Waiter& waiter, const SpillCopy& copy) {
  std::string why = "it is in storage, and was not back in memory in time";
  const std::string storage_error = context_.storage->why_no_room();
  const uint64_t bytes = transfer_bytes(copy.data_bytes, copy.metadata_bytes);
  if (!storage_error.empty() && !context_.store.could_fit_in_reserve(bytes)) {
    const Ledger& ledger = context_.store.ledger();
    why += "; " + storage_error + ", and it is larger than the " +
           size_text(ledger.reserve_capacity_bytes) +
           " that memory keeps for such times: make room in spill_directory, or " +
           (ledger.fallback_capacity_bytes == 0 ? "set fallback_directory"
                                                : "set a larger fallback_capacity");
  }
  context_.answer(request_of(waiter), Outcome::kTimeout, why + holders_if_short());
}

void GetService::expire_remote(const Waiter& waiter) {
  const auto time_out = [&](const std::string& why) {
    context_.answer(request_of(waiter), Outcome::kTimeout, why);
  };
  switch (context_.cluster->availability(waiter.id)) {
    case Availability::kNowhere: return not_found(waiter);
    case Availability::kInMemory:
      return time_out("another node holds it, and it did not arrive in time" + holders_if_short());
    case Availability::kSpilled:
      return time_out("it is in no node's memory, and did not arrive from storage in time" +
                      holders_if_short());
    case Availability::kUnknown: return time_out("the directory did not say in time where it is");
  }
}

std::string GetService::holders_if_short() {
  return context_.admission.waiting() > 0 ? "; " + context_.memory_holders() : "";
}

}  // namespace obj
