// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/batch_runner.hh"

#include <algorithm>
#include <new>
#include <utility>

namespace obj::client {
namespace {

// If tags are free but the ring is full of cancels, no completion announces that it has room again.
constexpr uint64_t kFeedAgainNs = 1'000'000;
// Even a call without time waits so long for a tag or a lane.
constexpr uint64_t kBlockedLeastNs = 100'000'000;
// A change that fails sooner was refused for a fault of its own, and fails alone. One that needs
// other nodes waits some seconds for them, whatever its timeout.
constexpr uint64_t kWaitedNs = 1'000'000'000;

// The status of a change that other nodes may have kept waiting; else OBJ_OK.
Status want_of(const Operation& operation) {
  if (operation.succeeded() || !operation.order().is_change()) return OBJ_OK;
  switch (operation.outcome()) {
    case session::Outcome::kUnavailable: return OBJ_EUNAVAILABLE;
    case session::Outcome::kTimeout: return OBJ_ETIMEOUT;
    case session::Outcome::kOutOfMemory: return OBJ_ENOMEM;
    default: return OBJ_OK;
  }
}

// Each further wave of entries would wait as long again, so the time would grow with the batch.
void stop_if_late(Batch& batch, uint64_t now_ns) {
  const uint64_t since_ns = std::exchange(batch.wanting_since_ns, kForeverNs);
  if (since_ns == kForeverNs || now_ns < batch.deadline_ns()) return;
  if (now_ns >= since_ns + kWaitedNs) batch.stop(batch.want);
}

}  // namespace

bool BatchRunner::reserve() noexcept {
  try {
    if (batches_.size() == batches_.capacity()) batches_.reserve(2 * batches_.size() + 4);
    return true;
  } catch (const std::bad_alloc&) {
    return false;
  }
}

Result<void> BatchRunner::feed_all(uint64_t now_ns) {
  due_ns_ = kForeverNs;
  for (Batch* const batch : batches_) {
    const auto fed = feed(*batch, now_ns);
    if (!fed) return fed;
  }
  return {};
}

Result<void> BatchRunner::feed(Batch& batch, uint64_t now_ns) {
  if (std::exchange(batch.has_advanced, false)) batch.request->renew(now_ns, grace_ns_);
  due_ns_ = std::min(due_ns_, batch.request->gives_up_ns);
  stop_if_late(batch, now_ns);
  if (batch.is_given_up || !batch.has_more()) return {};
  OBJ_TRY(const uint32_t spare, exchange_.admissible());
  if (spare == 0 && exchange_.free_tags() > 0) due_ns_ = std::min(due_ns_, now_ns + kFeedAgainNs);
  const auto started = start_operations(batch, tags_for(batch, spare, now_ns), now_ns);
  if (started) exchange_.publish();
  if (batch.may_abandon()) watch_start(batch, now_ns);
  return started;
}

void BatchRunner::watch_start(Batch& batch, uint64_t now_ns) {
  const uint64_t resumes_ns = batch.resumes_ns();
  const bool is_pausing = resumes_ns != kForeverNs && now_ns < resumes_ns;
  if (is_pausing) due_ns_ = std::min(due_ns_, resumes_ns);
  if (is_pausing || batch.in_flight > 0 || !batch.has_more()) {
    batch.blocked_since_ns = kForeverNs;
    return;
  }
  batch.blocked_since_ns = std::min(batch.blocked_since_ns, now_ns);
  const uint64_t ends_ns = std::max(batch.deadline_ns(), batch.blocked_since_ns + kBlockedLeastNs);
  due_ns_ = std::min(due_ns_, ends_ns);
  if (now_ns >= ends_ns) batch.stop(OBJ_ELIMIT);
}

uint32_t BatchRunner::tags_for(const Batch& batch, uint32_t spare, uint64_t now_ns) {
  const uint32_t together = batch.tags_together();
  if (together > 0 && together + kTagsForPuts <= spare) return together;
  const uint32_t for_others = exchange_.requests_max() / 4;
  if (spare > for_others) return spare - for_others;
  if (batch.in_flight > 0) return 0;
  if (spare <= kTagsForPuts && batch.may_wait_for_objects() && now_ns < batch.deadline_ns()) {
    due_ns_ = std::min(due_ns_, batch.deadline_ns());  // from then on it does not wait
    return 0;
  }
  return std::min(spare, 1u);
}

Result<void> BatchRunner::start_operations(Batch& batch, uint32_t tags, uint64_t now_ns) {
  for (; tags > 0 && batch.has_more(); tags--) {
    if (!slab_.has_spare()) {
      batch.stop(OBJ_ENOMEM);
      batch.is_given_up = true;
      break;
    }
    Order order{Order::Kind::kBatch};
    const auto entry = batch.next({tags, exchange_.has_staging()}, order);
    if (!entry) break;
    Operation& operation = *slab_.make(order);
    operation.batch = &batch;
    operation.entry = *entry;
    operation.started_ns = now_ns;
    batch.in_flight++;
    exchange_.admit(operation, order.fits_staging());
    const bool is_staged = operation.staging_block() != Operation::kNone;
    order.stage(is_staged ? exchange_.staging(operation).data() : nullptr,
                exchange_.options(operation));
    const auto pushed = exchange_.push_first(operation, now_ns);
    if (!pushed) return pushed;
  }
  return {};
}

void BatchRunner::on_end(Operation& operation) {
  // After objd's death the exchange can still list the operation under its tag.
  Batch& batch = *std::exchange(operation.batch, nullptr);
  batch.in_flight--;
  batch.has_advanced = true;
  const Status want = want_of(operation);
  if (want != OBJ_OK && operation.started_ns < batch.wanting_since_ns) {
    batch.wanting_since_ns = operation.started_ns;
    batch.want = want;
  }
  batch.on_end(operation.entry, operation);
  slab_.recycle(operation);
}

void BatchRunner::give_up_all() {
  for (Batch* const batch : batches_) {
    batch->stop(OBJ_EDISCONNECTED);
    batch->is_given_up = true;
  }
  due_ns_ = kForeverNs;
}

Batch* BatchRunner::find_overdue(uint64_t now_ns) const {
  const auto found = std::ranges::find_if(
      batches_, [&](const Batch* batch) { return batch->request->gives_up_ns <= now_ns; });
  return found == batches_.end() ? nullptr : *found;
}

}  // namespace obj::client
