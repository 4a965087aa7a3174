// SPDX-License-Identifier: Apache-2.0
// node/cluster/locations.hh -- what the directory says, in the words of the pull manager, and what
// this node says of its own copies, in the words of the directory. Pure.
#pragma once

#include <functional>

#include "directory/client/directory_client_owner.hh"
#include "directory/location.hh"
#include "fabric/pull/source.hh"
#include "spill/spill_tier.hh"
#include "store/object_ref.hh"

namespace obj {

// Without the copies of `self`. A shape that no arena could hold is none. What lies on shared
// storage this node restores itself, if it reaches that; and then other nodes' records are no
// sources.
using Reaches = std::function<bool(const SharedPlace&)>;
void fill_record(const directory::Located& located, SourceNode self, const Reaches& reaches,
                 ObjectRecord& record);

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
