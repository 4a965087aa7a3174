// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/settings_plan.hh"

#include <algorithm>
#include <string_view>

#include "base/parse.hh"

namespace obj::ucx {
namespace {

// This version made UCX_PROTO_ENABLE=y the default, and began to leave out bridges.
constexpr unsigned kUcx116 = 116;

bool lists(const std::string& list, const std::string& name) {
  return std::ranges::count(split_list(list), name) > 0;
}

bool names_tcp_alone(const std::string& transports) {
  return std::ranges::all_of(split_list(transports), [](const std::string& name) {
    return name == "tcp" || name == "self";
  });
}

bool allows_listening(const std::string& devices, const HostFacts& host) {
  if (devices == "all") return true;
  if (!host.listen_interface.empty()) return lists(devices, host.listen_interface);
  return std::ranges::any_of(host.interfaces,
                             [&](const std::string& name) { return lists(devices, name); });
}

// Where UCX may pick any device, it also picks ones that the peer cannot reach, such as docker0.
// With IPv6 it overruns a buffer on an interface that has only IPv4.
std::string default_devices(const HostFacts& host) {
  if (host.listen_interface.empty()) return "";
  std::vector<std::string> devices = host.route_interfaces;
  devices.insert(devices.begin(), host.listen_interface);
  return join_list(devices);
}

// Connections begin on the interface of `listen`, so without it the node is unreachable. A list
// that names no device of this host is a mistake, and stays for UCX to refuse.
std::string with_listen_interface(const std::string& devices, const HostFacts& host) {
  const auto is_listed = [&](const std::string& name) { return lists(devices, name); };
  const bool names_a_device = std::ranges::any_of(host.interfaces, is_listed);
  if (!names_a_device || host.listen_interface.empty() || is_listed(host.listen_interface)) {
    return devices;
  }
  return devices + ',' + host.listen_interface;
}

// Why an inherited variable must not take effect. Empty: it may.
std::string objection(std::string_view name, const std::string& value,
                      const std::string& net_devices, const HostFacts& host) {
  const bool is_on = parse_bool(value).value_or(false);
  if (name == "UCX_TLS" && !names_tcp_alone(value)) return "objd uses UCX only over tcp";
  if (name == "UCX_NET_DEVICES") {
    if (!net_devices.empty()) return "net_devices is set";
    if (!allows_listening(value, host)) return "it lacks the interface of listen";
  }
  if (name == "UCX_CM_USE_ALL_DEVICES" && is_on) return "nodes without it could not connect";
  if (name == "UCX_PROTO_ENABLE" && is_on && host.ucx_version < kUcx116) {
    return "it can abort UCX before version 1.16";
  }
  if (name == "UCX_UNIFIED_MODE" && is_on) return "nodes without it could not connect";
  if (name == "UCX_TCP_TX_SEG_SIZE" && parse_size(value).value_or(0) > 64 << 10) {
    return "nodes without it receive segments of at most 64 KiB";
  }
  if (name == "UCX_SOCKADDR_TLS_PRIORITY" && !lists(value, "tcp") && !lists(value, "*")) {
    return "connections begin over tcp";
  }
  if (name == "UCX_TCP_AF_PRIO" &&
      value.substr(0, value.find(',')) != (host.is_ipv6 ? "inet6" : "inet")) {
    return "listen has another address family";
  }
  if (name == "UCX_TCP_BRIDGE_ENABLE" && !is_on) return "listen may be on a bridge";
  return "";
}

// "UCX defects and workarounds" in docs/internals/ucx.md has the reasons. UCX complains of a
// variable that nothing reads, so some are conditional.
Variables default_variables(const HostFacts& host) {
  Variables defaults{{"UCX_MAX_EAGER_RAILS", "1"},  {"UCX_MAX_RNDV_RAILS", "1"},
                     {"UCX_PROTO_ENABLE", "n"},     {"UCX_SOCKADDR_TLS_PRIORITY", "tcp"},
                     {"UCX_TCP_CM_REUSEADDR", "y"}, {"UCX_TCP_MAX_POLL", "1"},
                     {"UCX_TCP_PUT_ENABLE", "n"},   {"UCX_TCP_CONN_NB", "y"},
                     {"UCX_USE_MT_MUTEX", "y"},     {"UCX_ALLOC_PRIO", "mmap,heap"}};
  if (host.is_ipv6) defaults["UCX_TCP_AF_PRIO"] = "inet6,inet";
  if (host.ucx_version >= kUcx116) defaults["UCX_TCP_BRIDGE_ENABLE"] = "y";
  return defaults;
}

}  // namespace

SettingsPlan plan_settings(const std::string& net_devices, const HostFacts& host,
                           const Variables& inherited) {
  SettingsPlan plan;
  for (const auto& [name, value] : inherited) {
    const std::string reason = objection(name, value, net_devices, host);
    if (!reason.empty()) plan.ignored[name] = reason;
  }
  const auto variable = inherited.find("UCX_NET_DEVICES");
  if (!net_devices.empty()) {
    plan.net_devices = with_listen_interface(net_devices, host);
  } else if (variable != inherited.end() && !plan.ignored.contains(variable->first)) {
    plan.net_devices = variable->second;
  } else {
    plan.net_devices = default_devices(host);
  }
  plan.defaults = default_variables(host);
  return plan;
}

}  // namespace obj::ucx
