// SPDX-License-Identifier: Apache-2.0
// store/saved_object.hh -- what a store needs to know to take over an object in place.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "base/attributes.hh"
#include "base/object_id.hh"
#include "base/version_clock.hh"
#include "store/object_ref.hh"

namespace obj {

// Later releases read these two (base/fields.hh).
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
  bool is_kept = false;  // also by ObjectStore::keep()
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

}  // namespace obj
