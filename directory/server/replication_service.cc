// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replication_service.hh"

#include <variant>

#include "directory/wire/replication_codec.hh"

namespace obj::directory {
namespace {

// A partial primary is a whole object that its holder is moving within its arena.
bool is_being_pulled(const Copy& copy) {
  return copy.state == CopyState::kPartial && copy.role == CopyRole::kSecondary;
}

}  // namespace

ReplicationService::ReplicationService(DirectoryState& state, NodeChannel& channel, uint64_t seed)
    : state_(state), channel_(channel), reconciler_(*this, seed) {
  state_.add_observer(*this);
}

bool ReplicationService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto batch = replication::decode_to_directory(message);
  if (!batch || batch->empty() || !std::holds_alternative<replication::NodeState>(batch->front())) {
    return false;
  }
  state_.set_querying(from);  // only the queried directory gets this topic
  for (const replication::ToDirectory& each : *batch) reconciler_.on_message(from, each);
  return true;
}

void ReplicationService::on_disconnected(NodeId node) {
  reconciler_.on_node_down(node);
  batches_.erase(node);
}

void ReplicationService::step(uint64_t now_ns) {
  reconciler_.step(now_ns);
  for (const auto& [node, batch] : batches_) {
    if (batch.size() > 0) channel_.send(node, Topic::kReplicas, batch.bytes());
  }
  batches_.clear();
}

void ReplicationService::on_copy_changed(const LocationChange& change, ChangeCause cause) {
  const Copy& copy = change.location.copy;
  if (change.shape.attributes->replicas == 1 || is_being_pulled(copy)) return;
  const bool has_left = cause == ChangeCause::kRetired && copy.role == CopyRole::kPrimary &&
                        copy.state != CopyState::kShared;
  reconciler_.on_copies_changed(change.id, has_left ? change.location.node.node : kNoNode);
}

// A record on shared storage can be copied from, but it is no node's copy.
std::optional<replication::PutView> ReplicationService::describe(const ObjectId& id) {
  const Located located = state_.describe(id);
  if (located.copies.empty()) return std::nullopt;
  replication::PutView put;
  put.origin = located.shape.origin;
  put.bytes = located.shape.data_bytes + located.shape.metadata_bytes;
  put.replicas = located.shape.attributes->replicas;
  for (const auto& [node, copy] : located.copies) {
    if (is_being_pulled(copy) || copy.state == CopyState::kShared) continue;
    (copy.role == CopyRole::kPrimary ? put.primaries : put.secondaries).push_back(node.node);
  }
  return put;
}

bool ReplicationService::is_alive(NodeId node) const {
  return state_.node(node).status == NodeStatus::kAlive;
}

void ReplicationService::send(NodeId node, const replication::ToNode& message) {
  ByteWriter& batch = batches_[node];
  replication::encode(message, batch);
  if (batch.size() < replication::kBatchBytes) return;
  channel_.send(node, Topic::kReplicas, batch.bytes());
  batch.clear();
}

}  // namespace obj::directory
