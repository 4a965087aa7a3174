// SPDX-License-Identifier: Apache-2.0
#include "node/cluster/locations.hh"

#include "store/extent_allocator.hh"
#include "store/shared/slot.hh"

namespace obj {

ObjectShape shape_of(const directory::ObjectShape& shape) {
  const uint64_t bytes = transfer_bytes(shape.data_bytes, shape.metadata_bytes);
  return {.data_bytes = shape.data_bytes,
          .metadata_bytes = shape.metadata_bytes,
          .origin = shape.origin,
          .transfer_bytes = bytes,
          .extent_bytes = ExtentAllocator::extent_bytes(bytes),
          .version = shape.version,
          .attributes = shape.attributes};
}

directory::Copy copy_of(const SharedPlace& place) {
  return directory::shared_copy(place.store, static_cast<uint32_t>(place.segment),
                                place.offset_units, place.size_units);
}

SharedPlace place_of(const directory::Copy& copy, directory::NodeId writer) {
  return {.store = copy.slot,
          .segment = uint64_t{writer} << 32 | copy.offset >> 32,
          .offset_units = static_cast<uint32_t>(copy.offset),
          .size_units = static_cast<uint32_t>(copy.generation)};
}

void fill_record(const directory::Located& located, SourceNode self, const Reaches& reaches,
                 ObjectRecord& record) {
  record.clear();
  if (located.copies.empty() || located.shape.data_bytes > kDataBytesMax) return;
  record.shape.emplace(shape_of(located.shape));
  for (const directory::Location& location : located.copies) {
    if (location.node.node == self.node) continue;
    const directory::Copy& copy = location.copy;
    if (copy.state == directory::CopyState::kShared) {
      if (reaches(place_of(copy, location.node.node))) record.spilled_at = self;
      continue;
    }
    const bool is_whole = copy.state != directory::CopyState::kPartial;
    record.sources.push_back({.node = location.node,
                              .slot = copy.slot,
                              .generation = copy.generation,
                              .offset = copy.offset,
                              .ready_bytes = is_whole ? record.shape->transfer_bytes : 0,
                              .use = copy.use});
  }
  if (record.spilled_at) {
    std::erase_if(record.sources, [](const Source& source) { return source.is_record(); });
  }
}

directory::ObjectShape shape_of(const Placement& placement, SourceNode self) {
  const uint32_t origin = placement.origin != 0
                              ? placement.origin
                              : directory::origin_of({self.node, self.incarnation},
                                                     placement.ref.slot, placement.ref.generation);
  return {placement.data_bytes, placement.metadata_bytes, origin, placement.version,
          placement.attributes};
}

directory::ObjectShape shape_of(const SpillCopy& copy) {
  return {copy.data_bytes, copy.metadata_bytes, copy.origin, copy.version, copy.attributes};
}

directory::Copy copy_of(const Placement& placement, directory::CopyState state) {
  return {.offset = placement.offset,
          .generation = placement.ref.generation,
          .slot = placement.ref.slot,
          .state = state,
          .role = placement.role};
}

}  // namespace obj
