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
  return &nodes_[id];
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

void NodeRegistry::set_stage(NodeEntry& node, NodeStage stage) {
  alive_ += is_alive(stage);
  alive_ -= is_alive(node.stage);
  incomplete_ -= is_awaited(node);
  node.stage = stage;
  if (stage == NodeStage::kComplete) node.failed_inventories = 0;
  incomplete_ += is_awaited(node);
  look_at_ns_ = 0;
}

void NodeRegistry::note_failed_inventory(NodeEntry& node) {
  incomplete_ -= is_awaited(node);
  node.failed_inventories++;
  incomplete_ += is_awaited(node);
}

bool NodeRegistry::forget(NodeId id) {
  const NodeEntry* const node = find(id);
  return node != nullptr && !is_alive(node->stage) && nodes_.erase(id) > 0;
}

void NodeRegistry::collect_expired(uint64_t now_ns, std::vector<NodeEntry*>& expired) {
  if (now_ns < look_at_ns_) return;
  look_at_ns_ = kForeverNs;
  for (auto& [id, node] : nodes_) {
    if (!is_alive(node.stage)) continue;
    const uint64_t until_ns = is_incomplete(node.stage)
                                  ? std::min(node.lease_until_ns, node.inventory_until_ns)
                                  : node.lease_until_ns;
    if (now_ns >= until_ns) expired.push_back(&node);
    look_at_ns_ = std::min(look_at_ns_, until_ns);
  }
}

void NodeRegistry::extend_leases(uint64_t by_ns) {
  for (auto& [id, node] : nodes_) {
    node.lease_until_ns += by_ns;  // of a dead node too: that time does not count towards its loss
    node.inventory_until_ns += by_ns;
  }
}

bool NodeRegistry::has_died_with(const NodeEntry& node, uint64_t span_ns) const {
  return std::ranges::any_of(nodes_, [&](const auto& known) {
    const NodeEntry& other = known.second;
    const auto [first, last] = std::minmax(other.lease_until_ns, node.lease_until_ns);
    return &other != &node && !is_alive(other.stage) && last - first <= span_ns;
  });
}

bool NodeRegistry::forget_longest_dead() {
  auto longest = nodes_.end();
  for (auto node = nodes_.begin(); node != nodes_.end(); ++node) {
    if (is_alive(node->second.stage)) continue;
    if (longest == nodes_.end() || node->second.lease_until_ns < longest->second.lease_until_ns) {
      longest = node;
    }
  }
  if (longest == nodes_.end()) return false;
  OBJ_CHECK(!longest->second.peer);
  nodes_.erase(longest);
  return true;
}

}  // namespace obj::directory
