// SPDX-License-Identifier: Apache-2.0
#include "tests/sim/sim_calls.hh"

#include <algorithm>
#include <set>
#include <utility>

#include "tests/sim/content.hh"

namespace obj::sim {

using MemberState = CallMember::State;

// ---- requests -----------------------------------------------------------------------------------

RequestNumber SimCalls::request(PullClass pull_class, const std::vector<ObjectId>& ids) {
  const auto number = static_cast<RequestNumber>(results_.outcomes.size() + 1);
  results_.outcomes[number] = {.ids = ids, .pull_class = pull_class, .started_ns = clock_.now_ns()};
  if (pull_class == PullClass::kGet) {
    add(number, pull_class, ids);
  } else {
    for (const ObjectId& id : ids) add(number, pull_class, {id});
  }
  return number;
}

void SimCalls::add(RequestNumber number, PullClass pull_class, const std::vector<ObjectId>& ids) {
  constexpr PerClass<Call::Kind> kKinds{
      {Call::Kind::kGet, Call::Kind::kWait, Call::Kind::kPrefetch}};
  Call& call = calls_.emplace_back();
  call.session = number;
  call.kind = kKinds[pull_class];
  call.is_resized = true;
  std::set<ObjectId> seen;
  for (const ObjectId& id : ids) {
    CallMember& member = call.members.emplace_back(id);
    member.call = &call;
    member.pull_class = pull_class;
    member.is_duplicate = !seen.insert(id).second;
    call.count(MemberState::kMissing)++;
  }
  for (CallMember& member : call.members) find(member);
  results_.outcomes.at(number).open_calls++;
}

void SimCalls::cancel(RequestNumber number) {
  Outcome& outcome = results_.outcomes.at(number);
  if (outcome.ended_ns != 0) return;
  outcome.ended_ns = clock_.now_ns();
  calls_.remove_if([&](Call& call) {
    if (call.session == number) discard(call);
    return call.session == number;
  });
}

// ---- members ------------------------------------------------------------------------------------

void SimCalls::set_state(CallMember& member, MemberState state, uint64_t bytes) {
  member.call->set_state(member, state, bytes);
  if (member.is_linked() && !member.is_elsewhere()) manager_.drop(member);
  member.call->is_changed = has_changed_ = true;
}

// Looks on this node, and then in the cluster. REQUIRES: the member's want is not linked.
void SimCalls::find(CallMember& member) {
  const SimObject* const object = store_.find(member.id);
  if (object != nullptr && object->sealed) {
    set_state(member, MemberState::kInMemory, object->shape.extent_bytes);
    return hold(member, member.call->is_loading && !member.call->is_background());
  }
  on_located(member, manager_.want(member, member.id, clock_.now_ns()).value());
  manager_.set_pulling(member, member.call->is_loading);
}

void SimCalls::on_located(Want& want, uint64_t extent_bytes) {
  const MemberState state = extent_bytes > 0 ? MemberState::kRemote : MemberState::kMissing;
  set_state(static_cast<CallMember&>(want), state, extent_bytes);
}

void SimCalls::on_sealed(const ObjectId& id) {
  for (Call& call : calls_) {
    for (CallMember& member : call.members) {
      if (member.id != id || member.state == MemberState::kFailed) continue;
      if (call.is_loading) admission_.on_progress();
      find(member);
    }
  }
}

void SimCalls::fail(CallMember& member, const PullFailure& failure) {
  if (failure.object != member.id) violation_.note("failure: it names another object");
  set_state(member, MemberState::kFailed, 0);
  Outcome& outcome = results_.outcomes.at(member.call->session);
  if (!outcome.failure) outcome.failure = failure;
}

void SimCalls::hold(CallMember& member, bool is_held) {
  if (std::exchange(member.is_held, is_held) == is_held) return;
  uint32_t& holds = store_.find(member.id)->holds;
  holds = is_held ? holds + 1 : holds - 1;
}

// ---- calls --------------------------------------------------------------------------------------

void SimCalls::advance(size_t waiting_pulls) {
  waiting_pulls_ = waiting_pulls;
  std::vector<Call*> changed;
  do {
    while (std::exchange(has_changed_, false)) {
      calls_.remove_if([this](Call& call) { return call.is_changed && settle(call); });
    }
    changed.clear();
    if (admission_.needs_plan(clock_.now_ns())) admission_.plan(clock_.now_ns(), changed);
    for (const Call* const call : changed) {
      if (call->may_load) check_budget(*call);
    }
    for (Call* const call : changed) follow_admission(*call);
  } while (!changed.empty());
}

uint64_t SimCalls::next_deadline_ns() const {
  return std::max(clock_.now_ns() + 1, admission_.next_deadline_ns());
}

// True: the call has ended.
bool SimCalls::settle(Call& call) {
  call.is_changed = false;
  for (CallMember& member : call.members) {
    if (call.arena_bytes <= store_.capacity_bytes() || !member.is_elsewhere()) continue;
    fail(member, {.error = {ErrorCode::kTooLarge}, .object = member.id});
  }
  for (CallMember& member : call.members) {
    const bool may_be_gone = member.state == MemberState::kInMemory && !member.is_held;
    if (may_be_gone && call.missing() + call.remote() == 0) find(member);
  }
  if (call.missing() + call.remote() == 0) {
    finish(call);
    return true;
  }
  if (std::exchange(call.is_resized, false)) admission_.update(call, clock_.now_ns());
  follow_admission(call);
  return false;
}

void SimCalls::follow_admission(Call& call) {
  if (std::exchange(call.is_loading, call.may_load) == call.may_load) return;
  for (CallMember& member : call.members) {
    if (member.is_linked()) {
      manager_.set_pulling(member, call.is_loading);
    } else if (member.state == MemberState::kInMemory) {
      call.is_loading ? find(member) : hold(member, false);
    }
  }
}

void SimCalls::finish(Call& call) {
  for (const CallMember& member : call.members) {
    if (member.state == MemberState::kFailed) continue;
    const SimObject* const object = store_.find(member.id);
    if (object == nullptr || !object->sealed) {
      violation_.note("done: an object of the call is not here");
    } else if (!has_content(store_.bytes(object->offset, object->shape.transfer_bytes), object->id,
                            object->shape.origin, 0)) {
      violation_.note("wrong bytes: in a call that is done");
    }
  }
  discard(call);
  Outcome& outcome = results_.outcomes.at(call.session);
  if (--outcome.open_calls > 0) return;
  outcome.ended_ns = clock_.now_ns();
  (outcome.failure ? results_.failed : results_.done)++;
}

void SimCalls::discard(Call& call) {
  for (CallMember& member : call.members) {
    if (member.is_linked()) manager_.drop(member);
    hold(member, false);
  }
  admission_.remove(call);
}

// ---- the room -----------------------------------------------------------------------------------

uint64_t SimCalls::needed_bytes(const CallMember& member) const {
  if (std::ranges::count(store_.objects(), member.id, &SimObject::id) == 0) return 0;
  const bool is_outside = std::ranges::any_of(store_.objects(), [&](const SimObject& object) {
    return object.id == member.id && object.others_hold();
  });
  return is_outside ? 0 : member.arena_bytes;
}

bool SimCalls::has_holds() const {
  return std::ranges::any_of(store_.objects(), &SimObject::holds);
}

// A get starts only if it fits. A background call starts only if it fits beside the others, or
// runs alone.
void SimCalls::check_budget(const Call& started) const {
  uint64_t bytes = 0;
  size_t running = 0;
  for (const Call& call : calls_) {
    if (call.queue != Call::Queue::kRunning) continue;
    bytes += call.charge.bytes;
    running++;
  }
  if (started.is_background()) {
    const bool fits = running == 1 || bytes <= admission_.spare_bytes();
    return fits ? void() : violation_.note("budget: more background calls run than fit");
  }
  uint64_t own_bytes = 0;
  for (const CallMember& member : started.members) {
    const auto shares = [&](const Call& other) {
      return &other != &started && other.may_load && !other.is_background() &&
             std::ranges::count(other.members, member.id, &CallMember::id) > 0;
    };
    const bool is_own = !member.is_duplicate && member.state == MemberState::kRemote &&
                        std::ranges::none_of(calls_, shares);
    own_bytes += is_own ? member.arena_bytes : 0;
  }
  if (own_bytes > room().bytes) violation_.note("budget: a get was admitted without room");
}

}  // namespace obj::sim
