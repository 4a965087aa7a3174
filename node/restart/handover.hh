// SPDX-License-Identifier: Apache-2.0
// node/restart/handover.hh -- saves the objects and sessions of a node, and restores them in its
// successor. Node calls these steps in their order. See docs/internals/restart.md.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>

#include "node/node_core.hh"
#include "node/replicas/pool_host.hh"
#include "node/restart/inheritance.hh"
#include "node/restart/successor.hh"
#include "node/session/acceptor.hh"
#include "node/session/buffer_service.hh"
#include "node/session/session_line.hh"
#include "node/session/session_set.hh"
#include "store/object_table.hh"

namespace obj {

struct HandoverParts {
  ObjectTable& table;
  NodeCore& core;
  SessionSet& sessions;
  std::unordered_map<SessionId, std::unique_ptr<SessionLine>>& lines;
  BufferService& buffers;
  const AccessPolicy& access;
};

// ---- the old daemon -----------------------------------------------------------------------------

// What is under way that cannot be repeated, as a sentence. Empty: nothing.
[[nodiscard]] std::string why_busy(const HandoverParts& parts);
// Saves the open requests, and cancels them without an answer. No client hears anything afterwards.
// REQUIRES: why_busy() is empty.
void freeze_sessions(const HandoverParts& parts, Bequest& bequest);
void save_guests(const PoolHost& host, const ObjectStore& store, Bequest& bequest);
// Saves objects, sessions and scopes, and closes the table.
// REQUIRES: no transport and no storage can write to the arena any more.
SavedStore save_node(const HandoverParts& parts, Bequest& bequest);

// ---- the new daemon -----------------------------------------------------------------------------

// Restores objects, sessions and scopes. The sessions are muted. `storage` may be null.
std::expected<void, std::string> adopt_node(const HandoverParts& parts, Inheritance& inheritance,
                                            Storage* storage, bool is_alone);
// Before the first step of the cluster.
void adopt_guests(PoolHost& host, const ObjectStore& store, const Inheritance& inheritance);
// Once the cards are open.
void adopt_buffers(const HandoverParts& parts, Inheritance& inheritance);
// Repeats what had no answer. `connect` makes the line of a session.
void thaw_sessions(const HandoverParts& parts, Inheritance& inheritance,
                   const std::function<void(Session&, Arrival)>& connect);

}  // namespace obj
