// SPDX-License-Identifier: Apache-2.0
#include "node/service/pending_puts.hh"

#include <algorithm>

#include "base/log.hh"

namespace obj {

using session::Outcome;

namespace {

constexpr uint64_t kPendingCheckNs = 100'000'000;
// With kLeastNs this stays below the 10 s that libobj waits beyond a put's deadline.
constexpr uint64_t kRemovalPatienceNs = 3'000'000'000;
// The reconciler repeats a shortage that lasts within this time.
constexpr uint64_t kShortageValidNs = 5'000'000'000;

}  // namespace

PendingPuts::PendingPuts(ServiceContext& context, ObjectDeleter& deleter)
    : context_(context), deleter_(deleter) {
  deleter_.set_observer([this](const ObjectId& id) { on_deleted(id); });
}

// One durable copy needs no directory.
void PendingPuts::add(const FilledPut& filled, const Placement& sealed,
                      const directory::deletes::OwnCopy& replaced) {
  const Name name(sealed.id, sealed.version);
  const AttributesRef& attributes = sealed.attributes;
  // The reconciler and the removal of the replaced puts both wait for the report themselves.
  const bool awaits_report = (filled.terms.is_visible() || attributes->is_exclusive) &&
                             context_.cluster != nullptr && attributes->replicas == 1 &&
                             !attributes->is_replacing;
  timer_.fire_by(context_.now_ns + kPendingCheckNs);
  Put& put = puts_[name] = {.request = filled.request,
                            .sealed = sealed,
                            .shortage_ends_ns = filled.deadline_ns,
                            .deadline_ns = std::max(filled.deadline_ns, context_.now_ns + kLeastNs),
                            .awaits_report = awaits_report,
                            .replaced = replaced};
  if (attributes->replicas > 1) {
    context_.replicator->replicate(sealed,
                                   [this, name](const PutNews& news) { on_news(name, news); });
  } else if (attributes->is_durable) {
    context_.storage->spill(sealed.id,
                            [this, name](const Result<void>& result, const std::string& why) {
                              on_stored(name, result, why);
                            });
  } else {
    awaits_report ? await_report(name, put) : succeed(name, put);
  }
}

// An object that is not kept may have been evicted by then, as after any put.
void PendingPuts::await_report(const Name& name, Put& put) {
  put.is_reporting = true;
  context_.cluster->when_visible([this, name] {
    const auto found = puts_.find(name);
    if (found != puts_.end() && found->second.stage == Stage::kWaiting)
      succeed(name, found->second);
  });
}

// From here on a replace stands, whatever becomes of its answer.
void PendingPuts::succeed(const Name& name, Put& put) {
  put.outcome = Outcome::kOk;
  if (supersede(name, put)) return;
  if (!put.sealed.attributes.is_replacing()) return finish(name);
  put.stage = Stage::kRemoving;
  put.deadline_ns = std::max(put.deadline_ns, context_.now_ns + kRemovalPatienceNs);
  deleter_.end_replace({.put = {name.first, name.second}});
  if (context_.cluster != nullptr) return remove_elsewhere(name, put);
  put.is_removal_open = true;
  deleter_.secure({name.first, name.second - 1}, put.replaced.put != 0,
                  [this, name](const Result<void>& result, const std::string& why) {
                    Put& ended = puts_.at(name);
                    if (!result) ended.outcome = Outcome::kUnavailable;
                    if (!result) ended.why = "it is replaced, and the old value is " + why;
                    finish(name);
                  });
}

// False: it supersedes nothing. Without an answer the put stands, since the leader may have acted.
bool PendingPuts::supersede(const Name& name, Put& put) {
  const auto done = [this, name](const Result<void>&, const std::string&) {
    if (puts_.contains(name)) finish(name);
  };
  if (context_.cluster == nullptr || !put.sealed.attributes->is_exclusive ||
      !context_.cluster->end_exclusive({name.first, name.second}, true, done)) {
    return false;
  }
  put.stage = Stage::kSuperseding;
  put.deadline_ns = context_.now_ns + kRemovalPatienceNs;
  return true;
}

void PendingPuts::cancel(RequestId request) {
  for (auto& [name, put] : puts_) {
    const bool is_it = put.request.session == request.session && put.request.tag == request.tag;
    if (!is_it || put.stage != Stage::kWaiting) continue;
    put.stage = Stage::kCancelled;
    timer_.wake();
  }
}

void PendingPuts::end_session(SessionId session) {
  for (auto& [name, put] : puts_) {
    if (put.request.session == session) put.shortage_ends_ns = 0;
  }
}

bool PendingPuts::is_here(const Name& name) const {
  const auto sight = context_.store.look_up(name.first);
  if (sight && sight->sealed) return sight->placement.version == name.second;
  const SpillCopy* const record = context_.find_cold(name.first);
  return record != nullptr && record->version == name.second;
}

// The answer waits for the timer, because the caller may be walking over a scope's objects.
void PendingPuts::on_deleted(const ObjectId& id) {
  for (auto next = puts_.lower_bound({id, 0}); next != puts_.end() && next->first.first == id;
       ++next) {
    Put& put = next->second;
    const bool is_withheld = context_.is_withheld(id) && !deleter_.has_set_aside(id);
    if (put.stage == Stage::kWaiting && !is_here(next->first) && !is_withheld) {
      put.stage = Stage::kDeleted;
    }
  }
}

void PendingPuts::on_stored(const Name& name, const Result<void>& result, const std::string& why) {
  if (result) return on_news(name, {});
  const bool is_gone = result.error().code == ErrorCode::kCancelled;
  on_news(name, {.outcome = Outcome::kUnavailable,
                 .why = is_gone ? "this node lost its copy before it was stored (see its log)"
                                : "it cannot be made durable, because " + why +
                                      " (see `objctl spill-status`)"});
}

void PendingPuts::on_news(const Name& name, const PutNews& news) {
  const auto found = puts_.find(name);
  if (found == puts_.end() || found->second.stage != Stage::kWaiting) return;
  Put& put = found->second;
  if (news.is_shortage) {
    if (put.short_at_ns == 0 && put.shortage_ends_ns == kForeverNs) {
      log::warn("put_waits_without_timeout", {{"id", to_hex(name.first)}, {"why", news.why}});
    }
    put.outcome = news.outcome;
    put.why = news.why;
    put.short_at_ns = context_.now_ns;
  } else if (news.outcome != Outcome::kOk) {
    fail(name, put, news.outcome, news.why);
  } else if (!is_here(name)) {
    fail(name, put, Outcome::kUnavailable, "this node lost its copy during the put (see its log)");
  } else {
    put.awaits_report ? await_report(name, put) : succeed(name, put);
  }
}

void PendingPuts::check_all() {
  for (auto next = puts_.begin(); next != puts_.end();) {
    auto& [name, put] = *next++;
    check(Name(name), put);
  }
  if (!puts_.empty()) timer_.fire_by(context_.now_ns + kPendingCheckNs);
}

void PendingPuts::check(const Name& name, Put& put) {
  const uint64_t now_ns = context_.now_ns;
  if (put.stage == Stage::kCancelled) return fail(name, put, Outcome::kCancelled, "");
  if (put.stage == Stage::kDeleted) {
    withdraw(put);
    return succeed(name, put);
  }
  const bool is_short = put.short_at_ns != 0 && now_ns < put.short_at_ns + kShortageValidNs;
  if (put.stage == Stage::kWaiting && is_short && now_ns >= put.shortage_ends_ns) {
    return fail(name, put, put.outcome, put.why);
  }
  if (put.stage == Stage::kWaiting) {
    if (now_ns >= put.deadline_ns) time_out(name, put);
    return;
  }
  if (put.stage == Stage::kSuperseding) {
    if (now_ns >= put.deadline_ns) finish(name);
    return;
  }
  remove_elsewhere(name, put);
  if (now_ns < put.deadline_ns || put.stage == Stage::kAnswered || context_.cluster == nullptr) {
    return;
  }
  put.stage = Stage::kAnswered;
  if (put.outcome == Outcome::kOk) {
    return answer(put, Outcome::kUnavailable,
                  "it is replaced on this node, but other nodes may read the old value until this "
                  "one reaches the leader: see `objctl doctor`");
  }
  answer(put, put.outcome,
         put.why + "; other nodes may have copies until this one reaches the leader");
}

void PendingPuts::time_out(const Name& name, Put& put) {
  const uint32_t replicas = put.sealed.attributes->replicas;
  if (put.is_reporting) {
    const std::string why =
        context_.replicator != nullptr ? context_.replicator->why_no_leader() : "";
    return fail(name, put, Outcome::kUnavailable,
                "other nodes cannot find it, because " +
                    (why.empty() ? "the leader has not confirmed its report" : why));
  }
  if (replicas == 1) {
    return fail(name, put, Outcome::kTimeout,
                "storage has not written it yet: allow more time, or see `objctl spill-status`");
  }
  if (const std::string why = context_.replicator->why_no_leader(); !why.empty()) {
    return fail(name, put, Outcome::kUnavailable, "its replicas need a leader, but " + why);
  }
  fail(name, put, Outcome::kTimeout,
       "its " + std::to_string(replicas) + " replicas were not complete: allow more time");
}

void PendingPuts::fail(const Name& name, Put& put, Outcome outcome, std::string why) {
  put.stage = Stage::kRemoving;
  put.outcome = outcome;
  put.why = std::move(why);
  put.deadline_ns = context_.now_ns + kRemovalPatienceNs;
  withdraw(put);
  if (put.sealed.attributes.is_replacing()) {
    deleter_.end_replace({.put = {name.first, name.second}, .is_undone = true});
  } else {
    deleter_.delete_up_to(directory::Tombstone::of_put(name.first, name.second));
  }
  if (context_.cluster == nullptr) return finish(name);
  context_.cluster->end_exclusive({name.first, name.second}, false, {});
  remove_elsewhere(name, put);
}

// It is repeated until it succeeds, or the reconciler would repair the copies of a failed put.
void PendingPuts::remove_elsewhere(const Name& name, Put& put) {
  if (put.is_removal_open) return;
  const auto done = [this, name](const Result<void>& result, const std::string&) {
    puts_.at(name).is_removal_open = false;
    if (result) finish(name);
  };
  const auto& [id, version] = name;
  if (!put.sealed.attributes.is_replacing()) {
    put.is_removal_open =
        context_.cluster->remove_put(id, version, context_.now_ns, done).has_value();
    return;
  }
  directory::deletes::ReplaceEnded ended{
      .request = {.id = id, .called = version - 1, .own = put.replaced},
      .verdict = {.put = {id, version}, .is_undone = put.outcome != Outcome::kOk},
      .has_replicas = put.sealed.attributes->replicas > 1};
  ended.request.own.may_return = deleter_.tombstones().may_return(id);
  if (ended.verdict.is_undone) ended.request = {.id = id, .own = {version, true, true}};
  put.is_removal_open = context_.cluster->end_replace(ended, context_.now_ns, done).has_value();
}

void PendingPuts::withdraw(const Put& put) {
  if (context_.replicator == nullptr) return;
  if (put.sealed.attributes->replicas > 1) context_.replicator->withdraw(put.sealed);
}

void PendingPuts::finish(const Name& name) {
  const auto ended = puts_.extract(name);
  const Put& put = ended.mapped();
  if (put.stage != Stage::kAnswered) answer(put, put.outcome, put.why);
}

void PendingPuts::answer(const Put& put, Outcome outcome, const std::string& why) {
  if (outcome == Outcome::kOk) {
    context_.answer(put.request, put.sealed);
  } else {
    context_.answer(put.request, outcome, why);
  }
  if (put.sealed.attributes.is_replacing()) on_replace_answered_(put.sealed.id);
}

}  // namespace obj
