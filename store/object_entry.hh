// SPDX-License-Identifier: Apache-2.0
// store/object_entry.hh -- what the daemon alone knows about the object in a slot.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <new>
#include <unordered_map>

#include "store/extent_allocator.hh"
#include "store/intrusive.hh"
#include "store/ledger.hh"
#include "store/object_ref.hh"
#include "store/shared/slot.hh"

namespace obj {

// What an object's memory counts as in the ledger, and so which list it is in.
enum class Place : uint8_t {
  kUnsealed,     // its creator's list (Unsealed); also after it was removed from the index
  kEvictable,    // Recency, except while an eviction has it in hand
  kOwnerPinned,  // the owner-pinned list
  kInFile,       // the list of sealed objects in the fallback file, in the index
  kInReserve,    // the list of sealed objects in the reserve, in the index
  kKept,         // the kept list: in the arena, with Safety::kKept and no owner pin
  kWithdrawn,    // the withdrawn list: not in the index, but a reader may look at it
  kWithheld,     // the withheld list: the same, but it may return to the index
};

// It is the extent that it has in the arena, so that an address leads to its object. One in the
// fallback file has only the extent's offset and size, and no neighbours. Those of one in the
// reserve are in the reserve, too.
struct ObjectEntry : Extent {
  Place place = Place::kUnsealed;
  CopyRole role : 2 = CopyRole::kPrimary;      // a secondary may become a primary
  Retention retention : 2 = Retention::kKeep;  // that of its put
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
  // Whether it may leave memory if nobody holds it. REQUIRES: it is evictable.
  bool may_go() const { return worth() == Worth::kClean; }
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

// Which session is creating which objects.
//
// Limits: one record for each session that ever created something and has not ended.
class Unsealed {
 public:
  struct Creator {
    PlaceList entries;
    Holding held;
  };

  void add(ObjectEntry& entry) {
    Creator& creator = of(entry.creator);
    creator.entries.push_back(entry);
    creator.held.add(entry.size_bytes);
  }
  void remove(ObjectEntry& entry) {
    Creator& creator = of(entry.creator);
    creator.entries.erase(creator.entries.iterator_to(entry));
    creator.held.remove(entry.size_bytes);
  }

  // Any one of the session's, or null if it has none.
  ObjectEntry* first_of(SessionId session) {
    const auto creator = creators_.find(session);
    if (creator == creators_.end() || creator->second.entries.empty()) return nullptr;
    return &creator->second.entries.front();
  }
  // REQUIRES: the session has none left.
  void forget(SessionId session) {
    if (session <= kClientSessionMax) creators_.erase(session);
  }

  // The references stay valid.
  const Holding& pulled() const { return pulled_.held; }
  const Holding& restored() const { return restored_.held; }

  const std::unordered_map<SessionId, Creator>& creators() const { return creators_; }

 private:
  Creator& of(SessionId session) { return session == kPullSession ? pulled_ : look_up(session); }
  // Not inlined: the map would cost each pull a large stack frame.
  [[gnu::noinline]] Creator& look_up(SessionId session) { return creators_[session]; }

  std::unordered_map<SessionId, Creator> creators_;
  Creator& pulled_ = creators_[kPullSession];
  Creator& restored_ = creators_[kSpillSession];
};

// The list of each Place but kEvictable, whose objects are in Recency.
struct PlaceLists {
  Unsealed unsealed;
  PlaceList owner_pinned;
  PlaceList kept;                            // those used or kept last come last
  std::map<ScopeId, Holding> kept_by_scope;  // those of them that have a scope, summed up
  PlaceList withdrawn;
  // Those that may be dropped come first, and those whose safety has changed last.
  PlaceList withheld;
  PlaceList in_file;     // the oldest first
  PlaceList in_reserve;  // the oldest first
};

// How much of the arena an object takes.
inline uint64_t extent_bytes(uint64_t data_bytes, uint32_t metadata_bytes) {
  return ExtentAllocator::extent_bytes(transfer_bytes(data_bytes, metadata_bytes));
}
inline uint64_t extent_bytes(const Placement& placement) {
  return extent_bytes(placement.data_bytes, placement.metadata_bytes);
}

}  // namespace obj
