// SPDX-License-Identifier: Apache-2.0
// directory/server/members.hh -- the nodes that have ever registered, and which tombstones each of
// them may lack.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "directory/member.hh"

namespace obj::directory {

// So many nodes keep each stored tombstone.
inline constexpr size_t kKeepers = 5;

// Threads: the reactor thread.  Limits: kMembersMax.
class Members {
 public:
  struct Entry {
    Member member;
    uint64_t change = 0;    // the number of the record's last change
    uint64_t applied = 0;   // it has applied the tombstones up to this sequence
    bool is_heard = false;  // it has told this directory what it stores, or is not waited for
    bool are_copies_known = false;  // this directory knew all its copies when it last answered
  };

  explicit Members(uint64_t seed) : seed_(seed) {}

  // Null: unknown.
  Entry* find(NodeId node);
  const std::map<NodeId, Entry>& all() const { return entries_; }
  void merge(const Member& member);
  void mark_absent(NodeId node, Version now);

  uint64_t last_change() const { return last_change_; }
  // Appends up to `count_max` records that changed after that number. Returns the number up to
  // which all are listed.
  uint64_t list_changes(uint64_t after, size_t count_max, std::vector<Member>& out) const;

  // Over all members that need tombstones; UINT64_MAX if there is none.
  uint64_t least_applied() const;
  // Tombstones up to `sequence` have expired. Members that lack one are written off.
  void write_off(uint64_t sequence, Version now);
  // The same for tombstones up to `version` of ids for which may_be_held() was false. Only what a
  // member put from `margin_ns` before its absence on can be affected.
  void suspect_unreported(uint64_t sequence, Version version, uint64_t margin_ns, Version now);
  // The copy may be of a deleted object whose tombstone has expired.
  bool is_suspect(NodeId holder, Version put) const;

  // A Bloom filter of the ids that absent nodes held.
  void note_held(const ObjectId& id);
  bool may_be_held(const ObjectId& id) const;
  void forget_held() { held_.clear(); }

 private:
  static constexpr size_t kHeldBits = size_t{1} << 24;

  // A member that is present gets its tombstones from the directory that it reaches.
  static bool lacks(const Entry& entry, uint64_t sequence) {
    const bool is_present = entry.member.presence == Presence::kPresent && entry.is_heard;
    return !is_present && entry.member.needs_tombstones() && entry.applied < sequence;
  }
  void write_off(const Member& member, Version now);

  uint64_t seed_;
  std::map<NodeId, Entry> entries_;
  std::map<uint64_t, NodeId> changes_;  // by Entry::change
  uint64_t last_change_ = 0;
  size_t with_suspects_ = 0;
  std::vector<bool> held_;  // empty, or kHeldBits
};

}  // namespace obj::directory
