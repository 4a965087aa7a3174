// SPDX-License-Identifier: Apache-2.0
// fabric/listen_address.hh -- why an address cannot be listened on, found out without UCX.
#pragma once

#include <optional>
#include <string>

namespace obj {

// Debian gives a machine its own name with 127.0.1.1 in /etc/hosts: who listens on it is ready, and
// reached by nobody. For such an `address` (HOST:PORT) a sentence with the mend. Nothing for one
// that says itself that it is for this machine, as 127.0.0.1 and localhost do, nor for what is no
// address at all: that shows when somebody listens on it. Looks names up, which takes as long as
// that does.
std::optional<std::string> hidden_loopback(const std::string& address);

// Why this machine does not have `address` (HOST:PORT) yet: the name is unknown, no interface has
// the address, or that interface is down. Empty: it has it, or waiting would not help. Blocks.
std::string why_address_is_late(const std::string& address);

}  // namespace obj
