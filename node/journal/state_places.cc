// SPDX-License-Identifier: Apache-2.0
#include "node/journal/state_places.hh"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "base/os/own_file.hh"
#include "spill/segment_name.hh"

namespace obj {

std::string own_stem(const NodeConfig& config) {
  return config.state_directory.empty() ? config.socket_path : config.state_directory + "/objd";
}

std::string stem_in(const SpillPath& directory, const NodeConfig& config) {
  const std::string lock = lock_name(config.cluster.node_id);
  return directory.path + '/' + (directory.is_shared ? lock.substr(0, lock.find('.')) : "objd");
}

std::vector<std::string> state_places(const NodeConfig& config,
                                      const std::vector<std::string>& former, const char* ending) {
  std::vector<std::string> places{own_stem(config) + ending};
  // The state directory may be a spill directory, also under another name.
  const auto add = [&places](const std::string& path) {
    std::error_code ignored;
    const auto is_same = [&](const std::filesystem::path& known) {
      const std::filesystem::path other = path;
      return known == other ||
             (known.filename() == other.filename() &&
              std::filesystem::equivalent(known.parent_path(), other.parent_path(), ignored));
    };
    if (std::ranges::none_of(places, is_same)) places.push_back(path);
  };
  for (const std::string& stem : former) add(stem + ending);
  for (const SpillPath& each : config.spill.directories) {
    if (!each.is_bucket()) add(stem_in(each, config) + ending);
  }
  if (is_own_file(config.socket_path + ending)) add(config.socket_path + ending);
  return places;
}

}  // namespace obj
