// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/own_addresses.hh -- which GIDs of a port belong to this network namespace.
// objd and the clients' plug-in both use it.
#pragma once

#include <infiniband/verbs.h>

#include <cstdint>
#include <map>
#include <utility>

#include "fabric/verbs/device/device_info.hh"
#include "fabric/verbs/device/gid.hh"

namespace obj::verbs {

// The GIDs that belong to the interfaces of this network namespace, each with the index of its
// interface. A port's GID table lists the addresses of all namespaces, and an interface index alone
// is not unique across them. Includes the link-local GID that the kernel derives from each MAC
// address. The value is the length of the address's prefix, as in GidPrefix. Empty if the kernel
// cannot be asked.
using OwnAddresses = std::map<std::pair<uint32_t, Gid>, uint32_t>;
OwnAddresses own_addresses();

// Fills `port.gids` and `port.subnets` from the first `count` entries of the port's table.
void add_gids(ibv_context& context, int count, const OwnAddresses& own, PortInfo& port);

}  // namespace obj::verbs
