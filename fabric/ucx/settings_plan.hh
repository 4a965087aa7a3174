// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/settings_plan.hh -- decides between objd's keys and inherited UCX variables.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace obj::ucx {

struct HostFacts {
  std::string listen_interface{};  // empty: the fabric listens on all addresses, or not at all
  bool is_ipv6 = false;            // the listen address is IPv6
  std::vector<std::string> interfaces{};
  unsigned ucx_version = 0;                     // 113 for UCX 1.13
  std::vector<std::string> route_interfaces{};  // further ones, which lead to the directories
};

// Values by name, such as "UCX_TLS".
using Variables = std::map<std::string, std::string>;

struct SettingsPlan {
  std::string net_devices;  // empty: all
  Variables defaults;       // for variables that are not inherited, or are ignored
  Variables ignored;        // the reason for each inherited variable that must not take effect
};

// "Settings" in docs/internals/ucx.md has the rules and their reasons. `net_devices`
// is objd's key, and empty if that is not set.
SettingsPlan plan_settings(const std::string& net_devices, const HostFacts& host,
                           const Variables& inherited);

}  // namespace obj::ucx
