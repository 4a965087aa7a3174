// SPDX-License-Identifier: Apache-2.0
#include "node/put/scoped_puts.hh"

#include <algorithm>
#include <vector>

#include "base/parse.hh"
#include "node/write/writes.hh"

namespace obj {
namespace {

// Saturates, because a client may ask for any size.
uint64_t quota_bytes_of(uint64_t data_bytes, uint32_t metadata_bytes) {
  return std::min(data_bytes, UINT64_MAX - metadata_bytes) + metadata_bytes;
}

int32_t timeout_ms_until(uint64_t deadline_ns, uint64_t now_ns) {
  if (deadline_ns == kForeverNs) return -1;
  return static_cast<int32_t>((deadline_ns - std::min(deadline_ns, now_ns) + 999'999) / 1'000'000);
}

}  // namespace

using session::Outcome;

ScopedPuts::ScopedPuts(NodeParts& parts, CreateService& creates, uint64_t default_grace_ms)
    : parts_(parts),
      creates_(creates),
      members_(parts, default_grace_ms, [this](ScopeId scope) { on_ended(scope); }) {}

// ---- requests -----------------------------------------------------------------------------------

void ScopedPuts::create(RequestId request, const op::Create& create) {
  const ScopeId scope = create.attributes->scope;
  const Waiting waiting{request, create, deadline_after_ms(parts_.now_ns, create.timeout_ms)};
  switch (members_.join_at_once(request.session, scope)) {
    case ScopeMembers::Membership::kMember: return enqueue(waiting);
    case ScopeMembers::Membership::kEnded: return refuse_ended(request, create.scope_name);
    case ScopeMembers::Membership::kNone:
      return members_.join(request, create.scope_name, create.attributes->owner,
                           [this, waiting] { enqueue(waiting); });
  }
}

// An inline put cannot wait. On kNoRoom the client sends a create instead.
void ScopedPuts::put(RequestId request, const op::PutInline& put,
                     std::span<const std::byte> staging) {
  const ScopeId scope = put.attributes->scope;
  const bool may_pass =
      members_.join_at_once(request.session, scope) == ScopeMembers::Membership::kMember &&
      !queues_.contains(scope) && fits(scope, quota_bytes_of(put.data_bytes, put.metadata_bytes));
  if (!may_pass) return parts_.answer(request, Outcome::kNoRoom);
  creates_.put(request, put, staging);
}

bool ScopedPuts::cancel(RequestId request) {
  for (auto& [scope, queue] : queues_) {
    const size_t removed = queue.waiting.remove_if([&](const Waiting& waiting) {
      return waiting.request.session == request.session && waiting.request.tag == request.tag;
    });
    if (removed > 0) return true;
  }
  return members_.cancel(request);
}

void ScopedPuts::end_session(SessionId session) {
  for (auto& [scope, queue] : queues_) {
    queue.waiting.remove_if(
        [&](const Waiting& waiting) { return waiting.request.session == session; });
  }
  for (Reservations* const all : {&admitting_, &unsealed_}) {
    auto entry = all->lower_bound({session, 0});
    while (entry != all->end() && entry->first.first == session) entry = release(*all, entry);
  }
  members_.end_session(session);
}

void ScopedPuts::refuse_ended(RequestId request, const std::string& name) const {
  parts_.answer(request, Outcome::kNotOwner,
                "scope " + name +
                    " has ended while this client was a member, and its objects are freed; open "
                    "it again to start afresh");
}

// ---- the quota ----------------------------------------------------------------------------------

uint64_t ScopedPuts::quota_of(ScopeId scope) const {
  const ScopeTable::Record* const record = parts_.lifetimes->table().find(scope);
  return record != nullptr ? record->quota() : 0;
}

uint64_t ScopedPuts::used_bytes(ScopeId scope) const {
  const auto reserved = reserved_bytes_.find(scope);
  return parts_.lifetimes->uses().of(scope).bytes + parts_.writes->unpublished_bytes(scope) +
         (reserved != reserved_bytes_.end() ? reserved->second : 0);
}

bool ScopedPuts::fits(ScopeId scope, uint64_t bytes) const {
  const uint64_t quota = quota_of(scope);
  return quota == 0 || (bytes <= quota && used_bytes(scope) <= quota - bytes);
}

void ScopedPuts::enqueue(const Waiting& waiting) {
  const ScopeId scope = waiting.create.attributes->scope;
  if (pass_or_refuse(waiting, !queues_.contains(scope))) return;
  Queue& queue = queues_[scope];
  queue.waiting.push_back(waiting);
  queue.deadline_ns = std::min(queue.deadline_ns, waiting.deadline_ns);
  timer_.wake();
}

// False: the create must wait.
bool ScopedPuts::pass_or_refuse(const Waiting& waiting, bool is_first) {
  op::Create create = waiting.create;
  const ScopeId scope = create.attributes->scope;
  const uint64_t bytes = quota_bytes_of(create.data_bytes, create.metadata_bytes);
  const uint64_t quota = quota_of(scope);
  const auto quota_text = [&] {
    return members_.describe(scope) + " has a quota of " + size_text(quota) + " on each node";
  };
  if (quota != 0 && bytes > quota) {
    parts_.answer(waiting.request, Outcome::kTooLarge, quota_text());
    return true;
  }
  if (is_first && fits(scope, bytes)) {
    admitting_[{waiting.request.session, waiting.request.tag}] = {scope, bytes, create.id};
    reserved_bytes_[scope] += bytes;
    parts_.lifetimes->uses().change(scope, [](auto& use) { use.holds++; });
    parts_.answer_observer = this;
    create.timeout_ms = timeout_ms_until(waiting.deadline_ns, parts_.now_ns);
    creates_.create(waiting.request, create);
    return true;
  }
  if (parts_.held_put(create.id) && !create.attributes.is_replacing()) {
    parts_.answer(waiting.request, Outcome::kExists);
    return true;
  }
  if (parts_.now_ns < waiting.deadline_ns) return false;
  parts_.counters.out_of_memory++;
  parts_.answer(waiting.request, Outcome::kOutOfMemory,
                quota_text() + ", and uses " + size_text(used_bytes(scope)) + " here" +
                    (is_first ? "" : "; earlier puts wait for it"));
  return true;
}

void ScopedPuts::advance() {
  for (auto entry = queues_.begin(); entry != queues_.end();) {
    advance(entry->second);
    entry = entry->second.waiting.empty() ? queues_.erase(entry) : std::next(entry);
  }
  for (const auto& [scope, queue] : queues_) {
    timer_.watch();
    timer_.fire_by(std::min(queue.deadline_ns, parts_.now_ns + kLookEveryNs));
  }
}

void ScopedPuts::advance(Queue& queue) {
  std::list<Waiting>& all = queue.waiting;
  const bool is_any_late = parts_.now_ns >= queue.deadline_ns;
  if (is_any_late) queue.deadline_ns = kForeverNs;
  for (auto waiting = all.begin(); waiting != all.end();) {
    if (pass_or_refuse(*waiting, waiting == all.begin())) {
      waiting = all.erase(waiting);
      continue;
    }
    if (!is_any_late) return;
    queue.deadline_ns = std::min(queue.deadline_ns, (waiting++)->deadline_ns);
  }
}

// ---- creates in progress ------------------------------------------------------------------------

void ScopedPuts::on_answer(RequestId request, const Placement* placement) {
  const auto entry = admitting_.find({request.session, request.tag});
  if (entry == admitting_.end()) return;
  if (placement == nullptr) {
    release(admitting_, entry);
  } else {
    entry->second.generation = placement->ref.generation;
    unsealed_[{request.session, placement->ref.slot}] = entry->second;
    admitting_.erase(entry);
  }
  if (admitting_.empty()) parts_.answer_observer = nullptr;
}

void ScopedPuts::adopt_unsealed(SessionId session, const Placement& placement) {
  const ScopeId scope = placement.attributes->scope;
  const uint64_t bytes = quota_bytes_of(placement.data_bytes, placement.metadata_bytes);
  unsealed_[{session, placement.ref.slot}] = {scope, bytes, placement.id, placement.ref.generation};
  reserved_bytes_[scope] += bytes;
  parts_.lifetimes->uses().change(scope, [](auto& use) { use.holds++; });
}

void ScopedPuts::release_unsealed(SessionId session, ObjectRef ref) {
  const auto entry = unsealed_.find({session, ref.slot});
  if (entry != unsealed_.end() && entry->second.generation == ref.generation) {
    release(unsealed_, entry);
  }
}

ScopedPuts::Reservations::iterator ScopedPuts::release(Reservations& all,
                                                       Reservations::iterator entry) {
  const Reservation& reservation = entry->second;
  uint64_t& reserved_bytes = reserved_bytes_[reservation.scope];
  reserved_bytes -= reservation.bytes;
  if (reserved_bytes == 0) reserved_bytes_.erase(reservation.scope);
  parts_.lifetimes->uses().change(reservation.scope, [](auto& use) { use.holds--; });
  return all.erase(entry);
}

// Its creates fail, and its unsealed objects are deleted, also of sessions that have closed it.
void ScopedPuts::on_ended(ScopeId scope) {
  parts_.writes->on_scope_ended(scope);
  std::vector<RequestId> refused;
  if (const auto queue = queues_.find(scope); queue != queues_.end()) {
    for (const Waiting& waiting : std::exchange(queue->second.waiting, {})) {
      refused.push_back(waiting.request);
    }
  }
  for (const auto& [key, reservation] : admitting_) {
    const RequestId request{key.first, key.second};
    if (reservation.scope == scope && creates_.cancel(request)) refused.push_back(request);
  }
  for (const RequestId request : refused)
    refuse_ended(request, parts_.lifetimes->table().name_of(scope));
  for (auto entry = unsealed_.begin(); entry != unsealed_.end();) {
    if (entry->second.scope != scope) {
      ++entry;
      continue;
    }
    const ObjectRef ref{entry->first.second, entry->second.generation};
    if (parts_.store.look(ref)) parts_.store.withdraw(entry->second.id);
    parts_.store.staged().remove(ref);
    entry = release(unsealed_, entry);
  }
}

}  // namespace obj
