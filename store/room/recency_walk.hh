// SPDX-License-Identifier: Apache-2.0
// store/room/recency_walk.hh -- where a walk from the coldest object to the warmest has paused.
#pragma once

#include <cstdint>
#include <vector>

#include "store/inventory.hh"

namespace obj {

// The object at which the walk paused may be used or deleted before it goes on. It then falls back
// to the pause before that, so it sees some objects twice and misses none.
class RecencyWalk {
 public:
  bool is_paused() const { return !pauses_.empty(); }
  void end() { pauses_.clear(); }
  // REQUIRES: `entry` stays in the list.
  void pause_after(const Inventory& inventory, const ObjectEntry& entry) {
    pauses_.push_back({inventory.slot_of(entry), entry.used_at});
  }
  // The object to look at first; null if there is none.
  ObjectEntry* resume(Inventory& inventory, Worth worth) {
    for (; !pauses_.empty(); pauses_.pop_back()) {
      ObjectEntry* const entry = inventory.in_recency(pauses_.back().slot, worth);
      if (entry != nullptr && entry->used_at == pauses_.back().used_at) {
        return inventory.recency().next_warmer(*entry);
      }
    }
    return inventory.recency().coldest(worth);
  }

 private:
  struct Pause {
    uint32_t slot;
    uint64_t used_at;  // each use raises it
  };

  std::vector<Pause> pauses_;
};

}  // namespace obj
