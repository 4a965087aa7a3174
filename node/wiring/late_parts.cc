// SPDX-License-Identifier: Apache-2.0
#include "node/wiring/late_parts.hh"

#include <fcntl.h>
#include <mntent.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string_view>
#include <system_error>
#include <vector>

#include "base/object_id.hh"
#include "base/os/kernel.hh"
#include "base/os/own_file.hh"
#include "base/os/unique_fd.hh"
#include "fabric/listen_address.hh"
#include "node/network/own_addresses.hh"

namespace obj {
namespace {

// Before Linux 5.8 only the device tells, which misses a bind mount of the same file system.
bool is_mount_point(const std::filesystem::path& path) {
  struct statx own{};
  struct statx above{};
  if (::statx(AT_FDCWD, path.c_str(), 0, 0, &own) != 0) return false;
  if ((own.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) != 0) {
    return (own.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
  }
  return ::statx(AT_FDCWD, path.parent_path().c_str(), 0, 0, &above) == 0 &&
         (own.stx_dev_major != above.stx_dev_major || own.stx_dev_minor != above.stx_dev_minor);
}

std::string mount_point_of(const std::string& file) {
  std::error_code ignored;
  std::filesystem::path path = std::filesystem::weakly_canonical(file, ignored);
  while (path.has_relative_path() && !is_mount_point(path)) path = path.parent_path();
  return path;
}

std::vector<std::string> notes_of(const NodeConfig& config, const char* service_folder,
                                  const std::string& folder) {
  const std::string end = ".mount-" + to_hex(object_id_from_name(folder)).substr(0, 8);
  std::vector<std::string> notes;
  if (!config.state_directory.empty()) notes.push_back(config.state_directory + "/objd" + end);
  if (service_folder != nullptr) {
    const std::string_view folders = service_folder;
    notes.push_back(std::string(folders.substr(0, folders.find(':'))) + "/objd" + end);
  }
  notes.push_back(config.socket_path + end);
  return notes;
}

std::string read_note(const std::string& note) {
  std::string text;
  if (is_own_file(note)) std::getline(std::ifstream(note), text);
  return text;
}

bool write_note(const std::string& note, const std::string& mount) {
  if (read_note(note) == mount) return true;
  ::unlink(note.c_str());
  const UniqueFd file(::open(note.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_SYNC | O_CLOEXEC, 0600));
  const std::string line = mount + '\n';
  return file.get() >= 0 && ::write(file.get(), line.data(), line.size()) > 0;
}

std::string bare_mount_sentence(const std::string& mount, const std::string& note) {
  return "the file system at " + mount + " is away: mount it, or a new disk in its place; to use " +
         "the folder without a disk of its own, remove " + note;
}

std::string why_folder_is_late(const NodeConfig& config, const char* key,
                               const std::string& folder) {
  const std::string why =
      folder.empty() ? "" : check_mount(config, std::getenv("STATE_DIRECTORY"), folder);
  return why.empty() ? why : key + (" " + folder + " cannot be used: " + why);
}

std::string why_listen_is_late(const char* key, const std::string& address) {
  const std::string why = why_address_is_late(address);
  return why.empty() ? why : key + (": " + why);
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

std::string check_fstab(const std::string& folder) {
  const auto close = [](FILE* file) { ::endmntent(file); };
  const std::unique_ptr<FILE, decltype(close)> table(::setmntent("/etc/fstab", "re"));
  std::error_code ignored;
  const std::string real = std::filesystem::weakly_canonical(folder, ignored).string() + '/';
  mntent entry{};
  constexpr int kLineBytes = 4096;
  std::array<char, kLineBytes> line{};
  while (table && ::getmntent_r(table.get(), &entry, line.data(), kLineBytes) != nullptr) {
    // By the text alone: resolving the paths of other entries could hang on a dead server.
    std::string mount = std::filesystem::path(entry.mnt_dir).lexically_normal();
    if (mount.ends_with('/')) mount.pop_back();
    const bool is_above = real.starts_with(mount + '/') || (folder + '/').starts_with(mount + '/');
    if (mount.empty() || !is_above) continue;
    if (std::filesystem::weakly_canonical(mount, ignored).string().size() >
        mount_point_of(folder).size()) {
      return "the file system at " + mount + " is away: mount it, or remove it from /etc/fstab";
    }
  }
  return "";
}

std::string check_mount(const NodeConfig& config, const char* service_folder,
                        const std::string& folder) {
  if (std::string why = check_fstab(folder); !why.empty()) return why;
  // The folder is made only in a home that is there, and its note would litter the socket's folder.
  if (config.is_state_default && folder == config.state_directory) return "";
  std::error_code error;
  const std::string real = std::filesystem::weakly_canonical(folder, error).string() + '/';
  const std::string mount = mount_point_of(folder);
  const std::vector<std::string> notes = notes_of(config, service_folder, folder);
  for (const std::string& note : notes) {
    const std::string noted = read_note(note);
    const bool is_bare = noted.size() > mount.size() && real.starts_with(noted + '/');
    if (is_bare) return bare_mount_sentence(noted, note);
  }
  if (!std::filesystem::is_directory(folder, error)) return "";
  bool needs_note = mount != "/";
  for (const std::string& note : notes) {
    if (needs_note && mount_point_of(note) != mount && write_note(note, mount)) {
      needs_note = false;
    } else {
      ::unlink(note.c_str());
    }
  }
  return "";
}

std::string why_too_early(const NodeConfig& config) {
  std::string why = why_listen_is_late("listen", config.cluster.listen);
  if (why.empty()) why = why_listen_is_late("directory_listen", config.cluster.directory_listen);
  if (why.empty()) {
    if (const auto placed = on_this_host(config.cluster); !placed) why = placed.error();
  }
  if (why.empty()) why = why_folder_is_late(config, "state_directory", config.state_directory);
  if (why.empty())
    why = why_folder_is_late(config, "fallback_directory", config.fallback.directory);
  return why.empty() ? why_storage_is_late(config) : why;
}

std::string why_too_early(const DirectoryHostOptions& options) {
  std::string why = why_listen_is_late("listen", options.fabric.listen);
  if (!why.empty() || options.decision_paths.empty() || options.etcd.is_wanted()) return why;
  const std::string folder = std::filesystem::path(options.decision_paths.front()).parent_path();
  why = check_fstab(folder);
  return why.empty() ? why : "state_directory " + folder + " cannot be used: " + why;
}

}  // namespace obj
