// SPDX-License-Identifier: Apache-2.0
#include "store/object_store.hh"

#include "base/check.hh"
#include "store/shared/pin_cell.hh"

namespace obj {
namespace {

std::unexpected<Error> failure(ErrorCode code, const char* where) {
  return std::unexpected(Error{code, 0, where});
}

// Takes it out of the index, and returns its slot if it was sealed. The creator of an unsealed one
// gives its memory back.
std::optional<uint32_t> unlink_sealed(Inventory& inventory, const ObjectId& id) {
  const auto slot = inventory.table().find(id);
  if (!slot) return std::nullopt;
  inventory.unlink(*slot);
  return inventory.entry(*slot).place == Place::kUnsealed ? std::nullopt : slot;
}

}  // namespace

ObjectStore::ObjectStore(ObjectTable& table, uint64_t arena_bytes, Readers& readers,
                         uint64_t reserve_bytes)
    : inventory_(table, arena_bytes, reserve_bytes),
      pins_(inventory_, readers),
      mover_(inventory_),
      leases_(inventory_, readers),
      reaper_(inventory_, pins_),
      maker_(inventory_, pins_, readers, mover_, leases_),
      uses_(inventory_, maker_),
      staged_(inventory_, reaper_),
      withheld_(inventory_, owner_pins_, reaper_, mover_),
      room_({inventory_, pins_, owner_pins_, leases_, reaper_, maker_, withheld_, counters_}),
      spill_choice_(inventory_, pins_, leases_),
      file_(inventory_, pins_, owner_pins_, room_, mover_),
      reserve_(inventory_, pins_, owner_pins_) {}

// A client that puts an object again still wants it.
[[gnu::noinline]] std::unexpected<Error> ObjectStore::refuse_repeated(uint32_t slot,
                                                                      const CreateSpec& spec) {
  if (spec.creator <= kClientSessionMax) {
    uses_.learn_earlier();
    inventory_.refresh(inventory_.entry(slot));
  }
  return failure(ErrorCode::kExists, "create");
}

// The copy may be of an object that has been deleted: a node that only pulls is not a holder, so
// the delete did not wait for it. The memory comes back when the pull or restore ends.
// The same goes for what a dead client has left, and the reaper has not come to yet.
bool ObjectStore::displace_copy(uint32_t slot, const CreateSpec& spec) {
  const ObjectEntry& entry = inventory_.entry(slot);
  const bool is_loading = entry.place == Place::kUnsealed && entry.role == CopyRole::kSecondary;
  const bool is_left = reaper_.has_ended(entry.creator);
  if (!is_left && (!is_loading || spec.creator > kClientSessionMax)) return false;
  inventory_.unlink(slot);
  return true;
}

[[gnu::always_inline]] inline Result<uint64_t> ObjectStore::admissible_bytes(
    const CreateSpec& spec) {
  const auto [slot, has_room] = table().chain_of(spec.id);
  if (slot && spec.is_staged()) {
    inventory_.refresh(inventory_.entry(*slot));  // so that it is not evicted for it
    if (!table().has_room_for(spec.id)) {
      return failure(ErrorCode::kLimit, "index chain");
    }
  } else if (slot && !displace_copy(*slot, spec)) {
    return refuse_repeated(*slot, spec);
  }
  const bool is_taken = spec.creator != kSpillSession && inventory_.is_taken(spec.id);
  if (is_taken && !spec.is_staged()) return failure(ErrorCode::kExists, "create");
  // Before anything is added to it: a client may ask for 2^64 - 1 bytes.
  const uint64_t capacity_bytes = inventory_.extents().capacity_bytes();
  if (spec.data_bytes > capacity_bytes) return failure(ErrorCode::kTooLarge, "create");
  const uint64_t size_bytes = transfer_bytes(spec.data_bytes, spec.metadata_bytes);
  if (size_bytes > capacity_bytes) return failure(ErrorCode::kTooLarge, "create");
  // A copy that was displaced has left room in the chain.
  if (!slot && !has_room) return failure(ErrorCode::kLimit, "index chain");
  return size_bytes;
}

// Each object of a multi-get is created, sealed, held and released. Those four are flattened for
// the limits of docs/internals/figures.md, and their large, rare callees are marked noinline.
[[gnu::flatten]] Result<Placement> ObjectStore::create(const CreateSpec& spec, uint32_t work_max,
                                                       Search search) {
  room_.begin_request();
  OBJ_TRY(const uint64_t size_bytes, admissible_bytes(spec));
  if (!inventory_.has_room(size_bytes) && !room_.make(spec, size_bytes, work_max, search)) {
    return failure(ErrorCode::kOutOfMemory, "create");
  }
  uses_.catch_up_if_due();
  const ObjectRef ref = inventory_.add(spec, size_bytes);
  return inventory_.placement(ref.slot);
}

Result<Placement> ObjectStore::create_in_reserve(const CreateSpec& spec) {
  OBJ_TRY(const uint64_t size_bytes, admissible_bytes(spec));
  if (!room_.could_fit_in_reserve(size_bytes)) {
    return failure(ErrorCode::kTooLarge, "create in the reserve");
  }
  reserve_.make_room(size_bytes);
  if (!reserve_.has_room(size_bytes)) {
    return failure(ErrorCode::kOutOfMemory, "create in the reserve");
  }
  return inventory_.placement(inventory_.add_to_reserve(spec, size_bytes).slot);
}

Result<Placement> ObjectStore::create_in_file(const CreateSpec& spec) {
  OBJ_TRY(const uint64_t size_bytes, admissible_bytes(spec));
  const uint64_t end = file_.end_for(spec.creator);
  if (FileRoom::range_bytes(size_bytes) > end) {
    return failure(ErrorCode::kTooLarge, "create in the fallback file");
  }
  const auto ref =
      inventory_.has_slot() ? inventory_.add_to_file(spec, size_bytes, end) : std::nullopt;
  if (ref) return inventory_.placement(ref->slot);
  file_.make_room(size_bytes, end);
  return failure(ErrorCode::kOutOfMemory, "create in the fallback file");
}

inline Result<void> ObjectStore::check_creator(ObjectRef ref, SessionId session) const {
  if (!table().holds(ref)) return failure(ErrorCode::kStale, "seal or abort");
  const ObjectEntry& entry = inventory_.entry(ref.slot);
  if (entry.place >= Place::kWithdrawn) return failure(ErrorCode::kStale, "seal or abort");
  if (entry.place != Place::kUnsealed) return failure(ErrorCode::kInvalid, "seal or abort");
  if (entry.creator != session) return failure(ErrorCode::kNotOwner, "seal or abort");
  return {};
}

[[gnu::flatten]] Result<Placement> ObjectStore::seal(ObjectRef ref, SessionId session) {
  const auto allowed = check_creator(ref, session);
  if (!allowed) return std::unexpected(allowed.error());
  if (!inventory_.entry(ref.slot).is_indexed) {
    // Removed meanwhile; its memory waited for this word of its creator, who may have been writing.
    inventory_.discard(ref.slot);
    return failure(ErrorCode::kStale, "seal");
  }
  return inventory_.seal(ref.slot);
}

bool ObjectStore::is_creating_cache(SessionId session) const {
  const auto& creators = inventory_.lists().unsealed.creators();
  const auto creator = creators.find(session);
  return creator != creators.end() &&
         std::ranges::any_of(creator->second.entries, [this](const ObjectEntry& entry) {
           return inventory_.puts()[inventory_.slot_of(entry)].attributes.is_cache();
         });
}

Result<void> ObjectStore::show_ready(ObjectRef ref, SessionId session, uint64_t ready_bytes) {
  const auto allowed = check_creator(ref, session);
  if (!allowed) return allowed;
  if (!inventory_.entry(ref.slot).is_indexed) return failure(ErrorCode::kStale, "show_ready");
  if (ready_bytes > table().transfer_bytes(ref.slot)) {
    return failure(ErrorCode::kInvalid, "show_ready");
  }
  if (ready_bytes >= table().ready_bytes(ref.slot)) inventory_.show_ready(ref.slot, ready_bytes);
  return {};
}

Result<void> ObjectStore::abort(ObjectRef ref, SessionId session) {
  const auto allowed = check_creator(ref, session);
  if (!allowed) return allowed;
  const ObjectEntry& entry = inventory_.entry(ref.slot);
  const bool was_removed = !entry.is_indexed && !entry.is_staged;
  inventory_.discard(ref.slot);
  if (was_removed) return failure(ErrorCode::kStale, "abort");
  return {};
}

std::optional<Placement> ObjectStore::find_sealed(const ObjectId& id) {
  const auto slot = table().find_sealed(id);
  if (!slot) return std::nullopt;
  inventory_.use(inventory_.entry(*slot));
  return inventory_.placement(*slot);
}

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
    all.push_back(ObjectDescription{.placement = seen->placement,
                                    .sealed = seen->sealed,
                                    .owner_pins = owner_pins_.count(seen->placement.ref.slot),
                                    .views = 0,
                                    .creator = seen->creator});
    if (seen->sealed) sealed.push_back(seen->placement.ref);
  }
  const std::vector<uint32_t> views = pins_.count(sealed);
  auto next = views.begin();
  for (auto& each : all) {
    if (each && each->sealed) each->views = *next++;
  }
  return all;
}

std::optional<ObjectInfo> ObjectStore::look(ObjectRef ref) const {
  if (!table().holds(ref) || !inventory_.entry(ref.slot).is_indexed) return std::nullopt;
  return info(ref.slot);
}

std::optional<ObjectInfo> ObjectStore::look_up(const ObjectId& id) const {
  const auto slot = table().find(id);
  if (!slot) return std::nullopt;
  return info(*slot);
}

std::optional<ObjectInfo> ObjectStore::look_at_slot(uint32_t slot) const {
  if (slot >= table().first_unused()) return std::nullopt;
  return look({slot, table().generation(slot)});
}

Version ObjectStore::version_of_pin(uint64_t word) const {
  const uint32_t slot = pin_slot(word);
  return table().is_pin_of(word, slot) ? inventory_.placement(slot).version : 0;
}

inline ObjectInfo ObjectStore::info(uint32_t slot) const {
  const ObjectEntry& entry = inventory_.entry(slot);
  return {.placement = inventory_.placement(slot),
          .sealed = entry.place != Place::kUnsealed,
          .ready_bytes = table().ready_bytes(slot),
          .creator = entry.creator,
          .owner_pinned = entry.place == Place::kOwnerPinned && !inventory_.puts().is_held(slot),
          .is_kept_in_place = entry.place == Place::kKept,
          .is_kept = entry.is_kept(),
          .is_being_spilled = entry.safety == Safety::kBeingSpilled,
          .is_held = entry.place == Place::kOwnerPinned && inventory_.puts().is_held(slot)};
}

bool ObjectStore::choose_unsafe(uint64_t size_bytes, uint64_t bytes_max, size_t count_max,
                                std::vector<Placement>& out, uint32_t work_max) {
  const SpillChoice::Batch batch{.bytes_max = bytes_max, .count_max = count_max, .out = out};
  WorkBudget budget(work_max);
  Room room = Room::kNone;
  if (inventory_.recency().size(Worth::kOnlyCopy) == 0) {
    spill_choice_.stop();
  } else if (size_bytes == 0) {
    spill_choice_.take_coldest(batch);
  } else {
    room = spill_choice_.take_for(size_bytes, batch, budget);
  }
  counters_.looks += budget.looks();
  if (room == Room::kNone && size_bytes > 0) {
    file_.choose_unsafe(size_bytes, count_max, out);
  }
  return room != Room::kUnfinished;
}

bool ObjectStore::is_there(ObjectRef ref) const {
  if (!table().holds(ref)) return false;
  const ObjectEntry& entry = inventory_.entry(ref.slot);
  const bool is_sealed = entry.place != Place::kUnsealed && entry.place != Place::kWithdrawn;
  return is_sealed && entry.is_indexed;
}

bool ObjectStore::set_safety(ObjectRef ref, Safety safety) {
  if (!is_there(ref) && !withheld_.contains(ref)) return false;
  OBJ_CHECK(inventory_.entry(ref.slot).role == CopyRole::kPrimary);
  if (safety == Safety::kBeingSpilled && table().moving() == ref)
    mover_.advance();  // storage reads it next
  inventory_.set_safety(ref.slot, safety);
  return true;
}

std::optional<Placement> ObjectStore::promote(ObjectRef ref) {
  if (!is_there(ref) || inventory_.entry(ref.slot).role == CopyRole::kPrimary) return std::nullopt;
  inventory_.set_role(ref.slot, CopyRole::kPrimary);
  return inventory_.placement(ref.slot);
}

std::optional<Placement> ObjectStore::demote(ObjectRef ref) {
  if (!is_there(ref) || !inventory_.entry(ref.slot).is_only_copy()) return std::nullopt;
  inventory_.set_role(ref.slot, CopyRole::kSecondary);
  return inventory_.placement(ref.slot);
}

size_t ObjectStore::list_sealed(uint32_t& slot_cursor, std::span<Placement> out,
                                bool with_shown) const {
  OBJ_CHECK(!out.empty());
  size_t found = 0;
  for (; slot_cursor < table().first_unused() && found < out.size(); slot_cursor++) {
    const SlotState state = table().state(slot_cursor);
    const auto is_shown = [&] {
      const ObjectEntry& entry = inventory_.entry(slot_cursor);
      return entry.is_shown && entry.is_indexed;
    };
    const bool is_partial = with_shown && state == SlotState::kCreating && is_shown();
    if (state != SlotState::kSealed && !is_partial) continue;
    out[found++] = inventory_.placement(slot_cursor);
  }
  return found;
}

void ObjectStore::remove(const ObjectId& id) {
  if (const auto slot = unlink_sealed(inventory_, id)) remove_sealed(*slot);
}

void ObjectStore::withdraw(const ObjectId& id) {
  const auto slot = unlink_sealed(inventory_, id);
  if (!slot) return;
  stop_readers(*slot);
  inventory_.withdraw(*slot);
  reaper_.on_withdrawn();
}

Placement ObjectStore::seal_withdrawn(ObjectRef ref) {
  OBJ_CHECK(table().holds(ref) && inventory_.entry(ref.slot).place == Place::kUnsealed);
  if (inventory_.entry(ref.slot).is_indexed) inventory_.unlink(ref.slot);
  inventory_.withdraw_unsealed(ref.slot);
  reaper_.on_withdrawn();
  return inventory_.placement(ref.slot);
}

std::optional<Placement> ObjectStore::withdrawn(ObjectRef ref) const {
  if (!table().holds(ref) || inventory_.entry(ref.slot).place != Place::kWithdrawn) {
    return std::nullopt;
  }
  return inventory_.placement(ref.slot);
}

void ObjectStore::remove_all() {
  mover_.advance();
  withheld_.remove_all();
  for (uint32_t slot = 0; slot < table().first_unused(); slot++) {
    if (table().state(slot) != SlotState::kSealed) continue;
    inventory_.unlink(slot);
    stop_readers(slot);
    inventory_.withdraw(slot);
  }
  reaper_.reap();
  while (reaper_.is_due()) reaper_.reap();
}

// Stops new readers. The caller must then look for those that read it already.
void ObjectStore::stop_readers(uint32_t slot) {
  ObjectEntry& entry = inventory_.entry(slot);
  OBJ_CHECK(!entry.is_indexed);
  owner_pins_.remove_all(slot, entry.size_bytes);
  while (inventory_.puts().is_held(slot)) inventory_.puts().remove_hold(slot, entry);
  if (entry.place == Place::kOwnerPinned) inventory_.release_from_owner(slot);
  inventory_.begin_eviction(entry);
}

void ObjectStore::remove_sealed(uint32_t slot) {
  stop_readers(slot);
  const bool is_pinned = pins_.count({slot, table().generation(slot)}) > 0;
  if (is_pinned) {
    inventory_.withdraw(slot);
  } else {
    inventory_.discard(slot);
  }
}

Result<void> ObjectStore::pin(const ObjectId& id, std::string_view owner) {
  const auto slot = table().find_sealed(id);
  if (!slot) return failure(ErrorCode::kNotFound, "pin");
  const auto added = owner_pins_.add(*slot, inventory_.entry(*slot).size_bytes, owner);
  const bool is_first = added && inventory_.entry(*slot).awaits_owner();
  if (is_first) inventory_.keep_for_owner(*slot);
  return added;
}

Result<void> ObjectStore::unpin(const ObjectId& id, std::string_view owner) {
  const auto slot = table().find_sealed(id);
  if (!slot) return failure(ErrorCode::kNotFound, "unpin");
  const auto removed = owner_pins_.remove(*slot, inventory_.entry(*slot).size_bytes, owner);
  if (removed) release_if_unowned(*slot);
  return removed;
}

inline void ObjectStore::release_if_unowned(uint32_t slot) {
  if (inventory_.puts().is_held(slot) || owner_pins_.count(slot) > 0) return;
  if (inventory_.entry(slot).place == Place::kOwnerPinned) inventory_.release_from_owner(slot);
}

[[gnu::flatten]] bool ObjectStore::hold(ObjectRef ref) {
  if (!inventory_.has_sealed(ref)) return false;
  inventory_.puts().add_hold(ref.slot, inventory_.entry(ref.slot));
  if (inventory_.entry(ref.slot).awaits_owner()) inventory_.keep_for_owner(ref.slot);
  return true;
}

[[gnu::flatten]] void ObjectStore::release_hold(ObjectRef ref) {
  if (!inventory_.has_sealed(ref) || !inventory_.puts().is_held(ref.slot)) return;
  inventory_.puts().remove_hold(ref.slot, inventory_.entry(ref.slot));
  release_if_unowned(ref.slot);
}

std::optional<Placement> ObjectStore::sealed(ObjectRef ref) const {
  if (!inventory_.has_sealed(ref)) return std::nullopt;
  return inventory_.placement(ref.slot);
}

const StoreCounters& ObjectStore::counters() const {
  counters_.evicted = maker_.evicted();
  counters_.moved = mover_.moved();
  counters_.pin_scans = pins_.scans();
  for (const Holding& evicted : {file_.evicted(), reserve_.evicted()}) {
    counters_.evicted.objects += evicted.objects;
    counters_.evicted.bytes += evicted.bytes;
  }
  return counters_;
}

void ObjectStore::check_invariants() const {
  inventory_.check_invariants();
  OBJ_CHECK(withheld_.size() == inventory_.lists().withheld.size());
  for (uint32_t slot = 0; slot < table().first_unused(); slot++) {
    const bool is_free = table().state(slot) == SlotState::kFree;
    // The file and the reserve keep no list of those that owners pin.
    if (!is_free && inventory_.entry(slot).is_apart()) continue;
    if (withheld_.contains({slot, table().generation(slot)})) continue;
    const bool is_owned = !is_free && inventory_.entry(slot).place == Place::kOwnerPinned;
    OBJ_CHECK(is_owned == (owner_pins_.count(slot) > 0 || inventory_.puts().is_held(slot)));
  }
}

Result<void> ObjectStore::admissible(const CreateSpec& spec) {
  const auto size_bytes = admissible_bytes(spec);
  if (!size_bytes) return std::unexpected(size_bytes.error());
  return {};
}

SavedStore ObjectStore::save(const std::function<void(SavedObject&)>& visit) {
  mover_.advance();
  return save_objects(inventory_, owner_pins_, visit);
}

}  // namespace obj
