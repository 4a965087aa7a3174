// SPDX-License-Identifier: Apache-2.0
#include "node/members/node_id.hh"

#include <algorithm>
#include <fstream>

#include "base/object_id.hh"

namespace obj {

std::string machine_id() {
  std::string id;
  std::ifstream("/etc/machine-id") >> id;
  // What images have there until their first boot: machine-id(5).
  return id == "uninitialized" ? "" : id;
}

std::expected<uint32_t, std::string> node_id_for(const NodeConfig& config,
                                                 const std::string& machine) {
  const ClusterConfig& cluster = config.cluster;
  if (cluster.node_id != 0) return cluster.node_id;
  const auto shared = std::ranges::find(config.spill.directories, true, &SpillPath::is_shared);
  const bool has_namesakes = cluster.is_alone() && machine.empty();
  if (has_namesakes && shared != config.spill.directories.end()) {
    return std::unexpected("spill_directory: " + shared->path +
                           " is shared, and /etc/machine-id, which tells this node from others "
                           "there, is empty: set node_id to a number that no other node has");
  }
  const std::string name = cluster.is_alone() ? machine + ' ' + config.socket_path : cluster.listen;
  const bool is_fixed = cluster.is_alone() || !name.ends_with(":0");
  const ObjectId unique = is_fixed ? object_id_from_name(name) : random_object_id();
  return static_cast<uint32_t>(hash(unique, 0) >> 32) | 1;
}

}  // namespace obj
