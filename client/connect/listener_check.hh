// SPDX-License-Identifier: Apache-2.0
// client/connect/listener_check.hh -- whether who listens on a socket may be taken for objd.
#pragma once

#include "client/last_error.hh"
#include "client/connect/open_request.hh"

namespace obj::client {

// Whoever listens sees all that is put and answers all that is got. On a path that the user named
// that may be anybody. On one that we found ourselves it must be the user or root, since in /tmp
// whoever comes first could have made the folder; or, on the machine's socket, whom root gave its
// folder to. `socket` is connected to request.socket_path. OBJ_EREFUSED, OBJ_ESYSTEM.
OrStatus<void> check_listener(int socket, const OpenRequest& request);

}  // namespace obj::client
