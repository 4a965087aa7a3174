// SPDX-License-Identifier: Apache-2.0
#include "node/put/put_service.hh"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "directory/client/directory_client.hh"
#include "node/delete/delete_agent.hh"
#include "node/delete/object_deleter.hh"
#include "node/get/get_service.hh"
#include "node/members/membership.hh"
#include "node/replicas/replication.hh"

namespace obj {

using session::Outcome;

namespace {

// A sealed visible put that no claim and no replica has checked against other puts of its id.
bool must_be_shown(const OpenPut& put) {
  using enum OpenPut::Stage;
  const Attributes& attributes = *put.object.attributes;
  return (put.stage == kCopying || put.stage == kReporting) && !put.is_deleted &&
         put.filled.terms.is_visible() && attributes.replicas == 1 && !attributes.is_exclusive &&
         !attributes.is_replacing && attributes.retention != Retention::kCache;
}

}  // namespace

void PutService::on_admitted() {
  puts_.for_each([this](const OpenPut& put) {
    if (put.awaits_replicas && !put.is_replacing())
      parts_.cluster->replication.replicate(put.object, false);
  });
}

void PutService::on_opened() {
  puts_.for_each([this](OpenPut& put) {
    if (put.stage == Stage::kOpening) succeed(put);
  });
}

inline bool PutService::is_closed() const {
  return parts_.cluster != nullptr && parts_.cluster->membership.is_closed();
}

// ---- up to the seal -----------------------------------------------------------------------------

void PutService::add(const FilledPut& filled) {
  const SessionId session = filled.request.session;
  if (may_have_staged_) {
    const auto staged = parts_.store.staged().find(filled.ref, session);
    if (staged) return replacer_.add(filled, *staged);
  }
  const bool is_exclusive =
      parts_.cluster != nullptr && parts_.store.is_exclusive(filled.ref, session);
  if (is_exclusive || is_given_away(filled)) return claim(filled, is_exclusive);
  seal(filled);
}

// This node has handed an earlier put of the id to another node, so the put may have to fail as it
// would if that were still here.
bool PutService::is_given_away(const FilledPut& filled) const {
  if (parts_.cluster == nullptr || parts_.cluster->replication.giver().given_ids().empty())
    return false;
  const auto object = parts_.store.look(filled.ref);
  if (!object || object->creator != filled.request.session) return false;
  // A client waits for the seal of a plain put without a deadline, and cannot cancel it.
  const AttributesRef& attributes = object->placement.attributes;
  return attributes && parts_.cluster->replication.has_given(object->placement.id) &&
         attributes != AttributesRef::of_owner(attributes->owner);
}

// Asks the leader whether another node has the id. Only an exclusive put fails without an answer.
void PutService::claim(const FilledPut& filled, bool is_exclusive) {
  const OpenPut& put =
      puts_.add(filled, parts_.store.look(filled.ref).value().placement, Stage::kClaiming);
  parts_.cluster->exclusive_puts.claim(
      {.id = put.id()}, is_exclusive ? filled.deadline_ns : parts_.now_ns, parts_.now_ns,
      [this, key = put.key, is_exclusive](const ClaimAnswer& answer) {
        const OpenPut* const claiming = puts_.find(key);
        return claiming != nullptr ? on_claimed(*claiming, is_exclusive, answer) : 0;
      });
}

Version PutService::on_claimed(const OpenPut& put, bool is_exclusive, const ClaimAnswer& answer) {
  const FilledPut filled = put.filled;
  const ObjectId id = put.id();
  puts_.erase(put);
  parts_.admission.wake();
  if (answer.grant && is_exclusive) return seal(filled, answer.lost);
  const bool exists = !answer.grant && answer.grant.error().code == ErrorCode::kExists;
  if (exists || is_exclusive) {
    (void)parts_.store.abort(filled.ref, filled.request.session);
    parts_.answer(filled.request, exists ? Outcome::kExists : Outcome::kUnavailable, answer.why);
    return 0;
  }
  if (answer.grant) parts_.cluster->replication.giver().forget_given(id);
  seal(filled);
  return 0;  // a plain put supersedes nothing
}

// Returns the object's version, or 0 if the seal has failed. One durable copy needs no directory.
Version PutService::seal(const FilledPut& filled, uint32_t lost) {
  if (parts_.cluster != nullptr) {
    // A pending version moves the clock by 8 us. A batch of visible puts would run ahead of the
    // time, and lose to puts that follow its answer. So those get none.
    const auto object = may_have_pending_ ? parts_.store.look(filled.ref) : std::nullopt;
    const bool is_pending = object && must_wait(object->placement.attributes, {});
    parts_.cluster->replication.set_version_apart(is_pending);
  }
  const auto sealed = parts_.store.seal(filled.ref, filled.request.session);
  if (!sealed) {
    parts_.answer(filled.request, outcome_of(sealed.error()));
    return 0;
  }
  parts_.gets->on_sealed(*sealed);
  if (sealed->attributes.is_cache() && parts_.cluster != nullptr &&
      !parts_.store.is_creating_cache(filled.request.session))
    parts_.cluster->directory.end_cache_puts();
  if (must_wait(sealed->attributes, filled.terms)) {
    make_copies(puts_.add(filled, *sealed, Stage::kCopying), lost);
  } else if (is_closed()) {
    await_opening(puts_.add(filled, *sealed, Stage::kOpening));
  } else {
    parts_.answer(filled.request, *sealed);
  }
  return sealed->version;
}

// ---- after the seal -----------------------------------------------------------------------------

[[gnu::noinline]] void PutService::make_copies(OpenPut& put, uint32_t lost) {
  put.lost = lost;
  put.object.origin = parts_.puts.origin_of(put.object);
  put.awaits_replicas = put.object.attributes->replicas > 1;
  if (put.awaits_replicas) return parts_.cluster->replication.replicate(put.object, false);
  if (!put.object.attributes.is_durable()) return on_copied(put, {});
  parts_.storage->spiller().request(
      put.id(), [this, key = put.key](const Result<void>& result, const std::string& why) {
        OpenPut* const stored = puts_.find(key, Stage::kCopying);
        if (stored == nullptr) return;
        if (result) return on_copied(*stored, {});
        on_copied(*stored,
                  result.error().code != ErrorCode::kCancelled
                      ? OpenPuts::storage_failure(why)
                      : PutFailure{Outcome::kUnavailable,
                                   "this node lost its copy before it was stored (see its log)"});
      });
}

bool PutService::is_here(const OpenPut& put) const {
  const std::optional<LocalPut> current = parts_.puts.current(put.id());
  return current && current->version == put.object.version && current->origin == put.object.origin;
}

// The answer waits for the timer, because the caller may be walking over a scope's objects.
void PutService::on_deleted(const ObjectId& id) {
  const auto is_gone = [this](const OpenPut& put) {
    const bool is_waiting = put.stage == Stage::kCopying || put.stage == Stage::kReporting;
    return is_waiting && !put.is_replacing() && !put.is_deleted && !is_here(put) &&
           !parts_.is_withheld(put.id());
  };
  while (OpenPut* const put = puts_.find(id, is_gone)) put->is_deleted = true;
}

void PutService::on_news(const ObjectId& id, uint32_t origin, const PutNews& news) {
  OpenPut* const put = puts_.find(id, [origin](const OpenPut& each) {
    return each.awaits_replicas && each.object.origin == origin;
  });
  const std::optional<PutFailure> end = put != nullptr ? puts_.take_news(*put, news) : std::nullopt;
  if (!end) return;
  put->awaits_replicas = false;
  put->is_replacing() ? replacer_.on_copied(*put, *end) : on_copied(*put, *end);
}

// The reconciler has waited for the report itself. An object that is not kept may have been evicted
// by the time that other nodes find it, as after any put.
void PutService::on_copied(OpenPut& put, const PutFailure& end) {
  const Attributes& attributes = *put.object.attributes;
  if (put.is_deleted || put.is_cancelled) return;
  if (end.outcome != Outcome::kOk) return fail(put, end);
  if (needs_copies(put.object.attributes) && !is_here(put)) {
    return fail(put,
                {Outcome::kUnavailable, "this node lost its copy during the put (see its log)"});
  }
  // The journal may still count a record as one that the leader has not heard of.
  const bool must_confirm = attributes.replicas > 1
                                ? attributes.is_durable
                                : put.filled.terms.is_visible() || attributes.is_exclusive;
  if (!must_confirm && attributes.replicas == 1 && is_closed()) return await_opening(put);
  if (!must_confirm || parts_.cluster == nullptr) return succeed(put);
  put.stage = Stage::kReporting;
  confirm(put);
}

// The put has succeeded, so no deadline, cancel or delete changes its answer.
[[gnu::noinline]] void PutService::await_opening(OpenPut& put) {
  put.stage = Stage::kOpening;
  parts_.cluster->membership.open();
}

void PutService::confirm(OpenPut& put) {
  parts_.cluster->membership.when_confirmed([this, key = put.key] {
    OpenPut* const reported = puts_.find(key, Stage::kReporting);
    if (reported == nullptr || reported->is_cancelled || reported->look_up_ns) return;
    if (!must_be_shown(*reported) || !parts_.cluster->replication.is_leader_gathering()) {
      return succeed(*reported);
    }
    reported->look_up_ns = 0;
  });
}

// The other put may have just ended with its scope or TTL, and the report of that be on its way. So
// a later lookup decides.
bool PutService::on_conflict(const ObjectId& id) {
  constexpr uint64_t kReportNs = 50'000'000;
  OpenPut* const put = puts_.find(id, must_be_shown);
  if (put != nullptr && !put->look_up_ns) put->look_up_ns = parts_.now_ns + kReportNs;
  if (put != nullptr) put->is_hidden = true;
  return put != nullptr;
}

bool PutService::fail_hidden(const directory::PutName& hidden) {
  OpenPut* const put = puts_.find(hidden.id, [&](const OpenPut& each) {
    const bool is_waiting = each.stage == Stage::kCopying || each.stage == Stage::kReporting;
    return is_waiting && !each.is_replacing() && each.object.version == hidden.version;
  });
  if (put != nullptr) fail(*put, {Outcome::kExists, "another node has a put of this id"});
  return put != nullptr;
}

void PutService::look_up(OpenPut& put) {
  directory::DirectoryClient& directory = parts_.cluster->directory;
  const Replication& leader = parts_.cluster->replication;
  if (!leader.is_connected() || leader.is_leader_gathering() || directory.is_deleting(put.id()))
    return;
  const auto done = [this, key = put.key](const Result<directory::Located>& shown) {
    OpenPut* const hidden = puts_.find(key, Stage::kReporting);
    if (hidden == nullptr || hidden->is_deleted) return;
    hidden->look_up_ns = 0;
    // While the other put's holder is silent, this one may yet be shown.
    if (shown ? shown->copies.empty() : shown.error().code != ErrorCode::kNotFound) return;
    if (shown && shown->shape.origin != hidden->object.origin) {
      return fail(*hidden, {Outcome::kExists, "another node has a put of this id"});
    }
    hidden->look_up_ns.reset();
    confirm(*hidden);
  };
  if (directory.lookup(put.id(), parts_.now_ns + directory::kQueryTimeoutNs, done)) {
    put.look_up_ns = kForeverNs;
  }
}

void PutService::check(OpenPut& put) {
  const bool is_late = parts_.now_ns >= put.deadline_ns;
  if (put.stage == Stage::kCopying || put.stage == Stage::kReporting) {
    if (put.is_deleted) return succeed(put);
    if (auto failure = puts_.overdue(put)) return fail(put, std::move(*failure));
    const bool is_due = parts_.now_ns >= put.look_up_ns.value_or(kForeverNs);
    if (is_due && put.stage == Stage::kReporting) look_up(put);
  } else if (put.stage == Stage::kSuperseding && is_late) {
    finish(put.key);  // the put stands, since the leader may have acted
  } else if (put.stage == Stage::kRemoving) {
    remove_elsewhere(put);
    if (!is_late) return;
    puts_.doubt(
        put, {put.failure.outcome,
              put.failure.why + "; other nodes may have copies until this one reaches the leader"});
  }
}

// ---- ends ---------------------------------------------------------------------------------------

void PutService::succeed(OpenPut& put) {
  if (parts_.cluster == nullptr) {
    put.failure = {};
    return finish(put.key);
  }
  if (std::exchange(put.awaits_replicas, false))
    parts_.cluster->replication.replicate(put.object, true);
  put.failure = {};
  if (put.lost == 0) return finish(put.key);
  put.stage = Stage::kSuperseding;
  put.deadline_ns = parts_.now_ns + OpenPuts::kRemovalNs;
  parts_.cluster->exclusive_puts.supersede(put.name(), put.lost,
                                           [this, key = put.key] { finish(key); });
}

void PutService::fail(OpenPut& put, PutFailure failure) {
  if (std::exchange(put.awaits_replicas, false))
    parts_.cluster->replication.replicate(put.object, true);
  put.stage = Stage::kRemoving;
  put.failure = std::move(failure);
  put.deadline_ns = parts_.now_ns + OpenPuts::kRemovalNs;
  parts_.deleter->delete_up_to(put.tombstone());
  parts_.cluster != nullptr ? remove_elsewhere(put) : finish(put.key);
}

// It is repeated until it succeeds, or the reconciler would repair the copies of a failed put.
void PutService::remove_elsewhere(OpenPut& put) {
  if (put.is_removal_open) return;
  const auto done = [this, key = put.key](const Result<void>& result, const std::string& /*why*/) {
    puts_.find(key)->is_removal_open = false;
    if (result) finish(key);
  };
  put.is_removal_open =
      parts_.cluster->deletes.remove_put(put.tombstone(), parts_.now_ns, done).has_value();
}

void PutService::finish(const OpenPut::Key& key) {
  OpenPut* const put = puts_.find(key);
  if (put == nullptr) return;
  put->failure.outcome == Outcome::kOk ? puts_.succeed(*put) : puts_.fail(*put, put->failure);
  puts_.erase(*put);
}

void PutService::cancel(RequestId request) {
  OpenPut* const put = puts_.find(request);
  if (put == nullptr) return;
  put->is_cancelled = true;
  put->deadline_ns = std::min(put->deadline_ns, parts_.now_ns + OpenPuts::kRemovalNs);
  if (put->is_replacing()) return replacer_.check(*put);
  if (put->stage != Stage::kClaiming) return puts_.check_soon(*put);
  (void)parts_.store.abort(put->filled.ref, request.session);
  parts_.admission.wake();
  put->failure = {Outcome::kCancelled};
  finish(put->key);
}

void PutService::end_session(SessionId session) {
  puts_.for_each([&](OpenPut& put) {
    if (put.filled.request.session != session) return;
    put.shortage_ends_ns = 0;
    if (put.is_replacing()) {
      put.is_cancelled = put.is_answered = true;
      replacer_.check(put);
    } else if (put.stage == Stage::kClaiming) {
      puts_.erase(put);
    }
  });
}

}  // namespace obj
