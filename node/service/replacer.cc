// SPDX-License-Identifier: Apache-2.0
#include "node/service/replacer.hh"

#include <algorithm>
#include <optional>
#include <utility>

namespace obj {

using session::Outcome;

Replacer::Replacer(ServiceContext& context, GetService& gets, ObjectDeleter& deleter,
                   PendingPuts& pending)
    : context_(context), gets_(gets), deleter_(deleter), pending_(pending) {
  pending_.on_replace_answered([this](const ObjectId& id) { on_ended(id); });
}

void Replacer::add(const FilledPut& put, const ObjectId& id) {
  Line& line = lines_[id];
  line.waiting.push_back(
      {put, std::max(put.deadline_ns, context_.now_ns + kLeastNs), ++last_number_});
  if (!line.is_busy) return begin_next(id);
  check_ns_ = std::min(check_ns_, context_.now_ns + kCheckEveryNs);
  timer_.fire_by(check_ns_);
}

// REQUIRES: the line is not busy, and has a put.
void Replacer::begin_next(const ObjectId& id) {
  Line& line = lines_.at(id);
  Waiting& next = line.waiting.front();
  line.is_busy = next.has_begun = true;
  if (context_.cluster == nullptr) {
    on_decided(id, next.number, {}, "");
    return;
  }
  context_.cluster->claim(
      {.id = id,
       .is_replacing = true,
       .if_version = next.put.terms.condition(),
       .access = next.put.access},
      next.put.deadline_ns, context_.now_ns,
      [this, id, number = next.number](const Result<void>& claim, const std::string& why) {
        return on_decided(id, number, claim, why);
      });
}

// Returns the version that was sealed, or 0.
Version Replacer::on_decided(const ObjectId& id, uint64_t number, const Result<void>& claim,
                             const std::string& why) {
  std::deque<Waiting>& waiting = lines_.at(id).waiting;
  Version sealed = 0;
  if (!waiting.empty() && waiting.front().number == number) {  // or else it was cancelled
    const FilledPut put = waiting.front().put;
    waiting.pop_front();
    if (!claim && claim.error().code == ErrorCode::kNotOwner) {
      abort(put);
      context_.refuse(put.request, put.access,
                      {"replace", "object " + to_hex(id), owner_in_refusal(claim.error())});
    } else if (!claim) {
      const bool exists = claim.error().code == ErrorCode::kExists;
      fail(put, exists ? Outcome::kExists : Outcome::kUnavailable, why);
    } else if (!is_refused(id, put)) {
      sealed = swap(id, put);
    }
  }
  if (sealed == 0) on_ended(id);
  return sealed;
}

// All that can keep a replace from its seal. In a cluster the leader has compared the version.
// True: the request is answered.
bool Replacer::is_refused(const ObjectId& id, const FilledPut& put) {
  const auto refuse = [&](Outcome outcome, const std::string& why) {
    fail(put, outcome, why);
    return true;
  };
  if (!context_.store.staged(put.ref, put.request.session)) {
    return refuse(Outcome::kNotFound, "");  // its scope has ended
  }
  if (!context_.permits(put.request, put.access, "replace", id)) {
    abort(put);
    return true;
  }
  if (!context_.store.can_link(id)) return refuse(Outcome::kLimit, "its index chain is full");
  const std::optional<Version> wanted = put.terms.condition();
  if (!wanted) return false;
  if (context_.is_withheld(id) && !deleter_.has_set_aside(id)) {
    return refuse(Outcome::kUnavailable,
                  "its version cannot be compared: this node withholds an object with this id "
                  "until it knows whether that was deleted; try again, or delete the id");
  }
  const Version held = deleter_.own_copy(id).put;
  if (context_.cluster == nullptr && held != *wanted) {
    return refuse(Outcome::kExists, mismatch_text(held, *wanted));
  }
  const auto sight = context_.store.look_up(id);
  const bool is_being_put = sight && !sight->sealed && sight->creator <= kClientSessionMax;
  return *wanted == 0 && is_being_put && refuse(Outcome::kExists, "another client is putting it");
}

// No get runs between the removal and the seal. A client that misses the object in the table asks.
Version Replacer::swap(const ObjectId& id, const FilledPut& put) {
  const auto staged = context_.store.staged(put.ref, put.request.session);
  if (!staged) return 0;
  if (context_.replicator != nullptr) context_.replicator->set_version_apart(true);
  const directory::deletes::OwnCopy replaced = deleter_.own_copy(id);
  // The seal stamps this version.
  const directory::PutName successor{id, context_.store.clock().now() + 1};
  if (PendingPuts::may_fail(staged->attributes)) deleter_.set_aside(successor, kForeverNs);
  deleter_.make_way(id);
  context_.store.link_staged(put.ref);
  const Placement sealed = context_.store.seal(put.ref, put.request.session).value();
  gets_.on_sealed(sealed);
  pending_.add(put, sealed, replaced);
  return sealed.version;
}

void Replacer::abort(const FilledPut& put) {
  (void)context_.store.abort(put.ref, put.request.session);
  context_.admission.wake();
}

void Replacer::fail(const FilledPut& put, Outcome outcome, const std::string& why) {
  abort(put);
  context_.answer(put.request, outcome, why);
}

// The next one waits for the timer, so that a long line does not nest its calls.
void Replacer::on_ended(const ObjectId& id) {
  if (lines_.at(id).waiting.empty()) {
    lines_.erase(id);
    return;
  }
  freed_.push_back(id);
  timer_.wake();
}

void Replacer::step(uint64_t now_ns) {
  for (const ObjectId& id : std::exchange(freed_, {})) {
    Line& line = lines_.at(id);
    line.is_busy = false;
    line.waiting.empty() ? on_ended(id) : begin_next(id);
  }
  if (now_ns >= check_ns_) {
    check_ns_ = kForeverNs;
    for (auto& [id, line] : lines_) {
      std::erase_if(line.waiting, [&](const Waiting& each) {
        if (each.has_begun || now_ns < each.until_ns) return false;
        fail(each.put, Outcome::kTimeout,
             "earlier replaces of it on this node have not ended: allow more time");
        return true;
      });
      if (!line.waiting.empty()) check_ns_ = now_ns + kCheckEveryNs;
    }
  }
  timer_.fire_by(check_ns_);
}

bool Replacer::cancel(RequestId request) {
  for (auto& [id, line] : lines_) {
    const auto found = std::ranges::find_if(line.waiting, [&](const Waiting& each) {
      return each.put.request.session == request.session && each.put.request.tag == request.tag;
    });
    if (found == line.waiting.end()) continue;
    abort(found->put);
    line.waiting.erase(found);
    return true;
  }
  return false;
}

void Replacer::end_session(SessionId session) {
  for (auto& [id, line] : lines_) {
    std::erase_if(line.waiting,
                  [&](const Waiting& each) { return each.put.request.session == session; });
  }
}

}  // namespace obj
