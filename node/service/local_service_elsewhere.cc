// SPDX-License-Identifier: Apache-2.0
// node/service/local_service_elsewhere.cc -- the part of LocalService that deals with other nodes.
#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "base/clock.hh"
#include "node/service/local_service.hh"

namespace obj {
namespace {

using session::Outcome;

SessionId session_of(QuestionTag tag) { return static_cast<SessionId>(tag >> 32); }
uint32_t tag_of(QuestionTag tag) { return static_cast<uint32_t>(tag); }

}  // namespace

// ---- waiting for objects of other nodes ---------------------------------------------------------

void LocalService::wish(const Waiter& waiter, PullClass pull_class) {
  if (elsewhere_ == nullptr) return;
  const auto other = wishes_.add(pull_class, {waiter.session, waiter.tag, waiter.id});
  if (other) request(*other);
}

void LocalService::request_draft() {
  if (const auto draft = wishes_.take_draft()) request(*draft);
}

void LocalService::request(const Wishes::Draft& draft) {
  std::vector<ObjectId> ids;
  ids.reserve(draft.wishes.size());
  for (const Wish& wish : draft.wishes) ids.push_back(wish.id);
  const auto bundle = elsewhere_->want(draft.pull_class, ids, now_ns_);
  if (bundle) return wishes_.requested(*bundle, draft);
  if (bundle.error().code != ErrorCode::kLimit) return;  // this node ends, and all sessions with it
  for (const Wish& wish : draft.wishes) {
    fail_wish(wish, Outcome::kLimit, "too many objects of other nodes are wanted at once");
  }
}

void LocalService::fail_wish(const Wish& wish, Outcome outcome, const std::string& why) {
  if (!waiters_.cancel(wish.session, wish.tag)) return;
  counters_.remote_failures++;
  conclude(wish.session, wish.tag, outcome, why);
}

// Until `wanted_until_ns` whoever waited may come back for it.
void LocalService::no_longer_waits(const Waiter& waiter, uint64_t wanted_until_ns) {
  if (elsewhere_ == nullptr) return;
  const auto unwanted = wishes_.leave(waiter.session, waiter.tag);
  if (!unwanted) return;
  const auto where = elsewhere_->whereabouts(waiter.id);
  const bool is_coming =
      wanted_until_ns > now_ns_ &&
      (where == Elsewhere::Whereabouts::kSomewhere || where == Elsewhere::Whereabouts::kSpilled);
  const bool has_place = prefetches_.wanted() + unwanted->ids <= kPrefetchedMax;
  if (!is_coming || !has_place) return elsewhere_->unwant(unwanted->bundle);
  prefetches_.add(unwanted->bundle, unwanted->ids, wanted_until_ns);
}

void LocalService::end_wishes(SessionId session) {
  if (elsewhere_ == nullptr) return;
  unwanted_.clear();
  wishes_.leave_session(session, unwanted_);
  for (const BundleId bundle : unwanted_) elsewhere_->unwant(bundle);
}

bool LocalService::is_prefetch_over(BundleId bundle) {
  if (!prefetches_.end(bundle)) return false;
  prefetched_at_ns_ = now_ns_;
  return true;
}

void LocalService::on_bundle_done(BundleId bundle, uint64_t now_ns) {
  now_ns_ = now_ns;
  if (is_prefetch_over(bundle)) return;
  // Those that were sealed here were answered then. What is left was here before it was wished for.
  Wishes::Draft again = wishes_.end(bundle);
  std::erase_if(again.wishes, [this](const Wish& wish) {
    const auto placement = store_.find_sealed(wish.id);
    if (!placement) return false;
    if (const auto waiter = waiters_.cancel(wish.session, wish.tag)) grant(*waiter, *placement);
    return true;
  });
  if (!again.wishes.empty()) request(again);
}

void LocalService::on_bundle_failed(BundleId bundle, std::span<const PullFailure> failures,
                                    uint64_t now_ns) {
  now_ns_ = now_ns;
  if (is_prefetch_over(bundle)) return;
  std::map<ObjectId, const PullFailure*> by_id;
  for (const PullFailure& each : failures) by_id.emplace(each.object, &each);
  for (const Wish& wish : wishes_.end(bundle).wishes) {
    const auto found = by_id.find(wish.id);
    const PullFailure& why = found == by_id.end() ? failures.front() : *found->second;
    const bool is_too_large = why.error.code == ErrorCode::kTooLarge;
    fail_wish(wish, is_too_large ? Outcome::kTooLarge : Outcome::kUnavailable, to_text(why));
  }
}

void LocalService::on_bundle_parted(BundleId bundle, BundleId part, std::span<const ObjectId> ids) {
  if (prefetches_.part(bundle, part, ids.size())) return;
  for (const BundleId unwanted : wishes_.part(bundle, part, ids)) elsewhere_->unwant(unwanted);
}

// Nobody brought it in time. REQUIRES: it is not here.
void LocalService::expire_remote(const Waiter& waiter) {
  switch (elsewhere_->whereabouts(waiter.id)) {
    case Elsewhere::Whereabouts::kNowhere:
      return conclude(waiter.session, waiter.tag, Outcome::kNotFound, {});
    case Elsewhere::Whereabouts::kSomewhere: {
      std::string why = "another node holds it, and it did not arrive in time";
      if (admission_.waiting() > 0) why += "; " + who_holds_the_memory();
      return conclude(waiter.session, waiter.tag, Outcome::kTimeout, why);
    }
    case Elsewhere::Whereabouts::kSpilled:
      return conclude(waiter.session, waiter.tag, Outcome::kTimeout,
                      "it is in no node's memory, and the one that has it in storage did not bring "
                      "it back in time: its memory may be full of what cannot leave it");
    case Elsewhere::Whereabouts::kUnknown:
      return conclude(waiter.session, waiter.tag, Outcome::kTimeout,
                      "the directory did not say in time where it is");
  }
}

// ---- push, delete -------------------------------------------------------------------------------

void LocalService::on(const Caller& caller, uint32_t tag, const op::Push& push) {
  counters_.pushes++;
  if (elsewhere_ == nullptr) {
    return conclude(caller.session, tag, Outcome::kUnavailable, kAlone);
  }
  const auto asked =
      elsewhere_->push(push.id, push.node, question_tag(caller.session, tag), now_ns_);
  if (!asked) answer(caller.session, tag, Outcome::kLimit);
}

void LocalService::on(const Caller& caller, uint32_t tag, const op::Delete& del) {
  if (caller.read_only) return answer(caller.session, tag, Outcome::kReadOnly);
  counters_.deletes++;
  const bool was_cold = is_in_storage(del.id);
  store_.withdraw(del.id);
  if (storage_ != nullptr) storage_->remove(del.id);
  on_deleted(del.id, was_cold);
  relief_ = true;
  if (elsewhere_ == nullptr) return answer(caller.session, tag, Outcome::kOk);
  const auto asked = elsewhere_->free(del.id, question_tag(caller.session, tag), now_ns_);
  if (!asked) answer(caller.session, tag, Outcome::kLimit);
}

void LocalService::on_damaged_elsewhere(const ObjectId& id, const std::string& why) {
  due_.clear();
  waiters_.take_sealed(id, due_);
  fail_due(Outcome::kDamaged, why);
}

// A get waits for another put from now on, as it would if nothing had been here. But a call that
// takes turns asked for what was here, and others wait for its end; and who wanted to pin or
// restore it meant this one.
void LocalService::on_deleted(const ObjectId& id, bool was_cold) {
  due_.clear();
  if (was_cold) waiters_.take_sealed(id, due_);
  const auto gets = std::ranges::stable_partition(
      due_, [](const Waiter& waiter) { return !waiter.pin_cell.has_value() || waiter.turn != 0; });
  std::vector<Waiter> patient(gets.begin(), gets.end());
  due_.erase(gets.begin(), gets.end());
  waiters_.take_held_back(id, due_);
  fail_due(Outcome::kNotFound, {});
  wait_for_others(patient);
}

void LocalService::on_freed(QuestionTag tag, const Result<uint32_t>& holders,
                            const std::string& why) {
  conclude(session_of(tag), tag_of(tag), holders ? Outcome::kOk : Outcome::kUnavailable, why);
}

void LocalService::on_pushed(QuestionTag tag, const Result<void>& result, const std::string& why) {
  conclude(session_of(tag), tag_of(tag), result ? Outcome::kOk : Outcome::kUnavailable, why);
}

}  // namespace obj
