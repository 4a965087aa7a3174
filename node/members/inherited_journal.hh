// SPDX-License-Identifier: Apache-2.0
// node/members/inherited_journal.hh -- the members and tombstones that release 0.1 kept in the
// nodes' journals. The node hands them to the leader, and then erases them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/byte_codec.hh"
#include "directory/member_messages.hh"
#include "node/base/local_tombstones.hh"
#include "spill/journal/journal.hh"

namespace obj {

// Lifetime: the constructor's arguments must outlive it. `journal` may be null.
class InheritedJournal {
 public:
  InheritedJournal(Journal* journal, LocalTombstones& tombstones, directory::NodeId self)
      : journal_(journal), tombstones_(tombstones) {
    if (journal != nullptr) {
      for (const JournalEntry& entry : journal->load(JournalTable::kMembers)) read(entry, self);
    }
    if (keys_.empty()) {
      tombstones.release_all();  // they concern only this node's storage
    } else {
      all_.tombstones = tombstones.all();
    }
  }

  // Tombstones had expired that this node needed.
  bool is_doubted() const { return is_doubted_; }

  size_t pages() const {
    const size_t longest = std::max(all_.members.size(), all_.tombstones.size());
    return (longest + directory::membership::kListMax - 1) / directory::membership::kListMax;
  }
  directory::membership::Inherited page(size_t index) const {
    return {slice(all_.members, index), slice(all_.tombstones, index)};
  }

  // The leader has stored all pages.
  void erase() {
    for (const ObjectId& key : std::exchange(keys_, {}))
      journal_->erase(JournalTable::kMembers, key);
    for (const directory::Tombstone& each : all_.tombstones) tombstones_.release(each);
    all_ = {};
    is_doubted_ = false;
  }

 private:
  // node u32, presence u8, has a journal u8, and as u64: changed, suspect from, suspect to,
  // written off, cleared.
  void read(const JournalEntry& entry, directory::NodeId self) {
    constexpr uint8_t kLeft = 2;
    ByteReader in(entry.value);
    const directory::NodeId node = in.u32();
    const bool has_left = in.u8() == kLeft;
    in.raw(1 + 2 * sizeof(Version));
    const Version suspect_to = in.u64();
    const Version written_off = in.u64();
    const bool has_suspects = std::max(suspect_to, written_off) > in.u64();
    keys_.push_back(entry.key);
    if (!in.is_complete() || has_left || node == directory::kNoNode) return;
    all_.members.push_back({node, has_suspects});
    is_doubted_ = is_doubted_ || (node == self && has_suspects);
  }

  template <class Item>
  static std::vector<Item> slice(const std::vector<Item>& items, size_t page) {
    const auto at = [&](size_t index) {
      const size_t offset = std::min(items.size(), index * directory::membership::kListMax);
      return items.begin() + static_cast<ptrdiff_t>(offset);
    };
    return {at(page), at(page + 1)};
  }

  Journal* const journal_;
  LocalTombstones& tombstones_;
  std::vector<ObjectId> keys_;
  directory::membership::Inherited all_;
  bool is_doubted_ = false;
};

}  // namespace obj
