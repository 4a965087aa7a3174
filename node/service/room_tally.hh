// SPDX-License-Identifier: Apache-2.0
// node/service/room_tally.hh -- subtracts calls from the room, counting each object once.
#pragma once

#include <cstdint>

#include "base/flat_map.hh"
#include "base/seeded_id_hash.hh"
#include "node/service/call.hh"
#include "store/extent_allocator.hh"
#include "store/memory_budget.hh"

namespace obj {

// The rest of its last page, which only objects below a page can use.
inline uint64_t padding_after(uint64_t extent_bytes) {
  return ExtentAllocator::aligned(extent_bytes, extent_bytes) - extent_bytes;
}

// Lifetime: one decision, during which the store does not change.
class RoomTally {
 public:
  struct Need {
    Space tight;   // the extents alone
    Space padded;  // with the rest of their last pages
  };

  RoomTally(const ObjectStore& store, const MemoryBudget& budget)
      : store_(store), budget_(budget), left_(budget.room()) {}

  // Leaves out objects that are counted already, and those that take none of the room.
  Need need_of(const Call& call) {
    Need need;
    members_seen_ += call.members.size();
    for (const CallMember& member : call.members) {
      if (member.arena_bytes == 0 || member.is_duplicate || counted_.contains(member.id)) continue;
      if (member.state == CallMember::State::kInMemory) {
        const auto object = store_.look_up(member.id);
        if (object && budget_.is_outside_room(*object)) continue;
      }
      need.tight = need.tight + Space{member.arena_bytes, 1};
      need.padded = need.padded + Space{member.arena_bytes + padding_after(member.arena_bytes), 1};
    }
    return need;
  }

  void take(const Call& call, Space need) {
    left_ = left_ - need;
    for (const CallMember& member : call.members) counted_.emplace(member.id, true);
  }

  Space left() const { return left_; }
  uint64_t members_seen() const { return members_seen_; }

 private:
  const ObjectStore& store_;
  const MemoryBudget& budget_;
  Space left_;
  FlatMap<ObjectId, bool, SeededIdHash> counted_{16, SeededIdHash::random()};
  uint64_t members_seen_ = 0;
};

}  // namespace obj
