// SPDX-License-Identifier: Apache-2.0
// directory/server/folders/cluster_folders.hh -- runs the rules for files and folders on a
// directory's table.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "directory/server/folders/file_rules.hh"
#include "directory/server/replicas/reconciler.hh"
#include "directory/server/table/directory_state.hh"
#include "directory/server/table/object_observer.hh"

namespace obj::directory {

class MemberService;
class MissingObjects;
class ScopeService;
class WriteService;

// Lifetime: `state` and the services must live until the last call.
// Threads:  the directory's reactor thread.
class ClusterFolders : public FolderHost, private ObjectObserver {
 public:
  // The services are built with this object, and so are set afterwards.
  struct Services {
    const MemberService* members = nullptr;
    MissingObjects* missing = nullptr;
    ScopeService* scopes = nullptr;
    const WriteService* writes = nullptr;
    const replication::Reconciler* reconciler = nullptr;
  };

  explicit ClusterFolders(DirectoryState& state);
  void set_services(const Services& services) { services_ = services; }

  Folders& folders() { return folders_; }
  FileRules& rules() { return rules_; }

  std::optional<ListedObject> find(const ObjectId& id) override;
  bool is_writing(const ObjectId& id, ScopeId scope) override;
  [[nodiscard]] uint64_t write_number() const override;
  uint64_t oldest_open_write() override;
  [[nodiscard]] bool has_all_names() const override;
  [[nodiscard]] bool may_hide(const ObjectId& id) const override;
  [[nodiscard]] std::vector<Trouble> troubles() const override;
  [[nodiscard]] bool is_member(NodeId node) const override;
  [[nodiscard]] bool is_accounted_for(NodeId node) const override;
  ScopeCoordinator* scopes() override;

 private:
  void on_copy_changed(const LocationChange& change, ChangeCause cause) override;

  DirectoryState& state_;
  Services services_;
  Folders folders_;
  FileRules rules_{folders_};
};

ListedObject listed_missing(const ObjectId& id, const ObjectShape& put, NodeId node, bool is_lost);

}  // namespace obj::directory
