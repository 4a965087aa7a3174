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
#include "node/replicas/replication.hh"

namespace obj {

using session::Outcome;

void PutService::on_admitted() {
  puts_.for_each([this](const OpenPut& put) {
    if (put.awaits_replicas && !put.is_replacing())
      parts_.cluster->replication.replicate(put.object, false);
  });
}

// ---- up to the seal -----------------------------------------------------------------------------

void PutService::add(const FilledPut& filled) {
  if (may_have_staged_) {
    const auto staged = parts_.store.staged().find(filled.ref, filled.request.session);
    if (staged) return replacer_.add(filled, *staged);
  }
  // A node that is alone has every turn.
  parts_.cluster != nullptr ? claim(filled) : seal(filled, false);
}

[[gnu::noinline]] void PutService::claim(const FilledPut& filled) {
  const auto object = parts_.store.look(filled.ref);
  // The store refuses such a seal.
  if (!object || object->creator != filled.request.session) return seal(filled, false);
  const Placement& put = object->placement;
  PutClaims& claims = parts_.cluster->put_claims;
  if (claims.has_turn(put.id, put.attributes->scope)) return seal_in_turn(filled, put.id);
  claims.claim({put.id, put.data_bytes, put.metadata_bytes, put.attributes, filled.access},
               {this, filled.request, filled.deadline_ns, filled.terms.misses_fast()});
  take_claiming(put.id);
  const uint64_t bytes = put.data_bytes + put.metadata_bytes;
  claiming_[put.id] = {filled, put.attributes->scope, bytes};
  if (put.attributes->scope != kNoScope) claiming_bytes_[put.attributes->scope] += bytes;
}

std::optional<FilledPut> PutService::take_claiming(const ObjectId& id) {
  const std::optional<Claiming> claiming = extract(claiming_, id);
  if (!claiming) return std::nullopt;
  if (claiming->scope != kNoScope) {
    uint64_t& bytes = claiming_bytes_[claiming->scope];
    bytes -= claiming->bytes;
    if (bytes == 0) extract(claiming_bytes_, claiming->scope);
  }
  return claiming->filled;
}

void PutService::on_granted(RequestId /*request*/, const ObjectId& id) {
  if (parts_.cluster->replication.is_closed()) {
    return fail_claiming(id, {Outcome::kUnavailable, "this node is stopping: use another node"});
  }
  if (const auto filled = take_claiming(id)) seal_in_turn(*filled, id);
  parts_.admission.wake();  // the object can be evicted or spilled from now on
}

void PutService::on_refused(RequestId request, const ObjectId& id) {
  if (const auto filled = take_claiming(id)) {
    const auto object = parts_.store.look(filled->ref);
    (void)parts_.store.abort(filled->ref, request.session);
    if (object && object->placement.attributes.is_cache()) end_cache_puts(request.session);
  }
  parts_.admission.wake();
}

// Its client has sealed the object twice, or has aborted it.
void PutService::on_overtaken(RequestId request, const ObjectId& /*id*/) {
  parts_.answer(request, Outcome::kCancelled);
}

void PutService::fail_claiming(const ObjectId& id, const PutFailure& failure) {
  const RequestId request = claiming_.at(id).filled.request;
  parts_.cluster->put_claims.cancel(id);
  parts_.cluster->put_claims.give_back(id);
  on_refused(request, id);
  parts_.answer(request, failure.outcome, failure.why);
}

std::vector<ObjectId> PutService::find_claiming(
    const std::function<bool(const Claiming&)>& matches) const {
  std::vector<ObjectId> ids;
  if (claiming_.empty()) return ids;
  for (const auto& [id, claiming] : claiming_) {
    if (matches(claiming)) ids.push_back(id);
  }
  return ids;
}

std::optional<ObjectId> PutService::find_claiming(RequestId request) const {
  const auto ids =
      find_claiming([request](const Claiming& each) { return each.filled.request == request; });
  return ids.empty() ? std::nullopt : std::optional(ids.front());
}

uint64_t PutService::unpublished_bytes(ScopeId scope) const {
  const auto claiming = claiming_bytes_.find(scope);
  return puts_.unpublished_bytes(scope) +
         (claiming != claiming_bytes_.end() ? claiming->second : 0);
}

void PutService::on_scope_ended(ScopeId scope) {
  const PutFailure ended{Outcome::kNotFound, "its scope has ended during the put"};
  for (const ObjectId& id :
       find_claiming([scope](const Claiming& each) { return each.scope == scope; })) {
    fail_claiming(id, ended);
  }
  replacer_.abort_waiting(scope, ended);
}

void PutService::seal_in_turn(const FilledPut& filled, const ObjectId& id) {
  // A pending version moves the clock by 8 us, so a put that is final at its seal gets none.
  const auto object = may_have_pending_ ? parts_.store.look(filled.ref) : std::nullopt;
  parts_.cluster->replication.set_version_apart(object &&
                                                needs_copies(object->placement.attributes));
  seal(filled, parts_.cluster->put_claims.use_turn(id));
}

// The reports of a batch of cache objects share one message. Only they may call this, since it
// goes through the session's unsealed objects until it finds one.
void PutService::end_cache_puts(SessionId session) const {
  if (!parts_.store.is_creating_cache(session)) parts_.cluster->directory.end_cache_puts();
}

void PutService::seal(const FilledPut& filled, bool is_over_loss) {
  const auto sealed = parts_.store.seal(filled.ref, filled.request.session);
  if (!sealed) return parts_.answer(filled.request, outcome_of(sealed.error()));
  parts_.gets->on_sealed(*sealed);
  if (sealed->attributes.is_cache() && parts_.cluster != nullptr)
    end_cache_puts(filled.request.session);
  if (needs_copies(sealed->attributes)) {
    OpenPut& put = puts_.add(filled, *sealed, Stage::kCopying);
    put.is_over_loss = is_over_loss;
    return make_copies(put);
  }
  if (is_over_loss) parts_.cluster->put_claims.note_standing({sealed->id, sealed->version});
  parts_.answer(filled.request, *sealed);
}

// ---- after the seal -----------------------------------------------------------------------------

// One durable copy needs no directory.
[[gnu::noinline]] void PutService::make_copies(OpenPut& put) {
  put.object.origin = parts_.puts.origin_of(put.object);
  put.awaits_replicas = put.object.attributes->replicas > 1;
  if (put.awaits_replicas) return parts_.cluster->replication.replicate(put.object, false);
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
void PutService::on_deleted(const ObjectId& id, bool is_replaced) {
  if (is_replaced && is_claiming(id) && !parts_.store.look(claiming_.at(id).filled.ref))
    fail_claiming(id, {Outcome::kExists});
  const auto is_gone = [this](const OpenPut& put) {
    return put.stage == Stage::kCopying && !put.is_replacing() && !put.is_deleted &&
           !is_here(put) && !parts_.is_withheld(put.id());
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

void PutService::on_copied(OpenPut& put, const PutFailure& end) {
  if (put.is_deleted || put.is_cancelled) return;
  if (end.outcome != Outcome::kOk) return fail(put, end);
  if (is_here(put)) return succeed(put);
  fail(put, {Outcome::kUnavailable, "this node lost its copy during the put (see its log)"});
}

bool PutService::fail_hidden(const directory::PutName& hidden) {
  OpenPut* const put = puts_.find(hidden.id, [&](const OpenPut& each) {
    return each.stage == Stage::kCopying && !each.is_replacing() && each.name() == hidden;
  });
  if (put != nullptr) fail(*put, {Outcome::kExists, "another node has a put of this id"});
  return put != nullptr;
}

void PutService::check(OpenPut& put) {
  if (put.stage == Stage::kCopying) {
    // The leader may have taken this node for lost, and let another put of the name succeed.
    if (put.is_deleted && put.has_lost_leader) {
      return fail(put, {Outcome::kUnavailable,
                        "this node lost the leader during the put, and another write of the name "
                        "has removed it before it had its copies: try again"});
    }
    if (put.is_deleted) return succeed(put);
    if (auto failure = puts_.overdue(put)) fail(put, std::move(*failure));
    return;
  }
  remove_elsewhere(put);
  if (parts_.now_ns < put.deadline_ns) return;
  puts_.doubt(
      put, {put.failure.outcome,
            put.failure.why + "; other nodes may have copies until this one reaches the leader"});
}

// ---- ends ---------------------------------------------------------------------------------------

// Had the lost put been removed sooner, a failure would have left neither.
void PutService::succeed(OpenPut& put) {
  if (std::exchange(put.awaits_replicas, false))
    parts_.cluster->replication.replicate(put.object, true);
  if (put.is_over_loss) parts_.cluster->put_claims.note_standing(put.name());
  put.failure = {};
  finish(put.key);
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
  if (const auto id = find_claiming(request)) return fail_claiming(*id, {Outcome::kCancelled});
  OpenPut* const put = puts_.find(request);
  if (put == nullptr) return;
  put->is_cancelled = true;
  put->deadline_ns = std::min(put->deadline_ns, parts_.now_ns + OpenPuts::kRemovalNs);
  put->is_replacing() ? replacer_.check(*put) : puts_.check_soon(*put);
}

bool PutService::can_repeat(RequestId request) {
  const OpenPut* const put = puts_.find(request);
  return put != nullptr ? put->object.version == 0 : find_claiming(request).has_value();
}

void PutService::take_back(RequestId request, bool is_inline) {
  std::optional<ObjectRef> ref;
  if (OpenPut* const put = puts_.find(request)) {
    ref = put->filled.ref;
    replacer_.end(*put);
  } else if (const auto id = find_claiming(request)) {
    ref = claiming_.at(*id).filled.ref;
    take_claiming(*id);
    parts_.cluster->put_claims.cancel(*id);
  }
  if (!ref) return;
  if (is_inline) (void)parts_.store.abort(*ref, request.session);
  parts_.answer(request, Outcome::kCancelled);
}

void PutService::end_session(SessionId session) {
  for (const ObjectId& id : find_claiming(
           [session](const Claiming& each) { return each.filled.request.session == session; })) {
    take_claiming(id);
    parts_.cluster->put_claims.cancel(id);
  }
  puts_.for_each([&](OpenPut& put) {
    if (put.filled.request.session != session) return;
    put.shortage_ends_ns = 0;
    if (!put.is_replacing()) return;
    put.is_cancelled = put.is_answered = true;
    replacer_.check(put);
  });
}

}  // namespace obj
