// SPDX-License-Identifier: Apache-2.0
// directory/server/folders/file_scopes.hh -- keeps the scope of a file's parts for as long as the
// file has a name. See "Files in parts" in docs/internals/folders.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/containers/name_index.hh"
#include "directory/server/decisions.hh"
#include "directory/server/folders/folder_host.hh"
#include "directory/wire/loss_message.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class FileScopes {
 public:
  // It keeps the names whose manifest has gone unnoticed in `lost_names`.
  FileScopes(FolderHost& host, Decisions& decisions, NameIndex& lost_names)
      : host_(host), decisions_(decisions), lost_names_(lost_names) {}

  void on_epoch();
  // The host has all names, and has passed each manifest to note_manifest().
  void judge();
  [[nodiscard]] bool is_empty() const { return entries_.empty(); }
  [[nodiscard]] bool is_manifest(const Attributes& put) const;

  // These two precede a write, and return the change of the store that it must wait for.
  // REQUIRES: is_manifest(put).
  uint64_t prepare_put(const Attributes& put);
  uint64_t prepare_delete(const ObjectId& id);
  // A node has this manifest. An earlier release, or another decision store, may have granted it.
  void note_manifest(const Attributes& put);
  // The name may have another put now, or none.
  void note_change(const ObjectId& id);
  void step(uint64_t now_ns);

  [[nodiscard]] std::optional<ListedObject> find_lost(const ObjectId& id) const;
  void describe(Health& health) const;

 private:
  // An entry of DecisionTable::kFileNames.
  struct Record {
    std::string name{};
    ScopeId scope = kNoScope;
    bool is_leaving = false;  // a delete of the name may have taken effect
    bool is_learned = false;  // from a report, so the scope may have further names

    static auto fields(auto& m) { return std::tie(m.name, m.scope, m.is_leaving, m.is_learned); }
  };
  struct Entry : Record {
    bool is_claimed = false;  // first in this epoch
    bool was_shown = false;   // a node has had the manifest
    uint64_t change = 0;
    AttributesRef lost_name{};
  };
  using Key = std::pair<ObjectId, ScopeId>;
  using Entries = std::map<Key, Entry>;

  Entry& add(Record record);
  void store(Entry& entry);
  bool review(Entries::iterator place);
  void drop(Entries::iterator place);
  void set_lost(Entry& entry, bool is_lost);

  FolderHost& host_;
  Decisions& decisions_;
  NameIndex& lost_names_;
  Entries entries_;
  std::map<ScopeId, size_t> name_counts_;
  std::set<Key> due_;
  std::set<Key> stuck_;            // they wait for a node to return, or for a user
  std::vector<ScopeId> nameless_;  // lasting ones, as the epoch found them
  uint64_t review_ns_ = 0;
};

}  // namespace obj::directory
