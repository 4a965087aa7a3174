// SPDX-License-Identifier: Apache-2.0
#include "node/get/locations.hh"

#include <algorithm>

#include "directory/client/directory_client.hh"
#include "node/storage/storage.hh"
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

bool fill_record(const directory::ObjectShape& shape, std::span<const directory::Location> copies,
                 SourceNode self, const directory::DirectoryClient& directory,
                 ObjectRecord& record) {
  record.clear();
  if (copies.empty() || shape.data_bytes > kDataBytesMax) return false;
  const uint64_t whole_bytes = record.shape.emplace(shape_of(shape)).transfer_bytes;
  bool has_shared = false;
  for (const auto& [node, copy] : copies) {
    if (node.node == self.node) continue;
    if (copy.state == directory::CopyState::kShared) {
      has_shared = true;
    } else if (directory.is_absent(node.node)) {
      if (!record.absent_holder) record.absent_holder = node;
    } else {
      const bool is_whole = copy.state != directory::CopyState::kPartial;
      record.sources.push_back(
          {node, copy.slot, copy.generation, copy.offset, is_whole ? whole_bytes : 0, copy.use});
    }
  }
  if (!record.sources.empty()) record.absent_holder.reset();
  return has_shared;
}

std::span<const directory::Location> find_shared(std::span<const directory::Location> copies,
                                                 SourceNode self, const Storage* storage) {
  const auto is_reached = [&](const directory::Location& each) {
    return each.copy.state == directory::CopyState::kShared && each.node.node != self.node &&
           storage != nullptr && storage->reaches(place_of(each.copy, each.node.node));
  };
  return {std::ranges::find_if(copies, is_reached), copies.end()};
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
