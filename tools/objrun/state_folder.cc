// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/state_folder.hh"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <vector>

#include "node/storage/spill_entries.hh"

namespace objrun {
namespace {

std::string setting_of(const DaemonPlan& plan, const std::string& key) {
  const auto found = plan.settings.find(key);
  return found == plan.settings.end() ? "" : found->second;
}

// objd explains a bad value and a missing folder.
std::vector<obj::SpillPath> lasting_folders(const DaemonPlan& plan) {
  auto entries = obj::parse_spill_entries(setting_of(plan, "spill_directory"));
  if (!entries) return {};
  std::erase_if(*entries, [](const obj::SpillPath& each) {
    std::error_code ignored;
    return each.is_bucket() || !std::filesystem::is_directory(each.path, ignored);
  });
  return *entries;
}

}  // namespace

Outcome<std::string> make_state_folder(const DaemonPlan& plan, const std::string& of_job) {
  if (std::string given = setting_of(plan, "state_directory"); !given.empty()) return given;
  const auto folders = lasting_folders(plan);
  const auto local = std::ranges::find(folders, false, &obj::SpillPath::is_shared);
  if (local != folders.end()) return local->path;
  // A node finds its records in a shared folder by its id, too.
  std::string path =
      folders.empty() ? of_job : folders.front().path + "/state-" + std::to_string(plan.node_id);
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) {
    return system_failure("cannot create " + path);
  }
  return path;
}

}  // namespace objrun
