// SPDX-License-Identifier: Apache-2.0
// node/replicas/node_stop.hh -- the decisions of a node that stops: which objects go to storage and
// which to other nodes, and whether it stays a member. Pure. See docs/internals/replicas.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "node/base/node_parts.hh"
#include "node/members/membership.hh"
#include "node/replicas/drainer.hh"
#include "store/store_listener.hh"

namespace obj {

// The objects that a node writes to its storage, if it has any, when it stops.
struct StoredAtStop {
  bool kept = true;
  bool others = false;        // cache objects
  bool is_ephemeral = false;  // the storage may end with the node, so the stop is a whole drain
};

// Its owner calls the functions in their order here, and steps the node while it waits.
//
// Lifetime: `objects` must outlive it, and must not be stepped after its end.
// Threads:  the reactor thread.
class NodeStop : private StoreListener {
 public:
  // From now on the node takes no puts and no copies. The timeout counts from the last bytes that
  // another node or storage has taken.
  NodeStop(NodeParts& parts, ClusterParts& objects, StoredAtStop stored, uint64_t timeout_ms,
           uint64_t now_ns);
  NodeStop(const NodeStop&) = delete;
  NodeStop& operator=(const NodeStop&) = delete;
  ~NodeStop() override { parts_.store.listeners().remove(*this); }

  // Other nodes must be able to read this one meanwhile. It ends by deadline_ns(), which
  // progress moves.
  [[nodiscard]] bool is_handing_on(uint64_t now_ns);
  void end_handing_on();
  [[nodiscard]] uint64_t deadline_ns() const;
  // The node was to hand its kept objects on, and the cluster has or may have a node for them.
  [[nodiscard]] bool had_takers() const { return hands_on_ && !drainer_.is_alone(); }
  // A drain was complete when the stop began.
  [[nodiscard]] bool is_after_drain() const { return is_after_drain_; }

  // Returns true if the node leaves the cluster, since it has nothing to return with.
  // `has_lost`: StopLosses has found some.
  bool say_goodbye(bool has_lost);

 private:
  // StoreListener.
  void on_sealed(const Placement& object) override;
  void on_role_changed(const Placement& object) override { on_sealed(object); }
  void on_gone(const Placement& /*object*/, Departure /*why*/) override {}

  StopTerms::Need need_of(const ObjectId& id, bool is_kept);
  bool store(const ObjectId& id);
  void watch_storage(uint64_t now_ns);
  [[nodiscard]] bool waits() const;
  bool erase_secured(size_t count_max);
  [[nodiscard]] bool may_erased_return() const;

  NodeParts& parts_;
  ClusterParts& objects_;
  Drainer& drainer_;
  const StoredAtStop stored_;
  const bool is_after_drain_;
  const bool is_drain_;  // all objects leave, whatever the pool's rules
  const uint64_t timeout_ns_;
  uint64_t log_wait_ns_;
  const uint64_t stall_ns_;  // storage hangs if it takes no bytes for so long
  const bool hands_on_;
  std::vector<ObjectId> changed_;  // the drainer has yet to consider them

  uint64_t writes_ = 0;      // that have not ended
  uint64_t written_ns_ = 0;  // when one last advanced or ended, or the first began
  uint64_t stored_ns_;       // when one last advanced, or the stop began
  uint64_t write_progress_ = 0;
  bool stores_guests_ = false;
  bool has_storage_failed_ = false;
  bool has_storage_stalled_ = false;

  uint64_t erased_ = 0;
  bool has_erased_record_ = false;
  Timer alarm_{parts_.timers};
};

}  // namespace obj
