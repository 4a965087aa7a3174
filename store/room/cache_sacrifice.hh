// SPDX-License-Identifier: Apache-2.0
// store/room/cache_sacrifice.hh -- gives up cache objects that wait for storage while storage
// fails.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "store/inventory.hh"
#include "store/room/eviction.hh"
#include "store/room/work_budget.hh"

namespace obj {

// Lifetime: `inventory` must outlive it.  Threads: the reactor thread.
class CacheSacrifice {
 public:
  explicit CacheSacrifice(Inventory& inventory) : inventory_(inventory) {}

  // Makes the coldest of them expendable: at least `size_bytes`, if there are so many. kNone: there
  // are none. kUnfinished: the next call goes on. It stops at `count_max`.
  Room give_up(uint64_t size_bytes, WorkBudget& budget, uint64_t count_max = UINT64_MAX) {
    ObjectEntry* next = walk_.resume(inventory_, Worth::kOnlyCopy);
    const ObjectEntry* passed = nullptr;
    while (next != nullptr && inventory_.has_unspilled_cache() && !is_enough(size_bytes) &&
           given_.objects < count_max) {
      if (!budget.look()) {
        if (passed != nullptr) walk_.pause_after(inventory_, *passed);
        is_paused_ = true;
        return Room::kUnfinished;
      }
      ObjectEntry& entry = *std::exchange(next, inventory_.recency().next_warmer(*next));
      if (entry.retention != Retention::kCache) {
        passed = &entry;
        continue;
      }
      inventory_.set_safety(inventory_.slot_of(entry), Safety::kExpendable);
      given_.objects++;
      given_.bytes += entry.size_bytes;
    }
    const Room room = given_.objects > 0 ? Room::kThere : Room::kNone;
    stop();
    return room;
  }
  bool is_paused() const { return is_paused_; }
  void stop() {
    walk_.end();
    given_ = {};
    is_paused_ = false;
  }

 private:
  // Of arena and table: it walks a list, so it takes at least this part at once.
  static constexpr uint32_t kShare = 16;

  bool is_enough(uint64_t size_bytes) const {
    const bool is_share = given_.bytes >= inventory_.ledger().capacity_bytes / kShare ||
                          given_.objects >= std::max(inventory_.table().slot_count() / kShare, 1U);
    return is_share && given_.bytes >= size_bytes && given_.objects > 0;
  }

  Inventory& inventory_;
  RecencyWalk walk_;
  Holding given_;
  bool is_paused_ = false;
};

}  // namespace obj
