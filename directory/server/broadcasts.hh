// SPDX-License-Identifier: Apache-2.0
// directory/server/broadcasts.hh -- the trees of all objects that several nodes are reading. Pure.
//
// While an object has a tree, its subscribers hear no changes. Each gets a new snapshot of its own
// sources whenever those change.
#pragma once

#include <cstdint>
#include <map>
#include <unordered_map>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "directory/location_answer.hh"
#include "directory/server/broadcast_tree.hh"
#include "directory/server/table/object_observer.hh"

namespace obj::directory {

// Lifetime: `listener` must outlive it.  Threads: the reactor thread.
class Broadcasts {
 public:
  struct Subscriber {
    PeerId peer;
    NodeId node;
  };

  Broadcasts(uint64_t seed, uint64_t chunk_bytes, DirectoryListener& listener)
      : chunk_bytes_(chunk_bytes), listener_(listener), trees_(0, SeededIdHash{seed}) {}

  bool is_large(uint64_t data_bytes) const {
    return data_bytes >= BroadcastTree::kChunksMin * chunk_bytes_;
  }
  bool empty() const { return trees_.empty(); }
  bool has(const ObjectId& id) const { return !trees_.empty() && trees_.contains(id); }

  // Tells each subscriber its sources. False: no copy is whole, so no tree was made.
  // REQUIRES: !has(id).
  bool start(const ObjectId& id, const Located& located,
             const std::vector<Subscriber>& subscribers);
  // Returns true if the object had a tree. The caller must then send its subscribers a snapshot.
  bool end(const ObjectId& id) { return !trees_.empty() && trees_.erase(id) > 0; }

  // False: the last whole copy is gone, and the caller must end() the tree. REQUIRES: has(id).
  bool on_change(const LocationChange& change);
  // Tells the subscriber its sources. REQUIRES: has(id).
  void on_subscribed(const ObjectId& id, Subscriber subscriber);
  void on_unsubscribed(const ObjectId& id, PeerId peer);
  void on_peer_gone(PeerId peer);
  void on_progress(const ObjectId& id, NodeId node, uint64_t ready_bytes);

  // Call it every BroadcastTree::kRoundNs. Returns the objects to ask each node about.
  std::map<NodeId, std::vector<ObjectId>> end_round();

 private:
  struct Broadcast {
    ObjectShape shape;
    BroadcastTree tree;
  };

  void remember(Subscriber subscriber);
  void tell_changed(const ObjectId& id, Broadcast& broadcast);

  uint64_t chunk_bytes_;
  DirectoryListener& listener_;
  std::unordered_map<ObjectId, Broadcast, SeededIdHash> trees_;
  // The connections of the nodes that have subscribed to a tree.
  std::unordered_map<NodeId, PeerId> peers_;
  std::unordered_map<PeerId, NodeId> nodes_;
};

}  // namespace obj::directory
