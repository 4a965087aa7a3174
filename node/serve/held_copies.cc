// SPDX-License-Identifier: Apache-2.0
#include "node/serve/held_copies.hh"

namespace obj {

Result<SlotSighting> HeldCopies::look(const RemoteCopy& copy) {
  const bool is_slot = copy.slot < table_.slot_count();
  return copy.seen_in(is_slot ? SlotLine::of(table_.slot(copy.slot)) : SlotLine{}, arena_.size());
}

Result<ReadSource::Held> HeldCopies::hold(const RemoteCopy& copy) {
  const auto sighting = look(copy);
  if (!sighting) return std::unexpected(sighting.error());
  const ObjectRef ref{copy.slot, copy.generation};
  pins_.add(ref);
  store_.uses().refresh(ref);
  if (sighting->ready_bytes > kOneReadBytes || copy.has_begun) leases_.add(ref);
  return Held{arena_.subspan(sighting->offset, sighting->ready_bytes), *sighting};
}

void HeldCopies::let_go(uint32_t slot, uint64_t generation) {
  if (pins_.remove({slot, generation})) on_unheld_({slot, generation});
}

}  // namespace obj
