// SPDX-License-Identifier: Apache-2.0
// node/scope/lone_folders.hh -- runs the leader's rules for files and folders on a node that is
// alone. See docs/internals/folders.md.
#pragma once

#include <cstdint>
#include <optional>
#include <tuple>
#include <vector>

#include "directory/server/folders/file_rules.hh"
#include "node/base/node_parts.hh"

namespace obj {

// Only the names in folders and those of manifests cost anything here.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class LoneFolders : private directory::FolderHost, private StoreListener, private RecordListener {
 public:
  static constexpr directory::NodeId kSelf = 1;

  // How this process has begun.
  struct Start {
    bool has_memory = false;     // it has taken over that of its predecessor
    bool lacks_storage = false;  // see SpillIds::find_losses()
  };

  // `decisions` has an epoch. `timer` must call step(), and commit the decisions.
  LoneFolders(NodeParts& parts, directory::Decisions& decisions,
              directory::ScopeCoordinator& scopes, Timer& timer, Start start);
  LoneFolders(const LoneFolders&) = delete;
  LoneFolders& operator=(const LoneFolders&) = delete;
  ~LoneFolders() override;

  void step();
  [[nodiscard]] uint64_t next_deadline_ns() const { return folders_.next_deadline_ns(); }
  // The node stops, and its kept objects stay unless `has_lost`. Commit the decisions afterwards.
  void stop(bool has_lost);

  // A refusal or a reason to wait. Nothing: the write may take effect now.
  std::optional<directory::writes::Verdict> judge(const directory::writes::Claim& claim);
  // No delete has to be judged.
  [[nodiscard]] bool is_empty() const {
    return folders_.names().size() + folders_.lost_names().size() == 0;
  }
  void forget_gaps();

  directory::FileRules& rules() { return rules_; }
  directory::Health health();

 private:
  // The entry of JournalTable::kAlone.
  struct Record {
    bool is_running = false;
    Version former_gap = 0;  // not 0: release 0.5 has had a gap in all folders
    directory::Forgot forgot = directory::Forgot::kNothing;  // until the counts are judged

    static auto fields(auto& m) { return std::tie(m.is_running, m.former_gap, m.forgot); }
  };

  void load(Start start);
  void save() const;
  template <class Copy>
  bool follows(const Copy& copy);
  template <class Copy>
  void on_added(const Copy& copy);
  template <class Copy>
  void on_removed(const Copy& copy, bool is_accident);

  void on_sealed(const Placement& placement) override;
  void on_gone(const Placement& placement, Departure why) override;
  void on_recorded(const SpilledObject& object) override;
  void on_forgotten(const SpilledObject& object) override;

  std::optional<ListedObject> find(const ObjectId& id) override;
  bool is_writing(const ObjectId& id, ScopeId scope) override;
  [[nodiscard]] uint64_t write_number() const override { return parts_.now_ns; }
  uint64_t oldest_open_write() override;
  [[nodiscard]] bool has_all_names() const override { return true; }
  [[nodiscard]] bool may_hide(const ObjectId& /*id*/) const override {
    return parts_.storage != nullptr && !parts_.storage->are_all_open();
  }
  [[nodiscard]] std::vector<Trouble> troubles() const override {
    return {{.node = kSelf, .has_listed = !may_hide({}), .forgot = record_.forgot}};
  }
  [[nodiscard]] bool is_member(directory::NodeId /*node*/) const override { return true; }
  [[nodiscard]] bool is_accounted_for(directory::NodeId /*node*/) const override { return true; }
  directory::ScopeCoordinator* scopes() override { return &scopes_; }

  NodeParts& parts_;
  directory::Decisions& decisions_;
  directory::ScopeCoordinator& scopes_;
  Timer& timer_;
  Record record_;
  bool has_top_names_ = false;   // `folders_` may have names without a slash
  uint64_t awaited_change_ = 0;  // the first that a write waits for; 0: none
  directory::Folders folders_;
  directory::FileRules rules_{folders_};
};

}  // namespace obj
