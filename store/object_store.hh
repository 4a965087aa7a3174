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
// `Readers` who reads what. Whoever waits, waits above (store/room/admission.hh, node/).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/result.hh"
#include "base/version_clock.hh"
#include "store/file/file_room.hh"
#include "store/ledger.hh"
#include "store/object_ref.hh"
#include "store/readers.hh"
#include "store/room/arena_room.hh"
#include "store/store_listener.hh"
#include "store/version_floors.hh"

namespace obj {

class NameIndex;
class Adoption;
class ObjectTable;
class Workers;
struct SavedObject;
struct SavedStore;

// Counted since the start.
struct StoreCounters {
  Holding evicted;
  Holding moved;           // within the arena
  uint64_t work = 0;       // what create() spent on making room: see store/room/work_budget.hh
  uint64_t looks = 0;      // of all searches: see there too
  uint64_t pin_scans = 0;  // batches for which all pin cells were read
};

// Ids that are taken though nothing in memory has them.
class TakenIds {
 public:
  virtual ~TakenIds() = default;
  virtual bool is_taken(const ObjectId& id) const = 0;
};

// What obj_stat() tells of one object.
struct ObjectDescription {
  Placement placement;
  bool sealed;
  uint32_t owner_pins;
  uint32_t views;
  SessionId creator;  // of an unsealed object; 0 once sealed
};

// What look() sees of one object.
struct Sight {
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
  ~ObjectStore();

  // Stamps clients' objects when they are sealed, and observes the versions of all others.
  VersionClock& clock();
  // Whoever makes an earlier put readable here must ask it first.
  VersionFloors& floors() { return floors_; }

  // The bytes that moves copy. Without them, only offsets change. It must outlive the store.
  void set_arena(std::span<std::byte> arena);
  // From now on workers copy large moves. `on_copied` is called between two steps, when
  // is_copying() has become false. `workers` must outlive the store.
  void set_workers(Workers& workers, std::function<void()> on_copied);
  // Computes the origin of a put, which its object keeps when a move changes its generation.
  void set_origin_of(std::function<uint32_t(const Placement&)> origin_of);

  // Reserves memory and a slot. Where needed, it evicts clean objects, moves objects that nobody
  // views, and at last drops the coldest only copies, unless keep_only_copies() was called. A
  // kept primary is never dropped, and a cache object counts as clean unless storage can take it.
  //
  // A client's create removes an unsealed secondary copy of its id from the index.
  // kExists (also while another creates it, or if it is a taken id and this is not kSpillSession,
  // who brings such objects back), kTooLarge (more than the arena holds),
  // kOutOfMemory: no room now; blockers() says who holds it. Nothing is left behind on failure.
  // kLimit: the index chain of this id is full, which only ids built to collide bring about.
  // The object's extent is metadata_offset(data_bytes) + metadata_bytes long, at least 64 bytes,
  // 64-byte aligned, 4 KiB aligned from 4 KiB up.
  // Spends about `work_max` units (store/room/work_budget.hh) in one call. If that was not enough
  // it fails with kOutOfMemory, and is_clearing() says that the same call again will go on.
  Result<Placement> create(const CreateSpec& spec, uint32_t work_max = UINT32_MAX,
                           Search search = Search::kThorough);
  // Whether the last create() stopped at its work_max.
  bool is_clearing() const;
  // Whether it stopped in the middle of a search, which any other create() would void.
  bool is_searching() const;
  // Nobody will repeat that create(), so the next one must not trust what it has found.
  void stop_clearing();

  // The object that create() has left in the middle of a move. It is sealed and can be pinned at
  // its new place, but its bytes may be read only up to Sight::ready_bytes. No create() succeeds
  // until the move has ended.
  std::optional<ObjectRef> moving() const;
  // Continues that move, also when no create() waits for it any more.
  void advance_move(uint32_t work_max = UINT32_MAX);
  // Whether that move waits for workers, so that a call with a `work_max` achieves nothing.
  bool is_copying() const;
  // Whether storage works and will make room soon, so that costly moves are better avoided.
  void expect_spills(bool are_expected);

  // Evicts about so many of the coldest objects that may be dropped, and returns their number:
  // clean ones if there are any, else only copies, but with storage only those of cache objects.
  // REQUIRES: nothing is moving().
  uint64_t evict_coldest(uint32_t count);
  // With storage: whether it has secondary copies, or cache objects without a record.
  bool has_unrecorded_droppable() const;

  // Whether create() could succeed in an empty arena: Ok, or its kExists, kTooLarge, kLimit.
  Result<void> admissible(const CreateSpec& spec);

  // Whether create() would find room, were all gone that nobody holds: the only copies too, once
  // they are safe elsewhere. Nothing: the search goes on in the next call with this size. One for
  // a client and one for a load can be under way together.
  std::optional<bool> could_fit(const CreateSpec& spec, uint32_t work_max = UINT32_MAX);
  // Whether the last of these searches looked at thousands of objects.
  bool is_search_slow() const;

  // Makes a Creating object visible to every reader. kStale if `ref` is gone or was removed
  // meanwhile (its memory is then given back), kNotOwner, kInvalid if it is sealed already.
  Result<Placement> seal(ObjectRef ref, SessionId session);

  // Raises what other nodes may read of a Creating object: its first `ready_bytes`, of data,
  // padding and metadata, are final. Less than before: Ok, nothing changes. kInvalid if there are
  // not so many; else errors as seal(), but nothing is given back.
  Result<void> show_ready(ObjectRef ref, SessionId session, uint64_t ready_bytes);

  // Whether seal() would succeed, and the object is an exclusive put.
  bool is_exclusive(ObjectRef ref, SessionId session) const;

  // The unsealed replacing put `ref` of `session`, which no other call finds, and which only
  // abort() takes. Nothing: `ref` is something else.
  std::optional<Placement> staged(ObjectRef ref, SessionId session) const;
  // Whether link_staged() would find room in the index, once the id is free.
  bool can_link(const ObjectId& id) const;
  // Makes it an ordinary unsealed object. REQUIRES: staged(), can_link(), and its id is free.
  void link_staged(ObjectRef ref);
  // It is filled, so other nodes may read it. It becomes that put, and belongs to kStagedSession.
  // REQUIRES: staged().
  Placement complete_staged(ObjectRef ref, Version version, uint32_t origin);
  // Its memory returns when nobody reads it. REQUIRES: staged() of kStagedSession.
  void drop_staged(ObjectRef ref);
  // Makes it an object that was removed before its seal. Anything else: no effect.
  void remove_staged(ObjectRef ref);

  // Gives a Creating object's memory back. Errors as seal().
  Result<void> abort(ObjectRef ref, SessionId session);

  // The sealed object `id`; counts as a use for eviction. Nothing if it is absent or unsealed.
  std::optional<Placement> find_sealed(const ObjectId& id);

  // The store has no clock. Its owner tells it the time, from which the ages of objects follow.
  void set_time(uint64_t now_ns);
  // How long ago the sealed object was last used, as far as learn_uses() has found out. 0 while an
  // owner pins it or a call holds it. Nothing: it is gone or unsealed.
  std::optional<uint64_t> age_ns(ObjectRef ref) const;
  // Puts it where an object that was last used so long ago belongs in the order of eviction.
  // Gone or unsealed: no effect. O(log n).
  void set_age(ObjectRef ref, uint64_t age_ns);
  // Makes the sealed object the warmest, for a use that is not a read by a local client. Gone or
  // unsealed: no effect.
  void refresh(ObjectRef ref);
  // The same for a batch, whose later entries must leave first. Its first entry has the stamp that
  // begin_batch() returns, and each further one has one less.
  uint64_t begin_batch();
  void refresh(const ObjectId& id, uint64_t stamp);

  // `ref` was brought here for a reader who has yet to come. It leaves after other objects that are
  // safe elsewhere until he came, and before them then. Gone, an only copy, or pinned by an owner:
  // no effect.
  void expect_reader(ObjectRef ref);
  // What such objects take that nobody has read yet, and that could be evicted. Clients read
  // without a word: learn_uses() finds out who did.
  uint64_t unread_bytes() const;
  // What more copies could take before objects must go that are safe nowhere else.
  uint64_t room_for_copies() const;
  void learn_uses();
  bool is_unread(ObjectRef ref) const;
  // He does not come: from now on it is as warm as if it was used when it came. False: nobody was
  // expected.
  bool forget_reader(ObjectRef ref);

  // The sealed or unsealed object `id`.
  std::optional<ObjectDescription> describe(const ObjectId& id);
  // The same for each of them, in their order, with one look at who reads them.
  std::vector<std::optional<ObjectDescription>> describe(std::span<const ObjectId> ids);

  // Removes `id` from the index; its memory returns when nobody reads it (see reap()). Absent: Ok.
  // An unsealed object's memory returns when its creator seals, aborts or ends.
  void remove(const ObjectId& id);
  // The same without a look at who reads it, for many: its memory returns with reap_withdrawn(), or
  // when a create() finds no room without it.
  void withdraw(const ObjectId& id);
  // Ends an unsealed copy as if it were sealed and withdrawn, so that only its `ref` leads to it.
  // The caller must pin it before the next reap(). REQUIRES: it is unsealed, and all of it is
  // there.
  Placement seal_withdrawn(ObjectRef ref);
  // The withdrawn object, for as long as its memory has not returned.
  std::optional<Placement> withdrawn(ObjectRef ref) const;
  // All sealed and withheld objects, with one look at who reads them.
  void remove_all();

  // ---- withholding: docs/internals/leader.md ---------------------------------------------------
  // Takes a sealed object out of the index, so that only the calls of this section and
  // set_safety() see it, and its id is free. It keeps its place, views and owners' pins; its holds
  // end. An earlier withheld object of that id is removed. A create that lacks room drops withheld
  // objects first, as far as it may drop them at all.
  // REQUIRES: it is a primary, and storage has no record of it.
  void withhold(const ObjectId& id);
  // Returns it to the index as it was. Nothing: it is not withheld, or its id is taken.
  std::optional<Placement> release_withheld(const ObjectId& id);
  // As withdraw(). Not withheld: no effect.
  void remove_withheld(const ObjectId& id);
  std::optional<Placement> withheld(const ObjectId& id) const;
  bool is_withheld(ObjectRef ref) const;
  // Also those in the fallback file.
  uint64_t withheld_count() const;
  // At most `count_max`. With storage, those that it is writing come last.
  std::vector<Placement> list_withheld(size_t count_max) const;

  // Keeps a sealed object from eviction on behalf of a named owner. Idempotent per owner.
  // kNotFound; kLimit: too many owners (store/owner_pins.hh).  REQUIRES: owner is 1..31 bytes.
  Result<void> pin(const ObjectId& id, std::string_view owner);
  // kNotFound, kNotOwner if `owner` has no pin on it.
  Result<void> unpin(const ObjectId& id, std::string_view owner);

  // Keeps a sealed object in memory as an owner's pin does, for a get that waits for other objects.
  // Holds add up, and a delete ends them. False: it is gone or unsealed.
  // These three follow a move: a `ref` from before it still names the object.
  bool hold(ObjectRef ref);
  // Has no effect on an object without a hold.
  void release_hold(ObjectRef ref);
  // Where the object is now. Nothing: it is gone or unsealed. It does not count as a use.
  std::optional<Placement> sealed(ObjectRef ref) const;
  bool is_sealed(ObjectRef ref) const;
  // The held objects in the arena. The ledger counts them as owner-pinned.
  const Holding& held() const;
  // The unsealed objects of kPullSession and of kSpillSession. These references, and those of
  // held() and ledger(), follow the store for as long as it lives.
  const Holding& being_pulled() const;
  const Holding& being_restored() const;

  // The object `ref`, sealed or not, if it is in the index. Costs no look at anybody's pins.
  std::optional<Sight> look(ObjectRef ref) const;
  // The same for a staged put of kStagedSession.
  std::optional<Sight> look_staged(ObjectRef ref) const;
  // The same by id.
  std::optional<Sight> look_up(const ObjectId& id) const;
  // The same by slot. No object is in a slot from slots_used() on.
  std::optional<Sight> look_at_slot(uint32_t slot) const;
  uint32_t slots_used() const;
  // The version of the object that a pin cell with this word holds, also if it has left the index.
  // 0: there is none.
  Version version_of_pin(uint64_t word) const;
  // The names of the objects in all slots, also of deleted and withheld ones. Pulled and restored
  // copies may be missing until complete_names() returns true. One call adds a few thousand.
  const NameIndex& names() const;
  bool complete_names();

  // For a walk over all sealed objects: those in the slots from `slot_cursor` on, as many as `out`
  // holds; moves the cursor behind them. 0: the walk is over. Begin with a cursor of 0. Every
  // object that is sealed all the while is among them, once. O(slots) for the whole walk. REQUIRES:
  // `out` is not empty.
  // `with_shown`: also the unsealed objects for which show_ready() was called.
  size_t list_sealed(uint32_t& slot_cursor, std::span<Placement> out,
                     bool with_shown = false) const;

  // Who is told from now on of what is sealed and what is gone, in the order in which they came.
  // Lifetime: until removed, or the store is gone. REQUIRES: not called by a listener.
  void add_listener(StoreListener& listener);
  void add_listener(ChangeListener& listener);
  void remove_listener(ChangeListener& listener);

  // ---- pooled memory: docs/internals/replicas.md ------------------------------------------------
  // While set, a create that is not urgent fails rather than drop a primary, also a cache object.
  void spare_primaries(bool are_spared);
  // These two learn the uses first. See store/room/arena_room.hh.
  void visit_coldest(Shelf shelf, uint64_t count_max, const ColdVisitor& visit);
  SpareRoom spare_room();
  // Evicts those that nobody reads. REQUIRES: visit_coldest() has just shown them as evictable.
  void evict(std::span<const ObjectRef> victims);
  Holding free_room(uint64_t size_bytes) const;
  // Whether it has had a cache object that storage would not take.
  bool has_had_cache() const;
  // It grows with each new object.
  uint64_t allocated_bytes() const;

  // ---- storage ---------------------------------------------------------------------------------
  // From now on a primary leaves memory only when it is safe elsewhere, or removed. `taken` must
  // outlive the store.
  void keep_only_copies(const TakenIds& taken);
  // While storage is full or fails, a create that finds no room drops cache objects.
  void set_storage_failing(bool is_failing);
  bool is_storage_failing() const;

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

  // ---- the fallback file: docs/internals/spill.md -----------------------------------------------
  // From now on there is one of so many bytes. REQUIRES: there was none.
  void set_fallback(uint64_t capacity_bytes);

  // As create(), but in the file, at an offset from the arena's size on. Unviewed objects there go
  // first if they may: their room is there when it was cleaned, so ask again.
  Result<Placement> create_in_file(const CreateSpec& spec);
  // From now on the end of the file is for kSpillSession only: as much as an object of so many
  // bytes takes, at most half of the file, and nothing if it fits into the reserve.
  void keep_room_in_file(uint64_t size_bytes);
  // Whether create_in_reserve() could ever take an object of so many transfer bytes.
  bool could_fit_in_reserve(uint64_t size_bytes) const;

  // What must be zeroed before it is room again, at most `bytes_max` at once; nothing: all is
  // clean. Offsets are those of the file.
  std::optional<FileRange> next_dirty(uint64_t bytes_max) const;
  void cleaned(const FileRange& range);

  // Objects in the file that could move into the arena now, had it room: the oldest `count_max`.
  std::vector<Placement> list_movable(size_t count_max);
  // Room in the arena for a copy of `from`, which kSpillSession fills.
  // Loses nothing. kOutOfMemory: see is_clearing(). kStale: gone, or evicted as storage has it.
  Result<Placement> begin_move(ObjectRef from);
  // `copy` is filled: the object moves there, as within the arena. False: somebody reads, spilled
  // or removed `from` meanwhile. Either way `copy` is gone. REQUIRES: nothing is moving().
  bool end_move(ObjectRef from, ObjectRef copy);

  // What is known of the bytes of a sealed or withheld primary. Gone or removed: false, and no
  // effect.
  bool set_safety(ObjectRef ref, Safety safety);

  // Aborts what `session` has not sealed; returns how many. Its pin cells must no longer be seen by
  // Readers. Beyond a few thousand, the rest go with the next calls of reap().
  uint32_t end_session(SessionId session);

  // Makes a sealed secondary copy a primary, and tells where it is. Nothing: it is gone, removed,
  // or a primary already.
  std::optional<Placement> promote(ObjectRef ref);
  // Makes any sealed copy a primary that is never dropped, whatever its attributes say. Nothing: it
  // is gone or removed.
  std::optional<Placement> keep(ObjectRef ref);
  // Makes a sealed primary a secondary copy, which undoes keep(). Nothing: it is gone, removed or
  // secondary already, or storage has it or is writing it.
  std::optional<Placement> demote(ObjectRef ref);

  // Takes back withdrawn objects that nobody reads any more; returns how many. Call it when a
  // client rang after a release, when a session ended, and now and then while has_withdrawn().
  // One call frees a few thousand objects at most, and leaves the rest to reap_withdrawn().
  uint32_t reap();
  // The same if withdraw() was called since; one look at who reads them, however many they are.
  void reap_withdrawn();
  bool has_withdrawn() const;

  // The counters, kept as things happen, and the same counted anew from the table (for audits).
  const Ledger& ledger() const;
  Ledger recount() const;
  // The same in slices, between which the store may change. The call that ends the count returns
  // it, as of that call.
  std::optional<Ledger> recount_slice();

  const StoreCounters& counters() const;
  // StoreCounters::work alone.
  uint64_t work_spent() const;
  uint32_t slot_count() const;
  uint32_t slots_taken() const;
  // Those that are not kept for the reserve.
  uint32_t arena_slot_count() const;
  // No more objects now, however small.
  bool is_table_full() const;
  // The largest single extent that is free now.
  uint64_t largest_free_bytes() const;

  // Reads all pins, so it is for error messages. Where thousands of objects cannot move, it tells
  // what the search of a create() has found, if that failed and nothing was created since.
  Fragmentation fragmentation();

  // Tells `use` of each piece of the arena that no object has.
  using UseFree = std::function<void(uint64_t offset, uint64_t size_bytes)>;
  void visit_free(const UseFree& use);

  // Who holds memory that cannot be evicted now: unsealed by session, viewed by session, pinned by
  // owner name; largest first, at most `entries_max`.
  std::vector<Blocker> blockers(uint32_t entries_max);
  // The objects that could be evicted, did clients not view them; each once, by ascending slot.
  std::vector<Placement> viewed();

  // For a restart: see store/succession.hh. save() ends a move first.
  SavedStore save(const std::function<void(SavedObject&)>& visit);
  Adoption adopt(const SavedStore& saved);

  // Aborts the process if any internal structure contradicts another. For tests; slow.
  void check_invariants() const;

 private:
  struct Parts;

  // How long the object is, unless it could not be created even in an empty arena.
  Result<uint64_t> admissible_bytes(const CreateSpec& spec);
  bool make_room(const CreateSpec& spec, uint64_t size_bytes, uint32_t work_max, Search search);
  bool displace_copy(uint32_t slot, const CreateSpec& spec);
  // Whether `ref` is unsealed and of `session`.
  Result<void> check_creator(ObjectRef ref, SessionId session) const;
  std::optional<uint32_t> sealed_slot(const ObjectId& id) const;
  bool is_there(ObjectRef ref) const;
  Sight sight(uint32_t slot) const;
  void stop_readers(uint32_t slot);
  void remove_sealed(uint32_t slot);

  const std::unique_ptr<Parts> parts_;
  VersionFloors floors_;
};

}  // namespace obj
