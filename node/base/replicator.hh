// SPDX-License-Identifier: Apache-2.0
// node/base/replicator.hh -- seam: replicated puts and the drain, as the services need them. All
// calls are made on the reactor thread. See docs/internals/replicas.md.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "client/session/layout.hh"
#include "store/ledger.hh"
#include "store/object_ref.hh"

namespace obj {

struct DrainStatus {
  enum class Stage : uint8_t { kOff, kRunning, kDrained };

  Stage stage = Stage::kOff;
  // kOff: why. kRunning: what it waits for, if not for transfers.
  session::Outcome outcome = session::Outcome::kCancelled;
  std::string why{};
  Holding total{};
  Holding done{};
  uint64_t short_objects = 0;    // have fewer replicas than their puts asked for
  uint64_t skipped_objects = 0;  // are damaged, or differ from another put of their id
  bool is_taking_back = false;   // kOff: the heirs are still releasing their copies
};

struct PutNews {
  session::Outcome outcome = session::Outcome::kOk;
  std::string why{};
  bool is_shortage = false;  // of nodes or room: the put would fail like this now, but may wait
};

class Replicator {
 public:
  using PutListener = std::function<void(const PutNews&)>;

  virtual ~Replicator() = default;

  // Call it right before the seal of a put. `is_pending`: it waits for other nodes or for storage.
  virtual void set_version_apart(bool is_pending) = 0;
  // Has enough nodes keep the sealed object. The listener hears from later steps of any number of
  // shortages, and then of the end, unless withdraw() comes first. A failure removes nothing.
  virtual void replicate(const Placement& object, PutListener listener) = 0;
  virtual void withdraw(const Placement& object) = 0;
  // A sentence, or empty if this node reaches the leader.
  virtual std::string why_no_leader() const = 0;

  // Why other nodes make no room for a put, as a clause. Empty: they are not the cause.
  virtual std::string why_no_help() const { return ""; }
  // Whether this node has handed a put of the id to another node, and a leader can say what has
  // become of it.
  virtual bool has_given(const ObjectId& id) const = 0;
  virtual bool has_given_any() const = 0;
  // No node has that put any more.
  virtual void forget_given(const ObjectId& id) = 0;

  // A drain that runs goes on, and may evict from now on if that is asked for. A drained node
  // checks all its objects again.
  virtual void start_drain(bool may_evict, uint64_t now_ns) = 0;
  virtual void cancel_drain() = 0;
  virtual const DrainStatus& drain_status() const = 0;
  // The node is stopping, and hands its objects on.
  virtual bool is_closed() const = 0;
};

}  // namespace obj
