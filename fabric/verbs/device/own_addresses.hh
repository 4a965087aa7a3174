// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/own_addresses.hh -- which GIDs belong to the interfaces of this network
// namespace.
#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include "fabric/verbs/device/gid.hh"

namespace obj::verbs {

// Each with the index of its interface. A port's GID table lists the addresses of all namespaces,
// and an interface index alone is not unique across them. Includes the link-local GID that the
// kernel derives from each MAC address. Empty if the kernel cannot be asked.
using OwnAddresses = std::set<std::pair<uint32_t, Gid>>;
OwnAddresses own_addresses();

}  // namespace obj::verbs
