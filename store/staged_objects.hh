// SPDX-License-Identifier: Apache-2.0
// store/staged_objects.hh -- the puts that no reader may find yet: replacing ones, which are filled
// beside the objects with their ids, and those that wait for their copies.
#pragma once

#include <cstdint>
#include <optional>

#include "base/check.hh"
#include "store/inventory.hh"
#include "store/reaper.hh"

namespace obj {

// A staged object is unsealed and not in the index. Of the store's other calls only abort()
// takes it.
//
// Lifetime: both must outlive it.  Threads: the reactor thread.
class StagedObjects {
 public:
  StagedObjects(Inventory& inventory, Reaper& reaper) : inventory_(inventory), reaper_(reaper) {}

  // Returns nothing unless `ref` is a staged object of `session`.
  std::optional<Placement> find(ObjectRef ref, SessionId session) const {
    if (!inventory_.table().holds(ref)) return std::nullopt;
    const ObjectEntry& entry = inventory_.entry(ref.slot);
    const bool is_filling = entry.place == Place::kUnsealed && entry.creator == session;
    if (!is_filling || !entry.is_staged) return std::nullopt;
    return inventory_.placement(ref.slot);
  }
  // Whether link() would find room in the index, once the id is free.
  bool can_link(const ObjectId& id) const {
    const auto [slot, has_room] = inventory_.table().chain_of(id);
    return slot.has_value() || has_room;
  }
  // Makes it an ordinary unsealed object. REQUIRES: find(), can_link(), and its id is free.
  void link(ObjectRef ref) {
    ObjectEntry& entry = inventory_.entry(ref.slot);
    OBJ_CHECK(entry.is_staged);
    entry.is_staged = false;
    entry.is_indexed = true;
    inventory_.table().link(ref.slot);
  }
  // The reverse. REQUIRES: it is unsealed, and in the index.
  void unlink(ObjectRef ref) {
    inventory_.unlink(ref.slot);
    inventory_.entry(ref.slot).is_staged = true;
  }
  // REQUIRES: find(), and they have the same name and retention as those that it has.
  void set_attributes(ObjectRef ref, const AttributesRef& attributes) {
    inventory_.puts()[ref.slot].attributes = attributes;
  }
  // Lets other nodes read the filled object as that put, and gives it to kStagedSession.
  // REQUIRES: find().
  Placement complete(ObjectRef ref, Version version, uint32_t origin) {
    ObjectEntry& entry = inventory_.entry(ref.slot);
    OBJ_CHECK(entry.is_staged);
    inventory_.lists().unsealed.remove(entry);
    entry.creator = kStagedSession;
    inventory_.lists().unsealed.add(entry);
    inventory_.puts()[ref.slot].version = version;
    ObjectTable& table = inventory_.table();
    table.set_origin(ref.slot, origin);
    table.show_ready(ref.slot, table.transfer_bytes(ref.slot));
    return inventory_.placement(ref.slot);
  }
  // Its memory returns when nobody reads it. REQUIRES: find() with kStagedSession.
  void drop(ObjectRef ref) {
    inventory_.withdraw_unsealed(ref.slot);
    reaper_.on_withdrawn();
  }
  // Makes it an object that was removed before its seal. Has no effect on any other object.
  void remove(ObjectRef ref) {
    if (inventory_.table().holds(ref)) inventory_.entry(ref.slot).is_staged = false;
  }

 private:
  Inventory& inventory_;
  Reaper& reaper_;
};

}  // namespace obj
