// SPDX-License-Identifier: Apache-2.0
#include "node/get/call_table.hh"

#include <iterator>
#include <memory>
#include <utility>

namespace obj {

namespace {

size_t unawaited_count(Call::Kind kind) {
  return kind == Call::Kind::kPrefetch || kind == Call::Kind::kLeftOver ? 1 : 0;
}

}  // namespace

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

}  // namespace obj
