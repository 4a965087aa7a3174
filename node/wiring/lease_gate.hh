// SPDX-License-Identifier: Apache-2.0
// node/wiring/lease_gate.hh -- keeps requests that could read an outdated object until the node has
// a lease again. Lookups and byte ranges have results for each id, and wait in their own services.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <span>
#include <utility>

#include "base/loop/timer_queue.hh"
#include "client/session/range_lane.hh"
#include "node/base/node_parts.hh"
#include "node/base/operation.hh"

namespace obj {

struct Caller {
  SessionId session;
  bool read_only;
  std::span<const std::byte> staging;  // the session's staging blocks, which the client can write
  const SharedLanes* range_lanes = nullptr;
  Access access{};
};

// Lifetime: `parts` must outlive it.  Threads: the reactor thread.
class LeaseGate {
 public:
  using Handle = std::function<void(const Caller&, uint32_t tag, const Operation&)>;

  LeaseGate(NodeParts& parts, Handle handle) : parts_(parts), handle_(std::move(handle)) {}

  // False: the request needs no lease. Otherwise it is handled or answered later, perhaps at
  // once. REQUIRES: the node has no lease.
  bool keep(const Caller& caller, uint32_t tag, const Operation& operation);
  // Does not answer. False: the request is not here.
  bool cancel(RequestId request);
  void end_session(SessionId session);

 private:
  struct Kept {
    Caller caller;
    uint32_t tag;
    Operation operation;
    uint64_t deadline_ns;
    session::Outcome failure;
  };

  void step(uint64_t now_ns);

  NodeParts& parts_;
  const Handle handle_;
  std::list<Kept> kept_;  // in the order of arrival, which a multi-get needs
  uint64_t next_deadline_ns_ = kForeverNs;
  Timer timer_{parts_.timers, [this](uint64_t now_ns) { step(now_ns); }};
};

}  // namespace obj
