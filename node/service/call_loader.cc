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

// Adds the member to the sums of its call, or takes it out of them.
void count_member(const CallMember& member, bool is_added) {
  using State = CallMember::State;
  Call& call = *member.call;
  const auto change = [is_added](auto& sum, auto amount) {
    sum = is_added ? sum + amount : sum - amount;
  };
  if (member.state == State::kMissing) change(call.missing, 1U);
  if (member.state == State::kRemote) change(call.remote, 1U);
  if (member.state == State::kStored) change(call.stored, 1U);
  if (member.arena_bytes == 0 || member.is_duplicate) return;
  change(call.slots, 1U);
  change(call.arena_bytes, member.arena_bytes);
  change(call.padding_bytes, padding_after(member.arena_bytes));
  if (member.arena_bytes < ExtentAllocator::kPageAlign)
    change(call.small_bytes, member.arena_bytes);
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

void CallLoader::set_state(CallMember& member, State state, uint64_t arena_bytes) {
  Call& call = *member.call;
  call.is_resized |= arena_bytes != member.arena_bytes ||
                     (state == State::kMissing) != (member.state == State::kMissing);
  count_member(member, false);
  member.state = state;
  member.arena_bytes = arena_bytes;
  count_member(member, true);
  // An object leaves its bundle when it arrives.
  if (!is_elsewhere(member)) member.bundle = 0;
  call.needs_bundle |= state == State::kMissing && member.bundle == 0;
  note_change(call);
}

void CallLoader::add(Call& call) {
  call.missing = static_cast<uint32_t>(call.members.size());
  call.is_resized = true;
  for (CallMember& member : call.members) find_here(member);
  context_.counters.restores += call.stored;
}

void CallLoader::find_here(CallMember& member) {
  if (const auto found = context_.store.find_sealed(member.id)) return on_sealed(member, *found);
  release_hold(member);
  const SpillCopy* const copy = context_.find_cold(member.id);
  if (copy == nullptr && member.bundle != 0) return;  // the cluster says where it is
  if (copy == nullptr) return set_state(member, State::kMissing, 0);
  set_state(member, State::kStored, extent_bytes(copy->data_bytes, copy->metadata_bytes));
}

void CallLoader::look_again(CallMember& member) {
  find_here(member);
  if (member.call->is_loading) load(member);
}

void CallLoader::on_sealed(CallMember& member, const Placement& placement) {
  const bool is_in_arena = placement.offset < context_.store.ledger().capacity_bytes;
  set_state(member, State::kInMemory, is_in_arena ? extent_bytes(placement) : 0);
  const Call& call = *member.call;
  // The last object needs no hold, because GetService answers the call next.
  const bool is_last = call.missing + call.remote + call.stored == 0;
  if (call.is_loading && !is_last && !member.is_held)
    member.is_held = context_.store.hold(member.id);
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
void CallLoader::load(CallMember& member) {
  if (member.state == State::kInMemory && !member.is_held) {
    member.is_held = context_.store.hold(member.id);
    if (!member.is_held) find_here(member);
  }
  if (member.state == State::kStored && !context_.is_cold(member.id)) find_here(member);
  if (member.state != State::kStored) return;
  context_.storage->restore(member.id, member.call->deadline_ns, context_.now_ns);
}

void CallLoader::hold_all(Call& call) {
  for (CallMember& member : call.members) {
    if (!member.is_held) member.is_held = context_.store.hold(member.id);
  }
}

void CallLoader::release_holds(Call& call) {
  for (CallMember& member : call.members) release_hold(member);
}

void CallLoader::release_hold(CallMember& member) {
  if (!std::exchange(member.is_held, false)) return;
  context_.store.release_hold(member.id);
  context_.admission.wake();
}

// ---- bundles ------------------------------------------------------------------------------------

// Without a cluster, or while the node shuts down, the members wait for a local put.
void CallLoader::request_missing(Call& call) {
  if (!std::exchange(call.needs_bundle, false) || context_.cluster == nullptr) return;
  const auto lacks_bundle = [](const CallMember& member) {
    return member.state == State::kMissing && member.bundle == 0;
  };
  std::vector<ObjectId> ids;
  ids.reserve(call.missing);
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

void CallLoader::note_change(Call& call) {
  if (!std::exchange(call.is_changed, true)) changed_.push_back(&call);
}

Call* CallLoader::take_changed() {
  while (has_changed()) {
    Call* const call = std::exchange(changed_[next_changed_++], nullptr);
    if (call == nullptr) continue;
    call->is_changed = false;
    return call;
  }
  changed_.clear();
  next_changed_ = 0;
  return nullptr;
}

void CallLoader::forget(Call& call) {
  if (!std::exchange(call.is_changed, false)) return;
  const auto found = std::find(changed_.rbegin(), changed_.rend(), &call);
  if (found != changed_.rend()) *found = nullptr;
}

}  // namespace obj
