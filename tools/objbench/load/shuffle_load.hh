// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/shuffle_load.hh -- runs the mappers and then the reducers of one shuffle.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/outcome.hh"
#include "tools/objbench/load/shuffle_plan.hh"

namespace objbench {

inline constexpr uint32_t kShuffleWorkersMax = 256;

struct ShuffleTally {
  uint64_t objects = 0;        // that the reducers got
  uint64_t checked_bytes = 0;  // of these
  double map_seconds = 0;
  double reduce_seconds = 0;
};

// Starts a process for each worker, on the node of its socket. Fails at the first call that fails,
// at the first wrong byte, or when no call has returned for longer than the spec's timeout.
// REQUIRES: one socket for each node; at most kShuffleWorkersMax workers; one thread.
Outcome<ShuffleTally> run_shuffle_load(const std::vector<std::string>& sockets,
                                       const ShuffleSpec& spec);

}  // namespace objbench
