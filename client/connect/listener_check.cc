// SPDX-License-Identifier: Apache-2.0
#include "client/connect/listener_check.hh"

#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>

namespace obj::client {
namespace {

bool runs_machine_objd(uid_t user, const OpenRequest& request) {
  if (request.socket_path != request.machine_socket_path) return false;
  const std::string folder = request.socket_path.substr(0, request.socket_path.rfind('/'));
  struct stat found{};
  return ::stat(folder.c_str(), &found) == 0 && found.st_uid == user;
}

}  // namespace

OrStatus<void> check_listener(int socket, const OpenRequest& request) {
  if (request.is_named) return {};
  // Of the process that called listen(2), as it was then.
  ucred listener{};
  socklen_t size = sizeof listener;
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &listener, &size) != 0) {
    return std::unexpected(fail(OBJ_ESYSTEM, "getsockopt: %s", std::strerror(errno)));
  }
  if (listener.uid == 0 || listener.uid == ::geteuid() || runs_machine_objd(listener.uid, request))
    return {};
  return std::unexpected(fail(OBJ_EREFUSED,
                              "what listens on %s is of user %u, neither you nor root: it could "
                              "read and forge your objects; if you trust it, name its socket with "
                              "OBJD_SOCKET",
                              request.socket_path.c_str(), listener.uid));
}

}  // namespace obj::client
