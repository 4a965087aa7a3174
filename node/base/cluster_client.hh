// SPDX-License-Identifier: Apache-2.0
// node/base/cluster_client.hh -- seam between the services and the cluster.
// All calls are made on the reactor thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/object_id.hh"
#include "base/result.hh"
#include "client/session/layout.hh"
#include "directory/delete_messages.hh"
#include "directory/tombstone.hh"
#include "fabric/pull/want.hh"
#include "node/base/daemon_pins.hh"
#include "node/base/done_callback.hh"
#include "store/object_ref.hh"
#include "store/room/memory_budget.hh"

namespace obj {

// What the directory has said about an object that is requested and not on this node.
enum class Availability : uint8_t {
  kNowhere,
  kInMemory,
  kUnknown,  // the directory has not answered yet, or is unreachable
  kSpilled,  // only in storage
  kSilent,   // its last holder is silent, and may return with it
};

// Of an exclusive put, or else of a replacing one.
struct PutClaim {
  ObjectId id;
  bool is_replacing = false;
  std::optional<Version> if_version{};  // that the object must have; 0: there must be none
  Access access{};                      // of the client that replaces
  bool is_staged = false;               // it needs other nodes or storage before it is published
  bool has_replicas = false;
};

// Why a compare-and-set has failed.
inline std::string mismatch_text(Version found, Version wanted) {
  if (found == 0)
    return "it does not exist, and the put asked for version " + std::to_string(wanted);
  return "it has version " + std::to_string(found) + ", and the put asked " +
         (wanted == 0 ? "that it does not exist" : "for version " + std::to_string(wanted));
}

struct ClaimAnswer {
  Result<void> grant{};
  std::string why{};
  uint32_t lost = 0;         // of an exclusive put: a lost node whose put it would supersede
  Version shown = 0;         // of a comparison that has failed
  bool is_replaced = false;  // the same: that put has replaced the version that was asked for
};
// Returns the version that the put has taken, or 0.
using ClaimCallback = std::function<Version(const ClaimAnswer&)>;

// The error with which the leader refuses to change an object of that owner.
inline Error refusal_for(UserId owner) {
  return {ErrorCode::kNotOwner, static_cast<int>(owner), "access"};
}
inline UserId owner_in_refusal(const Error& error) {
  return static_cast<UserId>(error.system_errno);
}

class ClusterClient {
 public:
  virtual ~ClusterClient() = default;

  // These three are those of PullManager. kDisconnected: the node is shutting down.
  virtual Result<uint64_t> want(Want& want, const ObjectId& id, uint64_t now_ns) = 0;
  virtual void set_pulling(Want& want, bool is_pulling) = 0;
  virtual void drop(Want& want) = 0;
  // The object of a linked want is late, so its holder should keep it. False: its single read is
  // posted, and nothing was done; that read may still fail.
  virtual bool claim_copy(const Want& want, uint64_t now_ns) = 0;
  // This node's copy is about to be removed. Other nodes may finish reading one that is replaced.
  virtual void before_removal(const ObjectId& id, bool is_replaced) = 0;
  // They keep the memory of replaced puts for the calls that have read them.
  virtual DaemonPins& pins() = 0;
  // The call of CallListener::fetch_replica() has ended. kOk: the object is on this node.
  virtual void on_replica_fetched(const ObjectId& id, session::Outcome outcome) = 0;
  virtual Availability availability(const ObjectId& id) = 0;

  // A sentence if the last copy of the object is missing or lost; otherwise empty.
  virtual std::string explain_loss(const ObjectId& id) const = 0;

  // Asks for the right to seal a put. `done` is called once, never from inside this call. kExists:
  // another node has the id, or it has another version. kTimeout: undecided by the deadline, or
  // after 5 s. kVersion: the leader is too old. It may also get refusal_for().
  virtual void claim(const PutClaim& put, uint64_t deadline_ns, uint64_t now_ns,
                     ClaimCallback done) = 0;
  // The exclusive put has all its copies, so the put of that lost node gives way. `done` is called
  // when the leader has heard of that, never from inside this call.
  virtual void supersede(const directory::PutName& /*put*/, uint32_t /*lost*/,
                         const std::function<void()>& /*done*/) {}
  // Withholds this node's own put for as long as the leader shows another one.
  virtual void hide(const directory::PutName& /*put*/) {}
  // Calls `done` when the leader shows this node's puts so far, never from inside this call.
  virtual void when_visible(std::function<void()> done) = 0;
  // Has all nodes remove the puts that a published one replaces. On kLimit, `done` is not called.
  virtual Result<void> end_replace(const directory::deletes::ReplaceEnded& ended, uint64_t now_ns,
                                   DoneCallback done) = 0;

  // Has every other holder delete the object, except this node's puts after `called`. `own` is what
  // this node has deleted. On kLimit, `done` is not called. `done` may get refusal_for().
  virtual Result<void> remove(const ObjectId& id, Version called,
                              const directory::deletes::OwnCopy& own, uint64_t now_ns,
                              DoneCallback done) = 0;
  // The same for one put of this node, which it has deleted here.
  Result<void> remove_put(const directory::Tombstone& put, uint64_t now_ns, DoneCallback done) {
    return remove(
        put.id, 0,
        {.put = put.version, .is_primary = true, .may_return = true, .origin = put.origin}, now_ns,
        std::move(done));
  }
  // Asks `node` to prefetch the object. On kLimit, `done` is not called.
  virtual Result<void> push(const ObjectId& id, uint32_t node, uint64_t now_ns,
                            DoneCallback done) = 0;
};

// The first get that waits for memory which no other call will free.
struct BlockedCall {
  ObjectId id{};  // of its first object
  Space need{};   // nothing: calls wait only for each other
};

// The node's calls, as the cluster sees them.
class CallListener {
 public:
  virtual ~CallListener() = default;

  virtual WantListener& wants() = 0;
  // The batch of WantListener::on_located() calls is over, so calls may be admitted.
  virtual void on_located_batch(uint64_t now_ns) = 0;
  // A pulled copy was sealed on this node.
  virtual void on_pulled(const Placement& placement) = 0;
  // Whether the want's call would finish with a put that is replaced while it is pulled.
  virtual bool takes_replaced(const Want& want) const = 0;
  // Such a put has arrived, as a withdrawn object. It is for the wants that may_take_replaced().
  virtual void on_replaced_pulled(const Placement& placement) = 0;
  // The batch of on_pulled() calls is over. Clients need not wait for the bookkeeping that follows.
  virtual void on_pulled_batch() = 0;
  // The last copy of a kept object is gone, and nobody is going to put it again.
  virtual void on_lost(const ObjectId& id, const std::string& why) = 0;
  // No node has the requested object. This holds for the gets whose number from Locator::follow()
  // is at most `last_get`. Never called from inside ClusterClient or Locator.
  virtual void on_nowhere(const ObjectId& id, uint64_t last_get) = 0;

  // Some call waits for room, or for its turn.
  virtual bool has_waiting_calls() const = 0;
  // Nothing: no get waits for room.
  virtual std::optional<BlockedCall> blocked_call() const = 0;
  // Starts a call that brings the object to this node. ClusterClient::on_replica_fetched() follows,
  // never from inside this call, unless cancel_replica() comes first.
  virtual void fetch_replica(const ObjectId& id, PullClass pull_class, Want::Purpose purpose) = 0;
  virtual void cancel_replica(const ObjectId& id) = 0;
};

class PrefetchListener {
 public:
  virtual ~PrefetchListener() = default;

  // Another node asks this one to prefetch the object. False: the prefetch queue is full.
  virtual bool on_push(const ObjectId& id, uint64_t now_ns) = 0;
};

class DeleteListener {
 public:
  enum class Scope : uint8_t { kMemoryAndStorage, kStorageOnly, kMemoryOnly };

  virtual ~DeleteListener() = default;

  // Deletes this node's copy of the object.
  virtual void delete_here(const ObjectId& id, Scope scope) = 0;
  // Deletes what the tombstone covers here: in memory, in storage, or on its way.
  virtual void delete_up_to(const directory::Tombstone& tombstone) = 0;
  // The same for the puts that this one has replaced. Gets that wait go on with the new one.
  virtual void delete_older(const directory::PutName& put) = 0;
};

struct ClusterListeners {
  CallListener& pulls;
  PrefetchListener& prefetches;
  DeleteListener& deletes;
};

}  // namespace obj
