// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/doctor/socket_access.hh"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

namespace objctl {
namespace {

// Where obj_open() looks, if not for an objd of this user's own, which lets its user in.
std::string path_of(const std::string& socket) {
  if (!socket.empty()) return socket;
  const char* const chosen = std::getenv("OBJD_SOCKET");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/run/objd/objd.sock";
}

std::string group_name(gid_t id) {
  const group* const found = ::getgrgid(id);
  return found != nullptr ? found->gr_name : std::to_string(id);
}

std::string user_name(uid_t id) {
  const passwd* const found = ::getpwuid(id);
  return found != nullptr ? found->pw_name : std::to_string(id);
}

}  // namespace

std::optional<SocketRefusal> socket_refusal(const std::string& socket) {
  std::filesystem::path path = path_of(socket);
  const int answer = ::faccessat(AT_FDCWD, path.c_str(), W_OK, AT_EACCESS);
  if (answer == 0 || errno != EACCES) return std::nullopt;
  // Of what lies behind a closed folder nothing can be seen.
  struct stat found = {};
  while (::stat(path.c_str(), &found) != 0 && path.has_relative_path()) path = path.parent_path();
  SocketRefusal refusal;
  refusal.path = path;
  refusal.is_folder = S_ISDIR(found.st_mode);
  refusal.user = user_name(::geteuid());
  const bool lets_group_in = (found.st_mode & (refusal.is_folder ? S_IXGRP : S_IWGRP)) != 0;
  // Root's group opens more than this socket.
  if (lets_group_in && found.st_gid != 0) refusal.group = group_name(found.st_gid);
  return refusal;
}

}  // namespace objctl
