// SPDX-License-Identifier: Apache-2.0
// node/wiring/dispatcher.hh -- routes the requests of local clients to the services.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "node/base/node_parts.hh"
#include "node/base/operation.hh"
#include "node/write/object_deleter.hh"
#include "node/get/get_service.hh"
#include "node/get/prefetcher.hh"
#include "node/lookup/lookup_service.hh"
#include "node/put/create_service.hh"
#include "node/write/writes.hh"
#include "node/put/scoped_puts.hh"
#include "node/replicas/drain_service.hh"
#include "node/wiring/lease_gate.hh"

namespace obj {

// Owns the services, and itself answers the requests that need none, such as stat, unpin and spill.
// No I/O and no clock.
//
// Lifetime: the constructor's arguments must outlive it.
// Threads:  the reactor thread.
class Dispatcher {
 public:
  Dispatcher(NodeParts& parts, Readers& readers);

  // Call these two before the first request.
  void set_fallback_grace(uint64_t grace_ns) { creates_.set_fallback_grace(grace_ns); }
  // Without this call, every request that names a scope fails. REQUIRES: NodeParts::lifetimes.
  void enable_scopes(uint64_t grace_ms) { scoped_.emplace(parts_, creates_, grace_ms); }

  NodeParts& parts() const { return parts_; }
  GetService& gets() { return gets_; }
  const GetService& gets() const { return gets_; }
  // REQUIRES: enable_scopes().
  ScopeMembers& scope_members() { return scoped_->members(); }
  MemoryGovernor& governor() { return creates_.governor(); }
  const MemoryGovernor& governor() const { return creates_.governor(); }

  // Carries out one checked request. Every operation but Cancel gets exactly one completion, now or
  // later, unless its session ends first.
  // REQUIRES: `tag` names no other operation of the session in flight.
  void handle(const Caller& caller, uint32_t tag, const Operation& operation, uint64_t now_ns);
  // REQUIRES: Readers no longer shows the session's pins.
  void end_session(SessionId session);
  // The session has created the object under a predecessor, and may seal it.
  void adopt_unsealed(SessionId session, const Placement& placement) {
    writes_.expect(placement.attributes);
    if (placement.attributes->scope != kNoScope) scoped_->adopt_unsealed(session, placement);
  }
  // Checks whether the client may restart the node, and logs the decision.
  bool permits_restart(const Access& access);
  // A client rang the doorbell: it may have released a view.
  void on_bell() { parts_.admission.wake(); }

  // Call it before the timers run.
  void set_time(uint64_t now_ns) {
    parts_.now_ns = now_ns;
    parts_.store.clock().advance(now_ns);
  }
  // Does what a batch of requests or a run of the timers has left to do. Call it after each.
  void advance(uint64_t now_ns);
  // Call it before the loop sleeps.
  void set_alarm() { gets_.set_alarm(); }

 private:
  struct PendingStat {
    RequestId request;
    ObjectId id;
  };

  void cancel(SessionId session, const op::Cancel& cancel);
  void pin(RequestId request, op::Pin pin, const Access& access);
  void unpin(RequestId request, const op::Unpin& unpin, const Access& access);
  void push(RequestId request, const op::Push& push);
  void forget(RequestId request, const op::Forget& forget, const Access& access);
  void spill(RequestId request, const op::Spill& spill);
  void answer_stats();
  void answer_stat(const PendingStat& stat, const std::optional<ObjectDescription>& description);

  NodeParts& parts_;
  // Each service calls only those above it.
  GetService gets_;
  Prefetcher prefetcher_;
  ObjectDeleter deleter_{parts_};
  Writes writes_{parts_};
  CreateService creates_;
  std::optional<ScopedPuts> scoped_;
  DrainService drain_{parts_};
  LookupService lookups_{parts_};
  LeaseGate gate_{parts_, [this](const Caller& caller, uint32_t tag, const Operation& operation) {
                    handle(caller, tag, operation, parts_.now_ns);
                  }};
  // Answered after all requests of the iteration, so that one scan of the pins serves them all and
  // counts every view that was taken before its stat was sent.
  std::vector<PendingStat> stats_;
};

}  // namespace obj
