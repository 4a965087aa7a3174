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
void PendingPuts::add(RequestId request, const Placement& sealed, uint64_t deadline_ns) {
  const Name name(sealed.id, sealed.version);
  timer_.fire_by(context_.now_ns + kPendingCheckNs);
  puts_.emplace(name, Put{.request = request,
                          .sealed = sealed,
                          .shortage_ends_ns = deadline_ns,
                          .deadline_ns = std::max(deadline_ns, context_.now_ns + kLeastNs)});
  if (sealed.attributes->replicas > 1) {
    context_.replicator->replicate(sealed,
                                   [this, name](const PutNews& news) { on_news(name, news); });
  } else {
    context_.storage->spill(sealed.id,
                            [this, name](const Result<void>& result, const std::string& why) {
                              on_stored(name, result, why);
                            });
  }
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
    if (put.stage == Stage::kWaiting && !is_here(next->first) && !context_.is_withheld(id)) {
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
    put.outcome = Outcome::kOk;
    finish(name);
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
    put.outcome = Outcome::kOk;
    return finish(name);
  }
  const bool is_short = put.short_at_ns != 0 && now_ns < put.short_at_ns + kShortageValidNs;
  if (put.stage == Stage::kWaiting && is_short && now_ns >= put.shortage_ends_ns) {
    return fail(name, put, put.outcome, put.why);
  }
  if (put.stage == Stage::kRemoving || put.stage == Stage::kAnswered) remove_elsewhere(name, put);
  if (now_ns < put.deadline_ns) return;
  if (put.stage == Stage::kRemoving) {
    context_.answer(put.request, put.outcome,
                    put.why + "; other nodes may have copies until this one reaches the leader");
    put.stage = Stage::kAnswered;
  }
  if (put.stage == Stage::kAnswered) return;
  const uint32_t replicas = put.sealed.attributes->replicas;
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
  deleter_.delete_up_to(directory::Tombstone::of_put(name.first, name.second));
  if (context_.cluster == nullptr) return finish(name);
  remove_elsewhere(name, put);
}

// It is repeated until it succeeds, or the reconciler would repair the copies of a failed put.
void PendingPuts::remove_elsewhere(const Name& name, Put& put) {
  if (put.is_removal_open) return;
  const auto done = [this, name](const Result<void>& result, const std::string&) {
    puts_.at(name).is_removal_open = false;
    if (result) finish(name);
  };
  put.is_removal_open = true;
  if (!context_.cluster->remove_put(name.first, name.second, context_.now_ns, done)) {
    put.is_removal_open = false;
  }
}

void PendingPuts::withdraw(const Put& put) {
  if (put.sealed.attributes->replicas > 1) context_.replicator->withdraw(put.sealed);
}

void PendingPuts::finish(const Name& name) {
  const auto ended = puts_.extract(name);
  const Put& put = ended.mapped();
  if (put.outcome == Outcome::kOk) return context_.answer(put.request, put.sealed);
  if (put.stage != Stage::kAnswered) context_.answer(put.request, put.outcome, put.why);
}

}  // namespace obj
