// SPDX-License-Identifier: Apache-2.0
// directory/server/kept_folders.hh -- the top folders in which each member has kept objects, so
// that a new leader knows what it may never see. See "Gaps" in docs/internals/folders.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "directory/server/table/directory_state.hh"
#include "directory/server/table/object_observer.hh"
#include "directory/wire/loss_message.hh"

namespace obj::directory {

// Every directory counts the copies, and the leader stores the folders.
//
// Lifetime: `state` must outlive it.  Threads: the directory's reactor thread.
class KeptFolders : private ObjectObserver {
 public:
  static constexpr size_t kFoldersMax = 16;

  // Whether all that has gone with the member is declared lost or repaired.
  using IsAccountedFor = std::function<bool(NodeId)>;

  KeptFolders(DirectoryState& state, IsAccountedFor is_accounted_for);

  // ---- from the members; these need an epoch ---------------------------------------------------

  void on_epoch();
  // `life` is that of membership::Hello.
  void on_hello(NodeId node, uint64_t life);
  // The member has lost objects. Unless this leader knows which, its folders become a lasting gap.
  void on_unwatched_loss(NodeId node);
  // The table has all of the member's copies, so this leader will see their loss.
  void on_listed(NodeId node);
  // The member has left, and has taken no kept object with it.
  void on_left(NodeId node);
  // The leader has no room to record that this object is missing, so its folder becomes a gap.
  void on_unrecorded(NodeId node, bool is_silent, std::string_view name);
  void on_removed(NodeId node) { untrimmed_.insert(node); }
  // These two end gaps. They return the store's change, or 0.
  uint64_t forget(NodeId node);
  uint64_t forget_gaps();
  // Call it in each step of a leader, so that a gap gets its time before any put is granted.
  void date_gaps();
  // Drops the folders that members no longer have. Call it several times a second.
  void trim();

  // ---- for listings ----------------------------------------------------------------------------

  // kGapAway or kGapCrash, if a gap may have taken objects that were put like this one; or 0.
  [[nodiscard]] uint32_t gaps_beside(const ObjectShape& put) const;
  // Sets the gaps of `health`.
  void describe(Health& health) const;
  // The change of the store that has added the last folder.
  [[nodiscard]] uint64_t last_addition() const { return last_addition_; }
  [[nodiscard]] size_t holder_count() const { return holders_.size(); }

 private:
  struct Folders {
    [[nodiscard]] bool has(std::string_view folder) const;
    [[nodiscard]] bool covers(std::string_view folder, Version put) const {
      return (since == 0 || put < since) && has(folder);
    }
    // Returns false if it has the folder already.
    bool add(std::string_view folder);

    std::vector<std::string> names{};  // one empty name stands for all folders
    Version since = 0;                 // of a gap; 0: it has no time yet

    static auto fields(auto& m) { return std::tie(m.names, m.since); }
  };
  // An entry of DecisionTable::kFolders.
  struct Record {
    NodeId node = kNoNode;
    uint64_t life = 0;  // no kept object of `held` has gone unnoticed while the member has this one
    Folders held{};     // a gap while the member is not watched
    Folders crashed{};  // always a gap

    static auto fields(auto& m) { return std::tie(m.node, m.life, m.held, m.crashed); }
  };
  struct Count {
    uint64_t copies = 0;  // secondary ones too, since no report tells a copy's former role
    bool has_primary = false;
  };
  struct Holder {
    [[nodiscard]] bool is_unheard() const { return !is_watched && !record.held.names.empty(); }

    Record record;
    uint64_t life = 0;        // of its last Hello in this epoch
    bool is_watched = false;  // it has listed all its copies in this epoch
    uint64_t changed_ns = 0;  // when a count last began or ended
    // The empty name counts the folders beyond a limit.
    std::map<std::string, Count, std::less<>> counts;
  };

  void on_copy_changed(const LocationChange& change, ChangeCause cause) override;
  void release(NodeId node);
  void add(NodeId node, Holder& holder, std::string_view folder);
  [[nodiscard]] bool is_away(NodeId node, const Holder& holder) const;
  uint64_t store(NodeId node, Holder& holder);

  DirectoryState& state_;
  const IsAccountedFor is_accounted_for_;
  std::map<NodeId, Holder> holders_;
  std::set<NodeId> gaps_;
  std::set<NodeId> untrimmed_;
  bool has_undated_ = false;
  uint64_t last_addition_ = 0;
};

}  // namespace obj::directory
