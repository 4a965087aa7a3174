// SPDX-License-Identifier: Apache-2.0
// node/service/local_service_ahead.cc -- the part of LocalService that brings objects before their
// readers come: prefetches and pushes. See "Prefetches" in docs/internals/pull_manager.md.
#include <algorithm>
#include <span>

#include "node/service/local_service.hh"
#include "store/object_extent.hh"

namespace obj {
namespace {

using session::Outcome;

// How long an object that another node pushed is wanted.
constexpr uint64_t kPushedWantedNs = 60'000'000'000;
// What is asked for together, of other nodes or of storage.
constexpr size_t kSliceMax = 4096;
// Gets stand behind what storage is reading.
constexpr uint64_t kReadingMax = 64 << 20;
constexpr uint64_t kReadingPatienceNs = 10'000'000'000;

}  // namespace

void LocalService::on(const Caller& caller, uint32_t tag, const op::Prefetch& prefetch) {
  counters_.prefetches++;
  const ObjectId& id = prefetch.id;
  const bool can_come =
      elsewhere_ != nullptr || is_in_storage(id) || store_.look_up(id).has_value();
  const uint64_t deadline_ns = deadline_after_ms(now_ns_, prefetch.timeout_ms);
  const bool is_noted = can_come && prefetch_queue_.add(caller.session, id, deadline_ns);
  if (!prefetch.more) prefetch_queue_.end_call(caller.session);
  if (!can_come) return conclude(caller.session, tag, Outcome::kNotFound, kAlone);
  answer(caller.session, tag, is_noted ? Outcome::kOk : Outcome::kLimit);
}

bool LocalService::on_push(const ObjectId& id, uint64_t now_ns) {
  now_ns_ = now_ns;
  if (!prefetch_queue_.add(kPullSession, id, now_ns + kPushedWantedNs)) return false;
  prefetch_queue_.end_call(kPullSession);
  return true;
}

void LocalService::bring_ahead() {
  while (prefetches_.next_deadline_ns() <= now_ns_) end_prefetch(prefetches_.first());
  if (read_ahead_.look(now_ns_)) prefetch_queue_.forget_ended();
  restores_ahead_.expire(now_ns_);
  while (restore_ahead() && !prefetch_queue_.is_empty() && may_want_more()) {
    PrefetchQueue::Slice slice = prefetch_queue_.take(kSliceMax);
    if (slice.deadline_ns <= now_ns_) continue;
    const auto others = std::ranges::stable_partition(slice.ids, [this](const ObjectId& id) {
      return elsewhere_ == nullptr || is_in_storage(id);
    });
    for (const ObjectId& id : std::span(slice.ids.begin(), others.begin())) {
      restores_ahead_.add({id, slice.deadline_ns});
    }
    if (others.empty()) continue;
    const auto bundle = elsewhere_->want(PullClass::kPrefetch, others, now_ns_);
    if (!bundle) continue;
    prefetches_.add(*bundle, others.size(), slice.deadline_ns);
    prefetched_at_ns_ = now_ns_;
  }
}

// Of objects that never come, too, the directory tells this node of so many only. They must not
// keep the others out for ever.
bool LocalService::may_want_more() {
  if (prefetches_.wanted() < kPrefetchedMax) return true;
  const bool is_stuck =
      store_.unread_bytes() == 0 && now_ns_ - prefetched_at_ns_ >= ReadAhead::kPatienceNs;
  if (is_stuck) end_prefetch(prefetches_.oldest());
  return is_stuck;
}

void LocalService::end_prefetch(BundleId bundle) {
  prefetches_.end(bundle);
  elsewhere_->unwant(bundle);
}

// As what other nodes have: it comes as fast as others are read, and pushes nothing out that is
// read before it. False: some of it has to wait.
bool LocalService::restore_ahead() {
  for (; restores_ahead_.has_waiting(); restores_ahead_.drop_next()) {
    const auto [id, deadline_ns] = restores_ahead_.next();
    if (!is_in_storage(id)) {
      const auto sight = store_.look_up(id);
      if (sight && sight->sealed) read_ahead_.add(sight->placement.ref, now_ns_);
      continue;
    }
    const SpillCopy& copy = storage_->find(id)->copy;
    const uint64_t bytes = extent_bytes(copy.data_bytes, copy.metadata_bytes);
    if (!has_room_ahead(bytes)) return false;
    storage_->restore(id, deadline_ns, now_ns_);
    restores_ahead_.begin(id, bytes, std::min(deadline_ns, now_ns_ + kReadingPatienceNs));
  }
  return true;
}

bool LocalService::has_room_ahead(uint64_t bytes) const {
  const uint64_t reading_bytes = restores_ahead_.reading_bytes();
  const uint64_t reading_max = std::min(store_.ledger().capacity_bytes / 16, kReadingMax);
  if (reading_bytes > 0 && reading_bytes + bytes > reading_max) return false;
  const uint64_t taken = store_.unread_bytes() + reading_bytes;
  return taken == 0 || taken + bytes <= store_.room_for_copies() / 4 * 3;
}

// It was brought back ahead of its reader, unless somebody waited for it.
void LocalService::on_restored(const Placement& placement) {
  const bool is_ahead = restores_ahead_.end(placement.id);
  announce_sealed(placement);
  if (is_ahead && due_.empty()) read_ahead_.add(placement.ref, now_ns_);
}

uint64_t LocalService::next_ahead_ns() const {
  constexpr uint64_t kLookAgainNs = 10'000'000;
  const uint64_t next_ns = std::min(prefetches_.next_deadline_ns(), read_ahead_.next_look_ns());
  if (restores_ahead_.has_waiting()) return std::min(next_ns, now_ns_ + kLookAgainNs);
  if (prefetch_queue_.is_empty()) return next_ns;
  if (prefetches_.wanted() < kPrefetchedMax) return now_ns_;
  const uint64_t patience_ns = prefetched_at_ns_ + ReadAhead::kPatienceNs;
  return std::min(next_ns, std::max(patience_ns, now_ns_ + kLookAgainNs));
}

}  // namespace obj
