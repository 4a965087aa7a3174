// SPDX-License-Identifier: Apache-2.0
#include "node/put/open_puts.hh"

#include <algorithm>

#include "base/check.hh"
#include "base/log.hh"
#include "node/replicas/replication.hh"

namespace obj {

using session::Outcome;

// ---- the table ----------------------------------------------------------------------------------

OpenPut& OpenPuts::add(const FilledPut& filled, const Placement& object, OpenPut::Stage stage) {
  check_ns_ = std::min(check_ns_, parts_.now_ns + kCheckEveryNs);
  timer_.fire_by(check_ns_);
  const OpenPut::Key key(object.id, ++last_number_);
  const uint64_t deadline_ns = std::max(filled.deadline_ns, filled.filled_ns + kLeastNs);
  return puts_[key] = {key, filled, object, stage, deadline_ns, filled.deadline_ns};
}

void OpenPuts::erase(const OpenPut& put) { puts_.erase(OpenPut::Key(put.key)); }

OpenPut* OpenPuts::find(const OpenPut::Key& key, std::optional<OpenPut::Stage> stage) {
  const auto found = puts_.find(key);
  if (found == puts_.end() || (stage && found->second.stage != *stage)) return nullptr;
  return &found->second;
}

OpenPut* OpenPuts::find(RequestId request) {
  for (auto& [key, put] : puts_) {
    const RequestId& own = put.filled.request;
    if (own.session == request.session && own.tag == request.tag && !put.is_answered) return &put;
  }
  return nullptr;
}

OpenPut* OpenPuts::find(const ObjectId& id, const std::function<bool(const OpenPut&)>& matches) {
  for (auto each = puts_.lower_bound({id, 0}); each != puts_.end() && each->first.first == id;
       ++each) {
    if (matches(each->second)) return &each->second;
  }
  return nullptr;
}

void OpenPuts::for_each(const std::function<void(OpenPut&)>& visit) {
  for (auto next = puts_.begin(); next != puts_.end();) {
    const OpenPut::Key key = next->first;
    visit(next->second);
    next = puts_.upper_bound(key);
  }
}

void OpenPuts::check_soon(const OpenPut& put) {
  urgent_.push_back(put.key);
  timer_.wake();
}

void OpenPuts::step(uint64_t now_ns) {
  for (const OpenPut::Key& key : std::exchange(urgent_, {})) {
    if (OpenPut* const put = find(key)) check_(*put);
  }
  if (now_ns >= check_ns_) {
    for_each(check_);
    check_ns_ = puts_.empty() ? kForeverNs : now_ns + kCheckEveryNs;
  }
  timer_.fire_by(check_ns_);
}

uint64_t OpenPuts::unpublished_bytes(ScopeId scope) const {
  uint64_t bytes = 0;
  for (const auto& [key, put] : puts_) {
    const bool is_unpublished = put.is_replacing() && put.stage != OpenPut::Stage::kRemoving;
    if (is_unpublished && put.object.attributes->scope == scope) {
      bytes += put.object.data_bytes + put.object.metadata_bytes;
    }
  }
  return bytes;
}

// ---- waiting for copies -------------------------------------------------------------------------

std::optional<PutFailure> OpenPuts::take_news(OpenPut& put, const PutNews& news) const {
  if (!news.is_shortage) return PutFailure{news.outcome, news.why};
  if (put.short_at_ns == 0 && put.shortage_ends_ns == kForeverNs) {
    log::warn("put_waits_without_timeout", {{"id", to_hex(put.id())}, {"why", news.why}});
  }
  put.failure = {news.outcome, news.why};
  put.short_at_ns = parts_.now_ns;
  return std::nullopt;
}

std::optional<PutFailure> OpenPuts::overdue(const OpenPut& put) const {
  // The reconciler repeats a shortage that lasts within this time.
  constexpr uint64_t kShortageValidNs = 5'000'000'000;
  const uint64_t now_ns = parts_.now_ns;
  if (put.is_cancelled) return PutFailure{Outcome::kCancelled};
  const bool is_short = put.short_at_ns != 0 && now_ns < put.short_at_ns + kShortageValidNs;
  if (is_short && now_ns >= put.shortage_ends_ns) return put.failure;
  if (now_ns < put.deadline_ns) return std::nullopt;
  const uint32_t replicas = put.object.attributes->replicas;
  const std::string why =
      parts_.cluster != nullptr ? parts_.cluster->replication.why_no_leader() : "";
  if (!why.empty() && (replicas > 1 || put.is_replacing())) {
    return PutFailure{Outcome::kUnavailable, (replicas > 1 ? "its replicas need a leader, but "
                                                           : "the replace needs a leader, but ") +
                                                 why};
  }
  if (replicas == 1) {
    return PutFailure{
        Outcome::kTimeout,
        "storage has not written it yet: allow more time, or see `objctl spill-status`"};
  }
  return PutFailure{Outcome::kTimeout, "its " + std::to_string(replicas) +
                                           " replicas were not complete: allow more time"};
}

PutFailure OpenPuts::storage_failure(const std::string& why) {
  return {Outcome::kUnavailable,
          "it cannot be made durable, because " + why + " (see `objctl spill-status`)"};
}

// ---- answers ------------------------------------------------------------------------------------

void OpenPuts::succeed(OpenPut& put) const {
  if (!std::exchange(put.is_answered, true)) parts_.answer(put.filled.request, put.object);
}

void OpenPuts::fail(OpenPut& put, const PutFailure& failure) const {
  if (std::exchange(put.is_answered, true)) return;
  OBJ_CHECK(failure.outcome != Outcome::kOk);
  parts_.answer(put.filled.request, failure.outcome, failure.why);
}

void OpenPuts::doubt(OpenPut& put, const PutFailure& failure) const {
  if (std::exchange(put.is_answered, true)) return;
  parts_.answer_unknown(put.filled.request, failure.outcome, failure.why);
}

}  // namespace obj
