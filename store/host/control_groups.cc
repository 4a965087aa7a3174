// SPDX-License-Identifier: Apache-2.0
#include "store/host/control_groups.hh"

#include <sched.h>

#include <algorithm>
#include <array>
#include <optional>
#include <sstream>
#include <string_view>
#include <utility>

namespace obj {
namespace {

// Takes the part up to `separator` off the front of `text`, and the separator.
std::string_view take_part(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

bool lists_controller(std::string_view controllers, std::string_view wanted) {
  while (!controllers.empty()) {
    if (take_part(controllers, ',') == wanted) return true;
  }
  return false;
}

// /proc/PID/cgroup has lines "4:cpu,memory:/a/b" and, for version 2, "0::/a/b".
std::optional<std::string> path_in(std::string_view membership, std::string_view controller,
                                   bool is_version_2) {
  while (!membership.empty()) {
    std::string_view path = take_part(membership, '\n');
    take_part(path, ':');
    const std::string_view controllers = take_part(path, ':');
    if (is_version_2 ? controllers.empty() : lists_controller(controllers, controller)) {
      return std::string(path);
    }
  }
  return std::nullopt;
}

// Without a quota, version 2 says "max 100000", and version 1 says -1.
std::optional<uint64_t> quota_cpus(const SystemFiles& files, const ControlGroup& group) {
  const auto text = [&](const char* name) { return files.read(group.folder + name).value_or(""); };
  std::istringstream words(group.is_version_2
                               ? text("cpu.max")
                               : text("cpu.cfs_quota_us") + ' ' + text("cpu.cfs_period_us"));
  int64_t quota_us = 0;
  int64_t period_us = 0;
  words >> quota_us >> period_us;
  if (quota_us <= 0 || period_us <= 0) return std::nullopt;
  return static_cast<uint64_t>(quota_us / period_us);
}

uint64_t affinity_cpus() {
  std::array<cpu_set_t, 8> mask{};  // Linux has at most 8192 CPUs
  if (::sched_getaffinity(0, sizeof(mask), mask.data()) != 0) return 1;
  return static_cast<uint64_t>(CPU_COUNT_S(sizeof(mask), mask.data()));
}

}  // namespace

std::vector<ControlGroup> control_groups(const SystemFiles& files, const std::string& controller,
                                         const std::string& process) {
  const std::string root = "/sys/fs/cgroup";
  // Where both versions are mounted, version 2 moves to "unified" (systemd's hybrid layout).
  const std::array<std::pair<std::string, bool>, 3> mounts{
      {{root + '/' + controller, false}, {root, true}, {root + "/unified", true}}};
  const std::string membership = files.read("/proc/" + process + "/cgroup").value_or("");
  std::vector<ControlGroup> groups;
  for (const auto& [mount, is_version_2] : mounts) {
    const std::optional<std::string> own = path_in(membership, controller, is_version_2);
    if (!own) continue;
    // In a container the upper part of the path may not exist, and the mount is then our own group.
    for (std::string path = *own;; path.resize(path.contains('/') ? path.rfind('/') : 0)) {
      if (path.ends_with('/')) path.pop_back();
      groups.push_back({mount + path + '/', is_version_2});
      if (path.empty()) break;
    }
  }
  return groups;
}

uint32_t usable_cpus(const SystemFiles& files) {
  uint64_t cpus = affinity_cpus();
  for (const ControlGroup& group : control_groups(files, "cpu")) {
    cpus = std::min(cpus, quota_cpus(files, group).value_or(cpus));
  }
  return static_cast<uint32_t>(std::max<uint64_t>(cpus, 1));
}

}  // namespace obj
