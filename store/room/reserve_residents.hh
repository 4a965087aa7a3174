// SPDX-License-Identifier: Apache-2.0
// store/room/reserve_residents.hh -- how restored objects leave the reserve, for others to come
// there.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/inventory.hh"
#include "store/owner_pins.hh"
#include "store/pin_scan.hh"

namespace obj {

// The reserve is the end of the arena, where only restores are placed, and only if the rest has no
// room: when all else is full of only copies that storage does not take, objects still come back.
// What lies there has a record, so it leaves without a write: "Restores" in
// docs/internals/spill.md.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class ReserveResidents {
 public:
  ReserveResidents(Inventory& inventory, PinScan& pins, const OwnerPins& owner_pins)
      : inventory_(inventory), pins_(pins), owner_pins_(owner_pins) {}

  bool has_room(uint64_t size_bytes) {
    return inventory_.table().free_slots() > 0 && inventory_.reserve().fits(size_bytes);
  }
  // Evicts what may go and nobody holds, the oldest first, until an extent of this size fits. If
  // that needs more than kEvictionsMax, the next call goes on.
  void make_room(uint64_t size_bytes);

  const Holding& evicted() const { return evicted_; }

 private:
  static constexpr size_t kEvictionsMax = 4096;  // as Admission's
  // Each batch costs a look at all pins, so it is no less than this part of the reserve.
  static constexpr uint64_t kBatchShare = 64;

  void learn_staying();
  bool may_go(const ObjectEntry& entry) const;
  size_t take_oldest(uint64_t size_bytes, size_t count_max);

  Inventory& inventory_;
  PinScan& pins_;
  const OwnerPins& owner_pins_;
  Holding evicted_;
  std::vector<uint32_t> staying_;  // ascending: known to be held, in this make_room()
  std::vector<uint32_t> slots_;    // Evicting, between take_oldest() and their eviction
};

}  // namespace obj
