// SPDX-License-Identifier: Apache-2.0
// node/members/node_id_files.hh -- stores the id of a node that has none configured, so that the id
// outlasts a change of address. See "Identity" in docs/internals/leader.md.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <vector>

#include "node/base/config.hh"
#include "spill/why_away.hh"

namespace obj {

// The files lie beside the node's journal, and in each spill directory that is not shared. All
// calls block.
class NodeIdFiles {
 public:
  // `machine`: see machine_id().
  NodeIdFiles(const NodeConfig& config, std::string machine, const WhyAway& why_away = never_away);

  // Returns the id that an earlier start has saved. Without one, it returns `derived`, which is
  // node_id_for(), if the node may have been known by that, and otherwise a new id.
  uint32_t choose(uint32_t derived) const;
  // Logs a file that cannot be written. REQUIRES: no other objd uses the folders.
  void save(uint32_t id) const;

 private:
  uint32_t read(const std::string& stem) const;

  const std::string machine_;
  // See state_places.hh.
  std::vector<std::string> stems_;  // those that get a file, with the one that counts most first
  const std::string socket_stem_;
  bool may_have_hidden_state_ = false;  // storage is shared or away
};

// The text of /etc/machine-id. It is empty in some containers.
std::string machine_id();

// Returns the configured id. Without one, it derives the id from the node's address, or else from
// the machine id and the socket. The id is never 0. It is the same after a restart, unless the
// system chooses the port.
//
// Without a machine id, only the socket tells nodes apart. That is not enough if other nodes write
// to the same storage, so the call then fails with a sentence that has the cause and the fix.
std::expected<uint32_t, std::string> node_id_for(const NodeConfig& config,
                                                 const std::string& machine);

}  // namespace obj
