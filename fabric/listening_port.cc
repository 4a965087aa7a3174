// SPDX-License-Identifier: Apache-2.0
#include "fabric/listening_port.hh"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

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

Result<void> open_port(const PortRules& rules, ucx::SocketAddress address, ListeningPort& opened) {
  opened.socket =
      UniqueFd(::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int socket = opened.socket.get();
  if (socket < 0) return socket_error("socket");
  skip_time_wait(rules, socket);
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
  return "";
}

}  // namespace

Result<ListeningPort> listen_within(const PortRules& rules, const ucx::SocketAddress& host) {
  ListeningPort opened;
  const auto listens = on_free_port(
      rules, [&](uint16_t port) { return open_port(rules, host.with_port(port), opened); });
  if (!listens) return std::unexpected(listens.error());
  return opened;
}

UniqueFd hold_port(const std::string& address) {
  const auto own = ucx::parse_numeric_address(address);
  if (!own) return UniqueFd(-1);
  UniqueFd socket(::socket(own->storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (socket.get() < 0) return socket;
  const bool is_held = set_option(socket.get(), SOL_SOCKET, SO_REUSEADDR, 1) &&
                       ::bind(socket.get(), own->get(), own->size_bytes) == 0;
  return is_held ? std::move(socket) : UniqueFd(-1);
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

void skip_time_wait(const PortRules& rules, int socket) {
  if (rules.has_range()) set_option(socket, IPPROTO_TCP, TCP_LINGER2, -1);
}

}  // namespace obj
