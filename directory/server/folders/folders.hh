// SPDX-License-Identifier: Apache-2.0
// directory/server/folders/folders.hh -- the names in order, and what is stored about them: the
// counts of folders, and the names of files in parts. Pure.
//
// The leader runs it for its cluster, and a node that is alone for itself. See
// docs/internals/folders.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/containers/name_index.hh"
#include "directory/server/folders/file_scopes.hh"
#include "directory/server/folders/folder_counts.hh"
#include "directory/write_messages.hh"

namespace obj::directory {

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
// Limits:   16 bytes for each name. A step visits a few thousand.
class Folders {
 public:
  using Marks = std::map<std::string, Version, std::less<>>;

  Folders(FolderHost& host, Decisions& decisions, VersionClock& clock)
      : host_(host),
        clock_(clock),
        counts_(host, decisions, clock, lost_names_),
        files_(host, decisions, lost_names_) {}

  // Returns what FolderCounts::on_epoch() does.
  std::map<NodeId, uint64_t> on_epoch();
  // These two do not call FolderHost::find(). `holder` has a primary copy, or is kNoNode.
  void on_put(const ObjectShape& put, NodeId holder);
  // The name may be gone. `is_accident`: nobody has removed it.
  void on_doubt(const AttributesRef& put, bool is_accident);
  void step();
  [[nodiscard]] uint64_t next_deadline_ns() const;

  // Stores the counts at once, before a stop.
  void settle_all() {
    counts_.settle("");
    step();
  }

  // The claim is about to go ahead, in place of the put `old`. Returns the change of the store that
  // must be durable first.
  uint64_t prepare(NodeId writer, const writes::Claim& claim, const AttributesRef& old);
  // The change of the store that has ended the last gap.
  [[nodiscard]] uint64_t gap_change() const { return gap_change_; }
  // What a replace may inherit from the put.
  [[nodiscard]] AttributesRef handed_on(const AttributesRef& put) const;

  // These may still have names that are gone, so check each with find().
  [[nodiscard]] const NameIndex& names() const { return names_; }
  [[nodiscard]] const Marks& marks() const { return marks_; }
  // The names that the host does not know: those of gaps, and of manifests that have gone
  // unnoticed.
  [[nodiscard]] const NameIndex& lost_names() const { return lost_names_; }
  [[nodiscard]] std::optional<ListedObject> find_lost(const ObjectId& id) const;
  // The first put whose name begins with the prefix, and is not less than `from`.
  std::optional<ListedObject> first_below(std::string_view prefix, std::string_view from = {});
  // A mark in or above `prefix`, or with `and_below` below it, may have ended since that time.
  [[nodiscard]] bool has_mark_ended(std::string_view prefix, bool and_below, Version since) const;

  FolderHost& host() { return host_; }
  FolderCounts& counts() { return counts_; }
  [[nodiscard]] const FileScopes& files() const { return files_; }
  Version stamp() { return clock_.stamp(); }
  void describe(Health& health);

 private:
  static constexpr uint32_t kVisitsMax = 2048;
  static constexpr size_t kEndedMarksMax = 1024;

  [[nodiscard]] bool is_counted(std::string_view name) const {
    return counts_.is_judged() || (!walk_from_.empty() && name < walk_from_);
  }
  void set(const AttributesRef& put, Version version);
  void resolve(const AttributesRef& put, bool is_accident);
  void walk();

  FolderHost& host_;
  VersionClock& clock_;
  // They share the host's memory. The entry of a manifest lacks its scope, which is not the user's.
  NameIndex names_;
  NameIndex lost_names_;
  Marks marks_;
  std::deque<std::pair<AttributesRef, bool>> doubts_;
  std::deque<std::pair<Version, std::string>> ended_marks_;  // with their folders
  Version remembers_from_ = 0;                               // the ends of marks
  std::string walk_from_;                                    // the next name to count in this epoch
  uint64_t gap_change_ = 0;
  FolderCounts counts_;
  FileScopes files_;
};

}  // namespace obj::directory
