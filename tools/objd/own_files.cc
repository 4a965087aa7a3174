// SPDX-License-Identifier: Apache-2.0
#include "tools/objd/own_files.hh"

#include "base/log.hh"
#include "tools/daemon/secret_settings.hh"
#include "tools/daemon/state_directory.hh"

namespace obj {

std::expected<UniqueFd, std::string> make_own_files(NodeConfig& node) {
  ClusterConfig& cluster = node.cluster;
  if (!cluster.is_alone()) {
    if (const Problem problem = make_missing_secret(cluster.secret)) {
      return std::unexpected(*problem);
    }
  }
  if (!node.is_state_default) return UniqueFd(-1);
  const bool has_decisions =
      !cluster.is_alone() && cluster.runs_directory() && !cluster.etcd.is_wanted();
  auto opened = open_state_directory(node.state_directory, node.spill.is_wanted() || has_decisions);
  if (opened || node.spill.is_wanted() || !cluster.is_alone()) return opened;
  // Nothing of this node outlasts a reboot, so its user needs no home.
  log::info("state_beside_socket", {{"cause", opened.error()}});
  node.state_directory.clear();
  return UniqueFd(-1);
}

}  // namespace obj
