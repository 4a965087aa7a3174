// SPDX-License-Identifier: Apache-2.0
// store/file/file_residents.hh -- how sealed objects leave the fallback file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/inventory.hh"
#include "store/owner_pins.hh"
#include "store/pin_scan.hh"
#include "store/room/room_maker.hh"

namespace obj {

// Into the arena, into storage, or for good; the oldest first. See docs/internals/spill.md.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class FileResidents {
 public:
  FileResidents(Inventory& inventory, PinScan& pins, OwnerPins& owner_pins, RoomMaker& arena)
      : inventory_(inventory), pins_(pins), owner_pins_(owner_pins), arena_(arena) {}

  // Evicts what may go and nobody holds until so much is dirty before `end`, an offset in the file;
  // nothing while anything is dirty.
  void make_room(uint64_t size_bytes, uint64_t end);

  // See ObjectStore. begin_move() says kTimeout where the arena is still being cleared for it, and
  // kStale too where storage has the object: then it has left the file, and can be restored.
  void choose_unsafe(uint64_t size_bytes, size_t count_max, std::vector<Placement>& out);
  std::vector<Placement> list_movable(size_t count_max);
  Result<Placement> begin_move(ObjectRef from);
  bool end_move(ObjectRef from, ObjectRef copy, const ArenaMover& mover);

  const Holding& evicted() const { return evicted_; }

 private:
  bool must_stay(uint32_t slot) const {
    return inventory_.puts().is_held(slot) || owner_pins_.count(slot) > 0;
  }
  static constexpr uint32_t kEvictionsMax = 4096;  // as Admission's
  static constexpr size_t kLookedAtMax = 4096;     // of one call

  template <class MayGo>
  void list_unheld(MayGo may_go);
  void keep_oldest(uint64_t size_bytes);
  void keep_between(uint64_t size_bytes, uint64_t end);
  void evict_listed();
  bool is_movable(ObjectRef ref) const;

  Inventory& inventory_;
  PinScan& pins_;
  OwnerPins& owner_pins_;
  RoomMaker& arena_;
  Holding evicted_;
  std::vector<uint32_t> slots_;  // scratch: the answer of list_unheld()
  std::vector<uint32_t> held_;   // scratch
};

}  // namespace obj
