// SPDX-License-Identifier: Apache-2.0
// client/connect/handshake.hh -- hello and welcome: from a socket path to descriptors.
#pragma once

#include <array>
#include <string>

#include "base/os/unique_fd.hh"
#include "client/connect/open_request.hh"
#include "client/last_error.hh"
#include "client/session/hello.hh"

namespace obj::client {

struct Greeting {
  session::Welcome welcome;
  UniqueFd socket;
  std::array<UniqueFd, session::kWelcomeFdCount> fds;  // by session::WelcomeFd
  UniqueFd fallback = UniqueFd(-1);                    // none if fallback_bytes is 0
  std::string socket_path{};                           // that was chosen
};

// Connects, to the machine's objd if there is no socket of the user's own, and says hello. On
// success the welcome says accepted, speaks our version, and came with all descriptors; its numbers
// are not checked yet. On failure no descriptor is left open. OBJ_EDISCONNECTED, OBJ_EREFUSED,
// OBJ_ETIMEOUT, OBJ_ESYSTEM, OBJ_EINVAL.
OrStatus<Greeting> shake_hands(const OpenRequest& request);

// Checks that the process that listens on a socket may be taken for objd.
// Whoever listens sees all that is put and answers all that is got. On a path that the user named
// that may be anybody. On one that we found ourselves it must be the user or root, since in /tmp
// whoever comes first could have made the folder; or, on the machine's socket, whom root gave its
// folder to. `socket` is connected to request.socket_path. OBJ_EREFUSED, OBJ_ESYSTEM.
OrStatus<void> check_listener(int socket, const OpenRequest& request);

}  // namespace obj::client
