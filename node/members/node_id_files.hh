// SPDX-License-Identifier: Apache-2.0
// node/members/node_id_files.hh -- keeps the id that a node of a cluster was not given, so that it
// outlasts a change of address. See "Identity" in docs/internals/leader.md.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/base/config.hh"
#include "spill/why_away.hh"

namespace obj {

// The files lie beside the node's journals, except in shared spill directories. All calls block.
class NodeIdFiles {
 public:
  // `machine`: see machine_id(). `service_folder`: systemd's $STATE_DIRECTORY, or null.
  NodeIdFiles(const NodeConfig& config, std::string machine, const char* service_folder,
              const WhyAway& why_away = never_away);

  // The id that an earlier start has saved. Else `derived`, which is node_id_for(), if the node may
  // have been known by it. Else a new one.
  uint32_t choose(uint32_t derived) const;
  // Logs a file that cannot be written. REQUIRES: no other objd uses the folders.
  void save(uint32_t id) const;

 private:
  uint32_t read(const std::string& stem) const;

  const std::string machine_;
  // Paths of journals, without their ending.
  std::vector<std::string> stems_;  // in the spill directories
  std::string outside_;
  bool is_outside_lasting_ = false;
  bool may_have_hidden_state_ = false;  // storage is shared or away
};

}  // namespace obj
