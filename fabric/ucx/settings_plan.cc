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

// A list that begins with ^ names the transports to leave out.
bool allows_tcp(const std::string& transports) {
  if (transports.starts_with('^')) return !lists(transports.substr(1), "tcp");
  return lists(transports, "tcp") || transports == "all";
}

bool allows_listening(const std::string& devices, const HostFacts& host) {
  if (devices == "all") return true;
  if (!host.listen_interface.empty()) return lists(devices, host.listen_interface);
  return std::ranges::any_of(host.interfaces,
                             [&](const std::string& name) { return lists(devices, name); });
}

// Where UCX may pick any device, it also picks ones that the peer cannot reach, such as docker0.
// With IPv6 it overruns a buffer on an interface that has only IPv4.
std::string default_devices(const HostFacts& host, bool uses_all_devices) {
  // A node that listens on loopback may still dial a directory on another host.
  if (host.listen_interface.empty() || (uses_all_devices && host.listen_interface == "lo"))
    return "";
  std::vector<std::string> devices = uses_all_devices ? host.rdma_ports : host.route_interfaces;
  devices.insert(devices.begin(), host.listen_interface);
  return join_list(devices);
}

// Connections begin on the interface of `listen`, so without it the node is unreachable. A list
// that names no device of this host is a mistake, and stays for UCX to refuse.
std::string with_listen_interface(const std::string& devices, const HostFacts& host) {
  const auto is_listed = [&](const std::string& name) { return lists(devices, name); };
  const bool names_a_device = std::ranges::any_of(host.interfaces, is_listed) ||
                              std::ranges::any_of(host.rdma_ports, is_listed);
  if (!names_a_device || host.listen_interface.empty() || is_listed(host.listen_interface)) {
    return devices;
  }
  return devices + ',' + host.listen_interface;
}

// Why an inherited variable must not take effect. Empty: it may.
std::string objection(std::string_view name, const std::string& value,
                      const TransportChoice& choice, const HostFacts& host, bool uses_all_devices) {
  const bool is_on = parse_bool(value).value_or(false);
  if (name == "UCX_TLS") {
    if (!choice.transports.empty()) return "ucx_transports is set";
    if (!allows_tcp(value)) return "connections begin over tcp; set ucx_transports to add others";
    if (!uses_all_devices && !names_tcp_alone(value)) {
      return "all nodes must agree on transports other than tcp; set ucx_transports on each";
    }
  }
  if (name == "UCX_NET_DEVICES") {
    if (!choice.net_devices.empty()) return "net_devices is set";
    if (!allows_listening(value, host)) return "it lacks the interface of listen";
  }
  if (name == "UCX_CM_USE_ALL_DEVICES" && is_on != uses_all_devices) return "ucx_transports is set";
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
Variables default_variables(const HostFacts& host, bool is_tcp_alone) {
  Variables defaults{{"UCX_MAX_EAGER_RAILS", "1"},  {"UCX_MAX_RNDV_RAILS", "1"},
                     {"UCX_PROTO_ENABLE", "n"},     {"UCX_SOCKADDR_TLS_PRIORITY", "tcp"},
                     {"UCX_TCP_CM_REUSEADDR", "y"}, {"UCX_TCP_MAX_POLL", "1"},
                     {"UCX_TCP_PUT_ENABLE", "n"},   {"UCX_TCP_CONN_NB", "y"},
                     {"UCX_USE_MT_MUTEX", "y"}};
  if (host.is_ipv6) defaults["UCX_TCP_AF_PRIO"] = "inet6,inet";
  if (host.ucx_version >= kUcx116) defaults["UCX_TCP_BRIDGE_ENABLE"] = "y";
  if (!is_tcp_alone) defaults["UCX_MM_ERROR_HANDLING"] = "y";
  return defaults;
}

}  // namespace

bool SettingsPlan::is_tcp_alone() const { return names_tcp_alone(transports); }

bool SettingsPlan::may_use_rdma() const {
  return transports.starts_with('^') ||
         std::ranges::any_of(split_list(transports), [](std::string_view name) {
           if (name.starts_with('\\')) name.remove_prefix(1);
           return name == "all" || name == "ib" || name.starts_with("rc") ||
                  name.starts_with("dc") || name.starts_with("ud");
         });
}

SettingsPlan plan_settings(const TransportChoice& choice, const HostFacts& host,
                           const Variables& inherited) {
  SettingsPlan plan;
  const auto in_effect = [&](const std::string& name, const std::string& otherwise) {
    const auto found = inherited.find(name);
    return found == inherited.end() || plan.ignored.contains(name) ? otherwise : found->second;
  };
  plan.uses_all_devices = !names_tcp_alone(choice.transports) ||
                          parse_bool(in_effect("UCX_CM_USE_ALL_DEVICES", "n")).value_or(false);
  for (const auto& [name, value] : inherited) {
    const std::string reason = objection(name, value, choice, host, plan.uses_all_devices);
    if (!reason.empty()) plan.ignored[name] = reason;
  }
  plan.transports = choice.transports.empty() ? in_effect("UCX_TLS", "tcp") : choice.transports;
  if (!allows_tcp(plan.transports)) plan.transports += ",tcp";
  plan.net_devices =
      choice.net_devices.empty()
          ? in_effect("UCX_NET_DEVICES", default_devices(host, plan.uses_all_devices))
          : with_listen_interface(choice.net_devices, host);
  plan.defaults = default_variables(host, plan.is_tcp_alone());
  return plan;
}

}  // namespace obj::ucx
