// SPDX-License-Identifier: Apache-2.0
// directory/server/folders/folder_host.hh -- seam: what the rules for files and folders need of the
// leader, or of a node that is alone.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/listing.hh"
#include "directory/location.hh"
#include "directory/server/members.hh"
#include "directory/server/scope_coordinator.hh"

namespace obj::directory {

class FolderHost {
 public:
  // A member that may lack objects, or may have some that the host does not know.
  struct Trouble {
    NodeId node = kNoNode;
    bool has_listed = true;   // all that it holds
    bool is_awaited = false;  // it may do so soon
    Forgot forgot = Forgot::kNothing;
  };

  virtual ~FolderHost() = default;

  // The put that has the name, which may be missing or lost.
  virtual std::optional<ListedObject> find(const ObjectId& id) = 0;
  // A write of the name has not ended. With a `scope`, only a put into that scope counts.
  virtual bool is_writing(const ObjectId& id, ScopeId scope) = 0;
  // The writes that are granted from now on have this number or a greater one.
  [[nodiscard]] virtual uint64_t write_number() const = 0;
  // The least such number of a granted write whose result the host has not seen yet.
  virtual uint64_t oldest_open_write() = 0;

  // No node is worth waiting for that has yet to list its objects.
  [[nodiscard]] virtual bool has_all_names() const = 0;
  // A node that is away may have a put of the name.
  [[nodiscard]] virtual bool may_hide(const ObjectId& id) const = 0;
  [[nodiscard]] virtual std::vector<Trouble> troubles() const = 0;
  [[nodiscard]] virtual bool is_member(NodeId node) const = 0;
  // All that has gone with the node is stored as lost, or repaired.
  [[nodiscard]] virtual bool is_accounted_for(NodeId node) const = 0;

  // Null: the host has no epoch.
  virtual ScopeCoordinator* scopes() = 0;
};

}  // namespace obj::directory
