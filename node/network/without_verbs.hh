// SPDX-License-Identifier: Apache-2.0
// node/network/without_verbs.hh -- what becomes of a node that cannot use verbs. Pure.
#pragma once

#include <expected>
#include <string>

#include "base/log.hh"
#include "node/base/config.hh"

namespace obj {

// It reads over UCX, which is logged at this level; or it does not start, and this sentence says
// why. `why`: what is wrong and what mends it. `has_devices`: it has RDMA devices, or was told to
// use one. REQUIRES: `transport` is not kUcx.
inline std::expected<log::Level, std::string> without_verbs(Transport transport, bool has_devices,
                                                            const std::string& why) {
  if (transport == Transport::kVerbs) {
    return std::unexpected("transport = verbs: " + why +
                           "; with transport = auto reads go over UCX where verbs cannot be used");
  }
  // A machine without any device is what most developers have: nothing was lost there.
  return has_devices ? log::Level::kWarn : log::Level::kInfo;
}

}  // namespace obj
