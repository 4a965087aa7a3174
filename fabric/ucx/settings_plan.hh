// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/settings_plan.hh -- decides between objd's keys and inherited UCX variables.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace obj::ucx {

// objd's own keys, as lists with commas. Empty: not set.
struct TransportChoice {
  std::string transports{};  // ucx_transports
  std::string net_devices{};
};

struct HostFacts {
  std::string listen_interface{};  // empty: the fabric listens on all addresses, or not at all
  bool is_ipv6 = false;            // the listen address is IPv6
  std::vector<std::string> interfaces{};
  std::vector<std::string> rdma_ports{};        // such as "mlx5_0:1"
  unsigned ucx_version = 0;                     // 113 for UCX 1.13
  std::vector<std::string> route_interfaces{};  // further ones, which lead to the directories
};

// Values by name, such as "UCX_TLS".
using Variables = std::map<std::string, std::string>;

struct SettingsPlan {
  std::string transports;   // always includes TCP, over which every connection begins
  std::string net_devices;  // empty: all
  // UCX_CM_USE_ALL_DEVICES. False: a connection stays on the interface of the TCP socket that it
  // began on. True: UCX then picks among all transports and devices. Both ends must agree.
  bool uses_all_devices = false;
  Variables defaults;  // for variables that are not inherited, or are ignored
  Variables ignored;   // the reason for each inherited variable that must not take effect

  bool is_tcp_alone() const;
  [[nodiscard]] bool may_use_rdma() const;
};

// "Settings" in docs/internals/ucx.md has the rules and their reasons.
SettingsPlan plan_settings(const TransportChoice& choice, const HostFacts& host,
                           const Variables& inherited);

}  // namespace obj::ucx
