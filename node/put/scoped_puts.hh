// SPDX-License-Identifier: Apache-2.0
// node/put/scoped_puts.hh -- lets a put into a scope pass to CreateService when its client is a
// member and the scope's quota has room.
//
// A quota counts the data and metadata of the scope's primary copies on this node, in memory or in
// storage, and of its creates in progress. Creates wait for it in one queue for each scope.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <span>
#include <string>
#include <utility>

#include "base/loop/timer_queue.hh"
#include "node/put/create_service.hh"
#include "node/scope/scope_members.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
class ScopedPuts {
 public:
  ScopedPuts(NodeParts& parts, CreateService& creates, uint64_t default_grace_ms);

  ScopeMembers& members() { return members_; }

  // REQUIRES: the put has a scope.
  void create(RequestId request, const op::Create& create);
  void put(RequestId request, const op::PutInline& put, std::span<const std::byte> staging);
  // Counts an object that the session has created under a predecessor.
  void adopt_unsealed(SessionId session, const Placement& placement);
  // The client seals or aborts the object.
  void on_filled(SessionId session, ObjectRef ref) {
    if (!unsealed_.empty()) release_unsealed(session, ref);
  }
  // Sends no answer. It returns false if `request` does not wait here.
  bool cancel(RequestId request);
  void end_session(SessionId session);
  // Hears of answers before they are sent. `placement` is null unless the answer tells one.
  void on_answer(RequestId request, const Placement* placement);

 private:
  // An eviction can make room in a quota after the timers have run.
  static constexpr uint64_t kLookEveryNs = 10'000'000;

  struct Waiting {
    RequestId request;
    op::Create create;
    uint64_t deadline_ns;
  };
  struct Queue {
    std::list<Waiting> waiting;
    uint64_t deadline_ns = kForeverNs;  // none of them is earlier
  };
  // A create that has passed, and is not sealed yet.
  struct Reservation {
    ScopeId scope;
    uint64_t bytes;
    ObjectId id;
    uint64_t generation = 0;  // once it has memory
  };
  // By session and tag, or by session and slot.
  using Reservations = std::map<std::pair<SessionId, uint32_t>, Reservation>;

  void enqueue(const Waiting& waiting);
  void advance();
  void advance(Queue& queue);
  bool pass_or_refuse(const Waiting& waiting, bool is_first);
  uint64_t quota_of(ScopeId scope) const;
  uint64_t used_bytes(ScopeId scope) const;
  bool fits(ScopeId scope, uint64_t bytes) const;
  void refuse_ended(RequestId request, const std::string& name) const;

  void release_unsealed(SessionId session, ObjectRef ref);
  Reservations::iterator release(Reservations& all, Reservations::iterator entry);
  void on_ended(ScopeId scope);

  NodeParts& parts_;
  CreateService& creates_;
  ScopeMembers members_;

  std::map<ScopeId, Queue> queues_;  // none is empty after advance()
  Reservations admitting_;           // by tag
  Reservations unsealed_;            // by slot
  std::map<ScopeId, uint64_t> reserved_bytes_;
  Timer timer_{parts_.timers, [this](uint64_t) { advance(); }};
};

}  // namespace obj
