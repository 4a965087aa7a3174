// SPDX-License-Identifier: Apache-2.0
// node/get/unconfirmed_copies.hh -- the copies that came by a hint or a ticket. The leader did not
// know of their reads, so a write may have passed them by. See "Lookups and tickets" in
// docs/internals/reads.md.
//
//              the leader takes its report, or shows a subscription that put
//   Unsealed ----------------------------------------------------------------> Sealed
//      '---------------------------------------------------------------------> Withdrawn
//              the leader refuses it or is gone, or its memory is needed
#pragma once

#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "base/containers/flat_map.hh"
#include "base/containers/seeded_id_hash.hh"
#include "base/loop/timer_queue.hh"
#include "directory/location.hh"
#include "node/base/node_parts.hh"

namespace obj {

// Such a copy is whole but unsealed, so no new read finds it. The gets that have fetched it have
// their views already.
//
// Lifetime: `parts` must outlive it.  Threads: the reactor thread.
class UnconfirmedCopies {
 public:
  explicit UnconfirmedCopies(NodeParts& parts) : parts_(parts) {}

  [[nodiscard]] bool empty() const { return copies_.empty(); }
  [[nodiscard]] bool contains(const ObjectId& id) const { return !empty() && copies_.contains(id); }
  [[nodiscard]] bool contains(const Placement& copy) const {
    return contains(copy.id) && copies_.at(copy.id).ref == copy.ref;
  }

  // Takes over a pull's unsealed copy, and reports it. REQUIRES: it is whole and in the index.
  void add(const Placement& copy);
  // A later get wants the object.
  void on_wanted(const ObjectId& id);
  // A subscription shows this put, or with version 0 none. Later writes will reach this node.
  void on_shown(const ObjectId& id, const directory::ObjectShape& put);
  // As in DirectoryClientOwner.
  void on_acknowledged(std::span<const directory::CopyReport> reports);
  void on_hidden(const ObjectId& id, const directory::Copy& copy);

  void drop(const ObjectId& id);
  // False: there was none.
  bool drop_all();

 private:
  // Much longer than a report waits. An inventory may have taken its place.
  static constexpr uint64_t kAnswerNs = 2'000'000'000;
  // Beyond this part of the arena, objects would be evicted in place of these copies.
  static constexpr uint64_t kArenaParts = 64;

  struct Entry {
    ObjectRef ref;
    uint64_t added_ns;
    uint64_t size_bytes;
    bool is_refused = false;
  };

  Entry* find(const ObjectId& id, const directory::Copy& copy);
  void settle(const ObjectId& id, bool is_confirmed);
  void step(uint64_t now_ns);

  NodeParts& parts_;
  FlatMap<ObjectId, Entry, SeededIdHash> copies_{0, SeededIdHash::random()};
  std::vector<std::pair<ObjectId, ObjectRef>> answered_;
  uint64_t size_bytes_ = 0;  // of all
  uint64_t sweep_ns_ = 0;
  Timer timer_{parts_.timers, [this](uint64_t now_ns) { step(now_ns); }};
};

// The copy is whole, and unsealed only until the leader has confirmed it.
[[nodiscard]] bool is_unconfirmed(const NodeParts& parts, const Placement& copy);

}  // namespace obj
