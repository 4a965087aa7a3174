// SPDX-License-Identifier: Apache-2.0
#include "node/service/call_loader.hh"

#include <algorithm>
#include <map>
#include <unordered_set>
#include <utility>

#include "base/seeded_id_hash.hh"
#include "node/service/room_tally.hh"
#include "store/object_extent.hh"

namespace obj {
namespace {

using session::Outcome;

// Adds an object of this size to the sums of the call, or with a `sign` of -1 takes it out of them.
void count_bytes(Call& call, uint64_t arena_bytes, int64_t sign) {
  if (arena_bytes == 0) return;
  const auto factor = static_cast<uint64_t>(sign);
  call.slots += static_cast<uint32_t>(factor);
  call.arena_bytes += factor * arena_bytes;
  call.padding_bytes += factor * padding_after(arena_bytes);
  if (arena_bytes < ExtentAllocator::kPageAlign) call.small_bytes += factor * arena_bytes;
}

bool is_elsewhere(const CallMember& member) {
  return member.state == CallMember::State::kMissing || member.state == CallMember::State::kRemote;
}

Outcome outcome_of_pull(const PullFailure& failure) {
  if (failure.is_damaged) return Outcome::kDamaged;
  return failure.error.code == ErrorCode::kTooLarge ? Outcome::kTooLarge : Outcome::kUnavailable;
}

}  // namespace

// ---- members ------------------------------------------------------------------------------------

inline void CallLoader::set_state(CallMember& member, State state, uint64_t arena_bytes) {
  Call& call = *member.call;
  if ((state == State::kMissing) != (member.state == State::kMissing)) call.is_resized = true;
  call.count(std::exchange(member.state, state))--;
  call.count(state)++;
  if (const uint64_t before = std::exchange(member.arena_bytes, arena_bytes);
      before != arena_bytes) {
    call.is_resized = true;
    if (!member.is_duplicate) {
      count_bytes(call, before, -1);
      count_bytes(call, arena_bytes, 1);
    }
  }
  // An object leaves its bundle when it arrives.
  if (!is_elsewhere(member)) member.bundle = 0;
  if (state == State::kMissing && member.bundle == 0) call.needs_bundle = true;
  note_change(call);
}

void CallLoader::add(Call& call) {
  call.count(State::kMissing) = static_cast<uint32_t>(call.members.size());
  call.is_resized = true;
  call.needs_bundle = true;
  note_change(call);
  for (CallMember& member : call.members) find_here(member);
  context_.counters.restores += call.stored();
}

inline void CallLoader::find_here(CallMember& member) {
  if (const auto found = context_.store.find_sealed(member.id)) return on_sealed(member, *found);
  release_hold(member);
  const SpillCopy* const copy = context_.find_cold(member.id);
  if (copy == nullptr && member.bundle != 0) return;  // the cluster says where it is
  if (copy == nullptr && member.state == State::kMissing && member.call->needs_bundle) return;
  if (copy == nullptr) return set_state(member, State::kMissing, 0);
  set_state(member, State::kStored, extent_bytes(copy->data_bytes, copy->metadata_bytes));
}

void CallLoader::look_again(CallMember& member) {
  find_here(member);
  if (member.call->is_loading) load(member);
}

void CallLoader::on_sealed(CallMember& member, const Placement& placement) {
  const bool is_in_arena = placement.offset < capacity_bytes_;
  set_state(member, State::kInMemory, is_in_arena ? extent_bytes(placement) : 0);
  if (member.is_held && member.ref != placement.ref) release_hold(member);
  member.ref = placement.ref;
  const Call& call = *member.call;
  // The last object needs no hold, because GetService answers the call next.
  const bool is_last = call.missing() + call.remote() + call.stored() == 0;
  if (call.is_loading && !is_last && !member.is_held)
    member.is_held = context_.store.hold(member.ref);
}

void CallLoader::on_located(CallMember& member, uint64_t arena_bytes) {
  if (member.bundle == 0 || member.call->kind == Call::Kind::kWait) return;
  set_state(member, arena_bytes > 0 ? State::kRemote : State::kMissing, arena_bytes);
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
  for (const BundleId bundle : call.bundles) context_.cluster->set_pulling(bundle, call.is_loading);
  if (!call.is_loading) return release_holds(call);
  for (CallMember& member : call.members) load(member);
}

// The object may have left memory or storage while the call waited.
inline void CallLoader::load(CallMember& member) {
  if (is_elsewhere(member)) return;
  if (member.state == State::kInMemory && !member.is_held) {
    member.is_held = context_.store.hold(member.ref);
    if (!member.is_held) find_here(member);
  }
  if (member.state == State::kStored && !context_.is_cold(member.id)) find_here(member);
  if (member.state != State::kStored) return;
  context_.storage->restore(member.id, member.call->deadline_ns, context_.now_ns);
}

void CallLoader::hold_all(Call& call) {
  for (CallMember& member : call.members) {
    if (member.is_held) continue;
    const auto object = context_.store.look_up(member.id);
    if (object) member.ref = object->placement.ref;
    member.is_held = object && context_.store.hold(member.ref);
  }
}

void CallLoader::release_holds(Call& call) {
  for (CallMember& member : call.members) release_hold(member);
}

inline void CallLoader::release_hold(CallMember& member) {
  if (!std::exchange(member.is_held, false)) return;
  context_.store.release_hold(member.ref);
  context_.admission.wake();
}

// ---- bundles ------------------------------------------------------------------------------------

// Without a cluster, or while the node shuts down, the members wait for a local put.
void CallLoader::request_missing(Call& call) {
  if (!std::exchange(call.needs_bundle, false) || context_.cluster == nullptr) return;
  const auto lacks_bundle = [](const CallMember& member) {
    return member.state == State::kMissing && member.bundle == 0;
  };
  std::vector<ObjectId>& ids = missing_ids_;
  ids.clear();
  for (const CallMember& member : call.members) {
    if (lacks_bundle(member)) ids.push_back(member.id);
  }
  if (ids.empty()) return;
  const PullClass pull_class = call.kind == Call::Kind::kWait ? PullClass::kWait : PullClass::kGet;
  const auto bundle = context_.cluster->request(pull_class, ids, context_.now_ns);
  if (!bundle && bundle.error().code != ErrorCode::kLimit) return;
  for (CallMember& member : call.members) {
    if (!lacks_bundle(member)) continue;
    member.bundle = bundle.value_or(0);
    if (bundle) continue;
    context_.counters.remote_failures++;
    fail(member, Outcome::kLimit, "too many objects of other nodes are wanted at once");
  }
  if (!bundle) return;
  call.bundles.push_back(*bundle);
  bundles_.emplace(*bundle, &call);
  if (call.is_loading) context_.cluster->set_pulling(*bundle, true);
}

void CallLoader::end_bundles(Call& call, uint64_t keep_until_ns) {
  if (call.bundles.empty()) return;
  const bool keeps = keep_until_ns > context_.now_ns && is_worth_finishing(call);
  for (const BundleId bundle : call.bundles) {
    bundles_.erase(bundle);
    if (!keeps || !prefetcher_.adopt(bundle, call.members.size(), keep_until_ns)) {
      context_.cluster->cancel(bundle);
    } else if (call.kind != Call::Kind::kWait) {
      context_.cluster->set_pulling(bundle, true);
    }
  }
  call.bundles.clear();
}

bool CallLoader::is_worth_finishing(const Call& call) {
  if (!call.is_loading && call.size().bytes > context_.admission.budget().spare_bytes()) {
    return false;
  }
  return std::ranges::any_of(call.members, [this](const CallMember& member) {
    if (member.state == State::kInMemory) return false;
    const Availability where = context_.cluster->availability(member.id);
    return where == Availability::kInMemory || where == Availability::kSpilled;
  });
}

Call* CallLoader::take_call(BundleId bundle) {
  Call* const call = extract(bundles_, bundle).value_or(nullptr);
  if (call != nullptr) std::erase(call->bundles, bundle);
  return call;
}

void CallLoader::on_bundle_done(BundleId bundle) {
  Call* const call = take_call(bundle);
  if (call == nullptr) return;
  for (CallMember& member : call->members) {
    if (member.bundle != bundle) continue;
    member.bundle = 0;
    look_again(member);
  }
}

void CallLoader::on_bundle_failed(BundleId bundle, std::span<const PullFailure> failures) {
  Call* const call = take_call(bundle);
  if (call == nullptr) return;
  std::map<ObjectId, const PullFailure*> by_id;
  for (const PullFailure& each : failures) by_id.emplace(each.object, &each);
  for (CallMember& member : call->members) {
    if (member.bundle != bundle) continue;
    const auto found = by_id.find(member.id);
    const PullFailure& why = found == by_id.end() ? failures.front() : *found->second;
    context_.counters.remote_failures++;
    fail(member, outcome_of_pull(why), to_text(why));
  }
}

void CallLoader::on_bundle_split(BundleId bundle, BundleId part, std::span<const ObjectId> ids) {
  const auto found = bundles_.find(bundle);
  if (found == bundles_.end()) return context_.cluster->cancel(part);
  Call& call = *found->second;
  const std::unordered_set<ObjectId, SeededIdHash> leaving(ids.begin(), ids.end(), ids.size(),
                                                           SeededIdHash::random());
  for (CallMember& member : call.members) {
    if (member.bundle == bundle && leaving.contains(member.id)) member.bundle = part;
  }
  call.bundles.push_back(part);
  bundles_.emplace(part, &call);
}

// ---- changed calls ------------------------------------------------------------------------------

void CallLoader::forget(Call& call) {
  if (!std::exchange(call.is_changed, false)) return;
  const auto found = std::find(changed_.rbegin(), changed_.rend(), &call);
  if (found != changed_.rend()) *found = nullptr;
}

}  // namespace obj
