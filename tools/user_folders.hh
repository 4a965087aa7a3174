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
#include <optional>
#include <string>

#include "base/os/own_file.hh"
#include "base/os/unique_fd.hh"
#include "base/shell_word.hh"

namespace obj {

// The variable's value. It is empty unless that is an absolute path, as the XDG Base Directory
// Specification demands.
inline std::string folder_in_variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr && value[0] == '/' ? value : "";
}

// The folder's owner, unless that is root or this user, or the folder is missing.
inline std::optional<uid_t> other_owner_of(const std::string& folder) {
  struct stat about{};
  if (::stat(folder.c_str(), &about) != 0 || about.st_uid == 0 || about.st_uid == ::geteuid()) {
    return std::nullopt;
  }
  return about.st_uid;
}

// Why others can replace the folder's files, as a sentence about such a file; empty if they cannot.
// `variable` chooses another folder. The folders above need no check: whoever replaces this one
// there then owns it.
inline std::string why_replaceable(const std::string& folder, const std::string& variable) {
  if (const auto owner = other_owner_of(folder)) {
    return "lies in a folder of user " + std::to_string(*owner) + ", who can replace it; set " +
           variable + " to a folder of your own";
  }
  struct stat about{};
  if (::stat(folder.c_str(), &about) != 0 || !others_can_write(about)) return "";
  return "can be replaced by other users; chmod go-w " + shell_word(folder);
}

// $HOME, or else the home in the list of users, or else Debian's name for a missing one. Under
// `sudo -E`, the variable names another user's home.
inline std::string home_folder() {
  std::string home = folder_in_variable("HOME");
  if (!home.empty() && !other_owner_of(home)) return home;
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
