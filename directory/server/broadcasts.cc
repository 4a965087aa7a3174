// SPDX-License-Identifier: Apache-2.0
#include "directory/server/broadcasts.hh"

namespace obj::directory {

bool Broadcasts::start(const ObjectId& id, const Located& located,
                       const std::vector<Subscriber>& subscribers) {
  for (const Subscriber subscriber : subscribers) remember(subscriber);
  Broadcast& broadcast =
      trees_.emplace(id, Broadcast{located.shape, {located.shape.data_bytes, chunk_bytes_}})
          .first->second;
  const auto add_copies = [&](auto is_wanted) {
    for (const Location& location : located.copies) {
      if (is_wanted(location.copy)) broadcast.tree.on_copy(location);
    }
  };
  // Primaries first, or a secondary would become the origin. The oldest reader becomes the head.
  add_copies([](const Copy& copy) { return copy.role == CopyRole::kPrimary; });
  add_copies([](const Copy& copy) { return copy.state == CopyState::kSealed; });
  for (const Subscriber subscriber : subscribers) broadcast.tree.on_subscribed(subscriber.node);
  add_copies([](const Copy& copy) { return copy.state == CopyState::kPartial; });
  if (!broadcast.tree.has_origin()) {
    end(id);
    return false;
  }
  tell_changed(id, broadcast);
  return true;
}

bool Broadcasts::on_change(const LocationChange& change) {
  Broadcast& broadcast = trees_.at(change.id);
  if (change.kind == ChangeKind::kRemoved) {
    broadcast.tree.on_copy_gone(change.location);
  } else {
    broadcast.tree.on_copy(change.location);
  }
  if (!broadcast.tree.has_origin()) return false;
  tell_changed(change.id, broadcast);
  return true;
}

void Broadcasts::on_subscribed(const ObjectId& id, Subscriber subscriber) {
  remember(subscriber);
  Broadcast& broadcast = trees_.at(id);
  broadcast.tree.on_subscribed(subscriber.node);
  tell_changed(id, broadcast);
}

// A node may register again before its old connection is reported gone.
void Broadcasts::remember(Subscriber subscriber) {
  const auto known = peers_.find(subscriber.node);
  if (known != peers_.end() && known->second != subscriber.peer) on_peer_gone(known->second);
  peers_[subscriber.node] = subscriber.peer;
  nodes_[subscriber.peer] = subscriber.node;
}

void Broadcasts::on_unsubscribed(const ObjectId& id, PeerId peer) {
  const auto broadcast = trees_.find(id);
  const auto node = nodes_.find(peer);
  if (broadcast == trees_.end() || node == nodes_.end()) return;
  broadcast->second.tree.on_unsubscribed(node->second);
}

void Broadcasts::on_peer_gone(PeerId peer) {
  const auto gone = nodes_.extract(peer);
  if (gone.empty()) return;
  peers_.erase(gone.mapped());
  for (auto& [id, broadcast] : trees_) broadcast.tree.on_unsubscribed(gone.mapped());
}

void Broadcasts::on_progress(const ObjectId& id, NodeId node, uint64_t ready_bytes) {
  const auto found = trees_.find(id);
  if (found != trees_.end()) found->second.tree.on_progress(node, ready_bytes);
}

std::map<NodeId, std::vector<ObjectId>> Broadcasts::end_round() {
  std::map<NodeId, std::vector<ObjectId>> polls;
  for (auto& [id, broadcast] : trees_) {
    broadcast.tree.end_round();
    tell_changed(id, broadcast);
    for (const NodeId node : broadcast.tree.readers_to_poll()) polls[node].push_back(id);
  }
  std::erase_if(trees_, [](const auto& entry) { return entry.second.tree.is_abandoned(); });
  return polls;
}

void Broadcasts::tell_changed(const ObjectId& id, Broadcast& broadcast) {
  for (const NodeId node : broadcast.tree.take_changed()) {
    const std::vector<Location> sources = broadcast.tree.sources_of(node);
    for (const Location& source : sources) {
      listener_.on_change(peers_.at(node), {.id = id,
                                            .kind = ChangeKind::kAdded,
                                            .first = &source == &sources.front(),
                                            .last = &source == &sources.back(),
                                            .shape = broadcast.shape,
                                            .location = source});
    }
  }
}

}  // namespace obj::directory
