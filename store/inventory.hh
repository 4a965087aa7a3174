// SPDX-License-Identifier: Apache-2.0
// store/inventory.hh -- the objects themselves: slot, entry, extent, list and ledger of each, in
// step.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "store/extent_allocator.hh"
#include "store/file/file_room.hh"
#include "store/ledger.hh"
#include "store/object_entry.hh"
#include "store/object_table.hh"
#include "store/room/recency.hh"
#include "store/put_records.hh"
#include "store/store_listener.hh"

namespace obj {

// Ids that are taken though nothing in memory has them.
class TakenIds {
 public:
  virtual ~TakenIds() = default;
  virtual bool is_taken(const ObjectId& id) const = 0;
};

// Each function moves one object (or a batch) from one consistent state to the next. None of them
// decides anything: who may do what, and whether a reader is in the way, is asked before.
//
// Lifetime: `table` must outlive it.  Threads: the reactor thread.
class Inventory {
 public:
  // `reserve_bytes` of the arena, at its end, are only for add_to_reserve(). REQUIRES: if there are
  // any, both are multiples of 4 KiB.
  Inventory(ObjectTable& table, uint64_t arena_bytes, uint64_t reserve_bytes);

  // Others may stop and allow pins in it, and end a move. What changes an entry too is done here.
  ObjectTable& table() { return table_; }
  const ObjectTable& table() const { return table_; }
  ExtentAllocator& extents() { return extents_; }
  const ExtentAllocator& extents() const { return extents_; }
  // Of what is kept for restores.
  ExtentAllocator& reserve() { return reserve_; }
  Recency& recency() { return recency_; }
  const Recency& recency() const { return recency_; }
  PlaceLists& lists() { return lists_; }
  const PlaceLists& lists() const { return lists_; }
  PutRecords& puts() { return puts_; }
  const PutRecords& puts() const { return puts_; }
  FileRoom& file_room() { return file_room_; }
  const Ledger& ledger() const { return ledger_; }
  StoreListeners& listeners() { return listeners_; }

  // From now on kept and cache objects are ordinary only copies, which storage takes, and an only
  // copy stays until it is safe elsewhere. REQUIRES: there are no kept or cache objects yet.
  void expect_storage(const TakenIds& taken) { taken_ = &taken; }
  bool is_taken(const ObjectId& id) const { return taken_ != nullptr && taken_->is_taken(id); }
  bool has_storage() const { return taken_ != nullptr; }
  // Whether it has had a cache object that storage would not take.
  bool has_had_cache() const { return has_had_cache_; }
  // Whether an evictable cache object waits for storage.
  bool has_unspilled_cache() const { return unspilled_cache_bytes_ > 0; }
  uint64_t unspilled_cache_bytes() const { return unspilled_cache_bytes_; }
  // Sealed, or withheld: what is known of its bytes elsewhere. It keeps its age, with two
  // exceptions. If it was spilled because it was in the way, it becomes the coldest, so that it is
  // found to be gone first. If storage did not take it, the warmest, so that others are tried.
  void set_safety(uint32_t slot, Safety safety);
  // Sealed and in the index. An only copy takes the safety that suits its new role; another
  // primary must stay one. It keeps its age.
  void set_role(uint32_t slot, CopyRole role);

  // REQUIRES: the slot is not Free.
  ObjectEntry& entry(uint32_t slot) { return entries_[slot]; }
  const ObjectEntry& entry(uint32_t slot) const { return entries_[slot]; }
  uint32_t slot_of(const ObjectEntry& entry) const { return entries_.slot_of(entry); }
  // The object in `slot`, if there is one and it is in the recency list of this worth.
  ObjectEntry* in_recency(uint32_t slot, Worth worth) {
    if (table_.state(slot) == SlotState::kFree) return nullptr;
    ObjectEntry& found = entries_[slot];
    const bool is_listed = found.place == Place::kEvictable && Recency::contains(found);
    return is_listed && found.worth() == worth ? &found : nullptr;
  }
  // REQUIRES: the slot is not Free.
  Placement placement(uint32_t slot) const {
    return table_.placement(slot, entries_[slot].role, puts_[slot].version, puts_[slot].attributes);
  }

  // Whether `ref` names a sealed object of the index, which may have moved since.
  bool has_sealed(ObjectRef ref) const {
    return ref.slot < table_.first_unused() && table_.state(ref.slot) == SlotState::kSealed &&
           table_.generation(ref.slot) - ref.generation <= puts_[ref.slot].moves &&
           entries_[ref.slot].is_indexed;
  }

  // Whether the table has a free slot, one that is not kept for the reserve.
  bool has_slot() const {
    const uint64_t used = std::min<uint64_t>(ledger_.reserve.objects, reserve_slots_);
    return table_.free_slots() > reserve_slots_ - used;
  }
  uint32_t reserve_slots() const { return reserve_slots_; }
  // The same, and the arena an extent of this size.
  bool has_room(uint64_t size_bytes) {
    return !table_.moving_slot() && has_slot() && extents_.fits(size_bytes);
  }
  // Takes in a new object. REQUIRES: has_room(size_bytes); as ObjectTable::add().
  ObjectRef add(const CreateSpec& spec, uint64_t size_bytes);

  // The same in the reserve. REQUIRES: a slot is free, and the reserve has such an extent.
  ObjectRef add_to_reserve(const CreateSpec& spec, uint64_t size_bytes);

  // The fallback file. The ledger shows only the capacity of one that takes creates. REQUIRES:
  // nothing is in it.
  void set_file_capacity(uint64_t capacity_bytes, bool takes_creates);
  // Takes in a new object there; nothing if it has no clean room. REQUIRES: a free slot; as
  // ObjectTable::add().
  std::optional<ObjectRef> add_to_file(const CreateSpec& spec, uint64_t size_bytes, uint64_t end);
  // An object of the file takes the extent of an unlinked copy, which is filled. The copy is gone.
  // REQUIRES: as ObjectTable::begin_move(); no reader holds the object.
  void move_to_arena(uint32_t slot, uint32_t copy_slot, uint32_t origin);
  // Sets room in the file aside, until one of the next two calls.
  std::optional<FileRange> reserve_in_file(uint64_t size_bytes);
  void cancel_in_file(const FileRange& range);
  // A kept object of the arena takes that room, which is filled. REQUIRES: as move_to_arena().
  void move_to_file(uint32_t slot, const FileRange& range, uint32_t origin);

  // Taking over the objects of a predecessor: see store/succession.hh.
  void populate_entries(uint32_t count) const { entries_.populate(count); }
  // As add(), with this slot, generation and offset. False: that place is not to be had.
  bool adopt(const CreateSpec& spec, ObjectRef ref, uint64_t offset);
  // Unsealed and unlinked -> withdrawn.
  void withdraw_unsealed(uint32_t slot);

  // See Recency::expect_reader(). REQUIRES: it is evictable, and safe elsewhere.
  void expect_reader(uint32_t slot);
  // A read makes an evictable object the warmest. The read that was expected makes it the coldest,
  // because most of what is brought ahead is read once.
  void use(ObjectEntry& entry);
  // Somebody has asked for it without reading it here. That makes it the warmest.
  void refresh(ObjectEntry& entry);

  // REQUIRES: as ObjectTable::show_ready(); in the index.
  void show_ready(uint32_t slot, uint64_t ready_bytes) {
    entries_[slot].is_shown = true;
    table_.show_ready(slot, ready_bytes);
  }
  // Unsealed and in the index -> evictable, the warmest; or kInFile or kInReserve, the youngest.
  Placement seal(uint32_t slot);
  void keep_for_owner(uint32_t slot);      // evictable or kept -> owner pinned
  void release_from_owner(uint32_t slot);  // and back, as the warmest

  // Takes it out of the index; nobody finds it any more.
  void unlink(uint32_t slot);
  // After begin_eviction() of an unlinked object, or withhold(): a reader may look at it.
  void withdraw(uint32_t slot);

  // Sealed -> Evicting, out of the index, and kWithheld. REQUIRES: it is not owner pinned or
  // moving.
  void withhold(uint32_t slot);
  // And back, in the same generation. REQUIRES: as ObjectTable::link().
  void release_withheld(uint32_t slot);

  // Evictable -> Evicting and in no list: scan the pins, then give_back(), withdraw() or discard()
  // it. REQUIRES: it is in the recency list; or kInFile or kInReserve, where it stays in the list.
  void begin_eviction(ObjectEntry& entry);
  // A reader looks at it: evictable again, the warmest.
  void give_back(uint32_t slot);

  // Shows the entry's new offset in the slot. REQUIRES: as ObjectTable::begin_move().
  void begin_move(uint32_t slot, uint32_t origin) {
    puts_[slot].moves++;
    table_.begin_move(slot, entries_[slot].offset, origin);
  }
  // What add() has allocated since the start. An object counts as at least one unit of work.
  uint64_t allocated_bytes() const { return allocated_bytes_; }

  // The end of an object in any place: its slot, entry and memory are free.
  // REQUIRES: no reader may look at it any more.
  void discard(uint32_t slot) { discard(std::span<const uint32_t>(&slot, 1)); }
  // Many at once, cheaper each. REQUIRES: all different.
  void discard(std::span<const uint32_t> slots);

  // The ledger, counted anew. O(slots).
  Ledger recount() const;
  // The same, `slots_max` at a time. The count follows the changes of the slots that it has passed.
  std::optional<Ledger> recount_slice(uint32_t slots_max);
  // Aborts if table, entries, lists, extents and ledger contradict one another. Slow.
  // REQUIRES: no object is between begin_eviction() and what must follow.
  void check_invariants() const;

 private:
  void prefetch(uint32_t slot) const;
  // Where the fallback file begins, for offsets.
  uint64_t arena_bytes() const { return extents_.capacity_bytes() + reserve_.capacity_bytes(); }
  void leave_index(uint32_t slot, ObjectEntry& entry, Departure why);
  ObjectRef enlist(const CreateSpec& spec, uint32_t slot);
  FileRange range_of(const ObjectEntry& entry) const {
    return {entry.offset - arena_bytes(), entry.size_bytes};
  }
  Safety safety_of_only_copy(const ObjectEntry& entry) const;
  void rank_new_copy(const CreateSpec& spec, ObjectEntry& entry) const;
  void end_new_rank(ObjectEntry& entry);
  void remember_copy(uint32_t slot);
  void count(const ObjectEntry& entry);
  void uncount(const ObjectEntry& entry);
  void correct_recount(const ObjectEntry& entry, bool is_added);
  void recount_slots(uint32_t first, uint32_t end, Ledger& ledger) const;
  Ledger with_capacities(Ledger ledger) const;
  void change_place(ObjectEntry& entry, Place place);
  void enter_evictable(ObjectEntry& entry);
  void enter_with_its_age(ObjectEntry& entry, Place place);
  void leave_evictable(ObjectEntry& entry);
  void count_in_scope(const ObjectEntry& entry, bool is_added);
  void enter_kept(ObjectEntry& entry);
  void leave_kept(ObjectEntry& entry);
  void enter(ObjectEntry& entry, Place place);
  void leave(ObjectEntry& entry);
  void check_entry(uint32_t slot) const;
  void check_lists() const;

  ObjectTable& table_;
  EntryArray entries_;  // before all that links them
  PutRecords puts_;
  ExtentAllocator extents_;
  ExtentAllocator reserve_;
  const uint32_t reserve_slots_;
  FileRoom file_room_;
  uint64_t reserved_in_file_ = 0;
  Recency recency_;
  PlaceLists lists_;
  Ledger ledger_;
  uint32_t recounted_slots_ = 0;  // 0: recount_slice() is not under way
  Ledger recounted_;              // of these slots
  StoreListeners listeners_;
  const TakenIds* taken_ = nullptr;  // by storage; null: there is no storage
  bool has_had_cache_ = false;       // a cache primary, without storage
  EvictedCopies evicted_copies_;
  uint64_t unspilled_cache_bytes_ = 0;
  uint64_t allocated_bytes_ = 0;
  std::vector<Extent*> freed_;  // scratch of discard()
};

}  // namespace obj
