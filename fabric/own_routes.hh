// SPDX-License-Identifier: Apache-2.0
// fabric/own_routes.hh -- which of this host's addresses a daemon uses, and dials from.
// See "Ports" in docs/internals/ucx.md.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "fabric/port_rules.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj {

// The address from which the kernel would reach the peer. Nothing: it has no route.
std::optional<ucx::SocketAddress> route_source(const ucx::SocketAddress& peer);

class OwnRoutes {
 public:
  // Of a daemon that listens on all addresses, or not at all. The kernel chooses.
  OwnRoutes() = default;
  // `directories`: HOST:PORT each. It waits only a moment for a name server.
  OwnRoutes(const ucx::SocketAddress& listen, const std::vector<std::string>& directories,
            PortRules rules);

  // Those that the directories need, beside the one of `listen`.
  [[nodiscard]] std::vector<std::string> further_interfaces() const;
  [[nodiscard]] bool uses(const sockaddr& address) const;
  // Binds a socket that will dial the peer to `listen`, unless it had better follow the route.
  // `may_use` says whether connections can have one end at an address.
  void bind_source(int socket, const ucx::SocketAddress& peer,
                   const std::function<bool(const ucx::SocketAddress&)>& may_use) const;

 private:
  [[nodiscard]] bool prefers_listen(const ucx::SocketAddress& routed) const;
  void add(const ucx::InterfaceAddress& address);

  PortRules rules_;
  std::vector<ucx::InterfaceAddress> used_;  // one of each interface, and `listen` first
};

}  // namespace obj
