// SPDX-License-Identifier: Apache-2.0
// node/replicas/node_stop.hh -- the decisions of a node that stops: how its objects leave, which
// are lost, and whether it stays a member. Pure. See docs/internals/replicas.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "node/base/node_parts.hh"
#include "node/network/remote_objects.hh"
#include "node/replicas/pool_giver.hh"

namespace obj {

// Its owner calls the functions in their order here, and steps the node while it waits.
//
// Lifetime: `objects` must outlive it, and must not be stepped after its end.
// Threads:  the reactor thread.
class NodeStop {
 public:
  // From now on the node takes no puts and no copies.
  NodeStop(NodeParts& parts, RemoteObjects& objects, StoredAtStop stored, uint64_t timeout_ms,
           uint64_t now_ns);
  NodeStop(const NodeStop&) = delete;
  NodeStop& operator=(const NodeStop&) = delete;

  // Other nodes must be able to read this one meanwhile. It ends by deadline_ns().
  [[nodiscard]] bool is_handing_on(uint64_t now_ns);
  [[nodiscard]] uint64_t deadline_ns() const { return deadline_ns_; }
  // A drain was complete when the stop began.
  [[nodiscard]] bool is_after_drain() const { return is_after_drain_; }

  // Call it when storage has written what it will.
  void find_losses();
  [[nodiscard]] bool is_finding_losses() const;
  // The kept objects of other nodes' puts that end with this node.
  [[nodiscard]] std::vector<Placement> losses() const;
  // Logs the lost objects. It returns true if there are none.
  [[nodiscard]] bool log_losses() const;

  // Returns true if the node leaves the cluster, since it has nothing to return with.
  bool say_goodbye();

 private:
  struct Unstored {
    Placement object;
    bool is_lost;
  };

  void erase(const ObjectId& id);
  [[nodiscard]] bool may_erased_return() const;
  void ask_for(size_t first, size_t end);

  NodeParts& parts_;
  RemoteObjects& objects_;
  const bool is_after_drain_;
  uint64_t deadline_ns_;
  bool has_erased_ = false;  // a record
  bool needs_sync_ = false;
  std::vector<Unstored> unstored_;
  size_t questions_ = 0;
};

}  // namespace obj
