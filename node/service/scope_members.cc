// SPDX-License-Identifier: Apache-2.0
#include "node/service/scope_members.hh"

namespace obj {

using session::Outcome;

ScopeMembers::ScopeMembers(ServiceContext& context, Lifetimes& lifetimes, uint64_t default_grace_ms,
                           std::function<void(SessionId, ScopeId)> on_ended)
    : context_(context),
      lifetimes_(lifetimes),
      table_(lifetimes.table()),
      default_grace_ms_(default_grace_ms),
      on_ended_(std::move(on_ended)) {
  table_.add_listener([this](const ScopeTable::Record& record) { on_record(record); });
}

std::string ScopeMembers::describe(ScopeId scope) const { return "scope " + table_.name_of(scope); }

// ---- requests -----------------------------------------------------------------------------------

void ScopeMembers::open(RequestId request, const op::OpenScope& open) {
  Change change{.request = request, .scope = scope_id_of(open.name), .open = open};
  ended_.erase({request.session, change.scope});
  if (!change.is_by_hand() && join_at_once(request.session, change.scope) == Membership::kMember) {
    return context_.answer(request, Outcome::kOk);
  }
  begin(std::move(change));
}

void ScopeMembers::close(RequestId request, ScopeId scope) {
  ended_.erase({request.session, scope});
  remove(request.session, scope);
  context_.answer(request, Outcome::kOk);
}

void ScopeMembers::end(RequestId request, ScopeId scope) {
  begin({.request = request, .scope = scope, .is_end = true});
}

ScopeMembers::Membership ScopeMembers::join_at_once(SessionId session, ScopeId scope) {
  if (ended_.contains({session, scope})) return Membership::kEnded;
  const auto found = members_.find(scope);
  if (found != members_.end()) {
    if (!found->second.contains(session)) add(session, scope, found->second.rbegin()->second);
    return Membership::kMember;
  }
  // A record from the journal may have ended while this node was down.
  const ScopeTable::Record* const record = table_.find(scope);
  if (record == nullptr || !record->is_lasting() || !table_.was_synced()) return Membership::kNone;
  add(session, scope, record->lasting.version);
  return Membership::kMember;
}

void ScopeMembers::join(RequestId request, const std::string& name, std::function<void()> then) {
  begin({.request = request,
         .scope = scope_id_of(name),
         .open = {.name = name},
         .then = std::move(then)});
}

template <class Predicate>
size_t ScopeMembers::drop_changes(Predicate is_dropped) {
  return changes_.remove_if([&](Change& change) {
    if (!is_dropped(change)) return false;
    if (!change.is_end) lifetimes_.uses().change(change.scope, [](auto& use) { use.holds--; });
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
  change.ticket = table_.sync();
  change.deadline_ns = context_.now_ns + Lifetimes::kAnswerNs;
  if (!change.is_end) lifetimes_.uses().change(change.scope, [](auto& use) { use.holds++; });
  changes_.push_back(std::move(change));
}

void ScopeMembers::advance() {
  drop_changes([this](Change& change) { return advance(change); });
}

uint64_t ScopeMembers::next_deadline_ns() const {
  return changes_.empty() ? kForeverNs : changes_.front().deadline_ns;
}

bool ScopeMembers::advance(Change& change) {
  using enum Change::Stage;
  if (change.stage == kSyncing && table_.is_synced(change.ticket)) return stamp(change);
  if (change.stage == kSpreading &&
      (change.is_by_hand() ? table_.is_flushed(change.ticket) : table_.is_synced(change.ticket))) {
    change.stage = kStoring;
  }
  if (change.stage == kStoring && (!change.stored || change.stored->has_value())) {
    return finish(change);
  }
  if (context_.now_ns < change.deadline_ns) return false;
  const char* const why = change.stage == kStoring ? "this node's journal does not answer"
                                                   : "the directory does not answer";
  const bool may_happen = change.stage != kSyncing && change.is_by_hand();
  return fail(change, Outcome::kUnavailable,
              std::string(why) + (may_happen ? "; the change may still take effect" : ""));
}

bool ScopeMembers::stamp(Change& change) {
  const ScopeTable::Record* const known = table_.find(change.scope);
  if (known == nullptr && table_.records().size() >= ScopeTable::kRecordsMax) {
    return fail(change, Outcome::kLimit,
                std::to_string(ScopeTable::kRecordsMax) +
                    " scopes exist or have ended recently; use fewer, or end some and wait");
  }
  change.version = context_.store.clock().stamp();
  if (change.is_end) {
    ScopeTable::Record record = known != nullptr ? *known : ScopeTable::Record{.id = change.scope};
    if (known == nullptr) record.default_grace_ms = default_grace_ms_;
    record.end_at({change.version, true});
    table_.change(record);
  } else if (known == nullptr || !known->is_live() || change.is_by_hand()) {
    table_.change(opened_record(change));
  }
  change.stage = Change::Stage::kSpreading;
  change.ticket = change.is_by_hand() ? table_.flush() : table_.sync();
  if (change.is_by_hand() && lifetimes_.journal() != nullptr) {
    change.stored = std::make_shared<std::optional<std::string>>();
    lifetimes_.journal()->sync(
        [stored = change.stored](const Result<void>& result, const std::string& why) {
          *stored = result ? "" : "the change is made, but this node cannot store it: " + why;
        });
  }
  return false;
}

ScopeTable::Record ScopeMembers::opened_record(const Change& change) const {
  ScopeTable::Record record{.id = change.scope,
                            .name = change.open.name,
                            .opened = change.version,
                            .default_grace_ms = default_grace_ms_};
  if (change.open.grace_ms) record.grace_ms = {change.version, *change.open.grace_ms};
  if (change.open.is_lasting) record.lasting = {change.version, *change.open.is_lasting ? 1U : 0U};
  if (change.open.quota_bytes) record.quota_bytes = {change.version, *change.open.quota_bytes};
  return record;
}

bool ScopeMembers::finish(Change& change) {
  if (change.stored && !(*change.stored)->empty()) {
    context_.answer(change.request, Outcome::kUnavailable, **change.stored);
    return true;
  }
  if (!change.is_end) {
    const ScopeTable::Record* const record = table_.find(change.scope);
    if (record == nullptr || !record->is_live() || change.version <= record->end.version) {
      return stamp(change);
    }
    add(change.request.session, change.scope, change.version);
  }
  if (change.then) {
    change.then();
  } else {
    context_.answer(change.request, Outcome::kOk);
  }
  return true;
}

bool ScopeMembers::fail(const Change& change, Outcome outcome, const std::string& why) {
  const std::string what = change.is_end ? "cannot end " + describe(change.scope)
                                         : "cannot open scope " + change.open.name;
  context_.answer(change.request, outcome, what + ": " + why);
  return true;
}

// ---- members ------------------------------------------------------------------------------------

void ScopeMembers::add(SessionId session, ScopeId scope, Version joined) {
  ended_.erase({session, scope});
  if (members_[scope].insert_or_assign(session, joined).second) {
    lifetimes_.uses().change(scope, [](auto& use) { use.members++; });
  }
}

void ScopeMembers::remove(SessionId session, ScopeId scope) {
  const auto found = members_.find(scope);
  if (found == members_.end() || found->second.erase(session) == 0) return;
  if (found->second.empty()) members_.erase(found);
  lifetimes_.uses().change(scope, [](auto& use) { use.members--; });
}

void ScopeMembers::on_record(const ScopeTable::Record& record) {
  const auto found = members_.find(record.id);
  if (found == members_.end()) return;
  for (const auto& [session, joined] : std::map(found->second)) {
    if (joined > record.end.version) continue;
    remove(session, record.id);
    ended_.insert({session, record.id});
    on_ended_(session, record.id);
  }
  VersionClock& clock = context_.store.clock();
  if (!members_.contains(record.id)) {
    // What these members put before they heard of the end goes with it.
    lifetimes_.index().free_up_to(record.id, clock.now());
  } else if (!record.is_live()) {
    // The remaining members opened the scope after an end that was still on its way.
    table_.change(
        {.id = record.id, .opened = clock.stamp(), .default_grace_ms = default_grace_ms_});
  }
}

}  // namespace obj
