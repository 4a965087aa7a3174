// SPDX-License-Identifier: Apache-2.0
// store/object_entry.hh -- what the daemon alone knows about the object in a slot.
#pragma once

#include <cstdint>
#include <memory>
#include <new>

#include "store/extent_allocator.hh"
#include "store/intrusive.hh"
#include "store/object_ref.hh"

namespace obj {

// What an object's memory counts as in the ledger, and so which list it is in.
enum class Place : uint8_t {
  kUnsealed,     // its creator's list (Unsealed); also after it was removed from the index
  kEvictable,    // Recency, except while an eviction has it in hand
  kOwnerPinned,  // the owner-pinned list of Inventory
  kInFile,       // the list of sealed objects in the fallback file, in the index
  kInReserve,    // the list of sealed objects in the reserve, in the index
  kKept,         // the kept list of Inventory: in the arena, with Safety::kKept and no owner pin
  kWithdrawn,    // the withdrawn list of Inventory: not in the index, but a reader may look at it
  kWithheld,     // the withheld list of Inventory: the same, but it may return to the index
};

// It is the extent that it has in the arena, so that an address leads to its object. One in the
// fallback file has only the extent's offset and size, and no neighbours. Those of one in the
// reserve are in the reserve, too.
struct ObjectEntry : Extent {
  Place place = Place::kUnsealed;
  CopyRole role : 2 = CopyRole::kPrimary;         // a secondary may become a primary
  Retention retention : 2 = Retention::kDefault;  // that of its put, unless keep() raised it
  // In one byte, so that the whole fits a cache line.
  Safety safety : 3 = Safety::kOnlyCopy;
  bool is_in_the_way : 1 = false;  // to be spilled so that a large object fits
  bool is_in_file : 1 = false;
  bool is_in_reserve : 1 = false;
  bool is_indexed : 1 = true;
  bool is_unread : 1 = false;  // brought for a reader who has yet to come
  bool is_shown : 1 = false;   // others were told of it before it was sealed
  bool is_mark : 1 = false;    // see Recency
  bool is_staged : 1 = false;  // a replacing put, which enters the index right before its seal
  SessionId creator = 0;
  ListHook place_hook;   // the one list that `place` names
  uint64_t used_at = 0;  // how warm it is: see Recency

  Tier tier() const { return tier_of(role, safety); }
  Worth worth() const { return worth_of(tier()); }
  bool is_kept() const { return role == CopyRole::kPrimary && retention == Retention::kKeep; }
  // Its bytes are nowhere else, and not on their way to storage.
  bool is_only_copy() const {
    return role == CopyRole::kPrimary && safety != Safety::kBeingSpilled &&
           safety != Safety::kSpilled;
  }
  // The first owner pin moves it to kOwnerPinned.
  bool awaits_owner() const { return place == Place::kEvictable || place == Place::kKept; }
  // Whether the part of the arena that is everybody's has nothing of it.
  bool is_apart() const { return is_in_file || is_in_reserve; }
  // Its place once it is sealed.
  Place sealed_place() const {
    if (is_in_file) return Place::kInFile;
    if (is_in_reserve) return Place::kInReserve;
    return safety == Safety::kKept ? Place::kKept : Place::kEvictable;
  }
};
static_assert(sizeof(ObjectEntry) == 64);  // a cache line

using PlaceList = ListOf<ObjectEntry, &ObjectEntry::place_hook>;

// An entry for each slot of the table. Memory that no slot ever used is never touched, so ten
// million slots cost address space only.
class EntryArray {
 public:
  explicit EntryArray(uint32_t slot_count);

  // Begins the life of the slot's entry. REQUIRES: it has none.
  ObjectEntry& create(uint32_t slot) { return *std::construct_at(at(slot)); }
  // REQUIRES: the slot has an entry, which is in no list.
  void destroy(uint32_t slot) { std::destroy_at(&(*this)[slot]); }

  // REQUIRES: the slot has an entry, that is, the slot is not Free.
  ObjectEntry& operator[](uint32_t slot) { return *std::launder(at(slot)); }
  const ObjectEntry& operator[](uint32_t slot) const { return *std::launder(at(slot)); }

  uint32_t slot_of(const ObjectEntry& entry) const {
    return static_cast<uint32_t>(reinterpret_cast<const Cell*>(&entry) - cells_.get());
  }

  // Gives the first entries their pages. Any thread may call it, also while they are in use.
  void populate(uint32_t count) const;
  // A hint to the CPU. REQUIRES: slot < slot_count.
  void prefetch(uint32_t slot) const { __builtin_prefetch(cells_.get() + slot, 1); }

 private:
  struct Cell {
    alignas(ObjectEntry) std::byte bytes[sizeof(ObjectEntry)];
  };
  struct Free {
    void operator()(Cell* cells) const { ::operator delete(cells, kAlign); }
  };
  // Of transparent huge pages, with which random access to a million entries misses the TLB less.
  static constexpr std::align_val_t kAlign{2 << 20};

  ObjectEntry* at(uint32_t slot) const {
    return reinterpret_cast<ObjectEntry*>(cells_.get()[slot].bytes);
  }

  std::unique_ptr<Cell[], Free> cells_;
};

}  // namespace obj
