// SPDX-License-Identifier: Apache-2.0
// store/object_store.hh -- the life of the objects on this node: create, seal, pin, evict, delete.
//
//            create            seal                    evict (no pin found)
//   (none) ---------> Creating -----> Sealed <------> Evicting -------------> (none)
//                        |              |     pinned
//                        | abort        | remove: leaves the index at once; its memory when the
//                        v              v         last pin is gone (Withdrawn until then)
//                     (none)        Withdrawn --------------------------------> (none)
//
// A sealed object can also be withheld, and then released or removed.
//
// Pure of I/O and clocks: it moves entries in the object table and extents of the arena, and asks
// `Readers` who reads what. All waiting happens above it (store/room/admission.hh, node/).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/result.hh"
#include "base/version_clock.hh"
#include "store/file/file_residents.hh"
#include "store/inventory.hh"
#include "store/ledger.hh"
#include "store/object_ref.hh"
#include "store/object_table.hh"
#include "store/owner_pins.hh"
#include "store/pin_scan.hh"
#include "store/readers.hh"
#include "store/reaper.hh"
#include "store/room/arena_mover.hh"
#include "store/room/arena_room.hh"
#include "store/room/reserve_residents.hh"
#include "store/room/room_maker.hh"
#include "store/room/spill_choice.hh"
#include "store/room/use_tracker.hh"
#include "store/staged_objects.hh"
#include "store/store_listener.hh"
#include "store/succession.hh"
#include "store/withheld_objects.hh"

namespace obj {

// What obj_stat() tells of one object.
struct ObjectDescription {
  Placement placement;
  bool sealed;
  uint32_t owner_pins;
  uint32_t views;
  SessionId creator;  // of an unsealed object; 0 once sealed
};

// What look() sees of one object.
struct ObjectInfo {
  Placement placement;
  bool sealed;
  uint64_t ready_bytes;   // of its transfer bytes (store/shared/slot.hh); all of them once sealed
  SessionId creator;      // of an unsealed object; 0 once sealed
  bool owner_pinned;      // by a named owner, and without a hold
  bool is_kept_in_place;  // kept on a node without storage, and neither pinned nor held
  bool is_kept = false;   // a primary that is never dropped
  bool is_being_spilled = false;
  bool is_held = false;  // see hold()
};

// Lifetime: `table` and `readers` must outlive the store.
// Threads:  the daemon's reactor thread only.
// Limits:   table.slot_count() objects, arena_bytes of extents.
class ObjectStore {
 public:
  // `reserve_bytes` of the arena are for create_in_reserve() only. REQUIRES: if there are any, both
  // are multiples of 4 KiB.
  ObjectStore(ObjectTable& table, uint64_t arena_bytes, Readers& readers,
              uint64_t reserve_bytes = 0);

  // ---- parts ------------------------------------------------------------------------------------
  const ObjectTable& table() const { return inventory_.table(); }
  ControlHeader& control_header() { return inventory_.table().header(); }
  const Inventory& inventory() const { return inventory_; }
  ArenaRoom& room() { return room_; }
  const ArenaRoom& room() const { return room_; }
  UseTracker& uses() { return uses_; }
  const UseTracker& uses() const { return uses_; }
  WithheldObjects& withheld() { return withheld_; }
  const WithheldObjects& withheld() const { return withheld_; }
  StagedObjects& staged() { return staged_; }
  FileResidents& file() { return file_; }
  ArenaMover& mover() { return mover_; }
  Reaper& reaper() { return reaper_; }
  StoreListeners& listeners() { return inventory_.listeners(); }
  // Stamps clients' objects when they are sealed, and observes the versions of all others.
  VersionClock& clock() { return inventory_.puts().clock(); }
  // Whoever makes an earlier put readable here must ask it first.

  // ---- creating ---------------------------------------------------------------------------------
  // Reserves memory and a slot. Where needed, it evicts clean objects, and moves objects that
  // nobody views. A kept primary is never dropped, and a cache object counts as clean unless
  // storage can take it.
  //
  // A client's create removes an unsealed secondary copy of its id from the index.
  // kExists (also while another creates it, or if it is a taken id and this is not kSpillSession,
  // who brings such objects back), kTooLarge (more than the arena holds),
  // kOutOfMemory: no room now; room().blockers() says who holds it. A failure leaves nothing.
  // kLimit: the index chain of this id is full, which only ids built to collide bring about.
  // The object's extent is metadata_offset(data_bytes) + metadata_bytes long, at least 64 bytes,
  // 64-byte aligned, 4 KiB aligned from 4 KiB up.
  // Spends about `work_max` units (store/room/work_budget.hh) in one call. If that was not enough
  // it fails with kOutOfMemory, and room().is_clearing() says that the same call will go on.
  // It may leave an object in the middle of a move, and no create() succeeds until that has ended.
  Result<Placement> create(const CreateSpec& spec, uint32_t work_max = UINT32_MAX,
                           Search search = Search::kThorough);

  // Whether create() could succeed in an empty arena: Ok, or its kExists, kTooLarge, kLimit.
  Result<void> admissible(const CreateSpec& spec);

  // Makes a Creating object visible to every reader. kStale if `ref` is gone or was removed
  // meanwhile (its memory is then given back), kNotOwner, kInvalid if it is sealed already.
  Result<Placement> seal(ObjectRef ref, SessionId session);

  // Raises what other nodes may read of a Creating object: its first `ready_bytes`, of data,
  // padding and metadata, are final. Less than before: Ok, nothing changes. kInvalid if there are
  // not so many; else errors as seal(), but nothing is given back.
  Result<void> show_ready(ObjectRef ref, SessionId session, uint64_t ready_bytes);

  // Whether the session has an unsealed cache object.
  bool is_creating_cache(SessionId session) const;

  // Gives a Creating object's memory back. Errors as seal().
  Result<void> abort(ObjectRef ref, SessionId session);

  // ---- finding and removing ---------------------------------------------------------------------
  // The sealed object `id`. It counts as a use for eviction.
  std::optional<Placement> find_sealed(const ObjectId& id);

  // The sealed or unsealed object `id`.
  std::optional<ObjectDescription> describe(const ObjectId& id);
  // The same for each of them, in their order, with one look at who reads them.
  std::vector<std::optional<ObjectDescription>> describe(std::span<const ObjectId> ids);

  // Removes `id` from the index; its memory returns when nobody reads it (see Reaper). Absent: Ok.
  // An unsealed object's memory returns when its creator seals, aborts or ends.
  void remove(const ObjectId& id);
  // The same without a look at who reads it, for many: its memory returns with the next reap, or
  // when a create() finds no room without it.
  void withdraw(const ObjectId& id);
  // Ends an unsealed copy as if it were sealed and withdrawn, so that only its `ref` leads to it.
  // The caller must pin it before the next reap. REQUIRES: it is unsealed and complete.
  Placement seal_withdrawn(ObjectRef ref);
  // The withdrawn object, for as long as its memory has not returned.
  std::optional<Placement> withdrawn(ObjectRef ref) const;
  // All sealed and withheld objects, with one look at who reads them.
  void remove_all();
  // For a node that stops: no other node begins a read of its objects from now on.
  void close_to_readers() { inventory_.table().close_to_readers(); }

  // ---- pins and holds ---------------------------------------------------------------------------
  // Keeps a sealed object from eviction on behalf of a named owner. Idempotent per owner.
  // kNotFound; kLimit: too many owners (store/owner_pins.hh).  REQUIRES: owner is 1..31 bytes.
  Result<void> pin(const ObjectId& id, std::string_view owner);
  // kNotFound, kNotOwner if `owner` has no pin on it.
  Result<void> unpin(const ObjectId& id, std::string_view owner);

  // Keeps a sealed object in memory as an owner's pin does, for a get that waits for other objects.
  // Holds add up, and a delete ends them. Fails if it is gone or unsealed.
  // These three follow a move: a `ref` from before it still names the object.
  bool hold(ObjectRef ref);
  // Has no effect on an object without a hold.
  void release_hold(ObjectRef ref);
  // Where the object is now, unless it is gone or unsealed. It does not count as a use.
  std::optional<Placement> sealed(ObjectRef ref) const;
  // The held objects in the arena, which the ledger counts as owner-pinned. This reference and that
  // of ledger() follow the store for as long as it lives.
  const Holding& held() const { return inventory_.puts().held(); }

  // ---- looking ----------------------------------------------------------------------------------
  // The object `ref`, sealed or not, if it is in the index. Costs no look at anybody's pins.
  std::optional<ObjectInfo> look(ObjectRef ref) const;
  // The same by id.
  std::optional<ObjectInfo> look_up(const ObjectId& id) const;
  // The same by slot. No object is in a slot from table().first_unused() on.
  std::optional<ObjectInfo> look_at_slot(uint32_t slot) const;
  // The version of the object that a pin cell with this word holds, also if it has left the index.
  // 0: there is none.
  Version version_of_pin(uint64_t word) const;
  // The names of the objects in all slots, also of deleted and withheld ones. Pulled and restored
  // copies may be missing until complete_names() returns true. One call adds a few thousand.
  const NameIndex& names() const { return inventory_.puts().names(); }
  bool complete_names() { return inventory_.puts().complete_names(); }

  // For a walk over all sealed objects: those in the slots from `slot_cursor` on, as many as `out`
  // holds; moves the cursor behind them. 0: the walk is over. Begin with a cursor of 0. Every
  // object that is sealed all the while is among them, once. O(slots) for the whole walk. REQUIRES:
  // `out` is not empty.
  // `with_shown`: also the unsealed objects for which show_ready() was called.
  size_t list_sealed(uint32_t& slot_cursor, std::span<Placement> out,
                     bool with_shown = false) const;

  // ---- storage ----------------------------------------------------------------------------------
  // From now on a primary leaves memory only when it is safe elsewhere, or removed. `taken` must
  // outlive the store.
  void keep_only_copies(const TakenIds& taken) { inventory_.expect_storage(taken); }

  // Primaries that are only copies, and that no reader holds: those that should be made safe so
  // that an object of `size_bytes` fits, or else (0) the coldest. At least one if there is one, and
  // then as many as `bytes_max` and `count_max` allow. Where nothing in the arena helps, those in
  // the fallback file. Appends to `out`. What is chosen for a size goes first once it is safe.
  // False: the search goes on in the next call with this size.
  bool choose_unsafe(uint64_t size_bytes, uint64_t bytes_max, size_t count_max,
                     std::vector<Placement>& out, uint32_t work_max = UINT32_MAX);

  // As create(), but in the part of the arena that is kept for what comes back from storage.
  // Unheld objects there go first. kTooLarge: it never fits there. REQUIRES: it leaves memory
  // without a write, once it is sealed.
  Result<Placement> create_in_reserve(const CreateSpec& spec);

  // As create(), but in the file, at an offset from the arena's size on. Unviewed objects there go
  // first if they may: their room is there when it was cleaned, so ask again.
  Result<Placement> create_in_file(const CreateSpec& spec);

  // What is known of the bytes of a sealed or withheld primary. Fails if it is gone or removed.
  bool set_safety(ObjectRef ref, Safety safety);

  // Makes a sealed secondary copy a primary, and tells where it is. Fails if it is gone, removed,
  // or a primary already.
  std::optional<Placement> promote(ObjectRef ref);
  // Makes a sealed primary a secondary copy. Fails if it is gone, removed or secondary already, or
  // storage has it or is writing it.
  std::optional<Placement> demote(ObjectRef ref);

  // ---- accounts ---------------------------------------------------------------------------------
  const Ledger& ledger() const { return inventory_.ledger(); }
  // Counts the ledger anew in slices, between which the store may change. The call that ends the
  // count returns it, as of that call.
  std::optional<Ledger> recount_slice() {
    return inventory_.recount_slice(WorkBudget::kLooksMax * WorkBudget::kSlotsALook);
  }
  const StoreCounters& counters() const;

  // For a restart: see store/succession.hh. save() ends a move first.
  SavedStore save(const std::function<void(SavedObject&)>& visit);
  Adoption adopt(const SavedStore& saved) { return {inventory_, owner_pins_, withheld_, saved}; }

  // Aborts the process if any internal structure contradicts another. For tests; slow.
  void check_invariants() const;

 private:
  // How long the object is, unless it could not be created even in an empty arena.
  Result<uint64_t> admissible_bytes(const CreateSpec& spec);
  std::unexpected<Error> refuse_repeated(uint32_t slot, const CreateSpec& spec);
  bool displace_copy(uint32_t slot, const CreateSpec& spec);
  // Whether `ref` is unsealed and of `session`.
  Result<void> check_creator(ObjectRef ref, SessionId session) const;
  void release_if_unowned(uint32_t slot);
  bool is_there(ObjectRef ref) const;
  ObjectInfo info(uint32_t slot) const;
  void stop_readers(uint32_t slot);
  void remove_sealed(uint32_t slot);

  Inventory inventory_;
  mutable StoreCounters counters_;  // counters() adds what the parts count themselves
  OwnerPins owner_pins_;
  PinScan pins_;
  ArenaMover mover_;
  LeasedMoves leases_;
  Reaper reaper_;
  RoomMaker maker_;
  UseTracker uses_;
  StagedObjects staged_;
  WithheldObjects withheld_;
  ArenaRoom room_;
  SpillChoice spill_choice_;
  FileResidents file_;
  ReserveResidents reserve_;
};

}  // namespace obj
