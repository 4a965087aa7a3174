// SPDX-License-Identifier: Apache-2.0
// store/room/arena_room.hh -- what room the arena has, and what may leave it for a new object.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "store/inventory.hh"
#include "store/ledger.hh"
#include "store/owner_pins.hh"
#include "store/pin_scan.hh"
#include "store/reaper.hh"
#include "store/room/eviction.hh"
#include "store/room/room_maker.hh"
#include "store/room/spill_choice.hh"
#include "store/room/work_budget.hh"
#include "store/withheld_objects.hh"

namespace obj {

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
  Holding free;
  uint64_t new_copy_bytes = 0;  // of Tier::kNewCopy
  uint64_t clean_bytes = 0;     // of Tier::kClean
  uint64_t clean_age_ns = 0;    // of the coldest of those
};

// Gives up cache objects that wait for storage, while storage fails.
//
// Lifetime: `inventory` must outlive it.  Threads: the reactor thread.
class WaitingCache {
 public:
  explicit WaitingCache(Inventory& inventory) : inventory_(inventory) {}

  // Makes the coldest of them expendable: at least `size_bytes` if there are so many, but at most
  // `count_max`. Returns kNone if there are none, and kUnfinished if the next call must go on.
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
      given_.add(entry.size_bytes);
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
  // The walk is costly, so it gives up at least this part of the arena or the table at once.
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

// Decides what a new object may cost. Deleted objects go first, then withheld cache objects, then
// what RoomMaker chooses, and while storage fails the cache objects that wait for it.
//
// Lifetime: the parts must outlive it.  Threads: the reactor thread.
class ArenaRoom {
 public:
  struct Parts {
    Inventory& inventory;
    PinScan& pins;
    const OwnerPins& owner_pins;
    LeasedMoves& leases;
    Reaper& reaper;
    RoomMaker& maker;
    WithheldObjects& withheld;
    StoreCounters& counters;
  };
  explicit ArenaRoom(const Parts& parts);

  // ---- what may go ------------------------------------------------------------------------------
  // Whether storage works and will make room soon, so that costly moves are better avoided.
  void expect_spills(bool are_expected) { expects_spills_ = are_expected; }
  // While storage is full or fails, a create that finds no room drops cache objects.
  void set_storage_failing(bool is_failing) { is_storage_failing_ = is_failing; }
  bool is_storage_failing() const { return is_storage_failing_; }
  // While set, a create that is not urgent fails rather than drop a cache object.
  // See docs/internals/replicas.md.
  void spare_primaries(bool are_spared) { spares_primaries_ = are_spared; }

  // ---- making room ------------------------------------------------------------------------------
  // A create, or a move out of the fallback file, calls this first.
  void begin_request() { is_clearing_ = false; }
  // Returns whether there is room for the new object now. See ObjectStore::create().
  bool make(const CreateSpec& spec, uint64_t size_bytes, uint32_t work_max, Search search);
  // The same for an object in the fallback file. It costs only clean objects.
  bool make_for_move(uint64_t size_bytes, uint32_t work_max);
  // Whether the last request stopped at its work_max.
  bool is_clearing() const { return is_clearing_; }
  // Whether it stopped in the middle of a search, which any other create would void.
  bool is_searching() const { return is_clearing_ && is_searching_; }
  // Nobody will repeat that request, so the next one must not trust what it has found.
  void stop_clearing();
  // StoreCounters::work alone.
  uint64_t work_spent() const { return counters_.work; }

  // Evicts about so many of the coldest objects that may be dropped, and returns their number:
  // clean ones if there are any, else cache objects that wait for storage.
  // REQUIRES: no object is moving.
  uint64_t evict_coldest(uint32_t count);
  // Learns the uses, and reads all pins once.
  void visit_coldest(Shelf shelf, uint64_t count_max, const ColdVisitor& visit);
  // Evicts those that nobody reads. REQUIRES: visit_coldest() has just shown them as evictable.
  void evict(std::span<const ObjectRef> victims) { maker_.evict_chosen(victims); }

  // ---- how much there is ------------------------------------------------------------------------
  // Whether a create would find room if all were gone that nobody holds: the only copies too, once
  // they are safe elsewhere. Returns nothing if the next call with this size must go on. One search
  // for a client and one for a load can be under way together.
  std::optional<bool> could_fit(const CreateSpec& spec, uint32_t work_max = UINT32_MAX);
  // Whether the last of these searches looked at thousands of objects.
  bool is_search_slow() const { return is_search_slow_; }
  // Whether the reserve could ever take an object of so many transfer bytes.
  bool could_fit_in_reserve(uint64_t size_bytes) const {
    return ExtentAllocator::extent_bytes(size_bytes) <= inventory_.ledger().reserve_capacity_bytes;
  }
  // The slots, and the bytes that an object of this size could use if all others were packed.
  Holding free_room(uint64_t size_bytes) const;
  // Learns the uses first.
  SpareRoom spare_room();
  // What more copies could take before objects must be spilled or handed to other nodes.
  uint64_t room_for_copies() const {
    return inventory_.ledger().free_bytes + inventory_.recency().bytes(Worth::kClean);
  }
  // With storage: whether there are secondary copies, or cache objects without a record.
  bool has_unrecorded_droppable() const;
  // The slots that are not kept for the reserve.
  uint32_t arena_slot_count() const {
    return inventory_.table().slot_count() - inventory_.reserve_slots();
  }
  // Whether no further object fits now, however small.
  bool is_table_full() const { return !inventory_.has_slot(); }
  uint64_t largest_free_bytes() const { return inventory_.extents().largest_free_bytes(); }
  // Calls `use` for each piece of the arena that no object has.
  void visit_free(const std::function<void(uint64_t offset, uint64_t size_bytes)>& use);

  // ---- who holds the rest -----------------------------------------------------------------------
  // The unsealed objects of kPullSession and of kSpillSession. The references stay up to date.
  const Holding& being_pulled() const { return inventory_.lists().unsealed.pulled(); }
  const Holding& being_restored() const { return inventory_.lists().unsealed.restored(); }
  // Reads all pins, so it is for error messages. Where thousands of objects cannot move, it tells
  // what the search of a create has found, if that failed and nothing was created since.
  Fragmentation fragmentation() { return maker_.fragmentation(); }
  // Who holds memory that cannot be evicted now, the largest first. An object that several hold
  // counts for each of them. Reads all pins, so it is for answers to people.
  std::vector<Blocker> blockers(uint32_t entries_max);
  // The objects that could be evicted if clients did not view them; each once, by ascending slot.
  std::vector<Placement> viewed();

 private:
  Room find_room(const CreateSpec& spec, uint64_t size_bytes, Search search, WorkBudget& budget);

  Inventory& inventory_;
  PinScan& pins_;
  const OwnerPins& owner_pins_;
  Reaper& reaper_;
  RoomMaker& maker_;
  WithheldObjects& withheld_;
  StoreCounters& counters_;
  WaitingCache cache_;
  SpillOutlook create_outlook_;
  SpillOutlook load_outlook_;
  bool is_clearing_ = false;
  bool is_searching_ = false;  // says nothing unless is_clearing_
  bool is_search_slow_ = false;
  bool is_storage_failing_ = false;
  bool expects_spills_ = false;
  bool spares_primaries_ = false;
};

}  // namespace obj
