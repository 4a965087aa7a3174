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

}  // namespace obj::client
