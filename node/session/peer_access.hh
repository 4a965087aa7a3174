// SPDX-License-Identifier: Apache-2.0
// node/session/peer_access.hh -- asks the kernel who is at the other end of a client's socket.
#pragma once

#include "base/access.hh"

namespace obj {

// The user and groups are those that the client had when it connected.
[[nodiscard]] Access access_of(int socket, const AccessPolicy& policy);

}  // namespace obj
