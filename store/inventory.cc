// SPDX-License-Identifier: Apache-2.0
#include "store/inventory.hh"

#include <algorithm>
#include <map>
#include <utility>

#include "base/check.hh"
#include "store/room/work_budget.hh"

namespace obj {
namespace {

// Of discard(): how many objects ahead of the one in hand.
constexpr size_t kLookAhead = 16;
// Of the table's slots: what fills the table with small objects must not keep restores out either.
constexpr uint32_t kReserveSlotsShare = 64;

[[gnu::always_inline]] inline void take_from(Holding& holding, uint64_t bytes) {
  OBJ_CHECK(holding.objects > 0);
  OBJ_CHECK(holding.bytes >= bytes);
  holding.remove(bytes);
}

// The lines of `ledger` in which the object is counted: change(Holding&) for each.
template <class Change>
[[gnu::always_inline]] inline void for_each_account(Ledger& ledger, const ObjectEntry& entry,
                                                    Change change) {
  if (entry.is_apart()) return change(entry.is_in_file ? ledger.fallback : ledger.reserve);
  if (entry.place == Place::kUnsealed) return change(ledger.unsealed);
  if (entry.place >= Place::kWithdrawn) {
    if (entry.place == Place::kWithdrawn) return change(ledger.withdrawn);
    if (entry.safety == Safety::kKept) change(ledger.withheld_kept);
    return change(ledger.withheld);
  }
  change(ledger.sealed);
  if (entry.place == Place::kOwnerPinned) change(ledger.owner_pinned);
  if (entry.is_kept()) change(ledger.kept);
  if (entry.place == Place::kKept) change(ledger.kept_in_place);
  if (entry.role == CopyRole::kSecondary) return change(ledger.secondary);
  if (entry.safety == Safety::kBeingSpilled) change(ledger.being_spilled);
  if (entry.safety == Safety::kSpilled) change(ledger.spilled);
}

bool is_unspilled_cache(const ObjectEntry& entry) {
  return entry.retention == Retention::kCache && entry.place == Place::kEvictable &&
         entry.worth() == Worth::kOnlyCopy;
}

}  // namespace

void Inventory::prefetch(uint32_t slot) const {
  entries_.prefetch(slot);
  table_.prefetch_slot(slot);
}

Inventory::Inventory(ObjectTable& table, uint64_t arena_bytes, uint64_t reserve_bytes)
    : table_(table),
      entries_(table.slot_count()),
      puts_(table.slot_count()),
      extents_(arena_bytes - reserve_bytes),
      reserve_(reserve_bytes, reserve_bytes == 0 ? 0 : arena_bytes - reserve_bytes),
      reserve_slots_(reserve_bytes == 0 ? 0 : table.slot_count() / kReserveSlotsShare) {
  ledger_.reserve_capacity_bytes = reserve_.capacity_bytes();
  ledger_.capacity_bytes = extents_.capacity_bytes();
  ledger_.free_bytes = extents_.free_bytes();
}

Safety Inventory::safety_of_only_copy(const ObjectEntry& entry) const {
  if (has_storage() || entry.role == CopyRole::kSecondary) return Safety::kOnlyCopy;
  return entry.retention == Retention::kKeep ? Safety::kKept : Safety::kExpendable;
}

// Not inlined: the map would cost every other object a large stack frame.
[[gnu::noinline]] void Inventory::count_in_scope(const ObjectEntry& entry, bool is_added) {
  const ScopeId scope = puts_[slot_of(entry)].attributes->scope;
  if (scope == kNoScope) return;
  if (is_added) return lists_.kept_by_scope[scope].add(entry.size_bytes);
  const auto held = lists_.kept_by_scope.find(scope);
  take_from(held->second, entry.size_bytes);
  if (held->second.objects == 0) lists_.kept_by_scope.erase(held);
}

[[gnu::always_inline]] inline void Inventory::enter_kept(ObjectEntry& entry) {
  entry.used_at = recency_.next_stamp();
  lists_.kept.push_back(entry);
  if (puts_[slot_of(entry)].attributes) count_in_scope(entry, true);
}

[[gnu::always_inline]] inline void Inventory::leave_kept(ObjectEntry& entry) {
  lists_.kept.erase(lists_.kept.iterator_to(entry));
  if (!lists_.kept_by_scope.empty()) count_in_scope(entry, false);
}

[[gnu::always_inline]] inline void Inventory::count(const ObjectEntry& entry) {
  const uint64_t bytes = entry.size_bytes;
  for_each_account(ledger_, entry, [bytes](Holding& account) { account.add(bytes); });
  if (recounted_slots_ > 0) [[unlikely]]
    correct_recount(entry, true);
}

[[gnu::always_inline]] inline void Inventory::uncount(const ObjectEntry& entry) {
  const uint64_t bytes = entry.size_bytes;
  for_each_account(ledger_, entry, [bytes](Holding& account) { take_from(account, bytes); });
  if (recounted_slots_ > 0) [[unlikely]]
    correct_recount(entry, false);
}

[[gnu::always_inline]] inline void Inventory::enter_evictable(ObjectEntry& entry) {
  if (is_unspilled_cache(entry)) unspilled_cache_bytes_ += entry.size_bytes;
  recency_.add_warmest(entry);
}

[[gnu::always_inline]] inline void Inventory::leave_evictable(ObjectEntry& entry) {
  if (is_unspilled_cache(entry)) unspilled_cache_bytes_ -= entry.size_bytes;
  if (entry.is_unread) recency_.forget_reader(entry);
  if (Recency::contains(entry)) recency_.remove(entry);
}

[[gnu::noinline]] void Inventory::enter(ObjectEntry& entry, Place place) {
  entry.place = place;
  count(entry);
  switch (place) {
    case Place::kUnsealed: lists_.unsealed.add(entry); return;
    case Place::kEvictable: enter_evictable(entry); return;
    case Place::kOwnerPinned: lists_.owner_pinned.push_back(entry); return;
    case Place::kKept: enter_kept(entry); return;
    case Place::kWithdrawn: lists_.withdrawn.push_back(entry); return;
    case Place::kWithheld:
      lists_.withheld.insert(
          has_storage() || entry.is_kept() ? lists_.withheld.end() : lists_.withheld.begin(),
          entry);
      return;
    case Place::kInFile: lists_.in_file.push_back(entry); return;
    case Place::kInReserve: lists_.in_reserve.push_back(entry); return;
  }
}

// For a change that is not a use.
void Inventory::enter_with_its_age(ObjectEntry& entry, Place place) {
  if (place != Place::kEvictable) return enter(entry, place);
  entry.place = place;
  count(entry);
  if (is_unspilled_cache(entry)) unspilled_cache_bytes_ += entry.size_bytes;
  recency_.add_by_stamp(entry);
}

void Inventory::leave(ObjectEntry& entry) {
  uncount(entry);
  switch (entry.place) {
    case Place::kUnsealed: lists_.unsealed.remove(entry); return;
    case Place::kEvictable: leave_evictable(entry); return;
    case Place::kOwnerPinned:
      lists_.owner_pinned.erase(lists_.owner_pinned.iterator_to(entry));
      return;
    case Place::kKept: leave_kept(entry); return;
    case Place::kWithdrawn: lists_.withdrawn.erase(lists_.withdrawn.iterator_to(entry)); return;
    case Place::kWithheld: lists_.withheld.erase(lists_.withheld.iterator_to(entry)); return;
    case Place::kInFile: lists_.in_file.erase(lists_.in_file.iterator_to(entry)); return;
    case Place::kInReserve: lists_.in_reserve.erase(lists_.in_reserve.iterator_to(entry)); return;
  }
}

ObjectRef Inventory::add(const CreateSpec& spec, uint64_t size_bytes) {
  const uint32_t slot = table_.next_free_slot();
  ObjectEntry& entry = entries_.create(slot);
  OBJ_CHECK(!table_.moving_slot());
  OBJ_CHECK(extents_.allocate(size_bytes, entry));
  allocated_bytes_ += std::max(entry.size_bytes, WorkBudget::kUnitBytes);
  ledger_.free_bytes = extents_.free_bytes();
  return enlist(spec, slot);
}

ObjectRef Inventory::add_to_reserve(const CreateSpec& spec, uint64_t size_bytes) {
  const uint32_t slot = table_.next_free_slot();
  ObjectEntry& entry = entries_.create(slot);
  entry.is_in_reserve = true;
  OBJ_CHECK(reserve_.allocate(size_bytes, entry));
  return enlist(spec, slot);
}

void Inventory::set_file_capacity(uint64_t capacity_bytes, bool takes_creates) {
  OBJ_CHECK(ledger_.fallback.objects == 0);
  file_room_ = FileRoom(capacity_bytes);
  ledger_.fallback_capacity_bytes = takes_creates ? file_room_.capacity_bytes() : 0;
}

std::optional<ObjectRef> Inventory::add_to_file(const CreateSpec& spec, uint64_t size_bytes,
                                                uint64_t end) {
  const auto range = file_room_.allocate(size_bytes, end);
  if (!range) return std::nullopt;
  const uint32_t slot = table_.next_free_slot();
  ObjectEntry& entry = entries_.create(slot);
  entry.is_in_file = true;
  // Offsets from the arena's end on mean the file.
  entry.offset = arena_bytes() + range->offset;
  entry.size_bytes = range->size_bytes;
  return enlist(spec, slot);
}

// With its room, which it has, it becomes an object.
[[gnu::always_inline]] inline ObjectRef Inventory::enlist(const CreateSpec& spec, uint32_t slot) {
  ObjectEntry& entry = entries_[slot];
  const ObjectRef ref = table_.add({.id = spec.id,
                                    .offset = entry.offset,
                                    .data_bytes = spec.data_bytes,
                                    .metadata_bytes = spec.metadata_bytes,
                                    .origin = spec.origin});
  OBJ_CHECK(ref.slot == slot);
  entry.creator = spec.creator;
  entry.used_at = recency_.now();
  entry.role = spec.role;
  entry.retention = spec.attributes.is_cache() ? Retention::kCache : Retention::kKeep;
  entry.safety = spec.safety == Safety::kOnlyCopy ? safety_of_only_copy(entry) : spec.safety;
  if (entry.safety == Safety::kExpendable) has_had_cache_ = true;
  if (has_had_cache_ && spec.role == CopyRole::kSecondary) rank_new_copy(spec, entry);
  puts_.add(slot, spec);
  entry.place = Place::kUnsealed;
  count(entry);
  lists_.unsealed.add(entry);
  if (spec.is_staged()) [[unlikely]] {
    unlink(slot);
    entry.is_staged = true;
  }
  return ref;
}

bool Inventory::adopt(const CreateSpec& spec, ObjectRef ref, uint64_t offset) {
  const uint64_t size_bytes = transfer_bytes(spec.data_bytes, spec.metadata_bytes);
  ObjectEntry& entry = entries_.create(ref.slot);
  entry.is_in_file = offset >= arena_bytes();
  entry.is_in_reserve = !entry.is_in_file && offset >= extents_.capacity_bytes();
  if (entry.is_in_file) {
    entry.offset = offset;
    entry.size_bytes = FileRoom::range_bytes(size_bytes);
    if (!file_room_.allocate_at(range_of(entry))) return false;
  } else if (!(entry.is_in_reserve ? reserve_ : extents_).allocate_at(offset, size_bytes, entry)) {
    return false;
  }
  ledger_.free_bytes = extents_.free_bytes();
  table_.steer(ref);
  enlist(spec, ref.slot);
  return true;
}

void Inventory::withdraw_unsealed(uint32_t slot) {
  ObjectEntry& entry = entries_[slot];
  leave(entry);
  entry.creator = 0;
  entry.is_staged = false;
  table_.seal(slot);
  table_.begin_eviction(slot);
  enter(entry, Place::kWithdrawn);
}

void Inventory::move_to_arena(uint32_t slot, uint32_t copy_slot, uint32_t origin) {
  ObjectEntry& entry = entries_[slot];
  OBJ_CHECK(entry.place == Place::kInFile && !entries_[copy_slot].is_indexed);
  const FileRange range = range_of(entry);
  leave(entry);
  entry.is_in_file = false;
  extents_.hand_over(entries_[copy_slot], entry);
  discard(copy_slot);
  enter(entry, entry.sealed_place());
  if (puts_.is_held(slot)) puts_.count_held(entry);
  begin_move(slot, origin);
  show_ready(slot, table_.transfer_bytes(slot));
  table_.end_move();
  file_room_.give_back(range);
}

std::optional<FileRange> Inventory::reserve_in_file(uint64_t size_bytes) {
  const auto range = file_room_.allocate(size_bytes);
  if (range) reserved_in_file_ += range->size_bytes;
  return range;
}

void Inventory::cancel_in_file(const FileRange& range) {
  reserved_in_file_ -= range.size_bytes;
  file_room_.give_back(range);
}

void Inventory::move_to_file(uint32_t slot, const FileRange& range, uint32_t origin) {
  ObjectEntry& entry = entries_[slot];
  OBJ_CHECK(entry.place == Place::kKept && !puts_.is_held(slot));
  reserved_in_file_ -= range.size_bytes;
  leave(entry);
  extents_.free(entry);
  ledger_.free_bytes = extents_.free_bytes();
  entry.is_in_file = true;
  entry.offset = arena_bytes() + range.offset;
  entry.size_bytes = range.size_bytes;
  enter(entry, Place::kInFile);
  begin_move(slot, origin);
  show_ready(slot, table_.transfer_bytes(slot));
  table_.end_move();
}

Placement Inventory::seal(uint32_t slot) {
  ObjectEntry& entry = entries_[slot];
  OBJ_CHECK(entry.place == Place::kUnsealed);
  OBJ_CHECK(entry.is_indexed);
  uncount(entry);
  lists_.unsealed.remove(entry);
  if (entry.creator <= kClientSessionMax) puts_[slot].version = puts_.clock().stamp();
  entry.creator = 0;
  // The two places of nearly all puts and pulls are inlined, each with only its own accounts.
  const Place place = entry.sealed_place();
  if (place == Place::kKept) {
    entry.place = Place::kKept;
    count(entry);
    enter_kept(entry);
  } else if (place == Place::kEvictable) {
    entry.place = Place::kEvictable;
    count(entry);
    enter_evictable(entry);
  } else {
    enter(entry, place);
  }
  table_.seal(slot);
  Placement sealed = placement(slot);
  for (StoreListener* const listener : listeners_.of_seals()) listener->on_sealed(sealed);
  return sealed;
}

[[gnu::noinline]] void Inventory::change_place(ObjectEntry& entry, Place place) {
  leave(entry);
  enter(entry, place);
}

// Each get of a call takes this way and the way back, so they change only the lines that differ.
void Inventory::keep_for_owner(uint32_t slot) {
  ObjectEntry& entry = entries_[slot];
  if (recounted_slots_ > 0) [[unlikely]]
    return change_place(entry, Place::kOwnerPinned);
  if (entry.place == Place::kKept) {
    take_from(ledger_.kept_in_place, entry.size_bytes);
    leave_kept(entry);
  } else {
    OBJ_CHECK(entry.place == Place::kEvictable);
    if (is_unspilled_cache(entry)) unspilled_cache_bytes_ -= entry.size_bytes;
    if (entry.is_unread) recency_.forget_reader(entry);
    recency_.remove(entry);
  }
  entry.place = Place::kOwnerPinned;
  ledger_.owner_pinned.add(entry.size_bytes);
  lists_.owner_pinned.push_back(entry);
}

void Inventory::release_from_owner(uint32_t slot) {
  ObjectEntry& entry = entries_[slot];
  OBJ_CHECK(entry.place == Place::kOwnerPinned);
  if (recounted_slots_ > 0) [[unlikely]]
    return change_place(entry, entry.sealed_place());
  ledger_.owner_pinned.remove(entry.size_bytes);
  lists_.owner_pinned.erase(lists_.owner_pinned.iterator_to(entry));
  if (entry.safety == Safety::kKept) {
    entry.place = Place::kKept;
    ledger_.kept_in_place.add(entry.size_bytes);
    enter_kept(entry);
  } else {
    entry.place = Place::kEvictable;
    enter_evictable(entry);
  }
}

[[gnu::noinline]] void Inventory::unlink(uint32_t slot) {
  OBJ_CHECK(entries_[slot].is_indexed);
  leave_index(slot, entries_[slot], Departure::kRemoved);
}

void Inventory::leave_index(uint32_t slot, ObjectEntry& entry, Departure why) {
  table_.unlink(slot);
  entry.is_indexed = false;
  if (listeners_.all().empty()) return;
  const bool was_known = entry.place != Place::kUnsealed || entry.is_shown;
  if (!was_known) return;
  const Placement gone = placement(slot);
  for (ChangeListener* const listener : listeners_.all()) listener->on_gone(gone, why);
}

void Inventory::set_safety(uint32_t slot, Safety safety) {
  ObjectEntry& entry = entries_[slot];
  const Place place = entry.place;
  OBJ_CHECK(entry.is_indexed || place == Place::kWithheld);
  OBJ_CHECK(place != Place::kUnsealed && place != Place::kWithdrawn);
  leave(entry);
  entry.safety = safety;
  if (safety == Safety::kOnlyCopy) entry.used_at = recency_.next_stamp();
  enter_with_its_age(entry, place);
  if (safety == Safety::kBeingSpilled) return;
  const bool made_way = entry.is_in_the_way && safety == Safety::kSpilled;
  entry.is_in_the_way = false;
  if (made_way && place == Place::kEvictable) recency_.make_coldest(entry);
}

void Inventory::set_role(uint32_t slot, CopyRole role) {
  ObjectEntry& entry = entries_[slot];
  const Place place = entry.place;
  OBJ_CHECK(entry.is_indexed && place != Place::kUnsealed && place != Place::kWithdrawn);
  const bool has_record = entry.role == CopyRole::kPrimary && !entry.is_only_copy();
  OBJ_CHECK(!has_record || role == CopyRole::kPrimary);
  leave(entry);
  const bool is_new_role = entry.role != role;
  entry.role = role;
  if (!has_record) entry.safety = safety_of_only_copy(entry);
  if (entry.safety == Safety::kExpendable) has_had_cache_ = true;
  enter_with_its_age(entry, place == Place::kOwnerPinned ? place : entry.sealed_place());
  if (!is_new_role) return;
  for (ChangeListener* const listener : listeners_.all())
    listener->on_role_changed(placement(slot));
}

void Inventory::expect_reader(uint32_t slot) {
  ObjectEntry& entry = entries_[slot];
  OBJ_CHECK(entry.place == Place::kEvictable);
  if (entry.safety == Safety::kNewCopy) end_new_rank(entry);
  OBJ_CHECK(entry.worth() == Worth::kClean);
  recency_.expect_reader(entry);
}

void Inventory::use(ObjectEntry& entry) {
  if (!entry.is_unread) return refresh(entry);
  recency_.forget_reader(entry);
  recency_.make_coldest(entry);
}

void Inventory::refresh(ObjectEntry& entry) {
  if (entry.place == Place::kEvictable) {
    recency_.touch(entry);
    if (entry.safety == Safety::kNewCopy) end_new_rank(entry);
  } else if (entry.place == Place::kKept) {
    entry.used_at = recency_.next_stamp();
    lists_.kept.splice(lists_.kept.end(), lists_.kept, lists_.kept.iterator_to(entry));
  }
}

// ---- the ranks of copies: "The order of eviction" in docs/internals/memory.md -------------------

[[gnu::noinline]] void Inventory::rank_new_copy(const CreateSpec& spec, ObjectEntry& entry) const {
  if (has_storage() || entry.is_apart()) return;
  const uint64_t since = allocated_bytes_ - std::min(allocated_bytes_, ledger_.capacity_bytes);
  if (!evicted_copies_.has_since(spec.id, since)) entry.safety = Safety::kNewCopy;
}

// Among copies alone the order is plain LRU, and nothing needs to be remembered.
void Inventory::remember_copy(uint32_t slot) {
  if (has_storage() || !has_had_cache_) return;
  evicted_copies_.add(table_.placement(slot).id, allocated_bytes_);
}

// REQUIRES: it is a new copy in the recency list.
[[gnu::noinline]] void Inventory::end_new_rank(ObjectEntry& entry) {
  recency_.remove(entry);
  entry.safety = Safety::kOnlyCopy;
  recency_.add_by_stamp(entry);
}

// ---- leaving ------------------------------------------------------------------------------------

void Inventory::withdraw(uint32_t slot) {
  ObjectEntry& entry = entries_[slot];
  OBJ_CHECK(!entry.is_indexed);
  OBJ_CHECK(table_.state(slot) == SlotState::kEvicting);
  leave(entry);
  enter(entry, Place::kWithdrawn);
}

void Inventory::withhold(uint32_t slot) {
  ObjectEntry& entry = entries_[slot];
  leave_index(slot, entry, Departure::kWithheld);
  begin_eviction(entry);
  leave(entry);
  enter(entry, Place::kWithheld);
}

void Inventory::release_withheld(uint32_t slot) {
  ObjectEntry& entry = entries_[slot];
  OBJ_CHECK(entry.place == Place::kWithheld);
  leave(entry);
  entry.is_indexed = true;
  enter(entry, entry.sealed_place());
  table_.link(slot);
  table_.cancel_eviction(slot);
  const Placement sealed = placement(slot);
  for (StoreListener* const listener : listeners_.of_seals()) listener->on_sealed(sealed);
}

void Inventory::begin_eviction(ObjectEntry& entry) {
  OBJ_CHECK(entry.place == entry.sealed_place());
  if (entry.place == Place::kEvictable) recency_.remove(entry);
  table_.begin_eviction(slot_of(entry));
}

void Inventory::give_back(uint32_t slot) {
  OBJ_CHECK(entries_[slot].is_indexed);
  table_.cancel_eviction(slot);
  if (entries_[slot].is_unread) recency_.forget_reader(entries_[slot]);
  if (entries_[slot].place == Place::kEvictable) recency_.add_warmest(entries_[slot]);
}

[[gnu::noinline]] void Inventory::discard(std::span<const uint32_t> slots) {
  freed_.clear();
  // All generations move on before any of the memory can be given to anything else.
  for (size_t i = 0; i < slots.size(); i++) {
    // What is touched for each object lies far apart, but where is known early.
    if (i + kLookAhead < slots.size()) prefetch(slots[i + kLookAhead]);
    if (i + kLookAhead / 2 < slots.size()) table_.prefetch_chain(slots[i + kLookAhead / 2]);
    const uint32_t slot = slots[i];
    ObjectEntry& entry = entries_[slot];
    const bool is_unsealed = entry.place == Place::kUnsealed;
    if (entry.is_indexed) {
      if (entry.role == CopyRole::kSecondary && !is_unsealed) remember_copy(slot);
      if (entry.safety == Safety::kSpilled) {
        for (ChangeListener* const listener : listeners_.all()) {
          listener->on_leaving_for_storage(placement(slot));
        }
      }
      leave_index(slot, entry, is_unsealed ? Departure::kAborted : Departure::kEvicted);
    }
    table_.release(slot);
    leave(entry);
    OBJ_CHECK(!puts_.is_held(slot));
    puts_.remove(slot);
    if (entry.is_in_file) {
      file_room_.give_back(range_of(entry));
    } else if (entry.is_in_reserve) {
      reserve_.free(entry);
    } else if (entry.address_hook.is_linked()) {  // else move_to_arena() has taken its extent
      freed_.push_back(&entry);
    }
  }
  extents_.free(freed_);
  for (const uint32_t slot : slots) entries_.destroy(slot);
  ledger_.free_bytes = extents_.free_bytes();
}

// ---- audit --------------------------------------------------------------------------------------

Ledger Inventory::recount() const {
  Ledger ledger;
  recount_slots(0, table_.first_unused(), ledger);
  return with_capacities(ledger);
}

std::optional<Ledger> Inventory::recount_slice(uint32_t slots_max) {
  const uint32_t first = recounted_slots_;
  recounted_slots_ += std::min(slots_max, table_.first_unused() - first);
  recount_slots(first, recounted_slots_, recounted_);
  if (recounted_slots_ < table_.first_unused()) return std::nullopt;
  recounted_slots_ = 0;
  return with_capacities(std::exchange(recounted_, {}));
}

void Inventory::recount_slots(uint32_t first, uint32_t end, Ledger& ledger) const {
  for (uint32_t slot = first; slot < end; slot++) {
    if (table_.state(slot) == SlotState::kFree) continue;
    const ObjectEntry& entry = entries_[slot];
    for_each_account(ledger, entry, [&](Holding& account) { account.add(entry.size_bytes); });
  }
}

// Unchecked, because a wrong count is what an audit is to report.
[[gnu::noinline]] void Inventory::correct_recount(const ObjectEntry& entry, bool is_added) {
  if (slot_of(entry) >= recounted_slots_) return;
  for_each_account(recounted_, entry, [&](Holding& account) {
    is_added ? account.add(entry.size_bytes) : account.remove(entry.size_bytes);
  });
}

Ledger Inventory::with_capacities(Ledger ledger) const {
  ledger.capacity_bytes = extents_.capacity_bytes();
  ledger.free_bytes = ledger.capacity_bytes - ledger.unsealed.bytes - ledger.sealed.bytes -
                      ledger.withdrawn.bytes - ledger.withheld.bytes;
  ledger.reserve_capacity_bytes = reserve_.capacity_bytes();
  ledger.fallback_capacity_bytes = ledger_.fallback_capacity_bytes;
  return ledger;
}

void Inventory::check_invariants() const {
  table_.check_invariants();
  extents_.check_invariants();
  reserve_.check_invariants();
  file_room_.check_invariants();
  Holding held;
  for (uint32_t slot = 0; slot < table_.first_unused(); slot++) {
    if (table_.state(slot) == SlotState::kFree) continue;
    check_entry(slot);
    if (puts_.is_held(slot) && !entries_[slot].is_apart()) held.add(entries_[slot].size_bytes);
  }
  OBJ_CHECK(held == puts_.held());
  check_lists();
  OBJ_CHECK(recount() == ledger_);
  OBJ_CHECK(reserve_.capacity_bytes() == reserve_.free_bytes() + ledger_.reserve.bytes);
  OBJ_CHECK(file_room_.capacity_bytes() == file_room_.free_bytes() + file_room_.dirty_bytes() +
                                               ledger_.fallback.bytes + reserved_in_file_);
}

void Inventory::check_entry(uint32_t slot) const {
  const ObjectEntry& entry = entries_[slot];
  const Placement placement = table_.placement(slot);
  const SlotState state = table_.state(slot);
  const bool is_found = table_.find(placement.id) == slot;
  OBJ_CHECK(is_found == entry.is_indexed);
  OBJ_CHECK(entry.place_hook.is_linked());
  OBJ_CHECK(!entry.is_free);
  OBJ_CHECK(entry.offset == placement.offset);
  const uint64_t used_bytes = transfer_bytes(placement.data_bytes, placement.metadata_bytes);
  const uint64_t room_bytes = entry.is_in_file ? FileRoom::range_bytes(used_bytes)
                                               : ExtentAllocator::extent_bytes(used_bytes);
  OBJ_CHECK(room_bytes == entry.size_bytes);
  OBJ_CHECK(entry.is_apart() == (entry.offset >= extents_.capacity_bytes()));
  OBJ_CHECK(entry.is_in_file == (entry.offset >= arena_bytes()));
  OBJ_CHECK(table_.ready_bytes(slot) <= used_bytes);
  OBJ_CHECK(table_.ready_bytes(slot) == used_bytes || state == SlotState::kCreating ||
            table_.moving_slot() == slot);
  switch (entry.place) {
    case Place::kUnsealed: OBJ_CHECK(state == SlotState::kCreating); return;
    case Place::kEvictable:
    case Place::kOwnerPinned:
    case Place::kKept:
    case Place::kInFile:
    case Place::kInReserve:
      OBJ_CHECK(entry.place == entry.sealed_place() || entry.place == Place::kOwnerPinned);
      OBJ_CHECK(!entry.is_apart() || entry.place != Place::kOwnerPinned);
      OBJ_CHECK(state == SlotState::kSealed);
      OBJ_CHECK(entry.is_indexed);
      return;
    case Place::kWithdrawn:
    case Place::kWithheld:
      OBJ_CHECK(state == SlotState::kEvicting);
      OBJ_CHECK(!entry.is_indexed);
      return;
  }
}

void Inventory::check_lists() const {
  uint64_t evictable_bytes = 0;
  uint64_t unread_bytes = 0;
  uint64_t unspilled_cache = 0;
  recency_.check_invariants();
  for (size_t tier = 0; tier < kTiers; tier++) {
    for (const ObjectEntry& entry : recency_.entries(static_cast<Tier>(tier))) {
      evictable_bytes += entry.size_bytes;
      unread_bytes += entry.is_unread ? entry.size_bytes : 0;
      unspilled_cache += is_unspilled_cache(entry) ? entry.size_bytes : 0;
    }
  }
  OBJ_CHECK(unread_bytes == recency_.unread_bytes());
  OBJ_CHECK(evictable_bytes + ledger_.owner_pinned.bytes + ledger_.kept_in_place.bytes ==
            ledger_.sealed.bytes);
  size_t withdrawn = 0;
  for (const ObjectEntry& entry : lists_.withdrawn) {
    OBJ_CHECK(entry.place == Place::kWithdrawn);
    if (!entry.is_apart()) withdrawn++;
  }
  OBJ_CHECK(withdrawn == ledger_.withdrawn.objects);
  for (const ObjectEntry& entry : lists_.withheld) OBJ_CHECK(entry.place == Place::kWithheld);
  OBJ_CHECK(lists_.owner_pinned.size() == ledger_.owner_pinned.objects);
  for (const ObjectEntry& entry : lists_.owner_pinned)
    OBJ_CHECK(entry.place == Place::kOwnerPinned);
  OBJ_CHECK(lists_.kept.size() == ledger_.kept_in_place.objects);
  std::map<ScopeId, Holding> kept_by_scope;
  for (const ObjectEntry& entry : lists_.kept) {
    const ScopeId scope = puts_[slot_of(entry)].attributes->scope;
    if (scope != kNoScope) kept_by_scope[scope].add(entry.size_bytes);
  }
  OBJ_CHECK(kept_by_scope == lists_.kept_by_scope);
  OBJ_CHECK(unspilled_cache == unspilled_cache_bytes_);
  Holding unsealed;
  for (const auto& [session, creator] : lists_.unsealed.creators()) {
    OBJ_CHECK(creator.entries.size() == creator.held.objects);
    Holding held;
    for (const ObjectEntry& entry : creator.entries) {
      OBJ_CHECK(entry.creator == session);
      held.add(entry.size_bytes);
      if (entry.is_apart()) continue;
      unsealed.add(entry.size_bytes);
    }
    OBJ_CHECK(held == creator.held);
  }
  OBJ_CHECK(unsealed == ledger_.unsealed);
}

}  // namespace obj
