// SPDX-License-Identifier: Apache-2.0
// fabric/port_rules.hh -- which TCP ports a daemon may listen on, and who may connect to them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "fabric/subnet.hh"

namespace obj {

struct PortRules {
  // port_range, for the ports that no setting names. If both are 0, the kernel chooses.
  uint16_t first = 0;
  uint16_t last = 0;
  // Ports that settings name. They may lie in the range, and nothing else may take them.
  std::vector<uint16_t> named{};
  // allowed_networks. If it is empty, every address may connect.
  std::vector<Subnet> networks{};

  [[nodiscard]] bool has_range() const { return first != 0; }
  [[nodiscard]] bool allows(const sockaddr& peer) const {
    return networks.empty() ||
           std::ranges::any_of(networks, [&](const Subnet& each) { return each.contains(peer); });
  }
};

}  // namespace obj
