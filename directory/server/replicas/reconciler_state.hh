// SPDX-License-Identifier: Apache-2.0
// directory/server/replicas/reconciler_state.hh -- what the parts of the reconciler share.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "directory/server/replicas/job.hh"

namespace obj::replication {

// The seam to the directory. DirectoryState describes the questions about time.
class ReconcilerHost {
 public:
  virtual ~ReconcilerHost() = default;

  // Returns nothing if no live node has the object. It may call Reconciler::on_copies_changed().
  virtual std::optional<PutView> describe(const ObjectId& id) = 0;
  // The table has a put of the id, but may hide it until a silent node's earlier one is lost.
  virtual bool has_any_put(const ObjectId& id) = 0;
  // A standby only notes the objects with a wrong number of copies, for when it takes over.
  virtual bool is_leading() const = 0;
  virtual bool is_rebuilding() const = 0;
  virtual bool is_settled() const = 0;
  // The table has yet to tell of copies that went with a dead node.
  virtual bool is_sweeping() const = 0;
  virtual bool is_any_restarting() const = 0;
  // A node is joining or restarting, or it is silent and not lost yet.
  virtual bool expects_nodes() = 0;
  virtual bool is_alive(NodeId node) const = 0;
  virtual bool is_lost(NodeId node) const = 0;
  // Messages arrive in order, or Reconciler::on_node_down() follows.
  virtual void send(NodeId node, const ToNode& message) = 0;
};

// Lifetime: `host` must outlive it.  Threads: the directory's thread.
struct ReconcilerState {
  ReconcilerState(ReconcilerHost& its_host, uint64_t seed)
      : host(its_host), placement(members, seed), jobs(16, SeededIdHash{seed}) {}

  void make_ready(Job& job) {
    if (enter(job, kReady)) ready.push_back(job.id);
  }

  bool takes_copies(NodeId node) const {
    const auto member = members.find(node);
    return member != members.end() && member->second.takes_copies();
  }

  // A node that has not sent its state yet may have storage.
  bool has_storage(NodeId node) const {
    const auto member = members.find(node);
    return member == members.end() || member->second.state.has_storage;
  }

  // A reader without storage may have become the holder of a durable put, which is no replica.
  std::vector<NodeId> replicas_of(const PutView& put) const {
    std::vector<NodeId> nodes = put.primaries;
    if (put.is_durable) std::erase_if(nodes, [&](NodeId node) { return !has_storage(node); });
    return nodes;
  }

  ReconcilerHost& host;
  uint64_t now_ns = 0;
  uint64_t last_number = 0;
  Members members;
  ReplicaPlacement placement;
  std::set<NodeId> with_heirs;  // or that had some
  std::unordered_map<ObjectId, Job, SeededIdHash> jobs;
  std::deque<ObjectId> ready;
  std::deque<ObjectId> backlog;  // wait for room among the background jobs
};

}  // namespace obj::replication
