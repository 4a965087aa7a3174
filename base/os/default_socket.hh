// SPDX-License-Identifier: Apache-2.0
// base/os/default_socket.hh -- where objd listens and clients look when nobody says otherwise.
#pragma once

#include <optional>
#include <string>

namespace obj {

// Of the objd that serves everybody on this machine. Nobody but root can make its folder.
inline constexpr const char* kMachineSocketPath = "/run/objd/objd.sock";

// $OBJD_SOCKET, if it says something.
std::optional<std::string> chosen_socket_path();
// Of this user's own objd, if nothing was chosen: kMachineSocketPath for root; else
// $XDG_RUNTIME_DIR/objd/objd.sock; else /tmp/objd-UID/objd.sock.
std::string own_socket_path();
// The private path that own_socket_path() is not. A daemon moves to the one in /tmp while a logout
// has removed $XDG_RUNTIME_DIR, and a client without that variable tries the one in /run/user.
std::string other_socket_path();
// The chosen path, or else the own one. The daemon and libobj share the rule, so that they meet.
std::string default_socket_path();

}  // namespace obj
