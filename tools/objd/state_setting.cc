// SPDX-License-Identifier: Apache-2.0
#include "tools/objd/state_setting.hh"

#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "tools/daemon/state_directory.hh"

namespace obj {
namespace {

std::vector<std::string> local_spill_folders(const NodeConfig& node) {
  std::vector<std::string> folders;
  for (const SpillPath& each : node.spill.directories) {
    if (!each.is_bucket() && !each.is_shared) folders.push_back(each.path);
  }
  return folders;
}

std::string folder_in_home(const NodeConfig& node) {
  // All that a lone node must remember is about its storage, and one socket may serve several.
  const std::vector<std::string> disks = local_spill_folders(node);
  if (node.cluster.is_alone() && !disks.empty()) {
    std::string all;
    for (const std::string& each : disks) all += each + ',';
    return default_state_folder(std::filesystem::path(disks.front()).filename(), all);
  }
  std::error_code ignored;
  std::filesystem::path socket =
      std::filesystem::absolute(node.socket_path, ignored).lexically_normal();
  // A user's default socket depends on whether a login or cron has started the node.
  const std::string user = std::to_string(::geteuid());
  if (!node.cluster.is_alone() && socket == "/run/user/" + user + "/objd/objd.sock") {
    socket = "/tmp/objd-" + user + "/objd.sock";
  }
  return default_state_folder(socket.filename(), socket);
}

// False on the root of a container or of a diskless host. The folder need not exist yet.
bool outlasts_reboot(const std::filesystem::path& folder) {
  struct statfs about{};
  if (::statfs(folder.c_str(), &about) != 0) {
    return !folder.has_relative_path() || outlasts_reboot(folder.parent_path());
  }
  return about.f_type != TMPFS_MAGIC && about.f_type != RAMFS_MAGIC &&
         about.f_type != OVERLAYFS_SUPER_MAGIC;
}

// The state must last as long as the storage.
std::string lasting_folder(const NodeConfig& node, const std::string& usual) {
  if (outlasts_reboot(usual)) return usual;
  const std::vector<std::string> disks = local_spill_folders(node);
  const auto lasting = std::ranges::find_if(disks, outlasts_reboot);
  return lasting != disks.end() ? *lasting : usual;
}

}  // namespace

Setting state_setting(NodeConfig& node) {
  Setting setting = state_directory_setting(
      "a folder for the journal", [&node] { return folder_in_home(node); },
      [&node](const std::string& folder, bool is_default) {
        node.state_directory = folder;
        node.is_state_default = is_default;
      });
  setting.fitted_default = [&node, usual = setting.fitted_default] {
    return lasting_folder(node, usual());
  };
  return setting;
}

}  // namespace obj
