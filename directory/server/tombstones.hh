// SPDX-License-Identifier: Apache-2.0
// directory/server/tombstones.hh -- the tombstones that a directory knows, by id and by age.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "base/flat_map.hh"
#include "base/seeded_id_hash.hh"
#include "directory/tombstone.hh"

namespace obj::directory {

// A tombstone gets the next sequence number when it is added, and again whenever it changes.
//
// Threads: the reactor thread.
class Tombstones {
 public:
  struct Entry {
    Tombstone tombstone;
    uint64_t sequence = 0;
    uint64_t since_ns = 0;
    bool is_kept = false;  // some node may keep it, and must be told to release it
  };

  explicit Tombstones(uint64_t seed) : by_id_(0, SeededIdHash{seed}) {}

  size_t size() const { return by_id_.size(); }
  uint64_t last_sequence() const { return last_sequence_; }
  // Barriers have ended for the tombstones up to this sequence.
  uint64_t finished_sequence() const { return finished_sequence_; }
  void set_finished(uint64_t sequence) { finished_sequence_ = sequence; }
  // Null: none. Valid until the next change.
  const Entry* find(const ObjectId& id) const {
    if (by_id_.empty()) return nullptr;
    const auto found = by_id_.find(id);
    return found == by_id_.end() ? nullptr : &found->second;
  }

  // Merges it with the one that is known. False: that one covered as much.
  bool add(const Tombstone& tombstone, uint64_t now_ns) {
    const auto [place, is_new] = by_id_.try_emplace(tombstone.id, Entry{.tombstone = tombstone});
    Entry& entry = place.value();
    if (!is_new && !entry.tombstone.merge(tombstone)) return false;
    entry.sequence = ++last_sequence_;
    entry.since_ns = now_ns;
    order_.push_back({tombstone.id, entry.sequence});
    if (order_.size() > 2 * by_id_.size() + kSlack) compact();
    return true;
  }
  // REQUIRES: it is known.
  void mark_kept(const ObjectId& id) { by_id_.at(id).is_kept = true; }

  // Appends those with a sequence in (after, until], until `out` has `count_max`, and marks them as
  // kept. Returns the sequence up to which all are listed.
  uint64_t list_to_keep(uint64_t after, uint64_t until, size_t count_max,
                        std::vector<Tombstone>& out) {
    auto place = std::ranges::upper_bound(order_, after, {}, &Place::sequence);
    for (; place != order_.end() && place->sequence <= until; ++place) {
      const Entry* const entry = entry_at(*place);
      if (entry == nullptr) continue;
      if (out.size() == count_max) return place->sequence - 1;
      out.push_back(entry->tombstone);
      mark_kept(place->id);
    }
    return std::max(after, until);
  }

  // Drops the oldest for as long as take(Entry) returns true.
  template <class Take>
  void drop_oldest(Take&& take) {
    for (; !order_.empty(); order_.pop_front()) {
      const Entry* const entry = entry_at(order_.front());
      if (entry == nullptr) continue;
      if (!take(*entry)) return;
      by_id_.erase(order_.front().id);
    }
  }
  // Drops each for which take(Entry) returns true, asking for the oldest first.
  template <class Take>
  void drop_each(Take&& take) {
    for (const Place& place : order_) {
      const Entry* const entry = entry_at(place);
      if (entry != nullptr && take(*entry)) by_id_.erase(place.id);
    }
    compact();
  }

 private:
  static constexpr size_t kSlack = 1024;

  struct Place {
    ObjectId id;
    uint64_t sequence;
  };

  // Null: the tombstone has changed since, or is gone.
  const Entry* entry_at(const Place& place) const {
    const Entry* const entry = find(place.id);
    return entry != nullptr && entry->sequence == place.sequence ? entry : nullptr;
  }
  void compact() {
    std::erase_if(order_, [this](const Place& place) { return entry_at(place) == nullptr; });
  }

  FlatMap<ObjectId, Entry, SeededIdHash> by_id_;
  std::deque<Place> order_;  // ascending
  uint64_t last_sequence_ = 0;
  uint64_t finished_sequence_ = 0;
};

}  // namespace obj::directory
