// SPDX-License-Identifier: Apache-2.0
#include "directory/server/replicas/replication_service.hh"

#include <algorithm>
#include <variant>

#include "base/fields.hh"

namespace obj::directory {
namespace {

// A partial primary is a whole object that its holder is moving within its arena.
bool is_being_pulled(const Copy& copy) {
  return copy.state == CopyState::kPartial && copy.role == CopyRole::kSecondary;
}

}  // namespace

ReplicationService::ReplicationService(DirectoryState& state, NodeChannel& channel, uint64_t seed)
    : state_(state), channel_(channel), reconciler_(*this, seed) {
  state_.holdings().add_observer(*this);
}

bool ReplicationService::on_message(NodeId from, std::span<const std::byte> message) {
  const auto batch = decode_batch<replication::ToDirectory>(message);
  if (!batch || batch->empty() || !std::holds_alternative<replication::NodeState>(batch->front())) {
    return false;
  }
  if (!state_.is_leading() || !state_.members().is_present(from)) return true;
  state_.set_querying(from);  // only the leader gets this topic
  if (std::get<replication::NodeState>(batch->front()).is_stopping) note_stop(from);
  for (const replication::ToDirectory& each : *batch) reconciler_.on_message(from, each);
  return true;
}

// The node may complete its orders without a report, and a delete must then be stored for it.
void ReplicationService::on_disconnected(NodeId node) {
  for (const ObjectId& id : reconciler_.ordered_to_keep(node)) {
    const ObjectShape put = state_.describe(id).shape;
    if (put.version == 0) continue;
    state_.members().note_held(node, id, put);
  }
  reconciler_.on_node_down(node);
  batches_.erase(node);
}

void ReplicationService::on_epoch() {
  reconciler_.on_all_nodes_down();
  batches_.clear();
}

void ReplicationService::on_member_removed(NodeId node) {
  reconciler_.on_node_removed(node);
  batches_.erase(node);
}

void ReplicationService::step(uint64_t now_ns) {
  constexpr uint64_t kSliceNs = 1'000'000;
  const DirectoryOptions& options = state_.options();
  const uint64_t until_ns = options.work_clock_ns() + kSliceNs;
  expects_nodes_.reset();
  reconciler_.step(now_ns, [&] { return options.work_clock_ns() >= until_ns; });
  for (auto& [node, batch] : std::exchange(batches_, {})) {
    for (const ByteWriter& part : batch.take()) channel_.send(node, Topic::kReplicas, part.bytes());
  }
}

void ReplicationService::on_copy_changed(const LocationChange& change, ChangeCause cause) {
  const Copy& copy = change.location.copy;
  const Attributes& attributes = *change.shape.attributes;
  if ((attributes.replicas == 1 && !attributes.is_durable) || is_being_pulled(copy)) return;
  if (cause == ChangeCause::kDelete) return reconciler_.on_deleted(change.id);
  const bool has_left = cause == ChangeCause::kRetired && copy.role == CopyRole::kPrimary &&
                        copy.state != CopyState::kShared;
  reconciler_.on_copies_changed(change.id, has_left ? change.location.node.node : kNoNode);
}

// A record on shared storage can be copied from, but it is no node's copy. The copy of a node that
// is not admitted may yet be deleted.
std::optional<replication::PutView> ReplicationService::describe(const ObjectId& id) {
  const Located located = state_.describe(id);
  if (located.copies.empty()) return staging_.describe(id);
  replication::PutView put = replication::view_of(located.shape);
  put.is_replacing = located.shape.attributes.is_replacing();
  state_.holdings().for_each_copy(id, [&](const ObjectShape& shape, const Location& each) {
    if (shape != located.shape) put.rivals.push_back(each.node.node);
  });
  for (const auto& [node, copy] : located.copies) {
    std::erase(put.rivals, node.node);
    if (is_being_pulled(copy) || copy.state == CopyState::kShared) continue;
    if (!is_alive(node.node)) {
      put.has_uncounted = true;
      continue;
    }
    (copy.role == CopyRole::kPrimary ? put.primaries : put.secondaries).push_back(node.node);
  }
  for (const NodeId node : publishers_(id)) {
    if (!has_node(put.primaries, node)) put.primaries.push_back(node);
  }
  return put;
}

void ReplicationService::note_stop(NodeId node) {
  constexpr uint64_t kTogetherNs = 1'000'000'000;
  if (state_.members().find(node)->is_stopping) return;
  state_.members().note_stopping(node);
  const auto [other, began_ns] = std::exchange(last_stop_, {node, state_.now_ns()});
  do_several_stop_ = other != kNoNode && other != node && state_.now_ns() < began_ns + kTogetherNs;
}

// A leader that has just started may have forgotten its members. A cluster that stops as a whole
// waits only for a member that has just fallen silent, since that may be the one that is to stay.
bool ReplicationService::expects_nodes() {
  constexpr uint64_t kWholeStopNs = 3'000'000'000;
  if (expects_nodes_) return *expects_nodes_;
  const bool is_whole = do_several_stop_ && state_.members().are_all_stopping();
  const uint64_t silence_ns =
      std::min(to_ns(state_.options().loss_timeout_ms), is_whole ? kWholeStopNs : kForeverNs);
  const auto may_come = [&](const auto& each) {
    const auto& [node, entry] = each;
    if (entry.is_stopping) return false;
    if (entry.is_linked()) return !reconciler_.is_connected(node);
    return !entry.record.is_lost && state_.now_ns() < entry.absent_since_ns + silence_ns;
  };
  return expects_nodes_.emplace(
      (!is_whole && (state_.is_in_grace() || state_.is_any_restarting())) ||
      std::ranges::any_of(state_.members().all(), may_come));
}

bool ReplicationService::is_alive(NodeId node) const {
  return state_.is_alive(node) && (!state_.is_leading() || state_.members().is_present(node));
}

bool ReplicationService::is_lost(NodeId node) const {
  return state_.is_lost(node) || (state_.is_settled() && !state_.members().is_member(node));
}

void ReplicationService::send(NodeId node, const replication::ToNode& message) {
  if (!staging_.divert(node, message)) batches_[node].add(message);
}

}  // namespace obj::directory
