// SPDX-License-Identifier: Apache-2.0
// node/journal/state_places.hh -- where an objd keeps its journal and its directory's decisions,
// and where an earlier start may have left them. See "The place of the state" in
// docs/internals/decision_stores.md.
#pragma once

#include <string>
#include <vector>

#include "node/base/config.hh"

namespace obj {

// A *stem* is the path of a file of the state, without its ending.
inline constexpr const char* kJournalEnding = ".journal";
inline constexpr const char* kDecisionsEnding = ".decisions";
inline constexpr const char* kNodeIdEnding = ".node";

std::string own_stem(const NodeConfig& config);
// Each node has files of its own in a shared spill directory. REQUIRES: the node's id is set.
std::string stem_in(const SpillPath& directory, const NodeConfig& config);

// The node's own file with this ending, and then those that a start takes over: in the spill
// directories and beside the socket, where releases up to 0.5 stored them, and at the `former`
// stems. Blocks. REQUIRES: the node's id is set.
std::vector<std::string> state_places(const NodeConfig& config,
                                      const std::vector<std::string>& former, const char* ending);

}  // namespace obj
