// SPDX-License-Identifier: Apache-2.0
// store/succession.hh -- saves the objects of a store, and builds them again in another one over
// the same arena. They keep place, slot and generation, so views and pins stay valid.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/version_clock.hh"
#include "store/inventory.hh"
#include "store/object_ref.hh"
#include "store/owner_pins.hh"
#include "store/withheld_objects.hh"

namespace obj {

// What a store needs to take over an object in place. The restart manifest carries this and
// SavedStore.
struct SavedObject {
  enum class State : uint8_t {
    kSealed,
    kUnsealed,
    kDeletedUnsealed,
    kDeleted,  // and perhaps still viewed
    kWithheld,
    kLast = kWithheld,
  };

  ObjectId id{};
  uint32_t slot = 0;
  uint64_t generation = 0;
  uint64_t offset = 0;
  uint64_t data_bytes = 0;
  uint32_t metadata_bytes = 0;
  uint32_t origin = 0;
  Version version = 0;
  uint64_t age_ns = 0;
  SessionId creator = 0;  // of an unsealed one
  State state = State::kSealed;
  bool is_secondary = false;
  bool is_kept = false;  // repeats what the attributes say; it has a place in the format
  AttributesRef attributes{};
  std::vector<std::string> owners{};  // that pin it

  static auto fields(auto& m) {
    return std::tie(m.id, m.slot, m.generation, m.offset, m.data_bytes, m.metadata_bytes, m.origin,
                    m.version, m.age_ns, m.creator, m.state, m.is_secondary, m.is_kept,
                    m.attributes, m.owners);
  }
};

inline Placement placement_of(const SavedObject& object) {
  return {.ref = {object.slot, object.generation},
          .offset = object.offset,
          .data_bytes = object.data_bytes,
          .metadata_bytes = object.metadata_bytes,
          .id = object.id,
          .attributes = object.attributes};
}

struct SavedStore {
  uint32_t slots_used = 0;
  uint64_t free_generation = 0;  // above that of any object that a free slot has had
  bool is_file_used = false;     // the fallback file's free room may not be zeros

  static auto fields(auto& m) { return std::tie(m.slots_used, m.free_generation, m.is_file_used); }
};

// Visits the objects by ascending offset in the arena, and then those of the fallback file. It
// leaves out what the daemon itself is filling. REQUIRES: nothing is moving.
SavedStore save_objects(Inventory& inventory, const OwnerPins& owner_pins,
                        const std::function<void(SavedObject&)>& visit);

// Lifetime: the constructor's arguments must outlive it.  Threads: the reactor thread.
class Adoption {
 public:
  // REQUIRES: the store was never used; saved.slots_used is at most its slot count.
  Adoption(Inventory& inventory, OwnerPins& owner_pins, WithheldObjects& withheld,
           const SavedStore& saved);

  // A hint that add() follows soon. The index is the one place that it touches at random.
  void expect(const SavedObject& object) const { inventory_.table().prefetch_chain(object.id); }
  // Call it in the order of save_objects(). Fails if the slot or place is impossible, or taken.
  [[nodiscard]] bool add(const SavedObject& object);
  // Seals the objects, from the coldest to the warmest. Their ages count back from `saved_ns`.
  void finish(uint64_t saved_ns);

 private:
  Inventory& inventory_;
  OwnerPins& owner_pins_;
  WithheldObjects& withheld_;
  const SavedStore saved_;
  std::vector<std::pair<uint64_t, uint32_t>> to_seal_;  // age and slot
  std::jthread populator_;
};

}  // namespace obj
