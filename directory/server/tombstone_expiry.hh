// SPDX-License-Identifier: Apache-2.0
// directory/server/tombstone_expiry.hh -- decides when a directory drops a tombstone.
#pragma once

#include <cstdint>

#include "directory/server/barrier_rounds.hh"
#include "directory/server/directory_state.hh"

namespace obj::directory {

// Drops the tombstones that every member has applied, those that the directory has kept for
// tombstone_retention_s, and those beyond tombstones_max. Members that lack a dropped one become
// suspect: see Member.
void expire_tombstones(DirectoryState& state, BarrierRounds& rounds);

}  // namespace obj::directory
