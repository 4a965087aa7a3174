// SPDX-License-Identifier: Apache-2.0
// node/get/prefetcher.hh -- brings objects into memory before their readers ask for them.
// See "Prefetches" in docs/internals/reads.md.
#pragma once

#include <cstdint>

#include "base/loop/timer_queue.hh"
#include "node/base/node_parts.hh"
#include "node/get/get_service.hh"
#include "node/get/prefetch_queue.hh"
#include "node/get/read_ahead.hh"
#include "node/session/operation.hh"

namespace obj {

// An id waits in the queue, then becomes a call of GetService, and counts as unread from the end of
// that call until a client reads it.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Prefetcher {
 public:
  Prefetcher(NodeParts& parts, GetService& gets);

  void prefetch(RequestId request, const op::Prefetch& prefetch);
  void end_session(SessionId session) { queue_.end_session(session); }

  // Another node asks this one to prefetch the object. False: the prefetch queue is full.
  bool on_push(const ObjectId& id, uint64_t now_ns);

 private:
  void step(uint64_t now_ns);
  bool has_room_for_calls() const;
  void on_ended(const Placement* copy);

  NodeParts& parts_;
  GetService& gets_;
  PrefetchQueue queue_;
  uint64_t progress_at_ns_ = 0;  // when a call last began or ended
  ReadAhead unread_;
  Timer timer_;
};

}  // namespace obj
