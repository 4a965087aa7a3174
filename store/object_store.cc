// SPDX-License-Identifier: Apache-2.0
#include "store/object_store.hh"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/check.hh"
#include "store/file/file_residents.hh"
#include "store/inventory.hh"
#include "store/object_table.hh"
#include "store/owner_pins.hh"
#include "store/pin_scan.hh"
#include "store/reaper.hh"
#include "store/room/arena_mover.hh"
#include "store/room/blockers.hh"
#include "store/room/cache_sacrifice.hh"
#include "store/room/reserve_residents.hh"
#include "store/room/room_maker.hh"
#include "store/room/spill_choice.hh"
#include "store/shared/pin_cell.hh"
#include "store/succession.hh"

namespace obj {
namespace {

std::unexpected<Error> failure(ErrorCode code, const char* where) {
  return std::unexpected(Error{code, 0, where});
}

// Takes it out of the index. Nothing: it is not there, or its creator still has it, who gives its
// memory back.
std::optional<uint32_t> unlink_sealed(Inventory& inventory, const ObjectId& id) {
  const auto slot = inventory.table().find(id);
  if (!slot) return std::nullopt;
  inventory.unlink(*slot);
  return inventory.entry(*slot).place == Place::kUnsealed ? std::nullopt : slot;
}

}  // namespace

struct ObjectStore::Parts {
  Parts(ObjectTable& table, uint64_t arena_bytes, Readers& readers, uint64_t reserve_bytes)
      : inventory(table, arena_bytes, reserve_bytes),
        pins(inventory, readers),
        mover(inventory),
        leases(inventory, readers),
        reaper(inventory, pins),
        room(inventory, pins, readers, mover, leases),
        cache(inventory),
        spill_choice(inventory, pins, leases),
        create_outlook(inventory, pins, leases),
        load_outlook(inventory, pins, leases),
        residents(inventory, pins, owner_pins, room),
        reserve(inventory, pins, owner_pins) {}

  void release_if_unowned(uint32_t slot) {
    if (inventory.puts().is_held(slot) || owner_pins.count(slot) > 0) return;
    if (inventory.entry(slot).place == Place::kOwnerPinned) inventory.release_from_owner(slot);
  }

  std::unexpected<Error> refuse_repeated(uint32_t slot, const CreateSpec& spec);
  void catch_up_on_uses();
  void learn_earlier_uses();
  Room find_room(const CreateSpec& spec, uint64_t size_bytes, Search search, WorkBudget& budget);
  Room drop_withheld(uint64_t size_bytes, WorkBudget& budget);
  void remove_withheld(const ObjectId& id);

  Inventory inventory;
  OwnerPins owner_pins;
  PinScan pins;
  ArenaMover mover;
  LeasedMoves leases;
  Reaper reaper;
  RoomMaker room;
  CacheSacrifice cache;
  const TakenIds* taken = nullptr;  // null: none
  SpillChoice spill_choice;
  SpillOutlook create_outlook;
  SpillOutlook load_outlook;
  FileResidents residents;
  ReserveResidents reserve;
  uint64_t kept_in_file_bytes = 0;  // at its end, for kSpillSession
  uint64_t catch_up_at_bytes = 0;   // of Inventory::allocated_bytes(), as is the next
  uint64_t next_turnover_bytes = 0;
  uint64_t next_learning_stamp = 0;           // of learn_earlier_uses()
  std::array<uint64_t, 2> turnover_stamps{};  // of the last two turnovers, the earlier first
  bool is_clearing = false;
  bool is_searching = false;  // says nothing unless is_clearing
  bool is_search_slow = false;
  bool is_storage_failing = false;
  bool expects_spills = false;
  bool spares_primaries = false;
  std::map<ObjectId, uint32_t> withheld;  // their slots
  StoreCounters counters;
};

ObjectStore::ObjectStore(ObjectTable& table, uint64_t arena_bytes, Readers& readers,
                         uint64_t reserve_bytes)
    : parts_(std::make_unique<Parts>(table, arena_bytes, readers, reserve_bytes)) {}
ObjectStore::~ObjectStore() = default;

// The copy may be of an object that has been deleted: a node that only pulls is not a holder, so
// the delete did not wait for it. The memory comes back when the pull or restore ends.
// The same goes for what a dead client has left, and the reaper has not come to yet.
bool ObjectStore::displace_copy(uint32_t slot, const CreateSpec& spec) {
  const ObjectEntry& entry = parts_->inventory.entry(slot);
  const bool is_loading = entry.place == Place::kUnsealed && entry.role == CopyRole::kSecondary;
  const bool is_left = parts_->reaper.has_ended(entry.creator);
  if (!is_left && (!is_loading || spec.creator > kClientSessionMax)) return false;
  parts_->inventory.unlink(slot);
  return true;
}

// A client that puts an object again still wants it.
[[gnu::noinline]] std::unexpected<Error> ObjectStore::Parts::refuse_repeated(
    uint32_t slot, const CreateSpec& spec) {
  if (spec.creator <= kClientSessionMax) {
    learn_earlier_uses();
    inventory.refresh(inventory.entry(slot));
  }
  return failure(ErrorCode::kExists, "create");
}

// Before a use that objd sees itself, or the touches that wait in the logs would count as later.
// Reading the logs of a hundred sessions takes a few microseconds, hence the pause.
void ObjectStore::Parts::learn_earlier_uses() {
  constexpr uint64_t kPauseNs = 100'000;
  if (inventory.recency().now() < next_learning_stamp) return;
  room.drain_touches();
  next_learning_stamp = inventory.recency().now() + kPauseNs;
}

// A use gets its stamp when the store learns of it. While nothing is evicted, this keeps old uses
// from counting as later than new puts. A *turnover* is the allocation of one arena of bytes.
[[gnu::noinline]] void ObjectStore::Parts::catch_up_on_uses() {
  constexpr uint64_t kTimesATurnover = 16;
  const uint64_t allocated_bytes = inventory.allocated_bytes();
  const uint64_t capacity_bytes = inventory.ledger().capacity_bytes;
  catch_up_at_bytes = allocated_bytes + capacity_bytes / kTimesATurnover;
  room.drain_touches();
  if (allocated_bytes >= next_turnover_bytes) {
    next_turnover_bytes = allocated_bytes + capacity_bytes;
    turnover_stamps = {turnover_stamps[1], inventory.recency().now()};
  }
  inventory.cool_copies(turnover_stamps[0], WorkBudget::kLooksMax);
}

// How long the object is, unless it could not be created even in an empty arena.
[[gnu::always_inline]] inline Result<uint64_t> ObjectStore::admissible_bytes(
    const CreateSpec& spec) {
  const auto [slot, has_room] = parts_->inventory.table().chain_of(spec.id);
  if (slot && spec.is_staged()) {
    parts_->inventory.refresh(parts_->inventory.entry(*slot));  // so that it is not evicted for it
    if (!parts_->inventory.table().has_room_for(spec.id)) {
      return failure(ErrorCode::kLimit, "index chain");
    }
  } else if (slot && !displace_copy(*slot, spec)) {
    return parts_->refuse_repeated(*slot, spec);
  }
  const bool is_taken =
      parts_->taken != nullptr && spec.creator != kSpillSession && parts_->taken->is_taken(spec.id);
  if (is_taken && !spec.is_staged()) return failure(ErrorCode::kExists, "create");
  // Before anything is added to it: a client may ask for 2^64 - 1 bytes.
  const uint64_t capacity_bytes = parts_->inventory.extents().capacity_bytes();
  if (spec.data_bytes > capacity_bytes) return failure(ErrorCode::kTooLarge, "create");
  const uint64_t size_bytes = transfer_bytes(spec.data_bytes, spec.metadata_bytes);
  if (size_bytes > capacity_bytes) return failure(ErrorCode::kTooLarge, "create");
  // A copy that was displaced has left room in the chain.
  if (!slot && !has_room) return failure(ErrorCode::kLimit, "index chain");
  return size_bytes;
}

// Each object of a multi-get is created, sealed, held and released. Those four are flattened for
// the limits of docs/performance.md, and their large, rare callees are marked noinline.
[[gnu::flatten]] Result<Placement> ObjectStore::create(const CreateSpec& spec, uint32_t work_max,
                                                       Search search) {
  parts_->is_clearing = false;
  OBJ_TRY(const uint64_t size_bytes, admissible_bytes(spec));
  if (!parts_->inventory.has_room(size_bytes) && !make_room(spec, size_bytes, work_max, search)) {
    return failure(ErrorCode::kOutOfMemory, "create");
  }
  if (parts_->inventory.allocated_bytes() >= parts_->catch_up_at_bytes) parts_->catch_up_on_uses();
  const ObjectRef ref = parts_->inventory.add(spec, size_bytes);
  return parts_->inventory.placement(ref.slot);
}

[[gnu::noinline]] bool ObjectStore::make_room(const CreateSpec& spec, uint64_t size_bytes,
                                              uint32_t work_max, Search search) {
  // Short searches are free, so that a turn with many creates in a small store never runs out.
  constexpr uint64_t kFreeLooks = 256;
  WorkBudget budget(work_max);
  const Room room = parts_->find_room(spec, size_bytes, search, budget);
  parts_->counters.work += budget.spent() + budget.looks() - std::min(budget.looks(), kFreeLooks);
  parts_->counters.looks += budget.looks();
  parts_->is_clearing = room == Room::kUnfinished;
  parts_->is_searching = budget.is_cut();
  return room == Room::kThere;
}

Room ObjectStore::Parts::find_room(const CreateSpec& spec, uint64_t size_bytes, Search search,
                                   WorkBudget& budget) {
  // What is deleted goes before what is not; nobody says when its last reader let go.
  do {
    if (reaper.reap() > 0 && inventory.has_room(size_bytes)) return Room::kThere;
  } while (reaper.is_due() && budget.is_unlimited());
  if (reaper.is_due()) return Room::kUnfinished;
  const bool spares = spares_primaries && !spec.is_urgent;
  const RoomMaker::Request request{
      .extent_bytes = ExtentAllocator::extent_bytes(size_bytes),
      .may_drop = !inventory.has_storage() && !spec.spares_only_copies && !spares,
      .may_spill = expects_spills && !spec.is_urgent,
      .search = search,
      .spares_cache = spares && inventory.has_had_cache()};
  Room found =
      request.may_drop && !withheld.empty() ? drop_withheld(size_bytes, budget) : Room::kNone;
  if (found != Room::kNone) return found;
  if (!is_storage_failing || spares) cache.stop();
  if (!cache.is_paused()) found = room.make_room(request, budget);
  while (found == Room::kNone && is_storage_failing && !spares) {
    const Room given = cache.give_up(size_bytes, budget);
    if (given != Room::kThere) return given;
    found = room.make_room(request, budget);
  }
  return found;
}

// Otherwise a cache that a returning node withholds would keep its memory until an operator acts.
Room ObjectStore::Parts::drop_withheld(uint64_t size_bytes, WorkBudget& budget) {
  constexpr size_t kBatchMax = 256;
  while (!inventory.has_room(size_bytes)) {
    std::vector<ObjectId> ids;
    uint64_t bytes = 0;
    for (const ObjectEntry& entry : inventory.lists().withheld) {
      if (entry.is_kept() || bytes > size_bytes || ids.size() == kBatchMax) break;
      const uint32_t slot = inventory.slot_of(entry);
      if (entry.is_apart() || owner_pins.count(slot) > 0) continue;
      ids.push_back(inventory.placement(slot).id);
      bytes += entry.size_bytes;
    }
    if (ids.empty()) return Room::kNone;
    if (!budget.look(2 * ids.size())) return Room::kUnfinished;
    for (const ObjectId& id : ids) remove_withheld(id);
    reaper.reap();
  }
  return Room::kThere;
}

uint64_t ObjectStore::evict_coldest(uint32_t count) {
  Parts& parts = *parts_;
  WorkBudget budget(count);
  uint64_t evicted = parts.room.evict_coldest(Worth::kClean, budget);
  if (evicted > 0) return evicted;
  if (!parts.inventory.has_storage()) return parts.room.evict_coldest(Worth::kOnlyCopy, budget);
  // The search passes over all colder only copies, so it serves several calls.
  constexpr uint64_t kGivenUpMax = 4096;
  WorkBudget search(UINT32_MAX);
  if (parts.cache.give_up(0, search, kGivenUpMax) == Room::kThere) {
    evicted = parts.room.evict_coldest(Worth::kClean, budget);
  }
  return evicted;
}

bool ObjectStore::has_unrecorded_droppable() const {
  const Inventory& inventory = parts_->inventory;
  return inventory.has_unspilled_cache() || ledger().secondary.objects > 0 ||
         inventory.recency().size(Worth::kClean) > ledger().spilled.objects;
}

bool ObjectStore::is_searching() const { return parts_->is_clearing && parts_->is_searching; }

void ObjectStore::stop_clearing() {
  parts_->is_clearing = false;
  parts_->room.stop_searches();
  parts_->cache.stop();
}

std::optional<bool> ObjectStore::could_fit(const CreateSpec& spec, uint32_t work_max) {
  reap_withdrawn();
  SpillOutlook& outlook =
      spec.creator > kClientSessionMax ? parts_->load_outlook : parts_->create_outlook;
  const uint64_t size_bytes = transfer_bytes(spec.data_bytes, spec.metadata_bytes);
  if (parts_->inventory.extents().fits(size_bytes)) {
    outlook.stop();
    return true;  // only a slot is missing
  }
  WorkBudget budget(work_max);
  const std::optional<bool> fits =
      outlook.could_fit(ExtentAllocator::extent_bytes(size_bytes), budget);
  parts_->counters.looks += budget.looks();
  parts_->is_search_slow = outlook.was_slow();
  return fits;
}

bool ObjectStore::is_search_slow() const { return parts_->is_search_slow; }

bool ObjectStore::could_fit_in_reserve(uint64_t size_bytes) const {
  return ExtentAllocator::extent_bytes(size_bytes) <= ledger().reserve_capacity_bytes;
}

Result<Placement> ObjectStore::create_in_reserve(const CreateSpec& spec) {
  OBJ_TRY(const uint64_t size_bytes, admissible_bytes(spec));
  if (!could_fit_in_reserve(size_bytes)) {
    return failure(ErrorCode::kTooLarge, "create in the reserve");
  }
  parts_->reserve.make_room(size_bytes);
  if (!parts_->reserve.has_room(size_bytes)) {
    return failure(ErrorCode::kOutOfMemory, "create in the reserve");
  }
  return parts_->inventory.placement(parts_->inventory.add_to_reserve(spec, size_bytes).slot);
}

Result<Placement> ObjectStore::create_in_file(const CreateSpec& spec) {
  OBJ_TRY(const uint64_t size_bytes, admissible_bytes(spec));
  const uint64_t kept_bytes = spec.creator == kSpillSession ? 0 : parts_->kept_in_file_bytes;
  const uint64_t end = parts_->inventory.file_room().capacity_bytes() - kept_bytes;
  if (FileRoom::range_bytes(size_bytes) > end) {
    return failure(ErrorCode::kTooLarge, "create in the fallback file");
  }
  const auto ref = parts_->inventory.has_slot()
                       ? parts_->inventory.add_to_file(spec, size_bytes, end)
                       : std::nullopt;
  if (ref) return parts_->inventory.placement(ref->slot);
  parts_->residents.make_room(size_bytes, end);
  return failure(ErrorCode::kOutOfMemory, "create in the fallback file");
}

void ObjectStore::keep_room_in_file(uint64_t size_bytes) {
  const uint64_t half_bytes =
      parts_->inventory.file_room().capacity_bytes() / 2 & ~(FileRoom::kGranuleBytes - 1);
  parts_->kept_in_file_bytes = could_fit_in_reserve(size_bytes)
                                   ? 0
                                   : std::min(FileRoom::range_bytes(size_bytes), half_bytes);
}

Result<Placement> ObjectStore::begin_move(ObjectRef from) {
  const auto room = parts_->residents.begin_move(from);
  parts_->is_clearing = !room && room.error().code == ErrorCode::kTimeout;
  if (parts_->is_clearing) return failure(ErrorCode::kOutOfMemory, "move");
  return room;
}

inline Result<void> ObjectStore::check_creator(ObjectRef ref, SessionId session) const {
  if (!parts_->inventory.table().holds(ref)) return failure(ErrorCode::kStale, "seal or abort");
  const ObjectEntry& entry = parts_->inventory.entry(ref.slot);
  if (entry.place >= Place::kWithdrawn) return failure(ErrorCode::kStale, "seal or abort");
  if (entry.place != Place::kUnsealed) return failure(ErrorCode::kInvalid, "seal or abort");
  if (entry.creator != session) return failure(ErrorCode::kNotOwner, "seal or abort");
  return {};
}

[[gnu::flatten]] Result<Placement> ObjectStore::seal(ObjectRef ref, SessionId session) {
  const auto allowed = check_creator(ref, session);
  if (!allowed) return std::unexpected(allowed.error());
  if (!parts_->inventory.entry(ref.slot).is_indexed) {
    // Removed meanwhile; its memory waited for this word of its creator, who may have been writing.
    parts_->inventory.discard(ref.slot);
    return failure(ErrorCode::kStale, "seal");
  }
  return parts_->inventory.seal(ref.slot);
}

bool ObjectStore::is_exclusive(ObjectRef ref, SessionId session) const {
  if (!parts_->inventory.table().holds(ref)) return false;
  const AttributesRef& attributes = parts_->inventory.puts()[ref.slot].attributes;
  return attributes && attributes->is_exclusive && check_creator(ref, session) &&
         parts_->inventory.entry(ref.slot).is_indexed;
}

std::optional<Placement> ObjectStore::staged(ObjectRef ref, SessionId session) const {
  const Inventory& inventory = parts_->inventory;
  if (!check_creator(ref, session) || !inventory.entry(ref.slot).is_staged) return std::nullopt;
  return inventory.placement(ref.slot);
}

bool ObjectStore::can_link(const ObjectId& id) const {
  const auto [slot, has_room] = parts_->inventory.table().chain_of(id);
  return slot.has_value() || has_room;
}

void ObjectStore::link_staged(ObjectRef ref) {
  ObjectEntry& entry = parts_->inventory.entry(ref.slot);
  OBJ_CHECK(entry.is_staged);
  entry.is_staged = false;
  entry.is_indexed = true;
  parts_->inventory.table().link(ref.slot);
}

Placement ObjectStore::complete_staged(ObjectRef ref, Version version, uint32_t origin) {
  ObjectEntry& entry = parts_->inventory.entry(ref.slot);
  OBJ_CHECK(entry.is_staged);
  parts_->inventory.lists().unsealed.remove(entry);
  entry.creator = kStagedSession;
  parts_->inventory.lists().unsealed.add(entry);
  parts_->inventory.puts()[ref.slot].version = version;
  ObjectTable& table = parts_->inventory.table();
  table.set_origin(ref.slot, origin);
  table.show_ready(ref.slot, table.transfer_bytes(ref.slot));
  return parts_->inventory.placement(ref.slot);
}

void ObjectStore::drop_staged(ObjectRef ref) {
  parts_->inventory.withdraw_unsealed(ref.slot);
  parts_->reaper.on_withdrawn();
}

void ObjectStore::remove_staged(ObjectRef ref) {
  if (parts_->inventory.table().holds(ref)) parts_->inventory.entry(ref.slot).is_staged = false;
}

Result<void> ObjectStore::show_ready(ObjectRef ref, SessionId session, uint64_t ready_bytes) {
  const auto allowed = check_creator(ref, session);
  if (!allowed) return allowed;
  if (!parts_->inventory.entry(ref.slot).is_indexed)
    return failure(ErrorCode::kStale, "show_ready");
  const ObjectTable& table = parts_->inventory.table();
  if (ready_bytes > table.transfer_bytes(ref.slot)) {
    return failure(ErrorCode::kInvalid, "show_ready");
  }
  if (ready_bytes >= table.ready_bytes(ref.slot))
    parts_->inventory.show_ready(ref.slot, ready_bytes);
  return {};
}

Result<void> ObjectStore::abort(ObjectRef ref, SessionId session) {
  const auto allowed = check_creator(ref, session);
  if (!allowed) return allowed;
  const ObjectEntry& entry = parts_->inventory.entry(ref.slot);
  const bool was_removed = !entry.is_indexed && !entry.is_staged;
  parts_->inventory.discard(ref.slot);
  if (was_removed) return failure(ErrorCode::kStale, "abort");
  return {};
}

[[gnu::always_inline]] inline std::optional<uint32_t> ObjectStore::sealed_slot(
    const ObjectId& id) const {
  const auto slot = parts_->inventory.table().find(id);
  if (!slot || parts_->inventory.table().state(*slot) != SlotState::kSealed) return std::nullopt;
  return slot;
}

std::optional<Placement> ObjectStore::find_sealed(const ObjectId& id) {
  const auto slot = sealed_slot(id);
  if (!slot) return std::nullopt;
  parts_->inventory.use(parts_->inventory.entry(*slot));
  return parts_->inventory.placement(*slot);
}

void ObjectStore::set_time(uint64_t now_ns) { parts_->inventory.recency().set_time(now_ns); }

std::optional<uint64_t> ObjectStore::age_ns(ObjectRef ref) const {
  const Inventory& inventory = parts_->inventory;
  if (!inventory.has_sealed(ref)) return std::nullopt;
  const ObjectEntry& entry = inventory.entry(ref.slot);
  return entry.place == Place::kOwnerPinned ? 0 : inventory.recency().age_ns(entry);
}

void ObjectStore::set_age(ObjectRef ref, uint64_t age_ns) {
  Inventory& inventory = parts_->inventory;
  if (!inventory.has_sealed(ref)) return;
  inventory.recency().set_used_at(inventory.entry(ref.slot),
                                  inventory.recency().stamp_of_age(age_ns));
}

void ObjectStore::refresh(ObjectRef ref) {
  Inventory& inventory = parts_->inventory;
  parts_->learn_earlier_uses();
  if (inventory.has_sealed(ref)) inventory.refresh(inventory.entry(ref.slot));
}

uint64_t ObjectStore::begin_batch() {
  parts_->learn_earlier_uses();
  return parts_->inventory.recency().begin_batch();
}

void ObjectStore::refresh(const ObjectId& id, uint64_t stamp) {
  const auto slot = sealed_slot(id);
  if (!slot) return;
  ObjectEntry& entry = parts_->inventory.entry(*slot);
  parts_->inventory.refresh(entry);
  parts_->inventory.recency().set_used_at(entry, stamp);
}

void ObjectStore::expect_reader(ObjectRef ref) {
  if (!is_there(ref)) return;
  const ObjectEntry& entry = parts_->inventory.entry(ref.slot);
  const bool is_safe = entry.role == CopyRole::kSecondary || entry.worth() == Worth::kClean;
  const bool can_leave = entry.place == Place::kEvictable && is_safe;
  if (can_leave) parts_->inventory.expect_reader(ref.slot);
}

uint64_t ObjectStore::unread_bytes() const { return parts_->inventory.recency().unread_bytes(); }

uint64_t ObjectStore::room_for_copies() const {
  const Inventory& inventory = parts_->inventory;
  return inventory.ledger().free_bytes + inventory.recency().bytes(Worth::kClean);
}

bool ObjectStore::is_unread(ObjectRef ref) const {
  return parts_->inventory.table().holds(ref) && parts_->inventory.entry(ref.slot).is_unread;
}

bool ObjectStore::forget_reader(ObjectRef ref) {
  if (!is_unread(ref)) return false;
  parts_->inventory.recency().forget_reader(parts_->inventory.entry(ref.slot));
  return true;
}

void ObjectStore::learn_uses() { parts_->room.drain_touches(); }

std::optional<ObjectDescription> ObjectStore::describe(const ObjectId& id) {
  return describe(std::span(&id, 1)).front();
}

std::vector<std::optional<ObjectDescription>> ObjectStore::describe(std::span<const ObjectId> ids) {
  std::vector<std::optional<ObjectDescription>> all;
  std::vector<ObjectRef> sealed;
  for (const ObjectId& id : ids) {
    const auto seen = look_up(id);
    if (!seen) {
      all.emplace_back();
      continue;
    }
    all.push_back(
        ObjectDescription{.placement = seen->placement,
                          .sealed = seen->sealed,
                          .owner_pins = parts_->owner_pins.count(seen->placement.ref.slot),
                          .views = 0,
                          .creator = seen->creator});
    if (seen->sealed) sealed.push_back(seen->placement.ref);
  }
  const std::vector<uint32_t> views = parts_->pins.count(sealed);
  auto next = views.begin();
  for (auto& each : all) {
    if (each && each->sealed) each->views = *next++;
  }
  return all;
}

std::optional<Sight> ObjectStore::look(ObjectRef ref) const {
  if (!parts_->inventory.table().holds(ref) || !parts_->inventory.entry(ref.slot).is_indexed)
    return std::nullopt;
  return sight(ref.slot);
}

std::optional<Sight> ObjectStore::look_staged(ObjectRef ref) const {
  return staged(ref, kStagedSession) ? std::optional(sight(ref.slot)) : std::nullopt;
}

std::optional<Sight> ObjectStore::look_up(const ObjectId& id) const {
  const auto slot = parts_->inventory.table().find(id);
  if (!slot) return std::nullopt;
  return sight(*slot);
}

std::optional<Sight> ObjectStore::look_at_slot(uint32_t slot) const {
  if (slot >= slots_used()) return std::nullopt;
  return look({slot, parts_->inventory.table().generation(slot)});
}

uint32_t ObjectStore::slots_used() const { return parts_->inventory.table().first_unused(); }

Version ObjectStore::version_of_pin(uint64_t word) const {
  const uint32_t slot = pin_slot(word);
  return parts_->inventory.table().is_pin_of(word, slot) ? parts_->inventory.placement(slot).version
                                                         : 0;
}

const NameIndex& ObjectStore::names() const { return parts_->inventory.puts().names(); }

bool ObjectStore::complete_names() { return parts_->inventory.puts().complete_names(); }

inline Sight ObjectStore::sight(uint32_t slot) const {
  const ObjectEntry& entry = parts_->inventory.entry(slot);
  return {
      .placement = parts_->inventory.placement(slot),
      .sealed = entry.place != Place::kUnsealed,
      .ready_bytes = parts_->inventory.table().ready_bytes(slot),
      .creator = entry.creator,
      .owner_pinned = entry.place == Place::kOwnerPinned && !parts_->inventory.puts().is_held(slot),
      .is_kept_in_place = entry.place == Place::kKept,
      .is_kept = entry.is_kept(),
      .is_being_spilled = entry.safety == Safety::kBeingSpilled,
      .is_held = entry.place == Place::kOwnerPinned && parts_->inventory.puts().is_held(slot)};
}

std::vector<Placement> ObjectStore::viewed() {
  std::vector<uint32_t> slots;
  parts_->pins.for_each([&](SessionId session, uint32_t slot) {
    const bool is_evictable = parts_->inventory.entry(slot).place == Place::kEvictable;
    if (session <= kClientSessionMax && is_evictable) slots.push_back(slot);
  });
  std::ranges::sort(slots);
  slots.erase(std::ranges::unique(slots).begin(), slots.end());
  std::vector<Placement> viewed;
  viewed.reserve(slots.size());
  for (const uint32_t slot : slots) viewed.push_back(parts_->inventory.placement(slot));
  return viewed;
}

void ObjectStore::keep_only_copies(const TakenIds& taken) {
  parts_->taken = &taken;
  parts_->inventory.expect_storage();
}

void ObjectStore::set_storage_failing(bool is_failing) { parts_->is_storage_failing = is_failing; }

bool ObjectStore::is_storage_failing() const { return parts_->is_storage_failing; }

void ObjectStore::spare_primaries(bool are_spared) { parts_->spares_primaries = are_spared; }

void ObjectStore::visit_coldest(Shelf shelf, uint64_t count_max, const ColdVisitor& visit) {
  learn_uses();
  visit_shelf(parts_->inventory, parts_->pins, shelf, count_max, visit);
}

void ObjectStore::evict(std::span<const ObjectRef> victims) { parts_->room.evict_chosen(victims); }

SpareRoom ObjectStore::spare_room() {
  learn_uses();
  return count_spare(parts_->inventory);
}

Holding ObjectStore::free_room(uint64_t size_bytes) const {
  return count_free(parts_->inventory, size_bytes);
}

bool ObjectStore::has_had_cache() const { return parts_->inventory.has_had_cache(); }
uint64_t ObjectStore::allocated_bytes() const { return parts_->inventory.allocated_bytes(); }

bool ObjectStore::choose_unsafe(uint64_t size_bytes, uint64_t bytes_max, size_t count_max,
                                std::vector<Placement>& out, uint32_t work_max) {
  const SpillChoice::Batch batch{.bytes_max = bytes_max, .count_max = count_max, .out = out};
  WorkBudget budget(work_max);
  Room room = Room::kNone;
  if (parts_->inventory.recency().size(Worth::kOnlyCopy) == 0) {
    parts_->spill_choice.stop();
  } else if (size_bytes == 0) {
    parts_->spill_choice.take_coldest(batch);
  } else {
    room = parts_->spill_choice.take_for(size_bytes, batch, budget);
  }
  parts_->counters.looks += budget.looks();
  if (room == Room::kNone && size_bytes > 0) {
    parts_->residents.choose_unsafe(size_bytes, count_max, out);
  }
  return room != Room::kUnfinished;
}

bool ObjectStore::is_there(ObjectRef ref) const {
  if (!parts_->inventory.table().holds(ref)) return false;
  const ObjectEntry& entry = parts_->inventory.entry(ref.slot);
  const bool is_sealed = entry.place != Place::kUnsealed && entry.place != Place::kWithdrawn;
  return is_sealed && entry.is_indexed;
}

bool ObjectStore::set_safety(ObjectRef ref, Safety safety) {
  if (!is_there(ref) && !is_withheld(ref)) return false;
  OBJ_CHECK(parts_->inventory.entry(ref.slot).role == CopyRole::kPrimary);
  if (safety == Safety::kBeingSpilled && moving() == ref) advance_move();  // storage reads it next
  parts_->inventory.set_safety(ref.slot, safety);
  return true;
}

std::optional<Placement> ObjectStore::promote(ObjectRef ref) {
  if (!is_there(ref) || parts_->inventory.entry(ref.slot).role == CopyRole::kPrimary)
    return std::nullopt;
  parts_->inventory.set_role(ref.slot, CopyRole::kPrimary,
                             parts_->inventory.entry(ref.slot).retention);
  return parts_->inventory.placement(ref.slot);
}

std::optional<Placement> ObjectStore::keep(ObjectRef ref) {
  if (!is_there(ref)) return std::nullopt;
  parts_->inventory.set_role(ref.slot, CopyRole::kPrimary, Retention::kKeep);
  return parts_->inventory.placement(ref.slot);
}

std::optional<Placement> ObjectStore::demote(ObjectRef ref) {
  Inventory& inventory = parts_->inventory;
  if (!is_there(ref) || !inventory.entry(ref.slot).is_only_copy()) return std::nullopt;
  inventory.set_role(ref.slot, CopyRole::kSecondary,
                     inventory.puts()[ref.slot].attributes->retention);
  return inventory.placement(ref.slot);
}

size_t ObjectStore::list_sealed(uint32_t& slot_cursor, std::span<Placement> out,
                                bool with_shown) const {
  OBJ_CHECK(!out.empty());
  const ObjectTable& table = parts_->inventory.table();
  size_t found = 0;
  for (; slot_cursor < table.first_unused() && found < out.size(); slot_cursor++) {
    const SlotState state = table.state(slot_cursor);
    const auto is_shown = [&] {
      const ObjectEntry& entry = parts_->inventory.entry(slot_cursor);
      return entry.is_shown && entry.is_indexed;
    };
    const bool is_partial = with_shown && state == SlotState::kCreating && is_shown();
    if (state != SlotState::kSealed && !is_partial) continue;
    out[found++] = parts_->inventory.placement(slot_cursor);
  }
  return found;
}

void ObjectStore::remove(const ObjectId& id) {
  if (const auto slot = unlink_sealed(parts_->inventory, id)) remove_sealed(*slot);
}

void ObjectStore::withdraw(const ObjectId& id) {
  const auto slot = unlink_sealed(parts_->inventory, id);
  if (!slot) return;
  stop_readers(*slot);
  parts_->inventory.withdraw(*slot);
  parts_->reaper.on_withdrawn();
}

Placement ObjectStore::seal_withdrawn(ObjectRef ref) {
  Inventory& inventory = parts_->inventory;
  OBJ_CHECK(inventory.table().holds(ref) && inventory.entry(ref.slot).place == Place::kUnsealed);
  if (inventory.entry(ref.slot).is_indexed) inventory.unlink(ref.slot);
  inventory.withdraw_unsealed(ref.slot);
  parts_->reaper.on_withdrawn();
  return inventory.placement(ref.slot);
}

std::optional<Placement> ObjectStore::withdrawn(ObjectRef ref) const {
  const Inventory& inventory = parts_->inventory;
  if (!inventory.table().holds(ref) || inventory.entry(ref.slot).place != Place::kWithdrawn) {
    return std::nullopt;
  }
  return inventory.placement(ref.slot);
}

void ObjectStore::reap_withdrawn() {
  if (parts_->reaper.is_due()) reap();
}

void ObjectStore::remove_all() {
  advance_move();
  while (!parts_->withheld.empty()) remove_withheld(ObjectId(parts_->withheld.begin()->first));
  const ObjectTable& table = parts_->inventory.table();
  for (uint32_t slot = 0; slot < table.first_unused(); slot++) {
    if (table.state(slot) != SlotState::kSealed) continue;
    parts_->inventory.unlink(slot);
    stop_readers(slot);
    parts_->inventory.withdraw(slot);
  }
  reap();
  while (parts_->reaper.is_due()) reap();
}

void ObjectStore::withhold(const ObjectId& id) {
  Inventory& inventory = parts_->inventory;
  const uint32_t slot = sealed_slot(id).value();
  const ObjectEntry& entry = inventory.entry(slot);
  OBJ_CHECK(entry.role == CopyRole::kPrimary && entry.safety != Safety::kSpilled);
  if (inventory.table().moving_slot() == slot) advance_move();
  remove_withheld(id);
  while (inventory.puts().is_held(slot)) inventory.puts().remove_hold(slot, entry);
  if (entry.place == Place::kOwnerPinned) inventory.release_from_owner(slot);
  inventory.withhold(slot);
  parts_->withheld[id] = slot;
}

std::optional<Placement> ObjectStore::release_withheld(const ObjectId& id) {
  Inventory& inventory = parts_->inventory;
  const bool is_taken = parts_->taken != nullptr && parts_->taken->is_taken(id);
  if (is_taken || !parts_->withheld.contains(id) || !inventory.table().chain_of(id).has_room) {
    return std::nullopt;
  }
  const uint32_t slot = parts_->withheld.extract(id).mapped();
  inventory.release_withheld(slot);
  if (parts_->owner_pins.count(slot) > 0 && inventory.entry(slot).awaits_owner()) {
    inventory.keep_for_owner(slot);
  }
  return inventory.placement(slot);
}

void ObjectStore::Parts::remove_withheld(const ObjectId& id) {
  const auto found = withheld.extract(id);
  if (found.empty()) return;
  owner_pins.remove_all(found.mapped(), inventory.entry(found.mapped()).size_bytes);
  const ObjectRef ref{found.mapped(), inventory.table().generation(found.mapped())};
  for (ChangeListener* const listener : inventory.listeners().all())
    listener->on_withheld_removed(ref);
  inventory.withdraw(ref.slot);
  reaper.on_withdrawn();
}

void ObjectStore::remove_withheld(const ObjectId& id) { parts_->remove_withheld(id); }

std::optional<Placement> ObjectStore::withheld(const ObjectId& id) const {
  const auto found = parts_->withheld.find(id);
  if (found == parts_->withheld.end()) return std::nullopt;
  return parts_->inventory.placement(found->second);
}

bool ObjectStore::is_withheld(ObjectRef ref) const {
  return parts_->inventory.table().holds(ref) &&
         parts_->inventory.entry(ref.slot).place == Place::kWithheld;
}

uint64_t ObjectStore::withheld_count() const { return parts_->withheld.size(); }

std::vector<Placement> ObjectStore::list_withheld(size_t count_max) const {
  std::vector<Placement> listed;
  for (const ObjectEntry& entry : parts_->inventory.lists().withheld) {
    if (listed.size() == count_max) break;
    listed.push_back(parts_->inventory.placement(parts_->inventory.slot_of(entry)));
  }
  return listed;
}

// Nobody begins to read it any more; who does already is to be looked for next.
void ObjectStore::stop_readers(uint32_t slot) {
  ObjectEntry& entry = parts_->inventory.entry(slot);
  OBJ_CHECK(!entry.is_indexed);
  parts_->owner_pins.remove_all(slot, entry.size_bytes);
  while (parts_->inventory.puts().is_held(slot)) parts_->inventory.puts().remove_hold(slot, entry);
  if (entry.place == Place::kOwnerPinned) parts_->inventory.release_from_owner(slot);
  parts_->inventory.begin_eviction(entry);
}

void ObjectStore::remove_sealed(uint32_t slot) {
  stop_readers(slot);
  const bool is_pinned = parts_->pins.count({slot, parts_->inventory.table().generation(slot)}) > 0;
  if (is_pinned) {
    parts_->inventory.withdraw(slot);
  } else {
    parts_->inventory.discard(slot);
  }
}

Result<void> ObjectStore::pin(const ObjectId& id, std::string_view owner) {
  const auto slot = sealed_slot(id);
  if (!slot) return failure(ErrorCode::kNotFound, "pin");
  const auto added =
      parts_->owner_pins.add(*slot, parts_->inventory.entry(*slot).size_bytes, owner);
  const bool is_first = added && parts_->inventory.entry(*slot).awaits_owner();
  if (is_first) parts_->inventory.keep_for_owner(*slot);
  return added;
}

Result<void> ObjectStore::unpin(const ObjectId& id, std::string_view owner) {
  const auto slot = sealed_slot(id);
  if (!slot) return failure(ErrorCode::kNotFound, "unpin");
  const auto removed =
      parts_->owner_pins.remove(*slot, parts_->inventory.entry(*slot).size_bytes, owner);
  if (removed) parts_->release_if_unowned(*slot);
  return removed;
}

[[gnu::flatten]] bool ObjectStore::hold(ObjectRef ref) {
  Inventory& inventory = parts_->inventory;
  if (!inventory.has_sealed(ref)) return false;
  inventory.puts().add_hold(ref.slot, inventory.entry(ref.slot));
  if (inventory.entry(ref.slot).awaits_owner()) inventory.keep_for_owner(ref.slot);
  return true;
}

[[gnu::flatten]] void ObjectStore::release_hold(ObjectRef ref) {
  Inventory& inventory = parts_->inventory;
  if (!inventory.has_sealed(ref) || !inventory.puts().is_held(ref.slot)) return;
  inventory.puts().remove_hold(ref.slot, inventory.entry(ref.slot));
  parts_->release_if_unowned(ref.slot);
}

[[gnu::flatten]] bool ObjectStore::is_sealed(ObjectRef ref) const {
  return parts_->inventory.has_sealed(ref);
}

std::optional<Placement> ObjectStore::sealed(ObjectRef ref) const {
  if (!parts_->inventory.has_sealed(ref)) return std::nullopt;
  return parts_->inventory.placement(ref.slot);
}

const Holding& ObjectStore::held() const { return parts_->inventory.puts().held(); }
const Holding& ObjectStore::being_pulled() const {
  return parts_->inventory.lists().unsealed.pulled();
}
const Holding& ObjectStore::being_restored() const {
  return parts_->inventory.lists().unsealed.restored();
}

const StoreCounters& ObjectStore::counters() const {
  parts_->counters.evicted = parts_->room.evicted();
  parts_->counters.moved = parts_->mover.moved();
  parts_->counters.pin_scans = parts_->pins.scans();
  for (const Holding& evicted : {parts_->residents.evicted(), parts_->reserve.evicted()}) {
    parts_->counters.evicted.objects += evicted.objects;
    parts_->counters.evicted.bytes += evicted.bytes;
  }
  return parts_->counters;
}

void ObjectStore::check_invariants() const {
  parts_->inventory.check_invariants();
  OBJ_CHECK(parts_->withheld.size() == parts_->inventory.lists().withheld.size());
  const ObjectTable& table = parts_->inventory.table();
  for (uint32_t slot = 0; slot < table.first_unused(); slot++) {
    const bool is_free = table.state(slot) == SlotState::kFree;
    // The file and the reserve keep no list of those that owners pin.
    if (!is_free && parts_->inventory.entry(slot).is_apart()) continue;
    if (is_withheld({slot, table.generation(slot)})) continue;
    const bool is_owned = !is_free && parts_->inventory.entry(slot).place == Place::kOwnerPinned;
    OBJ_CHECK(is_owned ==
              (parts_->owner_pins.count(slot) > 0 || parts_->inventory.puts().is_held(slot)));
  }
}

Result<void> ObjectStore::admissible(const CreateSpec& spec) {
  const auto size_bytes = admissible_bytes(spec);
  if (!size_bytes) return std::unexpected(size_bytes.error());
  return {};
}

// ---- the parts' own affairs ---------------------------------------------------------------------

VersionClock& ObjectStore::clock() { return parts_->inventory.puts().clock(); }
void ObjectStore::set_arena(std::span<std::byte> arena) { parts_->mover.set_arena(arena); }
void ObjectStore::set_workers(Workers& workers, std::function<void()> on_copied) {
  parts_->mover.set_workers(workers, std::move(on_copied));
}
void ObjectStore::set_origin_of(std::function<uint32_t(const Placement&)> origin_of) {
  parts_->mover.set_origin_of(std::move(origin_of));
}
std::optional<ObjectRef> ObjectStore::moving() const { return parts_->inventory.table().moving(); }
void ObjectStore::advance_move(uint32_t work_max) {
  WorkBudget budget(work_max);
  parts_->mover.advance(budget);
}
bool ObjectStore::is_copying() const { return parts_->mover.is_copying(); }
void ObjectStore::expect_spills(bool are_expected) { parts_->expects_spills = are_expected; }
Fragmentation ObjectStore::fragmentation() { return parts_->room.fragmentation(); }
uint64_t ObjectStore::work_spent() const { return parts_->counters.work; }
bool ObjectStore::is_clearing() const { return parts_->is_clearing; }
void ObjectStore::add_listener(StoreListener& listener) {
  parts_->inventory.listeners().add(listener);
}
void ObjectStore::add_listener(ChangeListener& listener) {
  parts_->inventory.listeners().add(listener);
}
void ObjectStore::remove_listener(ChangeListener& listener) {
  parts_->inventory.listeners().remove(listener);
}
void ObjectStore::set_fallback(uint64_t capacity_bytes) {
  parts_->inventory.set_file_capacity(capacity_bytes);
}
std::optional<FileRange> ObjectStore::next_dirty(uint64_t bytes_max) const {
  return parts_->inventory.file_room().next_dirty(bytes_max);
}
void ObjectStore::cleaned(const FileRange& range) { parts_->inventory.file_room().cleaned(range); }
std::vector<Placement> ObjectStore::list_movable(size_t count_max) {
  return parts_->residents.list_movable(count_max);
}
bool ObjectStore::end_move(ObjectRef from, ObjectRef copy) {
  return parts_->residents.end_move(from, copy, parts_->mover);
}
uint32_t ObjectStore::end_session(SessionId session) { return parts_->reaper.end_session(session); }
uint32_t ObjectStore::reap() { return parts_->reaper.reap(); }
bool ObjectStore::has_withdrawn() const { return parts_->reaper.has_work(); }
const Ledger& ObjectStore::ledger() const { return parts_->inventory.ledger(); }
Ledger ObjectStore::recount() const { return parts_->inventory.recount(); }
std::optional<Ledger> ObjectStore::recount_slice() {
  return parts_->inventory.recount_slice(WorkBudget::kLooksMax * WorkBudget::kSlotsALook);
}
uint32_t ObjectStore::slot_count() const { return parts_->inventory.table().slot_count(); }

uint32_t ObjectStore::slots_taken() const {
  return slot_count() - parts_->inventory.table().free_slots();
}

uint32_t ObjectStore::arena_slot_count() const {
  return slot_count() - parts_->inventory.reserve_slots();
}

bool ObjectStore::is_table_full() const { return !parts_->inventory.has_slot(); }

uint64_t ObjectStore::largest_free_bytes() const {
  return parts_->inventory.extents().largest_free_bytes();
}

void ObjectStore::visit_free(const UseFree& use) {
  for (ExtentAllocator* const part : {&parts_->inventory.extents(), &parts_->inventory.reserve()}) {
    for (Extent* extent = part->first(); extent != nullptr; extent = part->after(*extent)) {
      if (extent->is_free) use(extent->offset, extent->size_bytes);
    }
  }
}

SavedStore ObjectStore::save(const std::function<void(SavedObject&)>& visit) {
  advance_move();
  return save_objects(parts_->inventory, parts_->owner_pins, visit);
}

Adoption ObjectStore::adopt(const SavedStore& saved) {
  return {parts_->inventory, parts_->owner_pins, parts_->withheld, saved};
}

std::vector<Blocker> ObjectStore::blockers(uint32_t entries_max) {
  return find_blockers(parts_->inventory, parts_->owner_pins, parts_->pins, entries_max);
}

}  // namespace obj
