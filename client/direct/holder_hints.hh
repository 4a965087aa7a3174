// SPDX-License-Identifier: Apache-2.0
// client/direct/holder_hints.hh -- where one client expects objects to be. Pure. See "Finding the
// holder" in docs/internals/direct.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/containers/seeded_id_hash.hh"
#include "base/object_id.hh"
#include "fabric/direct/holder_guess.hh"

namespace obj::client {

// An id displaces another that has its place in the table. A wrong hint costs one round trip.
//
// Threads: one at a time.
class HolderHints {
 public:
  static constexpr size_t kEntries = 8192;

  // No later call allocates.
  void reserve() { entries_.resize(kEntries); }

  // The node of the id's hint, or else a guess. 0: neither.
  [[nodiscard]] uint32_t holder_of(const ObjectId& id) const {
    if (entries_.empty()) return 0;
    const Entry& entry = entries_[place_of(id)];
    if (entry.id == id && entry.node != 0) return entry.node;
    return guess_.node();
  }

  // A lookup has found the object in the memory of that node; 0: of no other node. `version`: of a
  // replace, if the caller has asked for it, and else 0.
  void on_looked_up(const ObjectId& id, uint32_t node, uint64_t version) {
    if (node == 0 && version == 0 && (entries_.empty() || entries_[place_of(id)].id != id)) return;
    Entry& entry = entry_for(id);
    entry.node = node;
    entry.version = std::max(entry.version, version);
    entry.floor = std::max(entry.floor, version);
  }
  // objd has read that version from that node.
  void on_read(const ObjectId& id, uint32_t node, uint64_t version) {
    Entry& entry = entry_for(id);
    entry.node = node;
    entry.version = std::max(entry.version, version);
    guess_.note(node);
  }

  // Whether the result of a direct read counts. While a replace is open, the old put's holder may
  // not know of it yet. A client that has seen the new version must not get the old value.
  [[nodiscard]] bool accepts(const ObjectId& id, uint64_t version) const {
    if (entries_.empty()) return true;
    const Entry& entry = entries_[place_of(id)];
    return version >= (entry.id == id && entry.version != 0 ? entry.version : entry.floor);
  }
  // The result of a direct read from that node.
  void on_hit(uint32_t node) { guess_.note(node); }
  void on_miss(const ObjectId& id) {
    if (!entries_.empty() && entries_[place_of(id)].id == id) entries_[place_of(id)].node = 0;
    guess_.note(0);
  }

 private:
  struct Entry {
    ObjectId id{};
    uint64_t version = 0;  // the highest that objd has told of this id; 0: none
    uint64_t floor = 0;    // of the newest replace that a lookup has told of any id in this place
    uint32_t node = 0;
  };

  [[nodiscard]] size_t place_of(const ObjectId& id) const { return hash_(id) % kEntries; }
  Entry& entry_for(const ObjectId& id) {
    reserve();
    Entry& entry = entries_[place_of(id)];
    if (entry.id != id) entry = {.id = id, .floor = entry.floor};
    return entry;
  }

  SeededIdHash hash_;
  std::vector<Entry> entries_;  // empty until the first hint
  direct::HolderGuess guess_;
};

}  // namespace obj::client
