// SPDX-License-Identifier: Apache-2.0
// store/room/arena_room.hh -- what would leave memory next, for those who decide where it goes.
#pragma once

#include <cstdint>
#include <functional>

#include "store/ledger.hh"
#include "store/object_ref.hh"

namespace obj {

class Inventory;
class PinScan;

enum class Shelf : uint8_t {
  kEvictable,  // in the order of eviction
  kKept,       // the kept objects of a node without storage, least recently used first
};

struct ColdObject {
  Placement placement;
  bool is_only_copy = false;
  bool is_pinned = false;  // by a view, or for another node's read
};
// False ends the walk. It must not change the store.
using ColdVisitor = std::function<bool(const ColdObject&)>;

// The memory that a new object could have.
struct SpareRoom {
  struct Part {
    uint64_t bytes = 0;
    uint64_t age_ns = 0;  // of the coldest object
  };

  Holding free;
  uint64_t new_copy_bytes = 0;  // of Tier::kNewCopy
  Part clean;
  Part only_copies;
};

// The slots, and the bytes that an object of this size could use if all others were packed.
[[nodiscard]] Holding count_free(const Inventory& inventory, uint64_t size_bytes);
[[nodiscard]] SpareRoom count_spare(const Inventory& inventory);
// Reads all pins once.
void visit_shelf(Inventory& inventory, PinScan& pins, Shelf shelf, uint64_t count_max,
                 const ColdVisitor& visit);

}  // namespace obj
