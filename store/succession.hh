// SPDX-License-Identifier: Apache-2.0
// store/succession.hh -- saves the objects of a store, and builds them again in another one over
// the same arena. They keep place, slot and generation, so views and pins stay valid.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <thread>
#include <utility>
#include <vector>

#include "store/inventory.hh"
#include "store/owner_pins.hh"
#include "store/saved_object.hh"

namespace obj {

// Visits the objects by ascending offset in the arena, and then those of the fallback file. It
// leaves out what the daemon itself is filling. REQUIRES: nothing is moving.
SavedStore save_objects(Inventory& inventory, const OwnerPins& owner_pins,
                        const std::function<void(SavedObject&)>& visit);

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Adoption {
 public:
  // `withheld`: the store's map to their slots.
  // REQUIRES: the store was never used; saved.slots_used is at most its slot count.
  Adoption(Inventory& inventory, OwnerPins& owner_pins, std::map<ObjectId, uint32_t>& withheld,
           const SavedStore& saved);

  // A hint that add() follows soon. The index is the one place that it touches at random.
  void expect(const SavedObject& object) const { inventory_.table().prefetch_chain(object.id); }
  // In the order of save_objects(). False: its slot or place is impossible, or taken.
  [[nodiscard]] bool add(const SavedObject& object);
  // Seals the objects, from the coldest to the warmest. Their ages count back from `saved_ns`.
  void finish(uint64_t saved_ns);

 private:
  Inventory& inventory_;
  OwnerPins& owner_pins_;
  std::map<ObjectId, uint32_t>& withheld_;
  const SavedStore saved_;
  std::vector<std::pair<uint64_t, uint32_t>> to_seal_;  // age and slot
  std::jthread populator_;
};

}  // namespace obj
