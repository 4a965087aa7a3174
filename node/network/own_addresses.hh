// SPDX-License-Identifier: Apache-2.0
// node/network/own_addresses.hh -- where a node listens, by a configuration that many hosts share.
#pragma once

#include <cstdint>
#include <expected>
#include <string>

#include "node/base/config.hh"

namespace obj {

// Returns the configuration with this machine's addresses in place of interfaces and subnets. If
// `directory_listen` is one of those, the node runs a directory only where `directories` lists the
// address. On failure: a sentence with setting, cause and fix. Looks names up.
std::expected<ClusterConfig, std::string> on_this_host(ClusterConfig config);

// HOST:PORT of the node's own directory. REQUIRES: the node is not alone, and runs one.
std::string own_directory_address(const ClusterConfig& config);

// How many ports the node takes from port_range. REQUIRES: the node is not alone.
uint32_t ports_needed(const ClusterConfig& config);

}  // namespace obj
