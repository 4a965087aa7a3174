// SPDX-License-Identifier: Apache-2.0
// directory/server/scope_service.hh -- the directory's part in scopes and TTLs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "directory/server/directory_service.hh"
#include "directory/server/directory_state.hh"
#include "directory/server/orphaned_lifetimes.hh"
#include "directory/server/scope_coordinator.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.
class ScopeService : public DirectoryService, private ScopeNodes {
 public:
  ScopeService(DirectoryState& state, NodeChannel& channel)
      : state_(state),
        channel_(channel),
        coordinator_(*this, state.clock()),
        orphans_(state, coordinator_) {}

  bool on_message(NodeId from, std::span<const std::byte> bytes) final {
    const auto message = decode_scope_message(bytes);
    if (message) coordinator_.on_message(from, *message);
    return message.has_value();
  }
  void on_connected(const NodeRef& node) final { coordinator_.on_connected(node.node); }
  void step(uint64_t now_ns) final {
    orphans_.step(now_ns);
    coordinator_.step(now_ns);
  }
  uint64_t next_deadline_ns() const final {
    return std::min(coordinator_.next_deadline_ns(), orphans_.next_deadline_ns());
  }

  // Whether an end of the scope has freed its puts of that version.
  bool has_freed(ScopeId scope, Version put) const {
    const ScopeRecord* const record = coordinator_.find(scope);
    return record != nullptr && put <= record->end.version;
  }

 private:
  void send_to(NodeId node, const ScopeMessage& message) final {
    encode_scope_message(message, [&](std::span<const std::byte> bytes) {
      channel_.send(node, Topic::kScopes, bytes);
    });
  }
  bool is_reachable(NodeId node) const final { return state_.peer_of(node).has_value(); }
  bool is_lost(NodeId node) const final { return state_.is_lost(node); }
  bool is_rebuilding() const final { return state_.rebuilding(); }
  bool is_settled() const final { return state_.is_settled(); }
  bool can_lose_nodes() const final { return true; }

  DirectoryState& state_;
  NodeChannel& channel_;
  ScopeCoordinator coordinator_;
  OrphanedLifetimes orphans_;
};

}  // namespace obj::directory
