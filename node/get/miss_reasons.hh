// SPDX-License-Identifier: Apache-2.0
// node/get/miss_reasons.hh -- says why a request ends without its object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "node/base/node_parts.hh"
#include "node/get/call.hh"

namespace obj {

// The cache objects that this node evicted last without a record, so that a get can tell them from
// objects that were never put.
// An eviction only appends to a ring. The index catches up when an id is looked up, so puts that
// evict pay for no hash table.
//
// Threads: the reactor thread.  Limits: the last kEntriesMax evictions of primary copies.
class EvictionLog : private ChangeListener {
 public:
  static constexpr size_t kEntriesMax = 65'536;

  explicit EvictionLog(const NodeParts& parts);
  ~EvictionLog() override { parts_.store.listeners().remove(*this); }

  // For evictions from storage. The store reports those from memory.
  void add(const ObjectId& id);
  // The message for a request that did not find the object. Empty if no eviction is known.
  std::string explain(const ObjectId& id);
  // The object was deleted, so its absence needs no explanation.
  void forget(const ObjectId& id);
  uint64_t count() const { return count_; }

 private:
  struct Entry {
    ObjectId id;
    uint64_t at_ns;  // kForeverNs: the object was deleted since
  };

  void on_gone(const Placement& placement, Departure why) override;
  Entry* find(const ObjectId& id);

  const NodeParts& parts_;
  std::vector<Entry> ring_;  // eviction number n is at n % kEntriesMax
  uint64_t count_ = 0;
  // The last eviction number of each id, for the numbers below `indexed_`.
  FlatMap<ObjectId, uint64_t, SeededIdHash> index_{16, SeededIdHash::random()};
  uint64_t indexed_ = 0;
};

struct Miss {
  session::Outcome outcome;
  std::string why;
};

// Threads: the reactor thread.
class MissReasons {
 public:
  explicit MissReasons(NodeParts& parts) : parts_(parts), evictions_(parts) {}

  // For a request that asks only this node.
  Miss here(const ObjectId& id);
  // `lacks_room`: the call was not admitted.
  Miss at_deadline(const ObjectId& id, bool lacks_room);
  // For a get that waits for no put, when no other node has the object. Nothing: one may.
  std::optional<Miss> nowhere(const ObjectId& id);
  // Nothing: the known objects of the call fit into an empty arena.
  std::optional<Miss> too_large(const Call& call) const;

  void on_evicted(const ObjectId& id) { evictions_.add(id); }
  void on_deleted(const ObjectId& id) { evictions_.forget(id); }
  uint64_t evicted_primaries() const { return evictions_.count(); }

 private:
  Miss stored(const SpillCopy& copy, bool lacks_room);
  Miss remote(const ObjectId& id, bool lacks_room);
  std::string holders_if_short(bool lacks_room);

  NodeParts& parts_;
  EvictionLog evictions_;
};

}  // namespace obj
