// SPDX-License-Identifier: Apache-2.0
// store/memory_budget.hh -- how much of the arena and the object table calls and prefetches can
// use.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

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
  explicit MemoryBudget(ObjectStore& store) : store_(store) {}

  Space capacity() const { return {store_.ledger().capacity_bytes, store_.arena_slot_count()}; }
  // With the views of the last count_views().
  Space room() const;
  // Whether the object takes none of the room: it is fixed, or in the reserve or the fallback file.
  bool is_outside_room(const Sight& object) const;

  // Reads all pin cells, since clients take and release views without a message.
  void count_views(uint64_t now_ns);
  uint64_t counted_at_ns() const { return counted_at_ns_; }
  const Space& viewed() const { return viewed_; }

  // What admitted calls may use of the room. Waits and prefetches share the rest.
  void set_admitted_bytes(uint64_t bytes) { admitted_bytes_ = bytes; }
  uint64_t admitted_bytes() const { return admitted_bytes_; }
  uint64_t spare_bytes() const { return (room() - Space{admitted_bytes_, 0}).bytes; }
  void set_waiting_calls(bool are_waiting) { has_waiting_calls_ = are_waiting; }
  bool has_waiting_calls() const { return has_waiting_calls_; }

 private:
  ObjectStore& store_;
  Space viewed_;
  std::vector<uint32_t> viewed_slots_;  // ascending
  uint64_t counted_at_ns_ = 0;
  uint64_t admitted_bytes_ = 0;
  bool has_waiting_calls_ = false;
};

}  // namespace obj
