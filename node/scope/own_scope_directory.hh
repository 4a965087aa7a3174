// SPDX-License-Identifier: Apache-2.0
// node/scope/own_scope_directory.hh -- runs the directory's ScopeCoordinator inside a node that is
// alone.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "directory/server/scope_coordinator.hh"
#include "node/scope/scope_table.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it.
class OwnScopeDirectory : public ScopeDirectories, private directory::ScopeNodes {
 public:
  OwnScopeDirectory(ScopeTable& table, VersionClock& clock)
      : table_(table), coordinator_(*this, clock) {
    table_.attach(*this);
    coordinator_.on_connected(kSelf);
    table_.on_connected(0);
  }

  void step(uint64_t now_ns) { coordinator_.step(now_ns); }
  uint64_t next_deadline_ns() const { return coordinator_.next_deadline_ns(); }

  size_t count() const final { return 1; }
  bool is_connected(size_t /*directory*/) const final { return true; }
  std::optional<size_t> queried() const final { return 0; }
  void send(size_t /*directory*/, const directory::ScopeMessage& message) final {
    coordinator_.on_message(kSelf, message);
  }

 private:
  static constexpr directory::NodeId kSelf = 1;

  void send_to(directory::NodeId /*node*/, const directory::ScopeMessage& message) final {
    table_.on_message(0, message);
  }
  bool is_reachable(directory::NodeId /*node*/) const final { return true; }
  bool is_lost(directory::NodeId /*node*/) const final { return false; }
  bool is_rebuilding() const final { return false; }
  bool is_settled() const final { return true; }
  bool can_lose_nodes() const final { return false; }

  ScopeTable& table_;
  directory::ScopeCoordinator coordinator_;
};

}  // namespace obj
