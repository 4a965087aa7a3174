// SPDX-License-Identifier: Apache-2.0
// node/replicas/replicator.hh -- seam: replicated puts and the drain, as the services need them.
// All calls are made on the reactor thread. See docs/internals/replicas.md.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "client/session/layout.hh"
#include "directory/commit_messages.hh"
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

// How the leader's words reach the open puts. None is called from inside a call of Replicator.
struct PutEvents {
  // Any number of shortages, and then the end. A failure removes nothing.
  std::function<void(const ObjectId& id, uint32_t origin, const PutNews&)> on_news;
  std::function<void(const directory::commits::Refused&)> on_refused;
  // The leader forgets a node's requests and claims with its connection.
  std::function<void()> on_new_connection;
  std::function<void()> on_admitted;
};

class Replicator {
 public:
  virtual ~Replicator() = default;

  // Call it right before the seal of a put. `is_pending`: it waits for other nodes or for storage.
  virtual void set_version_apart(bool is_pending) = 0;
  virtual void set_put_events(PutEvents events) = 0;
  // Asks that enough nodes keep the sealed object, or withdraws that request.
  virtual void replicate(const Placement& object, bool is_withdrawn) = 0;
  // Whether the leader commits staged puts, as one of release 0.2 does not.
  virtual bool has_commits() const = 0;
  // These three tell the leader of this node's staged put: see directory/commit_messages.hh.
  virtual void begin(const Placement& staged) = 0;
  virtual void commit(const directory::PutName& put) = 0;
  virtual void abort(const directory::PutName& put) = 0;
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
