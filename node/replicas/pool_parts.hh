// SPDX-License-Identifier: Apache-2.0
// node/replicas/pool_parts.hh -- what the two sides of pooled memory share on a node.
#pragma once

#include <cstdint>
#include <functional>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "node/base/cluster_parts.hh"

namespace obj {

// Of one scope on this node.
struct ScopeRoom {
  uint64_t quota_bytes = 0;  // 0: there is none, or the node does not know the scope
  uint64_t used_bytes = 0;
};

struct PoolParts {
  ClusterParts node;
  const uint64_t& now_ns;  // the time of the current step
  // Whether a delete of this node is open. The leader spares a primary that the deleting node has
  // gained since its call, and no other, so the id must not move meanwhile.
  std::function<bool(const ObjectId&)> is_deleting;
  std::function<ScopeRoom(ScopeId)> room_of;
};

// A node that gives cache objects keeps this part of its arena and table free, so that puts need
// not wait for a move. Guests do not count it as free.
inline constexpr uint64_t kPoolHeadroomShare = 16;

}  // namespace obj
