// SPDX-License-Identifier: Apache-2.0
#include "node/base/node_parts.hh"

#include "base/attributes.hh"
#include "base/check.hh"
#include "base/parse.hh"
#include "directory/write_messages.hh"
#include "node/base/location_reporter.hh"
#include "node/put/scoped_puts.hh"
#include "node/replicas/replication.hh"
#include "node/scope/lifetimes.hh"

namespace obj {
namespace {

using session::Outcome;

std::string blocker_text(const Blocker& blocker, const NodeParts& parts) {
  const Answers& answers = parts.answers;
  switch (blocker.why) {
    case Blocker::Why::kUnsealed:
      if (blocker.session == kStagedSession) return "staged by replaces that wait for their copies";
      return "unsealed by " + answers.describe(blocker.session);
    case Blocker::Why::kViewed: return "viewed by " + answers.describe(blocker.session);
    case Blocker::Why::kWithdrawn:
      return "deleted but still viewed by " + answers.describe(blocker.session);
    case Blocker::Why::kOwnerPinned: return "pinned by owner " + blocker.owner;
    case Blocker::Why::kKept:
      if (blocker.scope == kNoScope) return "kept objects (`objctl ls` lists them)";
      return "kept objects of scope " + parts.scope_text(blocker.scope);
    case Blocker::Why::kWithheld:
      return "withheld objects, which may have been deleted while this node was away (set "
             "unconfirmed_objects to serve or drop, and reload objd)";
    case Blocker::Why::kPulled: return "being pulled here";
    case Blocker::Why::kSpilling: return "being written to storage";
    case Blocker::Why::kRestoring: return "being read back from storage";
    case Blocker::Why::kUnspilled: return "that are only copies and not in storage yet";
    case Blocker::Why::kRemote: return "held by the daemon, for gets that wait or for other nodes";
  }
  return {};
}

}  // namespace

Outcome outcome_of(const Error& error) {
  switch (error.code) {
    case ErrorCode::kNotFound:
    case ErrorCode::kStale:
    case ErrorCode::kInvalid: return Outcome::kNotFound;
    case ErrorCode::kExists: return Outcome::kExists;
    case ErrorCode::kTimeout: return Outcome::kTimeout;
    case ErrorCode::kOutOfMemory: return Outcome::kOutOfMemory;
    case ErrorCode::kTooLarge: return Outcome::kTooLarge;
    case ErrorCode::kNotOwner: return Outcome::kNotOwner;
    case ErrorCode::kReadOnly: return Outcome::kReadOnly;
    case ErrorCode::kCancelled: return Outcome::kCancelled;
    case ErrorCode::kLimit: return Outcome::kLimit;
    case ErrorCode::kDisconnected:
    case ErrorCode::kVersion:
    case ErrorCode::kSystem: break;
  }
  check_failed(__FILE__, __LINE__, "an error that the store does not have");
}

NodeParts::NodeParts(ObjectStore& objects, Admission& room, Answers& to_clients,
                     std::span<std::byte> memory, TimerQueue& queue, Workers& threads)
    : store(objects),
      admission(room),
      answers(to_clients),
      arena(memory),
      timers(queue),
      workers(threads) {}

void NodeParts::attach(Storage& attached) {
  storage = &attached;
  puts.attach(attached);
  tombstones->attach(attached);
}

void NodeParts::answer(RequestId request, Outcome outcome, const std::string& detail,
                       uint16_t what_is_full) const {
  if (answer_observer != nullptr) answer_observer->on_answer(request, nullptr);
  session::Completion completion{};
  completion.tag = request.tag;
  completion.outcome = outcome;
  completion.effect = session::Effect::kNone;
  // The two sizes tell the client whether more memory would have helped.
  if (outcome == Outcome::kOutOfMemory && !cached_holders.empty()) {
    completion.offset = cached_fragmentation.largest_gap_bytes;
    completion.data_bytes = cached_fragmentation.unheld_bytes;
  }
  if (outcome == Outcome::kOutOfMemory) completion.state = what_is_full;
  answers.complete(request.session, completion, detail);
}

void NodeParts::answer(RequestId request, const Result<void>& store_result) const {
  answer(request, store_result ? Outcome::kOk : outcome_of(store_result.error()));
}

void NodeParts::answer(RequestId request, const Placement& placement) const {
  if (answer_observer != nullptr) answer_observer->on_answer(request, &placement);
  session::Completion completion = completion_of(request.tag, placement);
  completion.set_version(placement.version);
  answers.complete(request.session, completion, {});
}

void NodeParts::answer_unknown(RequestId request, Outcome outcome,
                               const std::string& detail) const {
  if (answer_observer != nullptr) answer_observer->on_answer(request, nullptr);
  session::Completion completion{};
  completion.tag = request.tag;
  completion.outcome = outcome;
  completion.effect = session::Effect::kUnknown;
  answers.complete(request.session, completion, detail);
}

DoneCallback NodeParts::answer_when_done(RequestId request) const {
  return [this, request](const Result<void>& result, const std::string& why) {
    if (result) return answer(request, Outcome::kOk, why);
    const ErrorCode code = result.error().code;
    if (code == ErrorCode::kNotFound || code == ErrorCode::kExists) {
      return answer(request, Outcome::kUnavailable, why);
    }
    answer_unknown(request, Outcome::kUnavailable, why);
  };
}

bool NodeParts::permits(RequestId request, const Access& access, const Attempt& attempt) {
  const bool is_allowed = access.may_change(attempt.owner);
  if (!is_allowed) {
    refuse(request, access, attempt);
  } else if (access.is_checked()) {
    log_attempt(access.user(), attempt, true);
  }
  return is_allowed;
}

bool NodeParts::permits(RequestId request, const Access& access, const char* verb,
                        const ObjectId& id) {
  if (!access.is_checked()) return true;
  const AttributesRef attributes = attributes_of(id);
  const std::string name = attributes->name.empty() ? to_hex(id) : attributes->name;
  return permits(request, access, {verb, "object " + name, attributes->owner});
}

bool NodeParts::permits_command(RequestId request, const Access& access, const char* verb,
                                const std::string& target) {
  const Attempt attempt{verb, target};
  if (!access.may_administer()) {
    refuse(request, access, attempt);
    return false;
  }
  log_attempt(access.user(), attempt, true);
  return true;
}

void NodeParts::refuse(RequestId request, const Access& access, const Attempt& attempt) {
  constexpr size_t kTargetBytesMax = 512;  // so that the reason fits into a detail slot
  log_attempt(access.user(), attempt, false);
  std::string who =
      attempt.owner == kNoUser ? "" : "its owner (user " + std::to_string(attempt.owner) + ") or ";
  if (attempt.owner == directory::writes::kUnknownOwner) {
    who = "its owner, who is unknown until all nodes are back or forgotten (objctl nodes), or ";
  }
  answer(request, Outcome::kNotOwner,
         "user " + std::to_string(access.user()) + " may not " + attempt.verb + " " +
             attempt.target.substr(0, kTargetBytesMax) + ": with access = owner, only " + who +
             "an administrator may");
}

AttributesRef NodeParts::attributes_of(const ObjectId& id) const {
  if (const auto info = store.look_up(id)) return info->placement.attributes;
  if (const auto held = store.withheld().find(id)) return held->attributes;
  if (storage == nullptr) return {};
  const SpilledObject* record = storage->find(id);
  if (record == nullptr) record = storage->withheld().find(id);
  return record != nullptr ? record->copy.attributes : AttributesRef{};
}

std::optional<Placement> NodeParts::find_in_memory(const ObjectId& id, uint64_t origin) const {
  const auto info = store.look_up(id);
  if (info && info->sealed && puts.origin_of(info->placement) == origin) return info->placement;
  for (const Placement& each : staged.of(id)) {
    if (each.origin == origin) return each;
  }
  return std::nullopt;
}

std::optional<directory::ObjectShape> NodeParts::held_put(const ObjectId& id) const {
  if (const auto info = store.look_up(id); info && info->sealed) {
    return shape_of(info->placement, self);
  }
  const SpilledObject* const record = find_record(id);
  return record != nullptr ? std::optional(shape_of(record->copy)) : std::nullopt;
}

std::optional<uint32_t> NodeParts::held_origin(const ObjectId& id) const {
  const auto put = held_put(id);
  return put ? std::optional(put->origin) : std::nullopt;
}

bool NodeParts::is_draining() const {
  return cluster != nullptr &&
         cluster->replication.drainer().status().stage != DrainStatus::Stage::kOff;
}

std::string NodeParts::why_no_lease() const {
  return "this node has no lease, so it may have missed a delete or replace (stale_reads = allow "
         "serves what it has): " +
         cluster->directory.why_no_leader();
}

const SpillCopy* NodeParts::find_cold(const ObjectId& id) const {
  const SpilledObject* const object = find_record(id);
  return object != nullptr && !object->in_memory ? &object->copy : nullptr;
}

std::optional<ListedObject> NodeParts::find_listed(const ObjectId& id) const {
  const std::optional<directory::ObjectShape> put = held_put(id);
  if (!put) return std::nullopt;
  return ListedObject{.id = id,
                      .state = is_cold(id) ? ListedState::kSpilled : ListedState::kSealed,
                      .data_bytes = put->data_bytes,
                      .metadata_bytes = put->metadata_bytes,
                      .version = put->version,
                      .attributes = put->attributes};
}

bool NodeParts::is_file_scope(ScopeId scope) const {
  const auto* const record = scope != kNoScope ? lifetimes->table().find(scope) : nullptr;
  return record != nullptr && record->is_of_file();
}

bool NodeParts::refuse_file(RequestId request, const Attributes& put) const {
  if (put.name.empty() || !is_file_scope(put.scope)) return false;
  answer(request, Outcome::kTooLarge, kFileInPartsText);
  return true;
}

std::string NodeParts::scope_text(ScopeId scope) const {
  return lifetimes != nullptr ? lifetimes->table().name_of(scope) : scope_id_text(scope);
}

const std::string& NodeParts::memory_holders() {
  constexpr uint32_t kNamedMax = 6;
  std::string& text = cached_holders;
  if (!text.empty()) return text;
  const Ledger& ledger = store.ledger();
  if (store.room().is_table_full()) {
    text = "the table is full of objects (raise objects_max); ";
  }
  text += size_text(ledger.free_bytes) + " of " + size_text(ledger.capacity_bytes) + " free";
  cached_fragmentation = store.room().fragmentation();
  if (cached_fragmentation.largest_gap_bytes < cached_fragmentation.unheld_bytes) {
    text += "; objects in use split the arena, and the largest gap between them has " +
            size_text(cached_fragmentation.largest_gap_bytes);
  }
  if (ledger.fallback_capacity_bytes > 0) {
    text += "; " + size_text(ledger.fallback.bytes) + " of " +
            size_text(ledger.fallback_capacity_bytes) + " in use in the fallback file";
  }
  const std::string guests =
      cluster != nullptr ? cluster->replication.giver().overflow().describe() : "";
  if (!guests.empty()) text += "; " + guests;
  for (const Blocker& blocker : store.room().blockers(kNamedMax)) {
    text += "; " + size_text(blocker.held.bytes) + " in " + std::to_string(blocker.held.objects) +
            " " + blocker_text(blocker, *this);
  }
  if (admission.waiting_creates() > 0) {
    text += "; " + std::to_string(admission.waiting_creates()) + " other creates wait";
  }
  return text;
}

}  // namespace obj
