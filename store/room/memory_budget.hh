// SPDX-License-Identifier: Apache-2.0
// store/room/memory_budget.hh -- how much of the arena and the object table calls can use.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "store/object_entry.hh"
#include "store/object_store.hh"

namespace obj {

// An amount of arena memory and of table slots.
struct Space {
  uint64_t bytes = 0;
  uint64_t slots = 0;

  bool fits_into(Space room) const { return bytes <= room.bytes && slots <= room.slots; }

  friend Space operator+(Space a, Space b) { return {a.bytes + b.bytes, a.slots + b.slots}; }
  // Stops at zero.
  friend Space operator-(Space a, Space b) {
    return {a.bytes - std::min(a.bytes, b.bytes), a.slots - std::min(a.slots, b.slots)};
  }
  friend bool operator==(const Space&, const Space&) = default;
};

// Memory is *fixed* if only a client can free it: views, owner pins, objects that clients have not
// sealed, and kept objects on a node without storage. The daemon can evict or spill all the rest,
// which is the room.
//
// Lifetime: the store must outlive it.  Threads: the reactor thread.
class MemoryBudget {
 public:
  explicit MemoryBudget(ObjectStore& store)
      : store_(store),
        ledger_(store.ledger()),
        held_(store.held()),
        pulled_(store.room().being_pulled()),
        restored_(store.room().being_restored()),
        capacity_{ledger_.capacity_bytes, store.room().arena_slot_count()} {}

  Space capacity() const { return capacity_; }
  // With the views of the last count_views().
  Space room() const {
    return {room_of(&Holding::bytes, capacity_.bytes, viewed_.bytes),
            room_of(&Holding::objects, capacity_.slots, viewed_.slots)};
  }
  // Whether the object takes none of the room: it is fixed, or in the reserve or the fallback file.
  bool is_outside_room(const ObjectInfo& object) const {
    if (!object.sealed) return object.creator <= kClientSessionMax;
    return object.owner_pinned || object.is_kept_in_place ||
           object.placement.offset >= capacity_.bytes ||
           std::ranges::binary_search(viewed_slots_, object.placement.ref.slot);
  }

  // False while the node is at its memory limit, and keeps no further object for other nodes.
  bool takes_objects() const { return takes_objects_; }
  void set_takes_objects(bool takes) { takes_objects_ = takes; }

  // Reads all pin cells, since clients take and release views without a message.
  void count_views(uint64_t now_ns) {
    counted_at_ns_ = now_ns;
    store_.reaper().reap();
    viewed_ = {};
    viewed_slots_.clear();
    for (const Placement& placement : store_.room().viewed()) {
      viewed_ = viewed_ + Space{extent_bytes(placement), 1};
      viewed_slots_.push_back(placement.ref.slot);
    }
  }
  uint64_t counted_at_ns() const { return counted_at_ns_; }
  const Space& viewed() const { return viewed_; }

 private:
  // In bytes or in objects.
  uint64_t room_of(uint64_t Holding::* unit, uint64_t capacity, uint64_t viewed) const {
    const uint64_t unsealed = ledger_.unsealed.*unit;
    const uint64_t of_clients = unsealed - std::min(unsealed, pulled_.*unit + restored_.*unit);
    const uint64_t pinned = ledger_.owner_pinned.*unit - held_.*unit + ledger_.kept_in_place.*unit;
    const uint64_t hidden = ledger_.withdrawn.*unit + ledger_.withheld_kept.*unit;
    return capacity - std::min(capacity, of_clients + pinned + hidden + viewed);
  }

  ObjectStore& store_;
  const Ledger& ledger_;
  const Holding& held_;
  const Holding& pulled_;
  const Holding& restored_;
  const Space capacity_;
  Space viewed_;
  std::vector<uint32_t> viewed_slots_;  // ascending
  uint64_t counted_at_ns_ = 0;
  bool takes_objects_ = true;
};

}  // namespace obj
