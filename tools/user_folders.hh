// SPDX-License-Identifier: Apache-2.0
// tools/user_folders.hh -- the folders in which a user's programs keep what must last.
#pragma once

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "base/os/unique_fd.hh"

namespace obj {

// The variable's value. It is empty unless that is an absolute path, as the XDG Base Directory
// Specification demands.
inline std::string folder_in_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr && value[0] == '/' ? value : "";
}

// $HOME, or else the home in the list of users, or else Debian's name for a missing one.
inline std::string home_folder() {
  if (std::string home = folder_in_variable("HOME"); !home.empty()) return home;
  const passwd* const user = ::getpwuid(::geteuid());
  return user != nullptr && user->pw_dir[0] == '/' ? user->pw_dir : "/nonexistent";
}

// Makes the names in the folder durable, where its file system can.
inline void sync_folder(const std::filesystem::path& folder) {
  const UniqueFd opened(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (opened.get() >= 0) ::fsync(opened.get());
}

// Makes the folder and those above it that are missing, durably and with mode 700. It never makes
// the home, whose disk may not be mounted yet. Returns 0 or an errno.
inline int make_private_folders(const std::filesystem::path& folder) {
  if (::access(folder.c_str(), F_OK) == 0) return 0;
  if (errno != ENOENT) return errno;
  if (folder.empty() || folder / "" == std::filesystem::path(home_folder()) / "") return ENOENT;
  if (const int problem = make_private_folders(folder.parent_path())) return problem;
  if (::mkdir(folder.c_str(), 0700) != 0 && errno != EEXIST) return errno;
  sync_folder(folder.parent_path());
  return 0;
}

}  // namespace obj
