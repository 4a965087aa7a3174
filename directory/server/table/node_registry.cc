// SPDX-License-Identifier: Apache-2.0
#include "directory/server/table/node_registry.hh"

#include <algorithm>

#include "base/check.hh"
#include "base/clock.hh"

namespace obj::directory {
namespace {

bool is_alive(NodeStage stage) { return stage != NodeStage::kDead; }
bool is_incomplete(NodeStage stage) {
  return stage == NodeStage::kRegistered || stage == NodeStage::kTakingStock;
}

bool is_awaited(const NodeEntry& node) { return is_incomplete(node.stage) && !node.is_set_aside(); }

}  // namespace

NodeEntry* NodeRegistry::find(NodeId id) {
  const auto found = nodes_.find(id);
  return found == nodes_.end() ? nullptr : &found->second;
}

const NodeEntry* NodeRegistry::find(NodeId id) const {
  const auto found = nodes_.find(id);
  return found == nodes_.end() ? nullptr : &found->second;
}

NodeEntry* NodeRegistry::find_by_peer(PeerId peer) const {
  const auto found = by_peer_.find(peer);
  return found == by_peer_.end() ? nullptr : found->second;
}

Result<NodeEntry*> NodeRegistry::find_or_add(NodeId id) {
  if (NodeEntry* known = find(id)) return known;
  if (nodes_.size() >= nodes_max_ && !forget_longest_dead()) {
    return std::unexpected(Error{ErrorCode::kLimit, 0, "nodes"});
  }
  NodeEntry& added = nodes_[id];
  added.info.node.node = id;
  dead_.insert(id);
  return &added;
}

const NodeEntry* NodeRegistry::next(NodeId after) const {
  const auto found = nodes_.upper_bound(after);
  return found == nodes_.end() ? nullptr : &found->second;
}

void NodeRegistry::connect(NodeEntry& node, PeerId peer) {
  OBJ_CHECK(!node.peer);
  OBJ_CHECK(by_peer_.try_emplace(peer, &node).second);
  node.peer = peer;
  node.is_querying = false;
}

void NodeRegistry::disconnect(NodeEntry& node) {
  if (!node.peer) return;
  by_peer_.erase(*node.peer);
  node.peer.reset();
}

template <class Change>
void NodeRegistry::change(NodeEntry& node, Change&& apply) {
  const NodeId id = node.info.node.node;
  incomplete_ -= is_awaited(node);
  dead_.erase(id);
  returning_.erase(id);
  apply();
  incomplete_ += is_awaited(node);
  if (!is_alive(node.stage)) dead_.insert(id);
  if (is_awaited(node) && node.is_known_absentee) returning_.insert(id);
}

void NodeRegistry::set_stage(NodeEntry& node, NodeStage stage) {
  change(node, [&] {
    node.stage = stage;
    if (stage == NodeStage::kComplete) node.failed_inventories = 0;
  });
}

void NodeRegistry::note_failed_inventory(NodeEntry& node) {
  change(node, [&] { node.failed_inventories++; });
}

void NodeRegistry::set_known_absentee(NodeEntry& node, bool is_known) {
  change(node, [&] { node.is_known_absentee = is_known; });
}

bool NodeRegistry::forget(NodeId id) { return dead_.erase(id) > 0 && nodes_.erase(id) > 0; }

void NodeRegistry::collect_expired(uint64_t now_ns, std::vector<NodeEntry*>& expired) {
  // Many times what the look at one node takes, so that deaths in a row share a look.
  constexpr uint64_t kRestNsEach = 1000;
  if (now_ns < std::max(look_at_ns_, rest_until_ns_)) return;
  look_at_ns_ = kForeverNs;
  rest_until_ns_ = now_ns + nodes_.size() * kRestNsEach;
  for (auto& [id, node] : nodes_) {
    if (!is_alive(node.stage)) continue;
    const uint64_t until_ns = is_incomplete(node.stage)
                                  ? std::min(node.lease_until_ns, node.inventory_until_ns)
                                  : node.lease_until_ns;
    if (now_ns >= until_ns) expired.push_back(&node);
    note_deadline(until_ns);
  }
}

void NodeRegistry::extend_leases(uint64_t by_ns) {
  for (auto& [id, node] : nodes_) {
    node.lease_until_ns += by_ns;  // of a dead node too: that time does not count towards its loss
    node.inventory_until_ns += by_ns;
  }
}

bool NodeRegistry::has_died_with(const NodeEntry& node, uint64_t span_ns) const {
  return std::ranges::any_of(dead_, [&](NodeId id) {
    const NodeEntry& other = nodes_.at(id);
    const auto [first, last] = std::minmax(other.lease_until_ns, node.lease_until_ns);
    return &other != &node && last - first <= span_ns;
  });
}

bool NodeRegistry::forget_longest_dead() {
  const auto lease_of = [this](NodeId id) { return nodes_.at(id).lease_until_ns; };
  return !dead_.empty() && forget(std::ranges::min(dead_, {}, lease_of));
}

}  // namespace obj::directory
