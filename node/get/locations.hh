// SPDX-License-Identifier: Apache-2.0
// node/get/locations.hh -- what the directory says, in the words of the pull manager, and what
// this node says of its own copies, in the words of the directory. Pure.
#pragma once

#include <span>

#include "directory/client/directory_client_owner.hh"
#include "directory/location.hh"
#include "fabric/pull/source.hh"
#include "spill/spill_tier.hh"
#include "store/object_ref.hh"

namespace obj {

class Storage;
namespace directory {
class DirectoryClient;
}  // namespace directory

// The copies that other nodes serve, without those of absent members. A shape that no arena could
// hold is none. True: there are also records on shared storage.
bool fill_record(const directory::ObjectShape& shape, std::span<const directory::Location> copies,
                 SourceNode self, const directory::DirectoryClient& directory,
                 ObjectRecord& record);
// `copies` from the first record on that another node wrote to storage which this one reaches.
// `storage` may be null.
std::span<const directory::Location> find_shared(std::span<const directory::Location> copies,
                                                 SourceNode self, const Storage* storage);

// A record on shared storage, as the directory keeps it. REQUIRES: copy.state is kShared.
directory::Copy copy_of(const SharedPlace& place);
SharedPlace place_of(const directory::Copy& copy, directory::NodeId writer);

// What a pull must reserve for a copy of this shape. REQUIRES: data_bytes <= kDataBytesMax.
inline constexpr uint64_t kDataBytesMax = uint64_t{1} << 48;
ObjectShape shape_of(const directory::ObjectShape& shape);

// A copy of this node as it is reported. A put of this node has no origin yet: it gets one.
directory::ObjectShape shape_of(const Placement& placement, SourceNode self);
directory::ObjectShape shape_of(const SpillCopy& copy);
directory::Copy copy_of(const Placement& placement, directory::CopyState state);

}  // namespace obj
