// SPDX-License-Identifier: Apache-2.0
// directory/server/replica_placement.hh -- which node should keep the next copy of an object. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "directory/replication_messages.hh"

namespace obj::replication {

inline bool has(std::span<const NodeId> nodes, NodeId node) {
  return std::ranges::find(nodes, node) != nodes.end();
}

// The put that the directory shows for an id, and the live nodes that have all of it.
struct PutView {
  uint32_t origin = 0;
  uint64_t bytes = 0;
  uint32_t replicas = 1;
  std::vector<NodeId> primaries;  // in memory or in storage
  std::vector<NodeId> secondaries;

  bool is_at(NodeId node) const { return has(primaries, node) || has(secondaries, node); }
};

// A node that has sent its state to this directory.
struct Member {
  NodeState state;
  bool is_connected = false;
  uint64_t promised_bytes = 0;  // of the copies that it was ordered to fetch
  std::set<NodeId> heirs;       // while it drains: the nodes that confirmed its objects

  bool takes_copies() const { return is_connected && !state.is_draining; }
};
using Members = std::map<NodeId, Member>;

struct Wish {
  const PutView& put;
  std::span<const NodeId> chosen;    // keep a copy, or will
  std::span<const NodeId> excluded;  // have refused
  bool may_drop;                     // only copies that are not kept may make room
};

struct Target {
  NodeId node;
  bool needs_drop;
};

// Prefers, in this order: a node with a primary copy, a failure domain without a chosen node, room
// without dropping anything, a node with a secondary copy, and the most free memory. The choice
// among primary copies does not depend on load, so that all directories make the same one.
std::optional<Target> choose_target(const Members& members, const Wish& wish);

// Whether a node might have room once the copies that it is fetching have arrived or failed.
bool may_find_room(const Members& members, const Wish& wish);

size_t count_takers(const Members& members);

}  // namespace obj::replication
