// SPDX-License-Identifier: Apache-2.0
// directory/server/table/node_registry.hh -- which nodes there are, alive until when, and what each
// has told.
//
//                  enroll                  begin_inventory             end_inventory
//    (unknown) -------------> Registered ------------------> TakingStock -----------> Complete
//                  ^   ^          ^                               ^                      |
//          enroll  |   |          | enroll, frees are owed        |   begin_inventory    |
//                Dead  '----------+-------------------------------'----------------------'
//                  ^
//                  '--- lease expired, from any state
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/result.hh"
#include "directory/location.hh"
#include "directory/server/table/object_record.hh"
#include "fabric/message_transport.hh"

namespace obj::directory {

inline std::string_view host_of(std::string_view address) {
  return address.substr(0, address.rfind(':'));
}

enum class NodeStage : uint8_t { kDead, kRegistered, kTakingStock, kComplete };

struct NodeEntry {
  // Its inventories keep failing, so it must not keep the directory rebuilding.
  bool is_set_aside() const { return failed_inventories > 1; }

  NodeInfo info;
  NodeLoad load;
  std::string release;
  Version accepted = 0;  // of this life: see wire::Register
  NodeStage stage = NodeStage::kDead;
  std::optional<PeerId> peer;         // its connection, while there is one
  uint64_t lease_until_ns = 0;        // of a node that is not dead
  uint64_t inventory_until_ns = 0;    // while registered or taking stock
  uint64_t applied_sequence = 0;      // of its reports
  TenureNumber tenure = kNoTenure;    // of its copies
  std::vector<TenureNumber> earlier;  // live as well, until its inventory has ended
  uint32_t failed_inventories = 0;    // since its last complete one
  bool is_querying = false;           // it sends its requests on its latest connection
  bool is_known_absentee = false;     // an absent member, whose copies the leader knows
  uint64_t restart_until_ns = 0;      // it has announced a restart, which may take until then
  bool is_suspended = false;          // only that announcement keeps it alive
};

// Records only: what follows from a death or a second connection is decided above.
//
// Threads: the reactor thread.
// Limits:  nodes_max. Dead ones are kept, so that an earlier life is known as such, until
//          their place is needed: then the longest dead one goes.
class NodeRegistry {
 public:
  explicit NodeRegistry(uint32_t nodes_max) : nodes_max_(nodes_max) {}

  NodeEntry* find(NodeId id);
  const NodeEntry* find(NodeId id) const;
  NodeEntry* find_by_peer(PeerId peer) const;
  // A dead entry if it is new. kLimit: nodes_max are alive.
  Result<NodeEntry*> find_or_add(NodeId id);
  // The first one with a larger id.
  const NodeEntry* next(NodeId after) const;

  // The connection of some node.
  std::optional<PeerId> any_peer() const {
    return by_peer_.empty() ? std::nullopt : std::optional(by_peer_.begin()->first);
  }

  // REQUIRES: the peer has no node, and the node no peer.
  void connect(NodeEntry& node, PeerId peer);
  void disconnect(NodeEntry& node);
  void set_stage(NodeEntry& node, NodeStage stage);

  // Its connection has ended before its inventory.
  void note_failed_inventory(NodeEntry& node);
  void set_known_absentee(NodeEntry& node, bool is_known);
  // Call it with each new end of a lease or an inventory.
  void note_deadline(uint64_t at_ns) { look_at_ns_ = std::min(look_at_ns_, at_ns); }
  // False: it is alive or unknown.
  bool forget(NodeId id);

  // Alive nodes that may hold copies that we have not heard of, unless they are set aside.
  uint32_t incomplete() const { return incomplete_; }
  // The known absentees among them.
  const std::set<NodeId>& returning() const { return returning_; }
  const std::set<NodeId>& dead() const { return dead_; }
  uint32_t alive() const { return static_cast<uint32_t>(nodes_.size() - dead_.size()); }

  // Appends the nodes whose lease or inventory is past its time.
  void collect_expired(uint64_t now_ns, std::vector<NodeEntry*>& expired);
  void extend_leases(uint64_t by_ns);
  // Another dead one's lease ended within `span_ns` of this one's.
  bool has_died_with(const NodeEntry& node, uint64_t span_ns) const;

 private:
  template <class Change>
  void change(NodeEntry& node, Change&& apply);
  bool forget_longest_dead();

  uint32_t nodes_max_;
  std::map<NodeId, NodeEntry> nodes_;  // ordered, to be listed page by page
  std::unordered_map<PeerId, NodeEntry*> by_peer_;
  std::set<NodeId> dead_;
  std::set<NodeId> returning_;
  uint32_t incomplete_ = 0;
  uint64_t look_at_ns_ = 0;     // no node's time is over before
  uint64_t rest_until_ns_ = 0;  // after the last look
};

}  // namespace obj::directory
