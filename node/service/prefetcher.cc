// SPDX-License-Identifier: Apache-2.0
#include "node/service/prefetcher.hh"

#include <algorithm>
#include <span>

#include "store/object_extent.hh"

namespace obj {

using session::Outcome;

void Prefetcher::prefetch(RequestId request, const op::Prefetch& prefetch) {
  context_.counters.prefetches++;
  const ObjectId& id = prefetch.id;
  const bool can_come =
      context_.cluster != nullptr || context_.is_cold(id) || context_.store.look_up(id).has_value();
  const uint64_t deadline_ns = deadline_after_ms(context_.now_ns, prefetch.timeout_ms);
  const bool is_queued = can_come && queue_.add(request.session, id, deadline_ns);
  if (!prefetch.more) queue_.end_call(request.session);
  if (!can_come) return context_.answer(request, Outcome::kNotFound, kNoClusterText);
  context_.answer(request, is_queued ? Outcome::kOk : Outcome::kLimit);
}

// The pushes of all other nodes share one lane of the queue, as if they were one client.
bool Prefetcher::on_push(const ObjectId& id, uint64_t now_ns) {
  constexpr uint64_t kPushTimeoutNs = 60'000'000'000;
  context_.now_ns = now_ns;
  if (!queue_.add(kPullSession, id, now_ns + kPushTimeoutNs)) return false;
  queue_.end_call(kPullSession);
  return true;
}

bool Prefetcher::adopt(BundleId bundle, size_t ids, uint64_t deadline_ns) {
  if (bundles_.wanted() + ids > kPulledIdsMax) return false;
  bundles_.add(bundle, ids, deadline_ns);
  return true;
}

bool Prefetcher::on_bundle_ended(BundleId bundle) {
  if (!bundles_.end(bundle)) return false;
  progress_at_ns_ = context_.now_ns;
  return true;
}

void Prefetcher::advance() {
  constexpr size_t kSliceIdsMax = 4096;
  const uint64_t now_ns = context_.now_ns;
  while (bundles_.next_deadline_ns() <= now_ns) cancel(bundles_.first());
  if (unread_.look(now_ns)) queue_.forget_ended();
  restores_.expire(now_ns);
  while (start_restores() && !queue_.is_empty() && may_pull_more()) {
    PrefetchQueue::Slice slice = queue_.take(kSliceIdsMax);
    if (slice.deadline_ns <= now_ns) continue;
    const auto remote = std::ranges::stable_partition(slice.ids, [this](const ObjectId& id) {
      return context_.cluster == nullptr || context_.is_cold(id);
    });
    for (const ObjectId& id : std::span(slice.ids.begin(), remote.begin())) {
      restores_.add({id, slice.deadline_ns});
    }
    if (remote.empty()) continue;
    const auto bundle = context_.cluster->request(PullClass::kPrefetch, remote, now_ns);
    if (!bundle) continue;
    bundles_.add(*bundle, remote.size(), slice.deadline_ns);
    progress_at_ns_ = now_ns;
  }
}

uint64_t Prefetcher::next_deadline_ns() const {
  const uint64_t poll_at_ns = context_.now_ns + 10'000'000;
  const uint64_t next_ns = std::min(bundles_.next_deadline_ns(), unread_.next_look_ns());
  if (restores_.has_waiting()) return std::min(next_ns, poll_at_ns);
  if (queue_.is_empty()) return next_ns;
  if (bundles_.wanted() < kPulledIdsMax) return context_.now_ns;
  return std::min(next_ns, std::max(progress_at_ns_ + ReadAhead::kPatienceNs, poll_at_ns));
}

// A prefetch of an id that never appears holds its subscription. When such prefetches have used up
// the limit for a long time, the oldest bundle is cancelled.
bool Prefetcher::may_pull_more() {
  if (bundles_.wanted() < kPulledIdsMax) return true;
  const bool is_stuck = context_.store.unread_bytes() == 0 &&
                        context_.now_ns - progress_at_ns_ >= ReadAhead::kPatienceNs;
  if (is_stuck) cancel(bundles_.oldest());
  return is_stuck;
}

void Prefetcher::cancel(BundleId bundle) {
  bundles_.end(bundle);
  context_.cluster->cancel(bundle);
}

// Restores run only as far ahead as clients read, so they evict nothing that will be read earlier.
// False: some must wait.
bool Prefetcher::start_restores() {
  constexpr uint64_t kReadTimeoutNs = 10'000'000'000;
  const uint64_t now_ns = context_.now_ns;
  for (; restores_.has_waiting(); restores_.drop_next()) {
    const auto [id, deadline_ns] = restores_.next();
    if (const SpillCopy* const copy = context_.find_cold(id)) {
      const uint64_t bytes = extent_bytes(copy->data_bytes, copy->metadata_bytes);
      if (!may_restore(bytes)) return false;
      context_.storage->restore(id, deadline_ns, now_ns);
      restores_.begin(id, bytes, std::min(deadline_ns, now_ns + kReadTimeoutNs));
    } else if (const auto object = context_.store.look_up(id); object && object->sealed) {
      unread_.add(object->placement.ref, now_ns);
    }
  }
  return true;
}

bool Prefetcher::may_restore(uint64_t bytes) const {
  constexpr uint64_t kReadingBytesMax = 64 << 20;  // gets queue behind these reads
  const ObjectStore& store = context_.store;
  const uint64_t reading_bytes = restores_.reading_bytes();
  const uint64_t reading_max = std::min(store.ledger().capacity_bytes / 16, kReadingBytesMax);
  if (reading_bytes > 0 && reading_bytes + bytes > reading_max) return false;
  const uint64_t taken = store.unread_bytes() + reading_bytes;
  return taken == 0 || taken + bytes <= store.room_for_copies() / 4 * 3;
}

}  // namespace obj
