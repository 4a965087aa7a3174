// SPDX-License-Identifier: Apache-2.0
// node/serve/replaced_copies.hh -- keeps the bytes of replaced puts for the nodes that have begun
// to read them. See "Reads that have begun" in docs/internals/reads.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "base/loop/timer_queue.hh"
#include "node/base/node_parts.hh"

namespace obj {

// Such a copy has left the index, and a pin keeps its memory. The pin ends when the readers have
// been silent for kIdleNs, or when an allocation cannot get its room otherwise.
//
// Lifetime: the parts must outlive it.  Threads: the reactor thread.
class ReplacedCopies {
 public:
  // Readers do not say when they have finished. This covers several renewals of a claim.
  static constexpr uint64_t kIdleNs = 2'000'000'000;

  explicit ReplacedCopies(NodeParts& parts) : parts_(parts) {}

  // The object with this id is about to be replaced. It is kept if it has a lease.
  void keep(const ObjectId& id);
  // Returns that put if it is in the arena, and keeps it for another kIdleNs. A reader may hear of
  // the replace before this node does, so the put may still be in the index.
  std::optional<Placement> renew(const ObjectId& id, uint32_t origin);
  void drop(const ObjectId& id);
  // False: there was none.
  bool drop_all();

 private:
  struct Kept {
    Placement placement;
    uint64_t expires_ns = 0;
  };
  using Copies = std::map<std::pair<ObjectId, uint32_t>, Kept>;  // by id and origin

  [[nodiscard]] std::optional<Placement> find_indexed(const ObjectId& id) const;
  [[nodiscard]] bool is_being_read(ObjectRef ref) const;
  void step(uint64_t now_ns);
  Copies::iterator erase(Copies::iterator copy);

  NodeParts& parts_;
  Copies copies_;
  uint64_t sweep_at_ns_ = 0;
  Timer timer_{parts_.timers, [this](uint64_t now_ns) { step(now_ns); }};
};

}  // namespace obj
