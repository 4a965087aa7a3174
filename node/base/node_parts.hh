// SPDX-License-Identifier: Apache-2.0
// node/base/node_parts.hh -- what all classes of a node share: its parts, and the ways to answer
// a client.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/done_callback.hh"
#include "base/files.hh"
#include "base/listing.hh"
#include "base/loop/timer_queue.hh"
#include "base/loop/workers.hh"
#include "directory/replication_messages.hh"
#include "fabric/source_node.hh"
#include "node/base/access_log.hh"
#include "node/base/answers.hh"
#include "node/base/cluster_parts.hh"
#include "node/base/daemon_pins.hh"
#include "node/base/local_puts.hh"
#include "node/base/local_tombstones.hh"
#include "node/base/node_lease.hh"
#include "node/base/read_leases.hh"
#include "node/base/saved_clock.hh"
#include "node/storage/storage.hh"
#include "spill/journal/journal.hh"
#include "store/file/fallback_file.hh"
#include "store/object_store.hh"
#include "store/readers.hh"
#include "store/room/admission.hh"
#include "store/shared/hint_table.hh"

namespace obj {

class GetService;
class Lifetimes;
class ObjectDeleter;
class Prefetcher;
class Writes;
class RangeService;
class ScopedPuts;

struct RequestId {
  SessionId session;
  uint32_t tag;

  friend bool operator==(RequestId, RequestId) = default;
};

struct ServiceCounters {
  uint64_t puts = 0;  // inline
  uint64_t creates = 0;
  uint64_t seals = 0;
  uint64_t aborts = 0;
  uint64_t slow_gets = 0;  // those that came as a message
  uint64_t waits = 0;
  uint64_t deletes = 0;
  uint64_t out_of_memory = 0;
  uint64_t prefetches = 0;
  uint64_t pushes = 0;
  uint64_t remote_failures = 0;  // gets and waits that ended because a pull failed
  uint64_t spills = 0;           // asked for by name
  uint64_t restores = 0;         // gets and restores of objects that were only in storage
  uint64_t restore_failures = 0;
};

// Of a write that names no timeout. It outlasts the lease of a dead node.
inline constexpr uint64_t kWriteTimeoutNs = 30'000'000'000;

inline constexpr const char* kNoClusterText = "this objd is alone: it has no `listen` address";

// The outcome for an error of the store.
session::Outcome outcome_of(const Error& error);

// Each class of the node is built from this struct, and reaches its neighbours through it.
//
// Lifetime: the constructor's arguments must outlive it, and it must outlive those classes.
// Threads:  the reactor thread.
struct NodeParts {
  // It only keeps the references, so the store and the admission may be constructed later.
  NodeParts(ObjectStore& objects, Admission& room, Answers& to_clients, std::span<std::byte> memory,
            TimerQueue& queue, Workers& threads);
  NodeParts(const NodeParts&) = delete;
  NodeParts& operator=(const NodeParts&) = delete;

  // Call it before the first request.
  void attach(Storage& attached);

  void answer(RequestId request, session::Outcome outcome, const std::string& detail = {},
              uint16_t what_is_full = 0) const;
  void answer(RequestId request, const Result<void>& store_result) const;
  void answer(RequestId request, const Placement& placement) const;
  // Answers a request that has failed, but may have taken effect or may still do so. In contrast, a
  // failure that answer() sends promises that the request has changed nothing.
  void answer_unknown(RequestId request, session::Outcome outcome, const std::string& detail) const;
  // A callback that answers the request with kOk or kUnavailable. The outcome of a failure is
  // unknown, unless it is a refusal with kNotFound or kExists.
  DoneCallback answer_when_done(RequestId request) const;

  // These three check the client's access, and log the decision. When they return false, they have
  // answered the request with a refusal.
  bool permits(RequestId request, const Access& access, const Attempt& attempt);
  // For this node's copy of the object, in any state. The leader checks access to other nodes'
  // copies.
  bool permits(RequestId request, const Access& access, const char* verb, const ObjectId& id);
  // For what only an administrator may do.
  bool permits_command(RequestId request, const Access& access, const char* verb,
                       const std::string& target = "this node");
  // Logs and answers a request that this node or the leader has refused access.
  void refuse(RequestId request, const Access& access, const Attempt& attempt);
  // The attributes of this node's copy. They are empty if there is no copy.
  AttributesRef attributes_of(const ObjectId& id) const;

  // A whole copy of that put in the arena or the fallback file, which may be staged.
  std::optional<Placement> find_in_memory(const ObjectId& id, uint64_t origin) const;
  // This node's record of the object in storage, or null.
  const SpilledObject* find_record(const ObjectId& id) const {
    return storage != nullptr ? storage->find(id) : nullptr;
  }
  // The put that this node has sealed in memory, or in storage.
  std::optional<directory::ObjectShape> held_put(const ObjectId& id) const;
  std::optional<uint32_t> held_origin(const ObjectId& id) const;
  // The same put, as a listing shows it.
  std::optional<ListedObject> find_listed(const ObjectId& id) const;
  // The scope owns the parts of a file. False also if this node does not know the scope.
  bool is_file_scope(ScopeId scope) const;
  // Answers a request that would treat the manifest of a file in parts as a value, and returns
  // true. `put` is a Placement, an ObjectShape or a SpillCopy.
  template <class Put>
  bool refuses_manifest(RequestId request, const Put& put) const {
    return may_be_manifest(put.data_bytes, put.attributes) && refuse_file(request, *put.attributes);
  }
  bool refuse_file(RequestId request, const Attributes& put) const;
  // The record of an object that is in storage and not (yet) sealed in memory. Null otherwise.
  const SpillCopy* find_cold(const ObjectId& id) const;
  // This node has the object, but does not know yet whether it was deleted.
  bool is_withheld(const ObjectId& id) const { return puts.withheld(id).has_value(); }
  bool is_cold(const ObjectId& id) const { return find_cold(id) != nullptr; }

  // The name of a scope, or "id:" and its id in hex if this node does not know the name.
  std::string scope_text(ScopeId scope) const;

  bool is_draining() const;
  // The node has its lease, or needs none.
  bool may_read() { return own_lease.allows_reads(now_ns); }
  // Why it has none, as a sentence that names the fix.
  std::string why_no_lease() const;

  // A message that names who holds the memory. Making it reads all pins, and many requests can time
  // out at once, so it is cached for the iteration.
  const std::string& memory_holders();

  ObjectStore& store;
  Admission& admission;
  Answers& answers;
  const std::span<std::byte> arena;
  TimerQueue& timers;
  Workers& workers;
  SourceNode self{};    // node 0: not in a cluster
  uint64_t now_ns = 0;  // of the request or event being handled

  DaemonPins pins;  // for pulls, for other nodes, and for calls that have read a replaced put
  DaemonPins spill_pins{kSpillSession};
  ReadLeases leases;  // that other nodes are given
  NodeLease own_lease;
  SavedClock saved_clock;
  StagedPuts staged{*this};
  LocalPuts puts{store, staged};

  // The Dispatcher owns these, and sets them.
  GetService* gets = nullptr;
  RestoreListener* restore_listener = nullptr;
  Prefetcher* prefetcher = nullptr;
  ObjectDeleter* deleter = nullptr;
  LocalTombstones* tombstones = nullptr;
  Writes* writes = nullptr;
  ScopedPuts* answer_observer = nullptr;  // null unless a create in a scope is unanswered

  // NodeCore sets these. Each is null if the node lacks that part. A node without a cluster is
  // called alone.
  RangeService* ranges = nullptr;
  Lifetimes* lifetimes = nullptr;
  Journal* journal = nullptr;
  const FallbackFile* fallback = nullptr;
  Storage* storage = nullptr;
  ClusterParts* cluster = nullptr;

  // Whether a client has connected before the node had its file for guests. It may be empty.
  std::function<bool()> has_client_without_file{};
  HintTable hints{};  // set it before the cluster is built
  std::function<uint64_t()> hinted_direct_reads = [] { return 0; };  // of all clients so far
  Readers* serving_threads = nullptr;  // null unless the node takes direct connections

  ServiceCounters counters{};
  std::string cached_holders{};
  Fragmentation cached_fragmentation{};  // made with cached_holders
};

// The readers whose pins keep objects in memory: the clients, the daemon itself, and other nodes.
class AllReaders : public Readers {
 public:
  // Both must outlive it.
  AllReaders(Readers& clients, const NodeParts& parts) : clients_(clients), parts_(parts) {}

  void collect_pins(std::vector<HeldPin>& pins) override {
    clients_.collect_pins(pins);
    parts_.pins.collect(pins);
    parts_.spill_pins.collect(pins);
    if (parts_.serving_threads != nullptr) parts_.serving_threads->collect_pins(pins);
  }
  void collect_touches(std::vector<uint32_t>& slots) override {
    clients_.collect_touches(slots);
    if (parts_.serving_threads != nullptr) parts_.serving_threads->collect_touches(slots);
  }
  void collect_leases(std::vector<uint64_t>& words) override { parts_.leases.collect(words); }
  void want_releases(bool wanted) override { clients_.want_releases(wanted); }

 private:
  Readers& clients_;
  const NodeParts& parts_;
};

// Seam: the disks or the network, as NodeCore::step() drives them. The reactor delivers their
// completions between two steps. A driver that has a deadline owns a Timer.
//
// Threads: the reactor thread.
class IoDriver {
 public:
  virtual ~IoDriver() = default;

  // Processes the results of completions, and submits queued work.
  virtual void step(uint64_t /*now_ns*/) {}
  // Sends what this iteration posted, before the reactor sleeps.
  virtual void flush() {}
};

}  // namespace obj
