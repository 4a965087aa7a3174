// SPDX-License-Identifier: Apache-2.0
// tools/daemon/port_settings.hh -- the settings that say where a daemon listens, and for whom.
#pragma once

#include <cstdint>
#include <string>

#include "base/host_port.hh"
#include "base/parse.hh"
#include "fabric/port_rules.hh"
#include "fabric/subnet.hh"
#include "tools/daemon/setting.hh"

namespace obj {

// Returns what is wrong with `address` if it has a slash, and is not SUBNET:PORT.
inline Problem check_subnet_address(const std::string& address) {
  uint32_t port = 0;
  const bool is_good =
      parse_subnet(host_part(address)) && !apply_number(port_part(address), 0, UINT16_MAX, port);
  if (is_good || !address.contains('/')) return {};
  return "must be HOST:PORT without a scheme, or SUBNET:PORT such as 10.0.0.0/24:7461";
}

inline Problem apply_port_range(const std::string& text, PortRules& rules) {
  if (trimmed(text).empty()) return {};
  const size_t dash = text.find('-');
  uint32_t low = 0;
  uint32_t high = 0;
  if (dash == std::string::npos || apply_number(text.substr(0, dash), 1, UINT16_MAX, low) ||
      apply_number(text.substr(dash + 1), low, UINT16_MAX, high)) {
    return "must be FIRST-LAST, two rising ports from 1 to 65535, such as 7461-7476";
  }
  rules.first = static_cast<uint16_t>(low);
  rules.last = static_cast<uint16_t>(high);
  return {};
}

inline Problem apply_networks(const std::string& text, PortRules& rules) {
  for (const std::string& each : split_list(text)) {
    const auto subnet = parse_subnet(each);
    if (!subnet) return "must be subnets in digits, with commas, such as 10.0.0.0/24,fd00::/64";
    rules.networks.push_back(*subnet);
  }
  return {};
}

// They apply to `target`, which must outlive them.
inline Setting port_range_setting(PortRules& target) {
  return {"port_range", "FIRST-LAST for the listening ports that no setting names; empty: any", "",
          [&target](const std::string& value) { return apply_port_range(value, target); }};
}
inline Setting allowed_networks_setting(PortRules& target) {
  return {"allowed_networks", "subnets that may connect to any port, with commas; empty: all", "",
          [&target](const std::string& value) { return apply_networks(value, target); }};
}

}  // namespace obj
