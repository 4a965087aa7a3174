// SPDX-License-Identifier: Apache-2.0
#include "node/put/replacer.hh"

#include <algorithm>
#include <functional>
#include <utility>

#include "node/delete/delete_agent.hh"
#include "node/delete/object_deleter.hh"
#include "node/members/membership.hh"
#include "node/replicas/replication.hh"

namespace obj {

using session::Outcome;

namespace {

PutFailure stopping() { return {Outcome::kUnavailable, "this node is stopping: use another node"}; }

}  // namespace

void Replacer::on_stored(const PutName& name, const Result<void>& result, const std::string& why) {
  OpenPut* const put = find_staged(name);
  if (put == nullptr || !std::exchange(put->awaits_storage, false)) return;
  on_copied(*put, result ? PutFailure{} : OpenPuts::storage_failure(why));
}

OpenPut* Replacer::find_staged(const PutName& name) {
  return puts_.find(name.id, [&](const OpenPut& put) {
    return put.is_replacing() && put.name() == name &&
           (put.stage == Stage::kCopying || put.stage == Stage::kCommitting);
  });
}

OpenPut* Replacer::first_in_line(const ObjectId& id) {
  return puts_.find(id, [](const OpenPut& put) { return put.is_replacing() && !put.is_answered; });
}

// ---- the claim ----------------------------------------------------------------------------------

void Replacer::add(const FilledPut& filled, const Placement& object) {
  OpenPut& put = puts_.add(filled, object, Stage::kInLine);
  if (first_in_line(object.id) == &put) claim(put);
}

void Replacer::claim(OpenPut& put) {
  put.stage = Stage::kClaiming;
  if (parts_.cluster == nullptr) {
    on_claimed(put, {});
    return;
  }
  parts_.cluster->replace_claims.claim(
      {.id = put.id(),
       .if_version = put.filled.terms.condition(),
       .access = put.filled.access,
       .is_staged = needs_copies(put.object.attributes)},
      put.filled.deadline_ns, parts_.now_ns, [this, key = put.key](const ClaimAnswer& answer) {
        OpenPut* const claiming = puts_.find(key, Stage::kClaiming);
        return claiming != nullptr ? on_claimed(*claiming, answer) : 0;
      });
}

// Returns the version that the put has taken, or 0.
Version Replacer::on_claimed(OpenPut& put, const ClaimAnswer& answer) {
  const FilledPut& filled = put.filled;
  std::optional<PutFailure> failure;
  if (!answer.grant && answer.grant.error().code == ErrorCode::kNotOwner) {
    parts_.refuse(
        filled.request, filled.access,
        {"replace", "object " + to_hex(put.id()), owner_in_refusal(answer.grant.error())});
    put.is_answered = true;
  } else if (!answer.grant) {
    // A leader that has lost its store shows the record of this put's earlier attempt.
    if (answer.shown != 0 && answer.shown == put.object.version) {
      puts_.doubt(put, {Outcome::kUnavailable,
                        "the directory has lost its store during the replace, which may have "
                        "taken effect: read the value"});
    }
    correct_own_copy(put, answer);
    const ErrorCode code = answer.grant.error().code;
    failure = {Outcome::kUnavailable, answer.why};
    if (code == ErrorCode::kExists) failure->outcome = Outcome::kExists;
    if (code == ErrorCode::kNotFound) failure->outcome = Outcome::kLost;
  } else {
    put.is_answered = !parts_.permits(filled.request, filled.access, "replace", put.id());
    failure = objection(put);
  }
  if (!failure && !put.is_answered) return stage(put, answer);
  fail(put, failure.value_or(PutFailure{}));
  return 0;
}

// A lookup prefers this node's copy, so a client would compare with that one for ever.
void Replacer::correct_own_copy(const OpenPut& put, const ClaimAnswer& answer) {
  const Version own = parts_.deleter->own_copy(put.id()).put;
  if (answer.shown == 0 || own == 0 || own != put.filled.terms.condition()) return;
  if (answer.is_replaced) return parts_.deleter->delete_older({put.id(), answer.shown});
  parts_.cluster->membership.review().hide({put.id(), own});
}

// What this node has against the put. In a cluster the leader has compared the version.
std::optional<PutFailure> Replacer::objection(const OpenPut& put) const {
  const ObjectId& id = put.id();
  const SessionId creator = put.object.version != 0 ? kStagedSession : put.filled.request.session;
  if (!parts_.store.staged().find(put.object.ref, creator)) {
    return PutFailure{Outcome::kNotFound};  // its scope has ended
  }
  if (parts_.cluster != nullptr && parts_.cluster->replication.is_closed()) {
    return stopping();
  }
  if (!parts_.store.staged().can_link(id))
    return PutFailure{Outcome::kLimit, "its index chain is full"};
  const std::optional<Version> wanted = put.filled.terms.condition();
  if (!wanted) return std::nullopt;
  if (parts_.is_withheld(id) && (*wanted == 0 || parts_.cluster == nullptr)) {
    return PutFailure{Outcome::kUnavailable,
                      "its version cannot be compared: this node withholds an object with this id "
                      "until it knows whether that was deleted; try again, or delete the id"};
  }
  const std::optional<LocalPut> current = parts_.puts.current(id);
  const Version held = current ? current->version : 0;
  if (parts_.cluster == nullptr && held != *wanted) {
    return PutFailure{Outcome::kExists, mismatch_text(held, *wanted)};
  }
  if (*wanted == 0 && current && current->is_primary) {
    return PutFailure{Outcome::kExists, "another client is putting it"};
  }
  return std::nullopt;
}

// ---- staged -------------------------------------------------------------------------------------

// The origin of another put of the id would make the two one. Returns 0 if the put keeps the origin
// of its slot.
uint32_t Replacer::choose_origin(const OpenPut& put, Version version,
                                 std::vector<uint32_t> taken) const {
  if (const auto held = parts_.puts.current(put.id())) taken.push_back(held->origin);
  const uint32_t own = parts_.puts.origin_of(put.object);
  // Storage tells records apart by their origin, so each attempt has its own.
  if (!needs_copies(put.object.attributes) && std::ranges::count(taken, own) == 0) return 0;
  auto origin = static_cast<uint32_t>(hash(put.id(), version ^ own));
  while (origin == 0 || std::ranges::count(taken, origin) > 0) origin++;
  return origin;
}

// The grant carried the leader's clock, so the version is above all that the leader knows. For a
// put that needs no copies, the grant was the commit.
Version Replacer::stage(OpenPut& put, const ClaimAnswer& answer) {
  const AttributesRef attributes = put.object.attributes;
  if (parts_.cluster != nullptr) parts_.cluster->replication.set_version_apart(true);
  const Version version = parts_.store.clock().stamp();
  const uint32_t origin = choose_origin(put, version, answer.origins);
  put.object = parts_.staged.add(put.object.ref, version, origin);
  put.stage = Stage::kCopying;
  put.awaits_replicas = attributes->replicas > 1;
  put.awaits_storage = attributes->is_durable;
  put.is_leaders = needs_copies(attributes) && parts_.cluster != nullptr;
  if (put.is_leaders) {
    parts_.cluster->replication.commits().begin(put.object);
  } else if (put.awaits_storage) {
    parts_.staged.store(put.name(), [](const Result<void>&, const std::string&) {});
  } else {
    parts_.staged.publish(put.name());
  }
  return version;
}

void Replacer::on_copied(OpenPut& put, const PutFailure& end) {
  if (end.outcome != Outcome::kOk) return fail(put, end);
  if (!put.awaits_replicas && !put.awaits_storage) commit(put);
}

// A node alone is its own leader.
void Replacer::commit(OpenPut& put) {
  if (put.is_leaders) {
    put.stage = Stage::kCommitting;
    put.failure = {};
    put.short_at_ns = 0;
    put.deadline_ns = std::max(put.deadline_ns, parts_.now_ns + OpenPuts::kRemovalNs);
    return parts_.cluster->replication.commits().send(directory::commits::Commit{put.name()});
  }
  if (auto failure = objection(put)) return fail(put, std::move(*failure));
  if (parts_.deleter->own_copy(put.id()).put > put.object.version) {
    return begin_again(put);  // a start would prefer the record of that put
  }
  parts_.staged.publish(put.name());
}

void Replacer::on_refused(const directory::commits::Refused& refused) {
  using enum directory::commits::Refused::Why;
  OpenPut* const put = find_staged(refused.put);
  if (put == nullptr) return;
  put->stage = Stage::kCopying;
  if (refused.why == kAgain) return begin_again(*put);
  if (refused.why == kNotStored) {
    return fail(*put, {Outcome::kUnavailable,
                       "the directory cannot record the replace, which stored nothing: look for "
                       "journal_failed in the directory's log, and check its state_directory"});
  }
  give_back(*put);
  begin_removal(*put);
}

// A put whose commit was sent waits for what the next connection says.
void Replacer::on_new_connection() {
  puts_.for_each([this](OpenPut& put) {
    put.has_lost_leader = !put.is_replacing() || put.stage == Stage::kRemoving;
    if (!put.is_replacing() || put.stage != Stage::kCopying) return;
    if (put.is_leaders) return begin_again(put);
    fail(put, {Outcome::kUnavailable, "this node lost its leader during the replace: try again"});
  });
}

void Replacer::abort_uncommitted() {
  puts_.for_each([this](OpenPut& put) {
    if (put.is_replacing() && put.stage <= Stage::kCopying) fail(put, stopping());
  });
}

// The end of a scope frees only older versions, and these replaces have yet to take theirs.
void Replacer::abort_waiting(ScopeId scope, const PutFailure& failure) {
  puts_.for_each([&](OpenPut& put) {
    if (put.stage < Stage::kCopying && put.object.attributes->scope == scope) fail(put, failure);
  });
}

void Replacer::begin_again(OpenPut& put) {
  parts_.staged.take_back(put.name());
  put.awaits_replicas = put.awaits_storage = false;
  if (put.is_answered) return fail(put, {});
  claim(put);
}

// ---- published ----------------------------------------------------------------------------------

void Replacer::on_published(const Placement& object, const directory::deletes::OwnCopy& replaced) {
  OpenPut* const put = find_staged({object.id, object.version});
  if (put == nullptr) return;
  if (replaced.put != object.version) put->replaced = replaced;  // not a pulled copy of itself
  begin_removal(*put);
}

// After its commit was sent, the put may have been published and removed again without this node.
void Replacer::on_dropped(const PutName& name) {
  OpenPut* const put = find_staged(name);
  if (put == nullptr) return;
  // After a delete, the condition that there is no object still holds.
  const std::optional<Version> wanted = put->filled.terms.condition();
  if (put->stage == Stage::kCopying && wanted && (*wanted != 0 || parts_.puts.current(name.id))) {
    return fail(*put, {Outcome::kExists, "another write of it came first"});
  }
  if (put->stage == Stage::kCopying) {
    return fail(*put,
                {Outcome::kUnavailable, "its copy was removed before it took effect: try again"});
  }
  puts_.doubt(*put,
              {Outcome::kUnavailable,
               "this node lost the leader at the commit, so the replace may have taken effect"});
  end(*put);
}

void Replacer::begin_removal(OpenPut& put) {
  put.stage = Stage::kRemoving;
  put.awaits_replicas = put.awaits_storage = false;
  put.failure = {};
  put.deadline_ns = std::max(put.deadline_ns, parts_.now_ns + OpenPuts::kRemovalNs);
  parts_.deleter->delete_older(put.name());
  remove_older(put);
}

// A leader that had not heard of the put, and took this node for lost, has let another comparison
// with the same version succeed.
bool Replacer::may_be_superseded(const OpenPut& put) const {
  return put.has_lost_leader && put.filled.terms.condition() &&
         parts_.deleter->own_copy(put.id()).put != put.object.version;
}

// The leader sees to it without being asked, so the request is for the answer.
void Replacer::remove_older(OpenPut& put) {
  if (std::exchange(put.is_removal_open, true)) return;
  const auto done = [this, key = put.key](const Result<void>& result, const std::string& why) {
    OpenPut& ended = *puts_.find(key);
    ended.is_removal_open = false;
    if (!result && parts_.cluster != nullptr) return;
    if (may_be_superseded(ended)) {
      puts_.doubt(ended, {Outcome::kUnavailable,
                          "this node lost the leader during the replace, and another put has taken "
                          "its place: read the value to see whether that has built on it"});
    }
    result ? puts_.succeed(ended)
           : puts_.doubt(ended,
                         {Outcome::kUnavailable, "it is replaced, and the old value is " + why});
    end(ended);
  };
  const PutName name = put.name();
  if (parts_.cluster == nullptr) {
    return parts_.deleter->secure(directory::Tombstone::of_older(name), put.replaced.put != 0,
                                  done);
  }
  directory::deletes::ReplaceEnded ended{
      .request = {.id = name.id, .called = name.version - 1, .own = put.replaced},
      .replace = {.put = name},
      .has_replicas = put.object.attributes->replicas > 1};
  ended.request.own.may_return = parts_.tombstones->may_return(name.id);
  put.is_removal_open = parts_.cluster->deletes.end_replace(ended, parts_.now_ns, done).has_value();
}

// ---- ends ---------------------------------------------------------------------------------------

void Replacer::check(OpenPut& put) {
  const bool is_late = parts_.now_ns >= put.deadline_ns;
  if (put.stage == Stage::kCommitting || put.stage == Stage::kRemoving) {
    if (parts_.cluster == nullptr || put.failure.outcome != Outcome::kOk) return;
    if (put.stage == Stage::kRemoving) remove_older(put);
    if (!is_late && !put.is_answered) return;
    puts_.doubt(put, {Outcome::kUnavailable,
                      put.stage == Stage::kCommitting
                          ? "the leader has not confirmed the commit, so the replace may yet take "
                            "effect: see `objctl doctor`"
                          : "it is replaced on this node, but other nodes may read the old value "
                            "until this one reaches the leader: see `objctl doctor`"});
    return let_next_begin(put.id());
  }
  // The first claim has a deadline of its own, and names its cause.
  const bool has_begun = put.object.version != 0;
  if (auto failure = puts_.overdue(put); failure && (has_begun || put.is_cancelled)) {
    return fail(put, std::move(*failure));
  }
  if (put.stage != Stage::kInLine) return;
  if (first_in_line(put.id()) == &put) return claim(put);
  if (is_late) {
    fail(put, {Outcome::kTimeout,
               "earlier replaces of it on this node have not ended: allow more time"});
  }
}

// The leader keeps the removal of a record that it has ordered. One that this node has written by
// itself would be served after a crash, so the answer waits until it is gone for good.
void Replacer::fail(OpenPut& put, PutFailure failure) {
  const bool is_staged = put.stage == Stage::kCopying;
  put.stage = Stage::kRemoving;
  put.awaits_replicas = put.awaits_storage = false;
  put.failure = std::move(failure);
  give_back(put);
  if (is_staged && put.is_leaders)
    parts_.cluster->replication.commits().send(directory::commits::Abort{put.name()});
  if (put.is_leaders || put.object.version == 0) {
    puts_.fail(put, put.failure);
    return end(put);
  }
  if (parts_.cluster != nullptr) {  // which ends the claim
    (void)parts_.cluster->deletes.remove_put(put.tombstone(), parts_.now_ns,
                                             [](const Result<void>&, const std::string&) {});
  }
  parts_.deleter->secure(
      directory::Tombstone::of_staged(put.name()), false,
      [this, key = put.key](const Result<void>& result, const std::string& why) {
        OpenPut& failed = *puts_.find(key);
        result ? puts_.fail(failed, failed.failure)
               : puts_.doubt(failed, {failed.failure.outcome, "the new value is " + why});
        end(failed);
      });
}

void Replacer::give_back(OpenPut& put) {
  parts_.admission.wake();
  if (put.object.version == 0) {
    (void)parts_.store.abort(put.object.ref, put.filled.request.session);
    return;
  }
  parts_.staged.take_back(put.name());
  if (parts_.store.staged().find(put.object.ref, kStagedSession))
    parts_.store.staged().drop(put.object.ref);
}

void Replacer::end(OpenPut& put) {
  const ObjectId id = put.id();
  puts_.erase(put);
  let_next_begin(id);
}

// It waits for the timer, so that a long line does not nest its calls.
void Replacer::let_next_begin(const ObjectId& id) {
  const OpenPut* const next = first_in_line(id);
  if (next != nullptr && next->stage == Stage::kInLine) puts_.check_soon(*next);
}

}  // namespace obj
