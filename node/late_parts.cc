// SPDX-License-Identifier: Apache-2.0
#include "node/late_parts.hh"

#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "fabric/listen_address.hh"
#include "node/mount_note.hh"

namespace obj {
namespace {

std::string why_folder_is_late(const NodeConfig& config, const char* key,
                               const std::string& folder) {
  const std::string why =
      folder.empty() ? "" : check_mount(config, std::getenv("STATE_DIRECTORY"), folder);
  return why.empty() ? why : key + (" " + folder + " cannot be used: " + why);
}

// One spill directory is enough: the node opens the others when they come.
std::string why_storage_is_late(const NodeConfig& config) {
  std::string late;
  for (const SpillPath& each : config.spill.directories) {
    if (each.is_bucket()) continue;
    const std::string why = why_folder_is_late(config, "spill directory", each.path);
    std::error_code ignored;
    if (why.empty() && std::filesystem::is_directory(each.path, ignored)) return "";
    if (late.empty()) late = why;
  }
  return late;
}

}  // namespace

std::string why_too_early(const NodeConfig& config) {
  std::string why = why_address_is_late(config.cluster.listen);
  if (why.empty()) why = why_address_is_late(config.cluster.directory_listen);
  if (why.empty()) why = why_folder_is_late(config, "state_directory", config.state_directory);
  if (why.empty())
    why = why_folder_is_late(config, "fallback_directory", config.fallback.directory);
  return why.empty() ? why_storage_is_late(config) : why;
}

std::string why_too_early(const DirectoryHostOptions& options) {
  std::string why = why_address_is_late(options.fabric.listen);
  if (!why.empty() || options.decision_paths.empty() || options.etcd.is_wanted()) return why;
  const std::string folder = std::filesystem::path(options.decision_paths.front()).parent_path();
  why = check_fstab(folder);
  return why.empty() ? why : "state_directory " + folder + " cannot be used: " + why;
}

}  // namespace obj
