// SPDX-License-Identifier: Apache-2.0
// node/service/prefetcher.hh -- brings objects into memory before their readers ask for them.
// See "Prefetches" in docs/internals/pull_manager.md.
#pragma once

#include <cstddef>
#include <cstdint>

#include "directory/limits.hh"
#include "node/service/operation.hh"
#include "node/service/prefetch_queue.hh"
#include "node/service/prefetches.hh"
#include "node/service/read_ahead.hh"
#include "node/service/restores_ahead.hh"
#include "node/service/service_context.hh"

namespace obj {

// An id waits in the queue, is then pulled or restored, and counts as unread until a client reads
// it.
//
// Threads: the reactor thread.
class Prefetcher : public PrefetchListener {
 public:
  explicit Prefetcher(ServiceContext& context) : context_(context), unread_(context.store) {}

  void prefetch(RequestId request, const op::Prefetch& prefetch);
  // Keeps a bundle of `ids` objects running until `deadline_ns`, though no get waits for it any
  // more. False: too many objects are being prefetched.
  bool adopt(BundleId bundle, size_t ids, uint64_t deadline_ns);
  void end_session(SessionId session) { queue_.end_session(session); }

  bool is_idle() const {
    return queue_.is_empty() && bundles_.is_empty() && restores_.is_empty() && unread_.is_empty();
  }
  void advance();
  uint64_t next_deadline_ns() const;

  // PrefetchListener.
  void on_prefetched(ObjectRef copy) override { unread_.add(copy, context_.now_ns); }
  bool on_push(const ObjectId& id, uint64_t now_ns) override;

  // GetService passes these on. False: the bundle or restore is not a prefetch.
  bool on_bundle_ended(BundleId bundle);
  bool on_bundle_split(BundleId bundle, BundleId part, size_t ids) {
    return bundles_.part(bundle, part, ids);
  }
  bool on_restore_ended(const ObjectId& id) { return restores_.end(id); }

 private:
  // Each id being pulled takes a directory subscription, and gets need those too.
  static constexpr size_t kPulledIdsMax = directory::kSubscriptionsMax / 2;

  bool may_pull_more();
  void cancel(BundleId bundle);
  bool start_restores();
  bool may_restore(uint64_t bytes) const;

  ServiceContext& context_;
  PrefetchQueue queue_;
  Prefetches bundles_;
  uint64_t progress_at_ns_ = 0;  // when a bundle last began or ended
  RestoresAhead restores_;
  ReadAhead unread_;
};

}  // namespace obj
