// SPDX-License-Identifier: Apache-2.0
// base/os/own_file.hh -- tells a user's own file from one that somebody else has planted.
#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include <string>

namespace obj {

// Whether a regular file of this user is there. In a folder such as /tmp, another user could have
// planted one.
inline bool is_own_file(const std::string& path) {
  struct stat about{};
  return ::lstat(path.c_str(), &about) == 0 && S_ISREG(about.st_mode) &&
         about.st_uid == ::geteuid();
}

inline bool others_can_write(const struct stat& about) {
  return (about.st_mode & (S_IWGRP | S_IWOTH)) != 0;
}

// Whether a stranger may have put the file into the folder. Root and the folder's owner are none,
// and a file server may give this user's files another owner.
inline bool is_planted(const struct stat& file, const struct stat& folder) {
  return others_can_write(folder) && file.st_uid != ::geteuid() && file.st_uid != 0 &&
         file.st_uid != folder.st_uid;
}

}  // namespace obj
