// SPDX-License-Identifier: Apache-2.0
// node/members/node_id.hh -- the number that a node has among others.
#pragma once

#include <cstdint>
#include <expected>
#include <string>

#include "node/base/config.hh"

namespace obj {

// What /etc/machine-id says. Empty: nothing, as in some containers.
std::string machine_id();

// The configured one. Else drawn from the address for other nodes, or without one from the machine
// and the socket: the same after a restart, unless the port is the system's choice. Never 0.
//
// Without an id of the machine the socket has to be enough, which it is not where others write to
// the same storage: then a sentence with cause and mend.
std::expected<uint32_t, std::string> node_id_for(const NodeConfig& config,
                                                 const std::string& machine);

}  // namespace obj
