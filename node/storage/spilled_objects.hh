// SPDX-License-Identifier: Apache-2.0
// node/storage/spilled_objects.hh -- which objects have a durable record, and where. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/containers/id_index.hh"
#include "base/containers/name_index.hh"
#include "base/containers/slab.hh"
#include "base/object_id.hh"
#include "spill/spill_tier.hh"
#include "store/object_store.hh"

namespace obj {

struct SpilledObject {
  SpillCopy copy;
  SpillPlace place;
  // Of the copy in memory, now or last; its owner may still know the object by it.
  ObjectRef ref{};
  bool in_memory = false;
  // Its last use, unless it is in memory. With ticks of 17 ms it fits into the padding.
  uint32_t used_ticks = 0;

  static uint32_t ticks_of(uint64_t time_ns) { return static_cast<uint32_t>(time_ns >> 24); }
  uint64_t age_ns(uint64_t now_ns) const { return uint64_t{ticks_of(now_ns) - used_ticks} << 24; }
};

struct SpilledTotals {
  uint64_t objects = 0;
  uint64_t bytes = 0;         // of the records
  uint64_t only_objects = 0;  // those that are not in memory

  friend bool operator==(const SpilledTotals&, const SpilledTotals&) = default;
};

// Every object that is put, spilled and evicted passes here five times, so a look is two cache
// misses at most, and growing copies nothing.
//
// Threads: the reactor thread.  Limits: memory, about 120 bytes an object.
class SpilledObjects : public TakenIds {
 public:
  SpilledObjects();

  // Null: none. Valid until it is erased.
  const SpilledObject* find(const ObjectId& id) const;
  // REQUIRES: there is no record of that id.
  void add(const SpilledObject& object);
  void erase(const ObjectId& id);

  // A copy came to memory, or went. REQUIRES: there is a record.
  void came_to_memory(const ObjectId& id, ObjectRef ref);
  void left_memory(const ObjectId& id, uint64_t used_ns);
  void moved_in_memory(const ObjectId& id, ObjectRef ref) { at(id).ref = ref; }

  // The cache object that left memory longest ago; with `in_memory`, the one that has been there
  // with a record the longest. Objects for which `is_spared` holds are passed over. Null: none.
  template <class Predicate>
  const SpilledObject* coldest_cache(bool in_memory, Predicate is_spared) const {
    for (uint32_t number = cache_of(in_memory).oldest; number != 0;
         number = records_[number].newer) {
      if (!is_spared(records_[number].object)) return &records_[number].object;
    }
    return nullptr;
  }
  // Its record is being read: it counts as the warmest. Absent: no effect.
  void touch(const ObjectId& id, uint64_t now_ns);
  // Of the records of cache objects.
  uint64_t cache_bytes(bool in_memory) const { return cache_of(in_memory).bytes; }

  // Its record was moved. REQUIRES: there is one.
  void moved(const ObjectId& id, const SpillPlace& place) { at(id).place = place; }

  const NameIndex& names() const { return names_; }
  const SpilledTotals& totals() const { return totals_; }
  // The same, counted anew.
  SpilledTotals recount() const;
  // Of the largest payload that had a record since there was none at all.
  uint64_t largest_bytes() const { return largest_bytes_; }

  // In an order that depends on the calls before only.
  template <class Visit>
  void for_each(Visit visit) const {
    for (uint32_t number = 1; number < records_.end(); number++) {
      if (records_[number].is_used) visit(records_[number].object);
    }
  }

  // The same from `cursor` on, which is 0 at first, until `visit` returns false for one, with which
  // the next call begins. Where to go on; 0: that was all. What stays in between is visited once.
  template <class Visit>
  uint64_t walk(uint64_t cursor, Visit visit) const {
    for (uint64_t number = std::max<uint64_t>(cursor, 1); number < records_.end(); number++) {
      const Record& record = records_[static_cast<uint32_t>(number)];
      if (record.is_used && !visit(record.object)) return number;
    }
    return 0;
  }

  // An id that is in memory too is taken there.
  bool is_taken(const ObjectId& id) const override { return find(id) != nullptr; }

 private:
  struct Record {
    SpilledObject object;
    bool is_used;
    uint32_t older = 0;  // in its CacheList
    uint32_t newer = 0;
  };
  struct CacheList {
    uint32_t oldest = 0;
    uint32_t newest = 0;
    uint64_t bytes = 0;
  };

  const CacheList& cache_of(bool in_memory) const { return cache_[in_memory ? 1 : 0]; }
  void link_cache(uint32_t number, bool is_newest);
  void unlink_cache(uint32_t number);
  SpilledObject& set_in_memory(const ObjectId& id, bool in_memory);

  uint32_t number_of(uint64_t hash_of_id, const ObjectId& id) const;
  SpilledObject& at(const ObjectId& id);

  const uint64_t seed_;  // drawn at random: ids come from users, who may want them to collide
  Slab<Record, 4096> records_;
  IdIndex index_;
  NameIndex names_;
  SpilledTotals totals_;
  uint64_t largest_bytes_ = 0;
  std::array<CacheList, 2> cache_;  // the cold ones, and those in memory
};

// Hears of the records that come and go.
class RecordListener {
 public:
  virtual ~RecordListener() = default;
  // These two must not change the storage.
  // An object in memory is durable now, or one that nobody knew was found in storage.
  virtual void on_recorded(const SpilledObject& object) = 0;
  // The record of an object, which was in memory too or not, is about to go.
  virtual void on_forgotten(const SpilledObject& object) = 0;
  virtual void on_left_removed(const LeftRecord& /*record*/) {}
  virtual void on_left_found(const std::vector<LeftRecord>& /*records*/) {}
};

}  // namespace obj
