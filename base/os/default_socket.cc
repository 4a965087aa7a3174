// SPDX-License-Identifier: Apache-2.0
#include "base/os/default_socket.hh"

#include <unistd.h>

#include <cstdlib>

namespace obj {
namespace {

std::string lasting_socket_path() {
  return "/tmp/objd-" + std::to_string(::geteuid()) + "/objd.sock";
}

}  // namespace

std::optional<std::string> chosen_socket_path() {
  const char* const chosen = std::getenv("OBJD_SOCKET");
  if (chosen == nullptr || *chosen == '\0') return std::nullopt;
  return chosen;
}

std::string own_socket_path() {
  if (::geteuid() == 0) return kMachineSocketPath;
  if (const char* runtime = std::getenv("XDG_RUNTIME_DIR");
      runtime != nullptr && *runtime != '\0') {
    return std::string(runtime) + "/objd/objd.sock";
  }
  return lasting_socket_path();
}

std::string other_socket_path() {
  const std::string user = std::to_string(::geteuid());
  const std::string lasting = lasting_socket_path();
  return own_socket_path() != lasting ? lasting : "/run/user/" + user + "/objd/objd.sock";
}

std::string default_socket_path() { return chosen_socket_path().value_or(own_socket_path()); }

}  // namespace obj
