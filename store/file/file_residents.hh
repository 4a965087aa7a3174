// SPDX-License-Identifier: Apache-2.0
// store/file/file_residents.hh -- how sealed objects enter and leave the fallback file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "store/inventory.hh"
#include "store/owner_pins.hh"
#include "store/pin_scan.hh"
#include "store/room/arena_mover.hh"
#include "store/room/arena_room.hh"

namespace obj {

// Into the arena, into storage, or for good; the oldest first. See docs/internals/spill.md.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class FileResidents {
 public:
  FileResidents(Inventory& inventory, PinScan& pins, OwnerPins& owner_pins, ArenaRoom& arena,
                const ArenaMover& mover)
      : inventory_(inventory), pins_(pins), owner_pins_(owner_pins), arena_(arena), mover_(mover) {}

  // From now on there is a file of so many bytes. REQUIRES: there was none.
  void set_capacity(uint64_t capacity_bytes, bool takes_creates = true) {
    inventory_.set_file_capacity(capacity_bytes, takes_creates);
  }
  // Some of its room is not free.
  bool is_used() const {
    return inventory_.file_room().free_bytes() != inventory_.file_room().capacity_bytes();
  }
  // From now on the end of the file is for kSpillSession only: as much as an object of so many
  // bytes takes, at most half of the file, and nothing if it fits into the reserve.
  void keep_room(uint64_t size_bytes);
  // The offset in the file up to which this session may create objects.
  uint64_t end_for(SessionId creator) const {
    return inventory_.file_room().capacity_bytes() - (creator == kSpillSession ? 0 : kept_bytes_);
  }
  // What must be zeroed before it is room again: see FileRoom.
  std::optional<FileRange> next_dirty(uint64_t bytes_max) const {
    return inventory_.file_room().next_dirty(bytes_max);
  }
  void cleaned(const FileRange& range) { inventory_.file_room().cleaned(range); }

  // Evicts what may go and nobody holds until so much is dirty before `end`, an offset in the file;
  // nothing while anything is dirty.
  void make_room(uint64_t size_bytes, uint64_t end);

  // See ObjectStore::choose_unsafe().
  void choose_unsafe(uint64_t size_bytes, size_t count_max, std::vector<Placement>& out);

  // The objects that could move into the arena now if it had room: the oldest `count_max`.
  std::vector<Placement> list_movable(size_t count_max);
  // Makes room in the arena for a copy of `from`, which kSpillSession fills. Loses nothing.
  // kOutOfMemory: see ArenaRoom::is_clearing(). kStale: it is gone, or was evicted because storage
  // has it.
  Result<Placement> begin_move(ObjectRef from);
  // Moves the object to the filled `copy`, as within the arena. Fails if somebody reads, spilled or
  // removed `from` meanwhile. Either way `copy` is gone. REQUIRES: no object is moving.
  bool end_move(ObjectRef from, ObjectRef copy);

  // While this is set, list_movable() finds nothing.
  void hold_back(bool holds) { holds_back_ = holds; }

  // A kept object of the arena, and the room in the file that the caller fills with its bytes.
  struct Arrival {
    Placement from;
    FileRange range;
  };
  // Nothing: the file has no room.
  std::optional<Arrival> begin_arrival(const Placement& from);
  // Moves those that nobody reads or has removed meanwhile. REQUIRES: no object is moving.
  void end_arrivals(const std::vector<Arrival>& arrivals, bool are_filled);

  const Holding& evicted() const { return evicted_; }

  // An owner has pinned it, or a call holds it.
  bool must_stay(uint32_t slot) const {
    return inventory_.puts().is_held(slot) || owner_pins_.count(slot) > 0;
  }

 private:
  FileRange range_of(uint32_t slot) const {
    const Ledger& ledger = inventory_.ledger();
    const ObjectEntry& entry = inventory_.entry(slot);
    return {entry.offset - ledger.capacity_bytes - ledger.reserve_capacity_bytes, entry.size_bytes};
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
  ArenaRoom& arena_;
  const ArenaMover& mover_;
  uint64_t kept_bytes_ = 0;  // at the end of the file, for kSpillSession
  bool holds_back_ = false;
  Holding evicted_;
  std::vector<uint32_t> slots_;  // scratch: the answer of list_unheld()
  std::vector<uint32_t> held_;   // scratch
};

}  // namespace obj
