// SPDX-License-Identifier: Apache-2.0
#include "node/scope/scope_members.hh"

namespace obj {
namespace {

bool is_scope_open(const ScopeTable::Request& request) {
  return request.kind == ScopeTable::Request::Kind::kOpen;
}

bool is_only_joining(const ScopeTable::Request& request) {
  return is_scope_open(request) && !request.grace_ms && !request.is_lasting && !request.quota_bytes;
}

}  // namespace

using session::Outcome;

ScopeMembers::ScopeMembers(NodeParts& parts, uint64_t default_grace_ms,
                           std::function<void(ScopeId)> on_ended)
    : parts_(parts),
      table_(parts.lifetimes->table()),
      default_grace_ms_(default_grace_ms),
      on_ended_(std::move(on_ended)) {
  table_.add_listener([this](const ScopeTable::Ending& ending) {
    if (ending.is_of_own_life) end_members(ending.id);
  });
}

std::string ScopeMembers::describe(ScopeId scope) const { return "scope " + table_.name_of(scope); }

// ---- requests -----------------------------------------------------------------------------------

void ScopeMembers::open(RequestId request, const op::OpenScope& open, const Access& access) {
  const ScopeTable::Request asked = opening(open, access);
  ended_.erase({request.session, asked.id});
  if (is_only_joining(asked) && join_at_once(request.session, asked.id) == Membership::kMember) {
    return parts_.answer(request, Outcome::kOk);
  }
  begin({.request = request, .asked = asked});
}

void ScopeMembers::close(RequestId request, ScopeId scope) {
  ended_.erase({request.session, scope});
  remove(request.session, scope);
  parts_.answer(request, Outcome::kOk);
}

void ScopeMembers::end(RequestId request, ScopeId scope, const Access& access) {
  begin({.request = request,
         .asked = {.kind = ScopeTable::Request::Kind::kEnd, .id = scope, .access = access}});
}

ScopeMembers::Membership ScopeMembers::join_at_once(SessionId session, ScopeId scope) {
  if (ended_.contains({session, scope})) return Membership::kEnded;
  const auto found = members_.find(scope);
  // A member from before a restart may be of a scope that has ended since.
  const bool is_open = found != members_.end() && table_.find(scope) != nullptr;
  if (!is_open && !table_.is_lasting(scope)) return Membership::kNone;
  if (found == members_.end() || !found->second.contains(session)) add(session, scope);
  return Membership::kMember;
}

void ScopeMembers::join(RequestId request, const std::string& name, UserId user,
                        std::function<void()> then) {
  begin({.request = request,
         .asked = opening({.name = name}, Access({}, user)),
         .then = std::move(then)});
}

ScopeTable::Request ScopeMembers::opening(const op::OpenScope& open, const Access& access) const {
  return {.id = scope_id_of(open.name),
          .name = open.name,
          .default_grace_ms = default_grace_ms_,
          .grace_ms = open.grace_ms,
          .is_lasting = open.is_lasting,
          .quota_bytes = open.quota_bytes,
          .access = access};
}

Attempt ScopeMembers::attempt_of(const Change& change) const {
  const bool is_open = is_scope_open(change.asked);
  return {is_open ? "change" : "end",
          is_open ? "scope " + change.asked.name : describe(change.asked.id),
          table_.refused_for(change.number)};
}

template <class Predicate>
size_t ScopeMembers::drop_changes(Predicate is_dropped) {
  return changes_.remove_if([&](Change& change) {
    if (!is_dropped(change)) return false;
    table_.drop(change.number);
    if (is_scope_open(change.asked)) {
      parts_.lifetimes->uses().change(change.asked.id, [](auto& use) { use.holds--; });
    }
    return true;
  });
}

bool ScopeMembers::cancel(RequestId request) {
  return drop_changes([&](const Change& change) {
           return change.request.session == request.session && change.request.tag == request.tag;
         }) > 0;
}

void ScopeMembers::end_session(SessionId session) {
  drop_changes([&](const Change& change) { return change.request.session == session; });
  ended_.erase(ended_.lower_bound({session, 0}), ended_.upper_bound({session, UINT64_MAX}));
  for (auto entry = members_.begin(); entry != members_.end();) remove(session, (entry++)->first);
}

// ---- the steps of a change ----------------------------------------------------------------------

// An open holds the scope from its first message on.
void ScopeMembers::begin(Change change) {
  change.number = table_.ask(change.asked);
  // An end waits for the silent holders of the scope's objects.
  change.deadline_ns =
      parts_.now_ns + (is_scope_open(change.asked) ? Lifetimes::kAnswerNs : kWriteTimeoutNs);
  if (is_scope_open(change.asked)) {
    parts_.lifetimes->uses().change(change.asked.id, [](auto& use) { use.holds++; });
  }
  changes_.push_back(std::move(change));
  timer_.wake();
}

void ScopeMembers::advance() {
  drop_changes([this](Change& change) { return advance(change); });
  if (changes_.empty()) return timer_.cancel();
  timer_.watch();  // for the answers of the leader and of the journal
  timer_.fire_by(std::ranges::min_element(changes_, {}, &Change::deadline_ns)->deadline_ns);
}

bool ScopeMembers::advance(Change& change) {
  const std::optional<Version> answer = table_.answer(change.number);
  const Access& access = change.asked.access;
  if (answer && table_.refused_for(change.number) == directory::ScopeAnswer::kHasEnded) {
    parts_.answer(change.request, Outcome::kNotFound, "its file has been removed or replaced");
    return true;
  }
  if (answer && table_.refused_for(change.number) != kNoUser) {
    parts_.refuse(change.request, access, attempt_of(change));
    return true;
  }
  if (answer && !is_scope_open(change.asked)) {
    log_attempt(access.user(), attempt_of(change), true);
    parts_.answer(change.request, Outcome::kOk);
    return true;
  }
  if (answer && finish_open(change, *answer)) return true;
  if (parts_.now_ns < change.deadline_ns) return false;
  return fail(change, change.stored ? "this node's journal does not answer"
                                    : parts_.lifetimes->why_unanswered());
}

bool ScopeMembers::finish_open(Change& change, Version answer) {
  const ScopeTable::Record* const record = table_.find(change.asked.id);
  if (record == nullptr || record->born > answer) {
    table_.drop(std::exchange(change.number, table_.ask(change.asked)));
    change.stored = nullptr;
    return false;
  }
  if (table_.needs_sync(record->id) && parts_.journal != nullptr) {
    if (!change.stored) {
      change.stored = std::make_shared<std::optional<std::string>>();
      parts_.journal->sync(
          [stored = change.stored](const Result<void>& result, const std::string& why) {
            *stored = result ? "" : "this node cannot store its record: " + why;
          });
    }
    if (!change.stored->has_value()) return false;
    if (!(*change.stored)->empty()) return fail(change, **change.stored);
  }
  add(change.request.session, record->id);
  if (const Access& access = change.asked.access;
      access.is_checked() && !is_only_joining(change.asked)) {
    log_attempt(access.user(), attempt_of(change), true);
  }
  if (change.then) {
    change.then();
  } else {
    parts_.answer(change.request, Outcome::kOk);
  }
  return true;
}

bool ScopeMembers::fail(const Change& change, const std::string& why) {
  const ScopeTable::Request& asked = change.asked;
  const std::string what =
      is_scope_open(asked) ? "cannot open scope " + asked.name : "cannot end " + describe(asked.id);
  if (is_only_joining(asked)) {
    parts_.answer(change.request, Outcome::kUnavailable, what + ": " + why);
  } else {
    parts_.answer_unknown(change.request, Outcome::kUnavailable,
                          what + ": " + why + "; the change may still take effect");
  }
  return true;
}

// ---- members ------------------------------------------------------------------------------------

void ScopeMembers::add(SessionId session, ScopeId scope) {
  ended_.erase({session, scope});
  if (members_[scope].insert(session).second) {
    parts_.lifetimes->uses().change(scope, [](auto& use) { use.members++; });
    if (observer_) observer_(session, scope, true);
  }
}

void ScopeMembers::remove(SessionId session, ScopeId scope) {
  const auto found = members_.find(scope);
  if (found == members_.end() || found->second.erase(session) == 0) return;
  if (found->second.empty()) members_.erase(found);
  parts_.lifetimes->uses().change(scope, [](auto& use) { use.members--; });
  if (observer_) observer_(session, scope, false);
}

void ScopeMembers::end_members(ScopeId scope) {
  if (const auto found = members_.find(scope); found != members_.end()) {
    for (const SessionId session : std::set(found->second)) {
      remove(session, scope);
      ended_.insert({session, scope});
    }
  }
  on_ended_(scope);
}

}  // namespace obj
