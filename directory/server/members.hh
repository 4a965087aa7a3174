// SPDX-License-Identifier: Apache-2.0
// directory/server/members.hh -- the members of the cluster, as the leader knows them. Pure.
//
//            Hello             Proceed             Ready              Admitted
//   Away -----------> Owing -----------> Listing --------> Clearing ----------> Present
//     ^-----------------'-------------------'-----------------'--------------------'
//                                        the connection ends
//
// A member that is not present is *silent* while a lease may run, and writes of the names that it
// may hold wait. After that it is absent.
//
// A member that is lost and written off, or forgotten, is a former member until its next Hello.
//
// See docs/internals/leader.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "base/access.hh"
#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "directory/location.hh"

namespace obj::directory {

// What a member has lost its objects from.
enum class Forgot : uint8_t { kNothing, kMemory, kStorage, kLast = kStorage };

// What the decision store keeps.
struct MemberRecord {
  NodeId node = kNoNode;
  bool is_absent = false;       // its connection has ended, so its removals are stored
  bool is_lost = false;         // it no longer counts in majorities
  bool is_written_off = false;  // no removals are stored for it
  bool owes_log = false;        // the removals in the shared log, from the number `log_cursor` on
  uint64_t unused = 0;          // keeps the places of the stored fields
  uint64_t log_cursor = 0;
  bool has_stopped = false;   // it has said goodbye, and those who stay may outvote it
  uint64_t retained_ms = 0;   // how much of tombstone_retention_s has passed
  Version former_since = 0;   // 0: it is no former member
  bool is_forgotten = false;  // by the operator
  bool lacks_storage = false;
  uint32_t lease_ms = 0;  // the longest lease that it may have; 0: it has none
  uint64_t host = 0;      // a hash of the host on which it was to get that lease
  uint64_t life = 0;      // these two are those of its last membership::Hello
  uint64_t storage_life = 0;
  Forgot forgot = Forgot::kNothing;  // until all that has gone is stored as lost, or repaired

  bool is_valid() const { return node != kNoNode; }
  static auto fields(auto& m) {
    return std::tie(m.node, m.is_absent, m.is_lost, m.is_written_off, m.owes_log, m.unused,
                    m.log_cursor, m.has_stopped, m.retained_ms, m.former_since, m.is_forgotten,
                    m.lacks_storage, m.lease_ms, m.host, m.life, m.storage_life, m.forgot);
  }
  friend bool operator==(const MemberRecord&, const MemberRecord&) = default;
};

enum class MemberStage : uint8_t { kAway, kOwing, kListing, kClearing, kPresent };

// A standby has no members. MemberService makes the changes.
//
// Threads: the reactor thread.
class Members {
 public:
  struct Held {
    Version put = 0;  // 0: a put that it may have made
    UserId owner = kNoUser;
    uint32_t origin = 0;
  };
  struct Entry {
    bool is_linked() const { return stage != MemberStage::kAway; }
    // It is told of deletes, and they wait for it.
    bool is_awaited() const {
      return is_linked() && (!record.is_absent || stage >= MemberStage::kClearing);
    }
    // An earlier epoch left it present, and it has not joined.
    bool is_expected() const { return !is_linked() && !record.is_absent; }
    // Deletes wait for it, and it has not listed its copies.
    bool is_joining() const { return is_awaited() && stage < MemberStage::kClearing; }

    // Its clients, or those of a node that still reads from it, may have a lease.
    bool is_silent(uint64_t now_ns) const {
      return stage != MemberStage::kPresent && now_ns < silent_until_ns;
    }

    bool is_counted() const { return is_linked() || !record.is_lost; }
    bool is_staying() const {
      return is_linked() ? !is_stopping : !record.is_lost && !record.has_stopped;
    }

    // The table does not show all that it holds, or it is not present.
    bool is_unsynced() const { return stage != MemberStage::kPresent || !are_copies_known; }
    void free_held() {
      held = decltype(held)(0, held.hash_function());
      held_scopes.clear();
    }

    MemberRecord record;
    MemberStage stage = MemberStage::kAway;
    bool are_copies_known = false;  // it has reported all that it holds, in this epoch
    bool is_stopping = false;       // or it has stopped, if it is not linked
    bool was_lost = false;          // before its last join: lost, or absent for the loss timeout
    uint64_t absent_since_ns = 0;   // or since when this directory leads
    uint64_t silent_until_ns = 0;
    bool is_refused = false;  // the other members were told not to read from it
    // Its copies that have left the table, and what it was fetching or putting.
    FlatMap<ObjectId, Held, SeededIdHash> held{0, SeededIdHash::random()};
    std::set<ScopeId> held_scopes;
  };

  const std::map<NodeId, Entry>& all() const { return entries_; }
  const std::set<NodeId>& absent() const { return absent_; }
  // The members whose copies are not all known.
  const std::set<NodeId>& unreported() const { return unreported_; }
  const std::set<NodeId>& linked_unsynced() const { return linked_unsynced_; }
  // The unsynced members that may have something in `held`.
  const std::set<NodeId>& holding() const { return holding_; }
  // No other call of this class knows them, and they are no members.
  const std::map<NodeId, MemberRecord>& former() const { return former_; }
  bool is_any_unsynced() const {
    return !absent_.empty() || !unreported_.empty() || !linked_unsynced_.empty();
  }
  // Returns null if the node is not a member.
  const Entry* find(NodeId node) const {
    const auto found = entries_.find(node);
    return found == entries_.end() ? nullptr : &found->second;
  }
  bool is_member(NodeId node) const { return entries_.contains(node); }
  bool is_present(NodeId node) const {
    return is_member(node) && find(node)->stage == MemberStage::kPresent;
  }
  bool has_listed(NodeId node) const {
    return is_member(node) && find(node)->stage >= MemberStage::kClearing;
  }
  bool is_absent(NodeId node) const { return is_member(node) && find(node)->record.is_absent; }
  bool is_silent(NodeId node, uint64_t now_ns) const {
    return is_member(node) && find(node)->is_silent(now_ns);
  }
  bool holds_unknown(NodeId node) const { return is_absent(node) && !find(node)->are_copies_known; }
  // These two leave out the members that are lost. Both are true if no member is left.
  bool hears_majority() const { return counted_ == 0 || 2 * heard_ > counted_; }
  bool hears_half() const { return 2 * heard_ >= counted_; }
  // More than half, and so at least one, of the members that neither stop nor have stopped.
  bool hears_those_who_stay() const { return 2 * (heard_ - stopping_) > staying_; }
  size_t linked() const { return heard_; }
  bool is_any_expected() const { return expected_ > 0; }
  bool is_any_joining() const { return joining_ > 0; }
  bool is_any_linked() const { return heard_ > 0; }
  // Of the linked ones.
  bool is_any_stopping() const { return stopping_ > 0; }
  bool are_all_stopping() const { return stopping_ == heard_; }
  // REQUIRES: it is a member.
  void note_stopping(NodeId node) {
    change(node, [](Entry& entry) { entry.is_stopping = true; });
  }

  // Adds the member if it is new. A former member gets its record back.
  template <class Change>
  void change(NodeId node, Change&& apply) {
    const auto [place, is_new] = entries_.try_emplace(node);
    Entry& entry = place->second;
    if (!is_new) uncount(entry);
    if (const auto former = former_.extract(node); !former.empty()) {
      entry.record = former.mapped();
      entry.record.former_since = 0;
      entry.record.is_forgotten = false;
    }
    entry.record.node = node;
    apply(entry);
    if (entry.is_linked()) heard_++;
    if (entry.is_counted()) counted_++;
    if (entry.is_staying()) staying_++;
    if (entry.is_expected()) expected_++;
    if (entry.is_joining()) joining_++;
    if (entry.is_linked() && entry.is_stopping) stopping_++;
    if (entry.record.is_absent) absent_.insert(node);
    if (!entry.are_copies_known) unreported_.insert(node);
    if (entry.is_unsynced() && entry.is_linked()) linked_unsynced_.insert(node);
    if (entry.is_unsynced() && !entry.held.empty()) holding_.insert(node);
  }
  void erase(NodeId node) {
    const auto entry = entries_.extract(node);
    if (!entry.empty()) uncount(entry.mapped());
    former_.erase(node);
  }
  // REQUIRES: the node is no member.
  void add_former(const MemberRecord& record) { former_[record.node] = record; }

  void note_held(NodeId node, const ObjectId& id, const ObjectShape& put) {
    note_held(node, id, {put.version, put.attributes->owner, put.origin}, put.attributes->scope);
  }
  void note_held(NodeId node, const ObjectId& id, Held put, ScopeId scope = kNoScope) {
    const auto found = entries_.find(node);
    if (found == entries_.end()) return;
    found->second.held[id] = put;
    if (scope != kNoScope) found->second.held_scopes.insert(scope);
    if (found->second.is_unsynced()) holding_.insert(node);
  }
  // The members that are not present and held the id, with their puts.
  std::vector<std::pair<NodeId, Held>> holders_away(const ObjectId& id) const {
    std::vector<std::pair<NodeId, Held>> holders;
    for (const NodeId node : holding_) {
      const auto& held = find(node)->held;
      if (const auto put = held.find(id); put != held.end())
        holders.emplace_back(node, put->second);
    }
    return holders;
  }
  // The member owes the removal of the puts up to that version.
  void forget_held(NodeId node, const ObjectId& id, Version up_to = VersionClock::kObservedMax) {
    auto& held = entries_.at(node).held;
    const auto found = held.empty() ? held.end() : held.find(id);
    if (found != held.end() && found->second.put <= up_to) extract(held, id);
  }

 private:
  void uncount(const Entry& entry) {
    if (entry.is_linked()) heard_--;
    if (entry.is_counted()) counted_--;
    if (entry.is_staying()) staying_--;
    if (entry.is_expected()) expected_--;
    if (entry.is_joining()) joining_--;
    if (entry.is_linked() && entry.is_stopping) stopping_--;
    for (auto* const index : {&absent_, &unreported_, &linked_unsynced_, &holding_}) {
      index->erase(entry.record.node);
    }
  }

  std::map<NodeId, Entry> entries_;
  std::map<NodeId, MemberRecord> former_;
  std::set<NodeId> absent_;
  std::set<NodeId> unreported_;
  std::set<NodeId> linked_unsynced_;
  std::set<NodeId> holding_;
  size_t heard_ = 0;
  size_t counted_ = 0;
  size_t staying_ = 0;
  size_t expected_ = 0;
  size_t joining_ = 0;
  size_t stopping_ = 0;
};

}  // namespace obj::directory
