// SPDX-License-Identifier: Apache-2.0
#include "node/serve/held_copies.hh"

namespace obj {

Result<SlotSighting> HeldCopies::look(const ObjectId& id, uint32_t slot, uint64_t generation) {
  auto local = store_.look({slot, generation});
  if (!local) [[unlikely]]
    local = store_.look_staged({slot, generation});
  if (!local || local->placement.id != id) {
    return std::unexpected(Error{ErrorCode::kStale, 0, "look at a copy"});
  }
  const Placement& placement = local->placement;
  // In the fallback file, which other nodes read as a record.
  if (placement.offset >= arena_.size()) {
    return std::unexpected(Error{ErrorCode::kStale, 0, "look at a copy"});
  }
  return SlotSighting{.id = id,
                      .generation = generation,
                      .offset = placement.offset,
                      .data_bytes = placement.data_bytes,
                      .metadata_bytes = placement.metadata_bytes,
                      .ready_bytes = local->ready_bytes};
}

Result<ReadSource::Held> HeldCopies::hold(const ObjectId& id, uint32_t slot, uint64_t generation) {
  const auto sighting = look(id, slot, generation);
  if (!sighting) return std::unexpected(sighting.error());
  pins_.add({slot, generation});
  store_.uses().refresh({slot, generation});
  if (sighting->ready_bytes > kOneReadBytes) lease(slot, generation);
  return Held{arena_.subspan(sighting->offset, sighting->ready_bytes), *sighting};
}

void HeldCopies::let_go(uint32_t slot, uint64_t generation) {
  if (pins_.remove({slot, generation})) on_unheld_({slot, generation});
}

}  // namespace obj
