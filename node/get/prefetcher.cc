// SPDX-License-Identifier: Apache-2.0
#include "node/get/prefetcher.hh"

#include <algorithm>
#include <cstddef>

namespace obj {

using session::Outcome;

Prefetcher::Prefetcher(NodeParts& parts, GetService& gets)
    : parts_(parts),
      gets_(gets),
      unread_(parts.store),
      timer_(parts.timers, [this](uint64_t now_ns) { step(now_ns); }) {
  gets_.set_prefetch_listener([this](const Placement* copy) { on_ended(copy); });
}

void Prefetcher::prefetch(RequestId request, const op::Prefetch& prefetch) {
  parts_.counters.prefetches++;
  const ObjectId& id = prefetch.id;
  const bool can_come =
      parts_.cluster != nullptr || parts_.is_cold(id) || parts_.store.look_up(id).has_value();
  const uint64_t deadline_ns = deadline_after_ms(parts_.now_ns, prefetch.timeout_ms);
  const GetHints hints{.holder = prefetch.holder, .is_expected = true, .scope = prefetch.scope};
  const bool is_queued = can_come && queue_.add(request.session, id, deadline_ns, hints);
  timer_.wake();
  if (!prefetch.more) queue_.end_call(request.session);
  if (!can_come) return parts_.answer(request, Outcome::kNotFound, kNoClusterText);
  parts_.answer(request, is_queued ? Outcome::kOk : Outcome::kLimit);
}

// The pushes of all other nodes share one lane of the queue, as if they were one client.
bool Prefetcher::on_push(const ObjectId& id, uint64_t now_ns) {
  constexpr uint64_t kPushTimeoutNs = 60'000'000'000;
  parts_.now_ns = now_ns;
  if (!queue_.add(kPullSession, id, now_ns + kPushTimeoutNs)) return false;
  queue_.end_call(kPullSession);
  timer_.wake();
  return true;
}

void Prefetcher::on_ended(const Placement* copy) {
  progress_at_ns_ = parts_.now_ns;
  if (copy != nullptr) unread_.add(copy->ref, parts_.now_ns);
  timer_.fire_by(!queue_.is_empty() && has_room_for_calls() ? 0 : unread_.next_deadline_ns());
}

// Restores need no lookup, so few of them queue as calls, and clients keep taking turns.
bool Prefetcher::has_room_for_calls() const {
  constexpr size_t kRestoresMax = 4096;
  return gets_.calls().unawaited() < GetService::kUnawaitedMax &&
         gets_.admission().restores_behind() < kRestoresMax;
}

void Prefetcher::step(uint64_t now_ns) {
  constexpr size_t kSliceIds = 512;  // in one turn of the loop
  constexpr uint64_t kPollNs = 10'000'000;
  parts_.now_ns = now_ns;
  const uint64_t unread_bytes = parts_.store.uses().unread_bytes();
  if (unread_.look(now_ns)) queue_.forget_ended();
  if (parts_.store.uses().unread_bytes() < unread_bytes) parts_.admission.wake();
  timer_.fire_by(unread_.next_deadline_ns());
  if (queue_.is_empty()) return;
  // A prefetch of an id that never appears holds its subscription. When such calls have used up the
  // limit for a long time, the oldest are cancelled.
  const bool is_stuck = !has_room_for_calls() && parts_.store.uses().unread_bytes() == 0 &&
                        now_ns - progress_at_ns_ >= ReadAhead::kUnreadTimeoutNs;
  if (is_stuck) gets_.cancel_oldest_prefetches(8 * kSliceIds);
  if (!has_room_for_calls()) return timer_.fire_by(now_ns + kPollNs);
  const PrefetchQueue::Slice slice = queue_.take(kSliceIds);
  if (slice.deadline_ns > now_ns) {
    for (const ObjectId& id : slice.ids) gets_.prefetch(id, slice.deadline_ns, slice.hints);
    progress_at_ns_ = now_ns;
  }
  if (!queue_.is_empty()) timer_.wake();
}

void ReadAhead::add(ObjectRef copy, uint64_t now_ns) {
  const uint64_t before = store_.uses().unread_bytes();
  store_.uses().expect_reader(copy);
  const uint64_t bytes = store_.uses().unread_bytes() - before;
  if (bytes == 0) return;
  if (copies_.empty()) read_at_ns_ = looked_at_ns_ = now_ns;
  unread_bytes_ += bytes;
  added_bytes_ += bytes;
  copies_.push_back({copy, added_bytes_});
}

bool ReadAhead::look(uint64_t now_ns) {
  if (now_ns < next_deadline_ns()) return false;
  looked_at_ns_ = now_ns;
  store_.uses().learn();
  if (store_.uses().unread_bytes() != unread_bytes_) read_at_ns_ = now_ns;
  const bool is_over = now_ns - read_at_ns_ >= kUnreadTimeoutNs;
  int left = kGivenUpMax;
  for (; !copies_.empty() && left > 0; copies_.pop_front()) {
    const Copy& oldest = copies_.front();
    if (!store_.uses().is_unread(oldest.ref)) continue;
    if (!is_over && !is_passed_by(oldest)) break;
    store_.uses().forget_reader(oldest.ref);
    left--;
  }
  unread_bytes_ = store_.uses().unread_bytes();
  return is_over;
}

// look() takes the entry with the old generation for a copy that is gone.
void ReadAhead::on_relocated(const Placement& from, const Placement& to) {
  if (from.ref != to.ref && store_.uses().is_unread(to.ref))
    copies_.push_back({to.ref, added_bytes_});
}

// Half an arena of what came after it was read: whoever wanted it had it before it was brought, or
// does not want it any more.
bool ReadAhead::is_passed_by(const Copy& copy) const {
  const uint64_t later_bytes = added_bytes_ - copy.added_bytes;
  const uint64_t unread_bytes = std::min(store_.uses().unread_bytes(), later_bytes);
  return later_bytes - unread_bytes >= store_.ledger().capacity_bytes / 2;
}

}  // namespace obj
