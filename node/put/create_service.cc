// SPDX-License-Identifier: Apache-2.0
#include "node/put/create_service.hh"

#include <algorithm>
#include <cstring>
#include <optional>
#include <string>

#include "base/parse.hh"
#include "node/get/pull_driver.hh"
#include "node/write/writes.hh"
#include "node/replicas/replication.hh"
#include "store/shared/slot.hh"

namespace obj {

using session::Outcome;

namespace {

// A put would replace the withheld object, which nobody may have deleted. True: the request is
// answered.
bool refuse_over_withheld(const NodeParts& parts, RequestId request, const ObjectId& id,
                          const AttributesRef& attributes) {
  const std::optional<LocalPut> withheld = parts.puts.withheld(id);
  if (!withheld || attributes.is_replacing()) return false;
  if (withheld->attributes.is_cache()) return false;
  parts.answer(request, Outcome::kUnavailable,
               "the put cannot be decided: this node withholds an object with this id until it "
               "knows whether that was deleted; try again, or delete the id");
  return true;
}

}  // namespace

void CreateService::create(RequestId request, const op::Create& create) {
  parts_.counters.creates++;
  const uint64_t now_ns = parts_.now_ns;
  Pending pending{
      request,       {create.id, create.data_bytes, create.metadata_bytes, request.session},
      now_ns,        deadline_after_ms(now_ns, create.timeout_ms),
      create.access, create.terms.misses_fast()};
  pending.spec.attributes = create.attributes;
  pending.spec.is_urgent = pending.deadline_ns - now_ns < 2 * kSpillPatienceNs;
  start(pending);
}

// The claim comes first, so that a put of a name that exists takes no memory from other objects.
void CreateService::start(const Pending& create) {
  const CreateSpec& spec = create.spec;
  if (refuse(create.request, spec.attributes)) return;
  if (refuse_over_withheld(parts_, create.request, spec.id, spec.attributes)) return;
  if (refuse_at_limit(create.request, spec.id)) return;
  if (spec.attributes.is_replacing()) return submit(create);
  Writes& writes = *parts_.writes;
  if (writes.is_open(spec.id)) return wait(create, Pending::Wait::kRival);
  if (parts_.cluster == nullptr || parts_.held_put(spec.id)) return submit(create);
  if (has_rival(spec.id)) return wait(create, Pending::Wait::kRival);
  if (writes.has_turn(spec.id, spec.attributes->scope)) return submit(create);
  wait(create, Pending::Wait::kTurn);
  writes.claim_early({.id = spec.id,
                      .data_bytes = spec.data_bytes,
                      .metadata_bytes = spec.metadata_bytes,
                      .attributes = spec.attributes,
                      .access = create.access},
                     *this, create.request, create.deadline_ns, create.misses_fast);
}

void CreateService::submit(const Pending& create) {
  const auto outcome = parts_.admission.submit(create.spec, ticket_of(create.request),
                                               parts_.now_ns, create.deadline_ns);
  // A create that cannot wait must not fail for copies that could be evicted in a moment.
  if (outcome && !outcome->result && outcome->result.error().code == ErrorCode::kOutOfMemory &&
      parts_.cluster != nullptr && parts_.cluster->driver.unconfirmed().drop_all()) {
    return submit(create);
  }
  outcome ? answer(create, *outcome) : wait(create, Pending::Wait::kRoom);
}

// That put may yet fail, so the name does not exist.
bool CreateService::has_rival(const ObjectId& id) const {
  if (parts_.writes->is_open(id)) return true;
  const auto object = parts_.store.look_up(id);
  return object && !object->sealed && object->creator <= kClientSessionMax;
}

[[gnu::noinline]] void CreateService::wait(const Pending& create, Pending::Wait what) {
  if (what == Pending::Wait::kRival) {
    if (create.misses_fast && parts_.writes->is_deleting(create.spec.id))
      return parts_.answer(create.request, Outcome::kUnavailable, "it is being deleted: try again");
    if (create.misses_fast) return parts_.answer(create.request, Outcome::kExists);
    behind_rivals_.push_back(create.request);
    rival_timer_.wake();
  }
  pending_.insert_or_assign(ticket_of(create.request).tag, create).first->second.wait = what;
}

CreateService::Pending CreateService::take(RequestId request) {
  return std::move(pending_.extract(ticket_of(request).tag).mapped());
}

// A rival that only lacks its turn ends soon, so a create outlasts it whatever its timeout.
void CreateService::retry_behind_rivals() {
  for (const RequestId request : std::exchange(behind_rivals_, {})) {
    const Pending& create = pending_.at(ticket_of(request).tag);
    const ObjectId id = create.spec.id;
    uint64_t deadline_ns = create.deadline_ns;
    if (parts_.writes->is_open(id))
      deadline_ns = std::max(deadline_ns, create.began_ns + Writes::kLeastNs);
    if (!has_rival(id)) {
      start(take(request));
    } else if (parts_.now_ns >= deadline_ns) {
      take(request);
      parts_.answer(request, Outcome::kTimeout,
                    "a client of this node is writing it, and has neither sealed nor aborted it in "
                    "the time given; `objctl stat` names that process");
    } else {
      behind_rivals_.push_back(request);
      rival_timer_.watch();
      rival_timer_.fire_by(deadline_ns);
    }
  }
}

bool CreateService::refuse(RequestId request, const AttributesRef& attributes) {
  if (parts_.cluster != nullptr && parts_.cluster->replication.is_closed()) {
    parts_.answer(request, Outcome::kUnavailable,
                  "this node is stopping and takes no puts: use another node, or try again when "
                  "objd has started");
    return true;
  }
  if (parts_.is_draining() && !is_sole_mark(attributes->name)) {
    parts_.answer(request, Outcome::kUnavailable,
                  "this node is draining and takes no puts: use another node, or end the drain "
                  "with `objctl drain --cancel`");
    return true;
  }
  if (!attributes) return false;
  parts_.writes->expect(attributes);
  const std::optional<WriteFailure> lack = find_lack(parts_, attributes);
  if (lack) parts_.answer(request, lack->outcome, lack->why);
  return lack.has_value();
}

// It does not wait: what clients can release is not what fills the limit.
bool CreateService::refuse_at_limit(RequestId request, const ObjectId& id) {
  if (governor_.admits(id)) return false;
  parts_.counters.out_of_memory++;
  parts_.answer(request, Outcome::kOutOfMemory, governor_.why_refused(), session::kFullMemoryLimit);
  return true;
}

CreateTicket CreateService::ticket_of(RequestId request) {
  return {this, uint64_t{request.session} << 32 | request.tag};
}

void CreateService::on_admission(const CreateOutcome& outcome, uint64_t /*now_ns*/) {
  const Pending create = std::move(pending_.extract(outcome.ticket.tag).mapped());
  // The create that it has met may have been aborted since.
  if (!outcome.result && outcome.result.error().code == ErrorCode::kExists)
    return wait(create, Pending::Wait::kRival);
  answer(create, outcome);
}

void CreateService::answer(const Pending& create, const CreateOutcome& outcome) {
  const RequestId request = create.request;
  // A drain may have begun while the create waited.
  if (outcome.result && refuse(request, {})) {
    (void)parts_.store.abort(outcome.result->ref, request.session);
    return parts_.admission.wake();
  }
  if (outcome.result) return parts_.answer(request, *outcome.result);
  const Error& error = outcome.result.error();
  if (error.code == ErrorCode::kExists && has_rival(create.spec.id))
    return wait(create, Pending::Wait::kRival);
  parts_.writes->give_back(create.spec.id);
  std::string detail;
  if (error.code == ErrorCode::kOutOfMemory) {
    parts_.counters.out_of_memory++;
    if (parts_.storage != nullptr) detail = parts_.storage->why_hopeless(parts_.now_ns);
    if (!detail.empty()) detail += "; ";
    detail += parts_.memory_holders();
    const std::string pool =
        parts_.cluster != nullptr ? parts_.cluster->replication.giver().why_no_help() : "";
    if (!pool.empty()) detail += "; " + pool;
  } else if (error.code == ErrorCode::kTooLarge) {
    const uint64_t capacity_bytes = parts_.store.ledger().capacity_bytes;
    detail = "the arena has " + size_text(capacity_bytes) + " (object_store_memory)";
  }
  parts_.answer(request, outcome_of(error), detail,
                parts_.store.room().is_table_full() ? session::kFullTable : 0);
}

// An inline put must not overtake waiting creates, and it cannot wait, because its bytes are in the
// client's staging block. On kNoRoom the client sends a create instead.
void CreateService::put(RequestId request, const op::PutInline& put,
                        std::span<const std::byte> staging) {
  if (refuse(request, put.attributes)) return;
  if (refuse_over_withheld(parts_, request, put.id, put.attributes)) return;
  // A removal makes room, and so must not wait for it.
  const auto is_removal = [&put] { return is_sole_mark(put.attributes->name); };
  if ((parts_.admission.waiting() > 0 || parts_.store.room().is_clearing()) && !is_removal()) {
    return parts_.answer(request, Outcome::kNoRoom);
  }
  if (!governor_.admits(put.id) && !is_removal() && refuse_at_limit(request, put.id)) return;
  CreateSpec spec{put.id, put.data_bytes, put.metadata_bytes, request.session};
  spec.attributes = put.attributes;
  const auto created = parts_.store.create(spec, Admission::kEvictionsMax, Search::kQuick);
  if (!created) {
    const ErrorCode code = created.error().code;
    const bool must_wait =
        code == ErrorCode::kOutOfMemory || (code == ErrorCode::kExists && has_rival(put.id));
    return parts_.answer(request, must_wait ? Outcome::kNoRoom : outcome_of(created.error()));
  }
  const uint64_t block_start = uint64_t{put.staging_block} * session::kStagingBlockBytes;
  std::memcpy(parts_.arena.data() + created->offset, staging.data() + block_start,
              metadata_offset(put.data_bytes) + put.metadata_bytes);
  parts_.counters.puts++;
  parts_.writes->add({request, created->ref, deadline_after_ms(parts_.now_ns, put.timeout_ms),
                      put.terms, put.access});
}

void CreateService::seal(RequestId request, const op::Seal& seal) {
  parts_.counters.seals++;
  // The object becomes evictable or, if it was deleted meanwhile, its memory comes back.
  parts_.admission.wake();
  parts_.writes->add({request, seal.ref, deadline_after_ms(parts_.now_ns, seal.timeout_ms),
                      seal.terms, seal.access});
}

void CreateService::abort(RequestId request, const op::Abort& abort) {
  parts_.counters.aborts++;
  const auto object = parts_.cluster != nullptr ? parts_.store.look(abort.ref) : std::nullopt;
  if (object && object->creator == request.session) parts_.writes->give_back(object->placement.id);
  parts_.admission.wake();
  parts_.answer(request, parts_.store.abort(abort.ref, request.session));
}

void CreateService::forget(const Pending& create) {
  switch (create.wait) {
    case Pending::Wait::kRival: std::erase(behind_rivals_, create.request); break;
    case Pending::Wait::kTurn: parts_.writes->give_back(create.spec.id, create.request); break;
    case Pending::Wait::kRoom: parts_.admission.cancel(ticket_of(create.request)); break;
  }
}

bool CreateService::cancel(RequestId request) {
  if (!pending_.contains(ticket_of(request).tag)) return false;
  forget(take(request));
  parts_.admission.wake();  // the creates behind it may fit
  return true;
}

void CreateService::end_session(SessionId session) {
  parts_.admission.cancel_session(session);
  auto next = pending_.lower_bound(ticket_of({session, 0}).tag);
  for (; next != pending_.end() && next->second.request.session == session;
       next = pending_.erase(next)) {
    if (next->second.wait != Pending::Wait::kRoom) forget(next->second);
  }
  parts_.store.reaper().end_session(session);
  parts_.admission.wake();
}

void CreateService::advance() {
  Admission& admission = parts_.admission;
  const uint64_t now_ns = parts_.now_ns;
  update_release_doorbell();
  // A waiting ticket continues the move itself.
  if (parts_.store.table().moving() && !parts_.store.mover().is_copying() &&
      !admission.needs_turn()) {
    parts_.store.mover().advance(Admission::kEvictionsMax);
    admission.wake();
  }
  const bool is_woken = admission.take_wake();
  const bool is_scan_due = rescan_at_ns_ != kForeverNs && (is_woken || now_ns >= rescan_at_ns_);
  if (is_scan_due || admission.next_deadline_ns() <= now_ns || admission.needs_turn()) {
    const bool has_freed = parts_.store.reaper().reap() > 0;
    admission.retry(now_ns, outcomes_);
    deliver_outcomes();
    rescan_at_ns_ = has_freed ? now_ns : now_ns + kRescanNs;  // there may be more
  }
  if (admission.waiting() > 0 && !admission.needs_turn()) handle_no_room();
  update_release_doorbell();
  const bool has_more =
      admission.needs_turn() || parts_.store.table().moving();  // to evict or to move
  // The workers' report starts a step. Deadlines can wait for it as long as for a scan.
  if (parts_.store.mover().is_copying()) return alarm_.fire_at(now_ns + kRescanNs);
  alarm_.fire_at(has_more ? now_ns : std::min(admission.next_deadline_ns(), rescan_at_ns_));
}

void CreateService::deliver_outcomes() {
  for (const CreateOutcome& outcome : outcomes_) {
    outcome.ticket.listener->on_admission(outcome, parts_.now_ns);
  }
  outcomes_.clear();
}

// The arena has no room, so the fallback file is next. Once storage has failed for the whole grace
// period, the creates that do not fit into the file fail.
void CreateService::handle_no_room() {
  const uint64_t now_ns = parts_.now_ns;
  const bool has_storage_failed =
      parts_.storage != nullptr && !parts_.storage->why_hopeless(now_ns).empty();
  if (fallback_grace_ns_ != kForeverNs) {
    if (now_ns < fallback_at_ns_) return;
    fallback_at_ns_ = now_ns + kRescanNs;
    const uint64_t grace_ns = has_storage_failed ? 0 : fallback_grace_ns_;
    if (now_ns >= grace_ns) parts_.admission.use_fallback(now_ns - grace_ns, outcomes_);
    deliver_outcomes();
    // The file will have more room once this range is zeroed.
    if (parts_.store.file().next_dirty(FileRoom::kGranuleBytes)) return;
  }
  if (!has_storage_failed) return;
  parts_.admission.fail_creates(outcomes_);
  deliver_outcomes();
}

// Clients ring after a release only while a ticket or a call waits, because ringing makes a release
// 30 times slower. Deleted objects that are still viewed are reaped by the timer alone.
void CreateService::update_release_doorbell() {
  const bool wanted = parts_.admission.waiting() > 0 || parts_.gets->admission().waiting() > 0;
  const bool began = wanted && !releases_wanted_;
  if (wanted != releases_wanted_) readers_.want_releases(wanted);
  releases_wanted_ = wanted;
  if (!wanted && !parts_.store.reaper().has_work()) {
    rescan_at_ns_ = kForeverNs;
  } else if (began || rescan_at_ns_ == kForeverNs) {
    // A client may have released a view just before it saw the flag: scan once more now.
    parts_.admission.wake();
    rescan_at_ns_ = parts_.now_ns;
  }
}

}  // namespace obj
