// SPDX-License-Identifier: Apache-2.0
// directory/server/folders/folder_counts.hh -- stores how many kept names each folder has, so that
// the next leader notices a loss that no leader has watched. See "Gaps" in
// docs/internals/folders.md.
//
//                a write is claimed                 a quiet second
//     counted -----------------------> changing --------------------> counted
//        |                                |
//        | a new leader finds             | a new leader finds that as many holders
//        v fewer names                    v have failed as the folder has replicas
//       gap <-----------------------------'
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/containers/name_index.hh"
#include "directory/server/decisions.hh"
#include "directory/server/folders/folder_host.hh"
#include "directory/wire/loss_message.hh"

namespace obj::directory {

// A name counts in the record of its own folder and scope. Without one, it counts in the nearest
// record above that is a *tree*.
//
// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class FolderCounts {
 public:
  // It keeps the names of the gaps in `lost_names`.
  FolderCounts(FolderHost& host, Decisions& decisions, VersionClock& clock, NameIndex& lost_names)
      : host_(host), decisions_(decisions), clock_(clock), lost_names_(lost_names) {}

  static bool counts(const Attributes& put) {
    return put.retention == Retention::kKeep && !counted_folder(put.name).empty();
  }

  // Loads the records. Returns the life of each node that a record of release 0.5 names.
  std::map<NodeId, uint64_t> on_epoch();
  // Adds what that release has stored of a top folder, or with an empty one of all folders.
  void add_former(std::string_view folder, NodeId holder, bool has_gap);
  [[nodiscard]] bool has_loaded() const { return has_loaded_; }
  // Compares the stored counts with the names, which must all have been added.
  void judge();
  [[nodiscard]] bool is_judged() const { return is_judged_; }

  // These ignore a put that does not count. A name that returns has an older `version` than its
  // gap.
  void add(const Attributes& put, Version version);
  void remove(const Attributes& put, bool is_accident);
  void note_holder(const Attributes& put, NodeId holder);
  // A write is about to change the name, or with `changes_count` to add or remove it. Returns the
  // change of the store that says so. `holder` may be kNoNode.
  uint64_t prepare(const Attributes& put, NodeId holder, bool changes_count);

  // The next step stores the counts in and below the folder, without waiting for quiet.
  void settle(std::string_view folder);
  // The member is about to be removed, and what it has not listed will not return.
  void on_removed(NodeId node);
  void review_soon() { review_ns_ = 0; }
  void step();
  [[nodiscard]] uint64_t next_deadline_ns() const { return has_work_ ? review_ns_ : kForeverNs; }

  // ---- gaps ------------------------------------------------------------------------------------

  // The bits of base/listing.hh for the folder that `prefix` lies in, and with `and_below` for all
  // folders that begin with it. `away` may be null, and gets a node that may return with files.
  uint32_t gaps_of(std::string_view prefix, bool and_below, NodeId* away = nullptr);
  // The lost entry that stands for a gap, if the id is that of one.
  [[nodiscard]] std::optional<ListedObject> find_gap(const ObjectId& id) const;
  [[nodiscard]] bool is_gap(const ObjectId& id) const { return gaps_.contains(id); }
  // These two return the store's change.
  uint64_t end_gap(const ObjectId& id);
  uint64_t end_all_gaps();
  // Gives the folder a record and a gap of its own, if it lies in a tree with a gap. That gap can
  // then end by itself. `names` has all that were added.
  void split_off(std::string_view folder, const NameIndex& names);
  // A record waits for a holder to tell whether it has a gap.
  [[nodiscard]] bool has_doubts() const { return !is_judged_ || has_doubts_; }
  void describe(Health& health) const;

 private:
  static constexpr ScopeId kFormerScope = UINT64_MAX;  // of the records of add_former()
  static constexpr size_t kHoldersMax = 16;
  static constexpr size_t kRecordsMax = 4096;
  // A folder takes over the records below it when so many of them are changing.
  static constexpr size_t kBurst = 16;

  // An entry of DecisionTable::kFolderCounts.
  struct Record {
    std::string folder{};
    ScopeId scope = kNoScope;
    Version scope_born = 0;
    bool is_tree = false;
    bool is_changing = false;  // `count` may be out of date
    bool is_unsure = false;    // it has a gap of unknown size
    uint64_t count = 0;        // of the names that it should have
    uint64_t shortfall = 0;    // of those, the ones that are gone
    // Of its weakest name.
    uint8_t replicas = kReplicasMax;
    bool is_durable = true;
    std::vector<NodeId> holders{};
    bool has_all_holders = false;

    static auto fields(auto& m) {
      return std::tie(m.folder, m.scope, m.scope_born, m.is_tree, m.is_changing, m.is_unsure,
                      m.count, m.shortfall, m.replicas, m.is_durable, m.holders, m.has_all_holders);
    }
  };
  struct Entry : Record {
    uint64_t names = 0;
    uint64_t expiring = 0;    // of them, those with a TTL
    bool is_loaded = false;   // and not judged yet
    bool is_doubted = false;  // it was changing under an earlier leader, and a holder is away
    uint64_t change = 0;      // of the store that has the record
    uint64_t quiet_ns = 0;
    uint64_t write = 0;  // see FolderHost::write_number()
    uint32_t gaps = 0;
    NodeId away = kNoNode;
    Version since = 0;    // the names that it lacks are older
    Version version = 0;  // of its gap, which each change of the shortfall raises
    AttributesRef gap_name{};
  };
  // The folder of a key lies in its entry, which a node of the map keeps in place.
  using Key = std::pair<ScopeId, std::string_view>;
  using Troubles = std::vector<FolderHost::Trouble>;

  static std::string_view counted_folder(std::string_view name);
  static bool add_holder(Record& record, NodeId holder);
  static bool widen(Record& record, const Record& other);
  static bool widen(Record& record, const Attributes& put, NodeId holder);

  std::map<NodeId, uint64_t> convert_former_records();
  Entry& insert(Record record);
  void erase(Entry& entry);
  Entry* find(ScopeId scope, std::string_view folder);
  Entry* tree_over(ScopeId scope, std::string_view folder);
  Entry& entry_of(const Attributes& put);
  Entry& own_entry(ScopeId scope, std::string_view folder);
  void make_room();
  void take_over(ScopeId scope, std::string_view folder, const std::vector<Key>& keys);

  void store(Entry& entry);
  void touch(Entry& entry, bool has_widened);
  bool review(Entry& entry, const Troubles& troubles, uint64_t oldest_write);
  void find_gaps(Entry& entry, const Troubles& troubles);
  void set_gaps(Entry& entry, uint32_t gaps);
  void end_gap(Entry& entry);
  bool covers(const Entry& entry, std::string_view folder);

  FolderHost& host_;
  Decisions& decisions_;
  VersionClock& clock_;
  NameIndex& lost_names_;
  std::map<Key, Entry> entries_;
  std::set<Key> changing_;
  std::multimap<ObjectId, Entry*> gaps_;  // by the ids of their names
  size_t records_max_ = kRecordsMax;
  uint64_t review_ns_ = 0;
  bool has_loaded_ = false;
  bool is_judged_ = false;
  bool has_doubts_ = false;
  bool has_work_ = false;  // a record waits for quiet
};

}  // namespace obj::directory
