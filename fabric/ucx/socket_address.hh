// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/socket_address.hh -- "HOST:PORT" as the kernel has it, and back.
#pragma once

#include <sys/socket.h>

#include <string>

#include "base/result.hh"

namespace obj::ucx {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size_bytes = 0;

  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  bool is_ipv6() const { return storage.ss_family == AF_INET6; }
  // Only this machine gets there.
  bool is_loopback() const;
  // REQUIRES: is_ipv6(). Not loopback, not of one link, and not all addresses at once.
  bool is_global() const;
};

// "10.0.0.7:7000", "[fe80::1]:7000", "node7:7000". Of a name that has both an IPv4 address is
// taken, so that all nodes take the same kind. A name is looked up now, on this thread, which may
// take as long as a name server likes: NameLookup does not. kInvalid: not of that form, or no such
// name.
Result<SocketAddress> parse_socket_address(const std::string& text);

// The same for digits, at once. kNotFound: it is a name.
Result<SocketAddress> parse_numeric_address(const std::string& text);

// The network interface that has this address; empty: none, or all, as with "::".
std::string interface_of(const SocketAddress& address);

// "?" if the family is unknown.
std::string to_string(const sockaddr_storage& address);

}  // namespace obj::ucx
