// SPDX-License-Identifier: Apache-2.0
// directory/client/location_cache.hh -- the last answers about locations, until somebody finds them
// wrong.
#pragma once

#include <cstdint>
#include <list>

#include "base/flat_map.hh"
#include "base/object_id.hh"
#include "base/seeded_id_hash.hh"
#include "directory/client/directory_client_owner.hh"

namespace obj::directory {

// An answer that is out of date does no harm: who reads by it checks the generation, and then calls
// invalidate(). Nobody can check a record in storage so, which may be of what was deleted since:
// those are left out. And that somebody held the object then is no sign that he lives now: who
// wants it long after must ask anew.
//
// Threads: the reactor thread.  Limits: entries_max; the least recently used goes.
class LocationCache {
 public:
  LocationCache(size_t entries_max, uint64_t hash_seed)
      : entries_max_(entries_max), by_id_(16, SeededIdHash{hash_seed}) {}

  void put(const ObjectId& id, const Located& located, uint64_t now_ns);
  // Valid until the next call of anything here. Null: not known, or for longer than kFreshNs.
  const Located* find(const ObjectId& id, uint64_t now_ns);
  // This node's copy is not there, or not what it was said to be.
  void invalidate(const ObjectId& id, const NodeRef& node);
  void forget(const ObjectId& id);
  void clear() {
    while (!entries_.empty()) forget(ObjectId(entries_.front().id));
  }

  size_t size() const { return entries_.size(); }

  static constexpr uint64_t kFreshNs = 1'000'000'000;

 private:
  struct Entry {
    ObjectId id;
    Located located;
    uint64_t answered_ns;
  };

  size_t entries_max_;
  std::list<Entry> entries_;  // the most recently used first
  FlatMap<ObjectId, std::list<Entry>::iterator, SeededIdHash> by_id_;
};

}  // namespace obj::directory
