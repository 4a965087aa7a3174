// SPDX-License-Identifier: Apache-2.0
// node/lookup/lookup_service.hh -- says where objects are and how large, and moves none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <span>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "node/base/node_parts.hh"
#include "node/base/operation.hh"
#include "node/lookup/cluster_locator.hh"

namespace obj {

// This node answers for the objects that it holds, and the directory for all others. An id stays
// Place::kUnknown unless one of them has answered by the deadline.
//
// Threads: the reactor thread.
class LookupService {
 public:
  explicit LookupService(NodeParts& parts) : parts_(parts) {}

  void look_up(RequestId request, const op::Lookup& lookup);
  // True: it was an open request of this service, and the caller must answer it.
  bool cancel(RequestId request);
  void end_session(SessionId session);

 private:
  // While the directory rebuilds, a holder is silent, or this node withholds a record.
  static constexpr uint64_t kAskAgainNs = 20'000'000;

  struct Request {
    uint32_t tag;
    size_t count;
    bool with_versions;
    bool is_cancelled = false;
  };
  // Consecutive requests of one session, which share their messages to the directory.
  struct Batch {
    SessionId session;
    uint64_t deadline_ns;
    bool misses_fast;
    bool is_use;
    std::vector<Request> requests{};
    std::vector<ObjectId> ids{};
    std::vector<Whereabouts> found{};  // for each id
    uint64_t ask_ns = 0;               // 0: not asked yet; kForeverNs: an answer is awaited
    uint64_t lookup = 0;               // the ClusterLocator's number for that answer
    uint32_t call = 0;                 // op::Lookup::batch of its last request
    bool is_for_read = false;          // likewise
  };
  using Batches = std::list<Batch>;

  Batch& batch_for(SessionId session, const op::Lookup& lookup);
  void run_due();
  void ask(Batches::iterator batch);
  void on_found(Batches::iterator batch, std::span<const Whereabouts> found);
  void miss_the_unreachable(Batch& batch) const;
  Whereabouts find_here(const ObjectId& id, Whereabouts elsewhere, bool is_use) const;
  void answer(const Batch& batch);
  Batches::iterator discard(Batches::iterator batch);

  NodeParts& parts_;
  Batches batches_;
  Timer timer_{parts_.timers, [this](uint64_t) { run_due(); }};
  std::vector<ObjectId> unknown_;  // scratch
};

}  // namespace obj
