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

#include "node/replicas/pool_host.hh"
#include "node/restart/inheritance.hh"
#include "node/restart/successor.hh"
#include "node/session/acceptor.hh"
#include "node/session/buffer_service.hh"
#include "node/session/session_line.hh"
#include "node/session/session_set.hh"
#include "node/wiring/node_core.hh"
#include "store/object_table.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it. It has no state of its own.
class Handover {
 public:
  using Lines = std::unordered_map<SessionId, std::unique_ptr<SessionLine>>;

  Handover(ObjectTable& table, NodeCore& core, SessionSet& sessions, Lines& lines,
           BufferService& buffers, const AccessPolicy& access)
      : table_(table),
        core_(core),
        sessions_(sessions),
        lines_(lines),
        buffers_(buffers),
        access_(access) {}

  // Returns a sentence about a request in progress that cannot be repeated, or "" if there is none.
  [[nodiscard]] std::string why_busy();
  // Saves the open requests, and cancels them without an answer. No client hears anything
  // afterwards. REQUIRES: why_busy() is empty.
  void freeze_sessions(ManifestFile& out);
  // Saves objects, sessions and scopes, and closes the table.
  // REQUIRES: no transport and no storage can write to the arena any more.
  SavedStore save_node(ManifestFile& out);

  // Restores objects, sessions and scopes. The sessions are muted. `storage` may be null.
  std::expected<void, std::string> adopt_node(Inheritance& inheritance, Storage* storage,
                                              bool is_alone);
  // Call it once the network cards are open.
  void adopt_buffers(Inheritance& inheritance);
  // Repeats the requests that had no answer. `connect` makes the line of a session.
  void thaw_sessions(Inheritance& inheritance,
                     const std::function<void(Session&, Arrival)>& connect);

 private:
  void save_long_gets(ManifestFile& out);
  SavedStore save_store(ManifestFile& out);
  void save_scopes(ManifestFile& out);
  void save_buffers(ManifestFile& out);
  std::expected<void, std::string> adopt_session(Inheritance& inheritance,
                                                 const manifest::Session& saved);
  bool adopt_store(const Inheritance& inheritance, Storage* storage, bool is_alone);
  void repeat_call_id(const Session& session, const manifest::CallId& saved);
  void repeat_request(Session& session, const manifest::Request& saved);

  ObjectTable& table_;
  NodeCore& core_;
  SessionSet& sessions_;
  Lines& lines_;
  BufferService& buffers_;
  const AccessPolicy& access_;
};

void save_guests(const PoolHost& host, const ObjectStore& store, ManifestFile& out);
// Call it before the first step of the cluster.
void adopt_guests(PoolHost& host, const ObjectStore& store, const Inheritance& inheritance);
// The lease, the absent members and the decided writes.
// REQUIRES of these two: the node has a cluster.
void save_membership(const NodeParts& parts, ManifestFile& out);
void adopt_membership(NodeParts& parts, const Inheritance& inheritance);

}  // namespace obj
