// SPDX-License-Identifier: Apache-2.0
// fabric/listen_address.hh -- what a `listen` address means on this machine, found out without UCX.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <vector>

namespace obj {

// Whether the HOST of `address` (HOST:PORT) is a subnet, or the name of a network interface.
bool names_interface_or_subnet(const std::string& address);

// Replaces such a HOST by this machine's address in the subnet, or on the interface. Of several, it
// prefers IPv4, and the one that leads to one of the `directories`, whose names it may look up.
// Returns any other address as it is. On failure: a sentence with cause and fix.
std::expected<std::string, std::string> own_address(
    const std::string& address, const std::vector<std::string>& directories = {});

// Debian gives a machine its own name with 127.0.1.1 in /etc/hosts: who listens on it is ready, and
// reached by nobody. For such an `address` (HOST:PORT) a sentence with the mend. Nothing for one
// that says itself that it is for this machine, as 127.0.0.1 and localhost do, nor for what is no
// address at all: that shows when somebody listens on it. Looks names up, which takes as long as
// that does.
std::optional<std::string> hidden_loopback(const std::string& address);

// Why this machine does not have `written` (HOST:PORT) yet: the name is unknown, no interface has
// the address, or that interface is down. Empty: it has it, or waiting would not help. Blocks.
std::string why_address_is_late(const std::string& written);

}  // namespace obj
