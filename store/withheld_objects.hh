// SPDX-License-Identifier: Apache-2.0
// store/withheld_objects.hh -- the objects that nobody may find until the leader has judged them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/check.hh"
#include "store/inventory.hh"
#include "store/owner_pins.hh"
#include "store/reaper.hh"
#include "store/room/arena_mover.hh"
#include "store/room/work_budget.hh"

namespace obj {

// A withheld object is out of the index, and its id is free. Of the store's other calls only
// set_safety() sees it. It keeps its place, its views and its owners' pins. See
// docs/internals/leader.md.
//
// Lifetime: all must outlive it.  Threads: the reactor thread.
class WithheldObjects {
 public:
  WithheldObjects(Inventory& inventory, OwnerPins& owner_pins, Reaper& reaper, ArenaMover& mover)
      : inventory_(inventory), owner_pins_(owner_pins), reaper_(reaper), mover_(mover) {}

  // Withholds the sealed object and ends its holds. Removes an earlier withheld object of that id.
  // REQUIRES: it is a primary, and storage has no record of it.
  void add(const ObjectId& id) {
    const uint32_t slot = inventory_.table().find_sealed(id).value();
    const ObjectEntry& entry = inventory_.entry(slot);
    OBJ_CHECK(entry.role == CopyRole::kPrimary && entry.safety != Safety::kSpilled);
    if (inventory_.table().moving_slot() == slot) mover_.advance();
    remove(id);
    while (inventory_.puts().is_held(slot)) inventory_.puts().remove_hold(slot, entry);
    if (entry.place == Place::kOwnerPinned) inventory_.release_from_owner(slot);
    inventory_.withhold(slot);
    slots_[id] = slot;
  }
  // The same for an object of a predecessor, which is not sealed yet. Fails if the id is withheld.
  bool adopt(const ObjectId& id, uint32_t slot) {
    inventory_.seal(slot);
    inventory_.withhold(slot);
    return slots_.emplace(id, slot).second;
  }
  // Returns it to the index as it was. Fails if it is not withheld, or if its id is taken.
  std::optional<Placement> release(const ObjectId& id) {
    if (inventory_.is_taken(id) || !slots_.contains(id) ||
        !inventory_.table().chain_of(id).has_room) {
      return std::nullopt;
    }
    const uint32_t slot = slots_.extract(id).mapped();
    inventory_.release_withheld(slot);
    if (owner_pins_.count(slot) > 0 && inventory_.entry(slot).awaits_owner()) {
      inventory_.keep_for_owner(slot);
    }
    return inventory_.placement(slot);
  }
  // As ObjectStore::withdraw(). Has no effect if the id is not withheld.
  void remove(const ObjectId& id) {
    const auto found = slots_.extract(id);
    if (found.empty()) return;
    owner_pins_.remove_all(found.mapped(), inventory_.entry(found.mapped()).size_bytes);
    const ObjectRef ref{found.mapped(), inventory_.table().generation(found.mapped())};
    for (ChangeListener* const listener : inventory_.listeners().all())
      listener->on_withheld_removed(ref);
    inventory_.withdraw(ref.slot);
    reaper_.on_withdrawn();
  }
  void remove_all() {
    while (!slots_.empty()) remove(ObjectId(slots_.begin()->first));
  }
  // Removes those that may be dropped until an object of this size fits.
  Room drop(uint64_t size_bytes, WorkBudget& budget) {
    constexpr size_t kBatchMax = 256;
    while (!inventory_.has_room(size_bytes)) {
      std::vector<ObjectId> ids;
      uint64_t bytes = 0;
      for (const ObjectEntry& entry : inventory_.lists().withheld) {
        if (entry.is_kept() || bytes > size_bytes || ids.size() == kBatchMax) break;
        const uint32_t slot = inventory_.slot_of(entry);
        if (entry.is_apart() || owner_pins_.count(slot) > 0) continue;
        ids.push_back(inventory_.placement(slot).id);
        bytes += entry.size_bytes;
      }
      if (ids.empty()) return Room::kNone;
      if (!budget.look(2 * ids.size())) return Room::kUnfinished;
      for (const ObjectId& id : ids) remove(id);
      reaper_.reap();
    }
    return Room::kThere;
  }

  std::optional<Placement> find(const ObjectId& id) const {
    const auto found = slots_.find(id);
    if (found == slots_.end()) return std::nullopt;
    return inventory_.placement(found->second);
  }
  bool contains(ObjectRef ref) const {
    return inventory_.table().holds(ref) && inventory_.entry(ref.slot).place == Place::kWithheld;
  }
  // Counts those in the fallback file too.
  uint64_t size() const { return slots_.size(); }
  // With storage, those that it is writing come last.
  std::vector<Placement> list(size_t count_max) const {
    std::vector<Placement> listed;
    for (const ObjectEntry& entry : inventory_.lists().withheld) {
      if (listed.size() == count_max) break;
      listed.push_back(inventory_.placement(inventory_.slot_of(entry)));
    }
    return listed;
  }

 private:
  Inventory& inventory_;
  OwnerPins& owner_pins_;
  Reaper& reaper_;
  ArenaMover& mover_;
  std::map<ObjectId, uint32_t> slots_;
};

}  // namespace obj
