// SPDX-License-Identifier: Apache-2.0
#include "store/room/arena_room.hh"

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

namespace obj {
namespace {

using Why = Blocker::Why;

void add_creators(const Unsealed& unsealed, std::vector<Blocker>& blockers) {
  for (const auto& [session, creator] : unsealed.creators()) {
    if (creator.held.objects == 0) continue;
    const Why why = session == kPullSession    ? Why::kPulled
                    : session == kSpillSession ? Why::kRestoring
                                               : Why::kUnsealed;
    blockers.push_back({why, session, "", creator.held});
  }
}

void add_readers(const Inventory& inventory, PinScan& pins, std::vector<Blocker>& blockers) {
  std::map<std::pair<SessionId, Why>, Holding> held;
  // Storage pins only what was deleted while it was being written.
  const Holding& being_spilled = inventory.ledger().being_spilled;
  if (being_spilled.objects > 0) held[{kSpillSession, Why::kSpilling}] = being_spilled;
  for (const PinScan::View& view : pins.views()) {
    const ObjectEntry& entry = inventory.entry(view.slot);
    // Whoever pins what is not sealed made that up.
    if (entry.place == Place::kUnsealed) continue;
    const Why why = view.session == kDaemonSession     ? Why::kRemote
                    : view.session == kSpillSession    ? Why::kSpilling
                    : entry.place == Place::kWithdrawn ? Why::kWithdrawn
                                                       : Why::kViewed;
    Holding& holding = held[{view.session, why}];
    holding.add(entry.size_bytes);
  }
  for (const auto& [who, holding] : held) blockers.push_back({who.second, who.first, "", holding});
}

void add_owners(const OwnerPins& owner_pins, std::vector<Blocker>& blockers) {
  for (const auto& [owner, held] : owner_pins.holdings()) {
    blockers.push_back({Why::kOwnerPinned, 0, owner, held});
  }
}

void add_holds(const Holding& held, std::vector<Blocker>& blockers) {
  if (held.objects > 0) blockers.push_back({Why::kRemote, kDaemonSession, "", held});
}

void add_unspilled(const Inventory& inventory, std::vector<Blocker>& blockers) {
  if (!inventory.has_storage()) return;
  const Recency& recency = inventory.recency();
  const Holding held{recency.size(Worth::kOnlyCopy), recency.bytes(Worth::kOnlyCopy)};
  if (held.objects > 0) blockers.push_back({Why::kUnspilled, 0, "", held});
}

void add_kept(const Inventory& inventory, std::vector<Blocker>& blockers) {
  Holding unscoped = inventory.ledger().kept_in_place;
  for (const auto& [scope, held] : inventory.lists().kept_by_scope) {
    blockers.push_back({Why::kKept, 0, "", held, scope});
    unscoped = {unscoped.objects - held.objects, unscoped.bytes - held.bytes};
  }
  if (unscoped.objects > 0) blockers.push_back({Why::kKept, 0, "", unscoped});
}

void add_withheld(const Holding& withheld, std::vector<Blocker>& blockers) {
  if (withheld.objects > 0) blockers.push_back({Why::kWithheld, 0, "", withheld});
}

bool is_before(const Blocker& left, const Blocker& right) {
  // By what follows the bytes only so that the order is the same each time.
  const auto key = [](const Blocker& blocker) {
    return std::tuple(~blocker.held.bytes, blocker.why, blocker.session,
                      std::string_view(blocker.owner), blocker.scope);
  };
  return key(left) < key(right);
}

}  // namespace

ArenaRoom::ArenaRoom(const Parts& parts)
    : inventory_(parts.inventory),
      pins_(parts.pins),
      owner_pins_(parts.owner_pins),
      reaper_(parts.reaper),
      maker_(parts.maker),
      withheld_(parts.withheld),
      counters_(parts.counters),
      cache_(inventory_),
      create_outlook_(inventory_, pins_, parts.leases),
      load_outlook_(inventory_, pins_, parts.leases) {}

[[gnu::noinline]] bool ArenaRoom::make(const CreateSpec& spec, uint64_t size_bytes,
                                       uint32_t work_max, Search search) {
  // Short searches are free, so that a turn with many creates in a small store never runs out.
  constexpr uint64_t kFreeLooks = 256;
  WorkBudget budget(work_max);
  const Room room = find_room(spec, size_bytes, search, budget);
  counters_.work += budget.spent() + budget.looks() - std::min(budget.looks(), kFreeLooks);
  counters_.looks += budget.looks();
  is_clearing_ = room == Room::kUnfinished;
  is_searching_ = budget.is_cut();
  return room == Room::kThere;
}

Room ArenaRoom::find_room(const CreateSpec& spec, uint64_t size_bytes, Search search,
                          WorkBudget& budget) {
  // What is deleted goes before what is not; nobody says when its last reader let go.
  do {
    if (reaper_.reap() > 0 && inventory_.has_room(size_bytes)) return Room::kThere;
  } while (reaper_.is_due() && budget.is_unlimited());
  if (reaper_.is_due()) return Room::kUnfinished;
  const bool spares = spares_primaries_ && !spec.is_urgent;
  const RoomMaker::Request request{.extent_bytes = ExtentAllocator::extent_bytes(size_bytes),
                                   .may_spill = expects_spills_ && !spec.is_urgent,
                                   .search = search,
                                   .spares_cache = spares && inventory_.has_had_cache()};
  // Without this, a cache that a returning node withholds would stay until an operator acts.
  const bool drops_withheld = withheld_.size() > 0 && !inventory_.has_storage() && !spares;
  Room found = drops_withheld ? withheld_.drop(size_bytes, budget) : Room::kNone;
  if (found != Room::kNone) return found;
  if (!is_storage_failing_ || spares) cache_.stop();
  if (!cache_.is_paused()) found = maker_.make_room(request, budget);
  while (found == Room::kNone && is_storage_failing_ && !spares) {
    const Room given = cache_.give_up(size_bytes, budget);
    if (given != Room::kThere) return given;
    found = maker_.make_room(request, budget);
  }
  return found;
}

bool ArenaRoom::make_for_move(uint64_t size_bytes, uint32_t work_max) {
  WorkBudget budget(work_max);
  const Room room = maker_.make_room(
      {.extent_bytes = ExtentAllocator::extent_bytes(size_bytes), .search = Search::kQuick},
      budget);
  is_clearing_ = room == Room::kUnfinished;
  return room == Room::kThere;
}

void ArenaRoom::stop_clearing() {
  is_clearing_ = false;
  maker_.stop_searches();
  cache_.stop();
}

uint64_t ArenaRoom::evict_coldest(uint32_t count) {
  WorkBudget budget(count);
  uint64_t evicted = maker_.evict_coldest(budget);
  if (evicted > 0) return evicted;
  // The search passes over all colder only copies, so it serves several calls.
  constexpr uint64_t kGivenUpMax = 4096;
  WorkBudget search(UINT32_MAX);
  if (cache_.give_up(0, search, kGivenUpMax) == Room::kThere) {
    evicted = maker_.evict_coldest(budget);
  }
  return evicted;
}

bool ArenaRoom::has_unrecorded_droppable() const {
  return inventory_.has_unspilled_cache() || inventory_.ledger().secondary.objects > 0 ||
         inventory_.recency().size(Worth::kClean) > inventory_.ledger().spilled.objects;
}

std::optional<bool> ArenaRoom::could_fit(const CreateSpec& spec, uint32_t work_max) {
  reaper_.reap_if_due();
  SpillOutlook& outlook = spec.creator > kClientSessionMax ? load_outlook_ : create_outlook_;
  const uint64_t size_bytes = transfer_bytes(spec.data_bytes, spec.metadata_bytes);
  if (inventory_.extents().fits(size_bytes)) {
    outlook.stop();
    return true;  // only a slot is missing
  }
  WorkBudget budget(work_max);
  const std::optional<bool> fits =
      outlook.could_fit(ExtentAllocator::extent_bytes(size_bytes), budget);
  counters_.looks += budget.looks();
  is_search_slow_ = outlook.was_slow();
  return fits;
}

void ArenaRoom::visit_free(const std::function<void(uint64_t, uint64_t)>& use) {
  for (ExtentAllocator* const part : {&inventory_.extents(), &inventory_.reserve()}) {
    for (Extent* extent = part->first(); extent != nullptr; extent = part->after(*extent)) {
      if (extent->is_free) use(extent->offset, extent->size_bytes);
    }
  }
}

std::vector<Placement> ArenaRoom::viewed() {
  std::vector<uint32_t> slots;
  pins_.for_each([&](SessionId session, uint32_t slot) {
    const bool is_evictable = inventory_.entry(slot).place == Place::kEvictable;
    if (session <= kClientSessionMax && is_evictable) slots.push_back(slot);
  });
  std::ranges::sort(slots);
  slots.erase(std::ranges::unique(slots).begin(), slots.end());
  std::vector<Placement> viewed;
  viewed.reserve(slots.size());
  for (const uint32_t slot : slots) viewed.push_back(inventory_.placement(slot));
  return viewed;
}

Holding ArenaRoom::free_room(uint64_t size_bytes) const {
  const uint64_t slots = inventory_.table().free_slots();
  const uint64_t reserved = std::min<uint64_t>(slots, inventory_.reserve_slots());
  return {inventory_.has_slot() ? std::max<uint64_t>(slots - reserved, 1) : 0,
          inventory_.extents().usable_bytes(size_bytes)};
}

SpareRoom ArenaRoom::spare_room() {
  maker_.drain_touches();
  const Recency& recency = inventory_.recency();
  const PlaceList& clean = recency.entries(Tier::kClean);
  return {.free = free_room(Footprint::kPageBytes),
          .new_copy_bytes = recency.bytes(Tier::kNewCopy),
          .clean_bytes = recency.bytes(Tier::kClean),
          .clean_age_ns = clean.empty() ? 0 : recency.age_ns(clean.front())};
}

void ArenaRoom::visit_coldest(Shelf shelf, uint64_t count_max, const ColdVisitor& visit) {
  maker_.drain_touches();
  std::vector<uint32_t> pinned;
  pins_.for_each([&](SessionId /*session*/, uint32_t slot) { pinned.push_back(slot); });
  std::ranges::sort(pinned);
  const auto walk = [&](const PlaceList& entries) {
    return std::ranges::all_of(entries, [&](const ObjectEntry& entry) {
      const uint32_t slot = inventory_.slot_of(entry);
      return count_max-- > 0 && visit({inventory_.placement(slot), entry.is_only_copy(),
                                       std::ranges::binary_search(pinned, slot)});
    });
  };
  if (shelf == Shelf::kKept) {
    walk(inventory_.lists().kept);
    return;
  }
  for (const Tier tier : {Tier::kNewCopy, Tier::kClean, Tier::kOnlyCopy}) {
    if (!walk(inventory_.recency().entries(tier))) return;
  }
}

std::vector<Blocker> ArenaRoom::blockers(uint32_t entries_max) {
  std::vector<Blocker> blockers;
  add_creators(inventory_.lists().unsealed, blockers);
  add_readers(inventory_, pins_, blockers);
  add_owners(owner_pins_, blockers);
  add_holds(inventory_.puts().held(), blockers);
  add_unspilled(inventory_, blockers);
  add_kept(inventory_, blockers);
  add_withheld(inventory_.ledger().withheld, blockers);
  std::ranges::sort(blockers, is_before);
  if (blockers.size() > entries_max) blockers.resize(entries_max);
  return blockers;
}

}  // namespace obj
