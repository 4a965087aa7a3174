// SPDX-License-Identifier: Apache-2.0
#include "fabric/listening_port.hh"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <vector>

namespace obj {
namespace {

std::unexpected<Error> socket_error(const char* call) {
  return std::unexpected(Error{ErrorCode::kSystem, errno, call});
}

bool set_option(int socket, int level, int name, int value) {
  return ::setsockopt(socket, level, name, &value, sizeof value) == 0;
}

// UCX binds its data port on every interface and without SO_REUSEADDR, so the probe does both.
bool is_free_port(const PortRules& rules, uint16_t port) {
  if (std::ranges::count(rules.named, port) > 0) return false;
  ucx::SocketAddress any{.storage = {}, .size_bytes = sizeof(sockaddr_in6)};
  any.storage.ss_family = AF_INET6;
  UniqueFd probe(::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!set_option(probe.get(), IPPROTO_IPV6, IPV6_V6ONLY, 0)) {
    any.storage.ss_family = AF_INET;
    probe = UniqueFd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  }
  return ::bind(probe.get(), any.with_port(port).get(), any.size_bytes) == 0;
}

// Returns instructions that drop a packet from outside the networks, and go on behind their end
// with any other. A jump counts the instructions that it skips.
std::vector<sock_filter> filter_of_networks(std::span<const Subnet> networks, int family) {
  constexpr int kIpv4Source = SKF_NET_OFF + 12;
  constexpr int kIpv6Source = SKF_NET_OFF + 8;
  const auto source = static_cast<uint32_t>(family == AF_INET ? kIpv4Source : kIpv6Source);
  const uint32_t words = family == AF_INET ? 1 : 4;
  std::vector<sock_filter> code;
  for (uint32_t i = 0; i < words; i++) {
    code.push_back(BPF_STMT(BPF_LD | BPF_W | BPF_ABS, source + 4 * i));
    code.push_back(BPF_STMT(BPF_ST, i));
  }
  std::vector<size_t> matches;
  for (const Subnet& each : networks) {
    if (each.family != family) continue;
    for (uint32_t i = 0; i < words; i++) {
      const auto to_next_network = static_cast<uint8_t>(3 * (words - 1 - i) + 1);
      code.push_back(BPF_STMT(BPF_LD | BPF_MEM, i));
      code.push_back(BPF_STMT(BPF_ALU | BPF_AND | BPF_K, each.mask[i]));
      code.push_back(BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, each.prefix[i], 0, to_next_network));
    }
    matches.push_back(code.size());
    code.push_back(BPF_STMT(BPF_JMP | BPF_JA, 0));
  }
  code.push_back(BPF_STMT(BPF_RET | BPF_K, 0));
  for (const size_t at : matches) code[at].k = static_cast<uint32_t>(code.size() - at - 1);
  return code;
}

Result<void> open_port(const PortRules& rules, ucx::SocketAddress address, ListeningPort& opened) {
  opened.socket =
      UniqueFd(::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int socket = opened.socket.get();
  if (socket < 0) return socket_error("socket");
  if (const auto applied = apply_rules(rules, socket); !applied) return applied;
  if (::bind(socket, address.get(), address.size_bytes) != 0) return socket_error("bind");
  if (::listen(socket, SOMAXCONN) != 0) return socket_error("listen");
  auto* const bound = reinterpret_cast<sockaddr*>(&address.storage);
  if (::getsockname(socket, bound, &address.size_bytes) != 0) return socket_error("getsockname");
  opened.port = address.port();
  return {};
}

std::string why_networks_fail(const PortRules& rules, const std::string& address) {
  const auto own = ucx::parse_socket_address(address);
  if (rules.networks.empty() || !own) return "";
  // Either side of a connection may open its data connection, so all need each other's networks.
  if (!rules.allows(*own->get()) && !address.starts_with("0.0.0.0:")) {
    return "allowed_networks lacks " + address +
           ", where this daemon listens: list the networks of all nodes and directories";
  }
  const UniqueFd probe(::socket(own->storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const auto applied = apply_rules(rules, probe.get());
  if (applied) return "";
  const int cause = applied.error().system_errno;
  return std::string("allowed_networks needs a socket filter, which the kernel refuses: ") +
         std::strerror(cause) +
         (cause == ENOMEM ? "; list fewer networks, or raise net.core.optmem_max"
                          : "; run the daemon with CAP_NET_ADMIN, or use a firewall instead");
}

}  // namespace

Result<ListeningPort> listen_within(const PortRules& rules, const ucx::SocketAddress& host) {
  ListeningPort opened;
  const auto listens = on_free_port(
      rules, [&](uint16_t port) { return open_port(rules, host.with_port(port), opened); });
  if (!listens) return std::unexpected(listens.error());
  return opened;
}

std::string why_rules_fail(const PortRules& rules, const std::string& address, uint32_t ports) {
  if (std::string why = why_networks_fail(rules, address); !why.empty()) return why;
  if (!rules.has_range()) return "";
  uint32_t free_ports = 0;
  for (uint16_t port = rules.last; port >= rules.first && free_ports < ports; port--) {
    if (is_free_port(rules, port)) free_ports++;
  }
  if (free_ports == ports) return "";
  return "port_range = " + std::to_string(rules.first) + '-' + std::to_string(rules.last) +
         " is too small or in use: the daemon needs " + std::to_string(ports) +
         " free ports there, and finds " + std::to_string(free_ports) +
         "; widen the range, or end what uses it (ss -tanp)";
}

// It begins at the top, because ports that other daemons' settings name mostly lie at the bottom.
Result<void> on_free_port(const PortRules& rules,
                          const std::function<Result<void>(uint16_t port)>& listen) {
  if (!rules.has_range()) return listen(0);
  for (uint16_t port = rules.last; port >= rules.first; port--) {
    if (!is_free_port(rules, port)) continue;
    const auto listens = listen(port);
    if (listens || listens.error().system_errno != EADDRINUSE) return listens;
  }
  return std::unexpected(Error{ErrorCode::kSystem, EADDRINUSE, "port_range: no port is free"});
}

Result<void> apply_rules(const PortRules& rules, int socket, std::span<const sock_filter> filter) {
  // A closed connection then ends when the peer has all its bytes. Otherwise it would keep the port
  // from the next daemon for a minute, and a few restarts would use the range up.
  if (rules.has_range()) set_option(socket, IPPROTO_TCP, TCP_LINGER2, -1);
  if (rules.networks.empty() && filter.empty()) return {};
  int family = 0;
  socklen_t size = sizeof family;
  if (::getsockopt(socket, SOL_SOCKET, SO_DOMAIN, &family, &size) != 0) {
    return socket_error("getsockopt(SO_DOMAIN)");
  }
  std::vector<sock_filter> code;
  if (!rules.networks.empty()) code = filter_of_networks(rules.networks, family);
  code.insert(code.end(), filter.begin(), filter.end());
  if (filter.empty()) code.push_back(BPF_STMT(BPF_RET | BPF_K, UINT32_MAX));  // accept, whole
  const sock_fprog program{static_cast<uint16_t>(code.size()), code.data()};
  if (::setsockopt(socket, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) != 0) {
    return socket_error("setsockopt(SO_ATTACH_FILTER)");
  }
  return {};
}

}  // namespace obj
