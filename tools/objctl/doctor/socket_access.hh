// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/socket_access.hh -- what keeps this user from objd's socket.
#pragma once

#include <optional>
#include <string>

#include "tools/objctl/doctor/machine_facts.hh"

namespace objctl {

// `socket`: where objctl was told to look; empty: nowhere. Nothing if this user may connect, or
// something else than rights is in the way.
std::optional<SocketRefusal> socket_refusal(const std::string& socket);

}  // namespace objctl
