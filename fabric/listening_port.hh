// SPDX-License-Identifier: Apache-2.0
// fabric/listening_port.hh -- opens listening TCP ports that follow a daemon's PortRules.
// See "Ports" in docs/internals/ucx.md.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "fabric/port_rules.hh"
#include "fabric/ucx/socket_address.hh"

namespace obj {

struct ListeningPort {
  UniqueFd socket{-1};  // non-blocking
  uint16_t port = 0;
};

// Listens at the IP address of `host`, on a free port of the range. The caller checks the networks.
// kSystem, with EADDRINUSE if the range has no free port.
Result<ListeningPort> listen_within(const PortRules& rules, const ucx::SocketAddress& host);

// A sentence with setting, cause and fix if a daemon at `address` (HOST:PORT) cannot follow the
// rules with `ports` more listening ports. Otherwise it is empty. Looks names up.
std::string why_rules_fail(const PortRules& rules, const std::string& address, uint32_t ports);

// While the socket is open, the kernel gives the port of `address` to no connection and to no
// bind() without SO_REUSEADDR, but a listener of objd can take it. Invalid: the port is in use.
UniqueFd hold_port(const std::string& address);

// The functions below are for sockets that a library opens.

// Calls `listen` with one free port of the range after the other, for as long as it fails with
// EADDRINUSE. Without a range it calls it once, with 0.
Result<void> on_free_port(const PortRules& rules,
                          const std::function<Result<void>(uint16_t port)>& listen);

// For a listening socket in a range. Its closed connections would otherwise keep the port from the
// next daemon for a minute, and a few restarts would use the range up.
void skip_time_wait(const PortRules& rules, int socket);

}  // namespace obj
