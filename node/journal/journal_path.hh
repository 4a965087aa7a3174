// SPDX-License-Identifier: Apache-2.0
// node/journal/journal_path.hh -- where an objd keeps its journals.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/base/config.hh"
#include "spill/why_away.hh"

namespace obj {

// The node's own journal. Blocks. `service_folder`: systemd's $STATE_DIRECTORY, or null.
// REQUIRES: the node's id is set.
std::string journal_path(const NodeConfig& config, const char* service_folder,
                         const WhyAway& why_away = never_away);
// The same on a node without spill directories.
std::string journal_outside_storage(const NodeConfig& config, const char* service_folder);

struct JournalPaths {
  std::string own{};
  uint64_t lock_patience_ns = 0;
  // Where a start may have written while the directory of `own` was away.
  std::vector<std::string> others{};
  std::string spare{};  // outside storage; empty if there are no others
};
JournalPaths journal_paths(const NodeConfig& config, const char* service_folder,
                           const WhyAway& why_away = never_away);
// Where the decisions of its directory may be, beginning with the place beside that journal.
std::vector<std::string> decision_paths(const NodeConfig& config, const char* service_folder,
                                        const WhyAway& why_away = never_away);
// How long to wait for the lock of the journal at `path`.
uint64_t journal_lock_patience_ns(const NodeConfig& config, const std::string& path);

}  // namespace obj
