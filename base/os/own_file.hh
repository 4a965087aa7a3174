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

}  // namespace obj
