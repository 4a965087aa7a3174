// SPDX-License-Identifier: Apache-2.0
// node/members/node_id_files.hh -- keeps the id that a node of a cluster was not given, so that it
// outlasts a change of address. See "Identity" in docs/internals/leader.md.
#pragma once

#include <cstdint>
#include <expected>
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

// What /etc/machine-id says. Empty: nothing, as in some containers.
std::string machine_id();

// The configured one. Else drawn from the address for other nodes, or without one from the machine
// and the socket: the same after a restart, unless the port is the system's choice. Never 0.
//
// Without an id of the machine the socket has to be enough, which it is not where others write to
// the same storage: then a sentence with cause and mend.
std::expected<uint32_t, std::string> node_id_for(const NodeConfig& config,
                                                 const std::string& machine);

}  // namespace obj
