// SPDX-License-Identifier: Apache-2.0
// node/get/prefetcher.hh -- brings objects into memory before their readers ask for them.
// See "Prefetches" in docs/internals/reads.md.
#pragma once

#include <cstdint>

#include "base/loop/timer_queue.hh"
#include "node/base/service_context.hh"
#include "node/get/get_service.hh"
#include "node/get/prefetch_queue.hh"
#include "node/get/read_ahead.hh"
#include "node/session/operation.hh"

namespace obj {

// An id waits in the queue, then becomes a call of GetService, and counts as unread from the end of
// that call until a client reads it.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Prefetcher : public PrefetchListener {
 public:
  Prefetcher(ServiceContext& context, GetService& gets);

  void prefetch(RequestId request, const op::Prefetch& prefetch);
  void end_session(SessionId session) { queue_.end_session(session); }

  // PrefetchListener.
  bool on_push(const ObjectId& id, uint64_t now_ns) override;

 private:
  void step(uint64_t now_ns);
  bool has_room_for_calls() const;
  void on_ended(const Placement* copy);

  ServiceContext& context_;
  GetService& gets_;
  PrefetchQueue queue_;
  uint64_t progress_at_ns_ = 0;  // when a call last began or ended
  ReadAhead unread_;
  Timer timer_;
};

}  // namespace obj
