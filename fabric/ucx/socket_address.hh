// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/socket_address.hh -- "HOST:PORT" as the kernel has it, and back.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/loop/worker_pool.hh"
#include "base/loop/workers.hh"
#include "base/result.hh"
#include "fabric/subnet.hh"

namespace obj::ucx {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size_bytes = 0;

  // All zeros, unless it is of IPv4 or IPv6.
  static SocketAddress of(const sockaddr& address);

  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  bool is_ipv6() const { return storage.ss_family == AF_INET6; }
  uint16_t port() const;
  // As text, without the port.
  std::string host() const;
  SocketAddress with_port(uint16_t port) const;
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

// The ends of a socket. All zeros if it has no such end.
SocketAddress own_end(int socket);
SocketAddress peer_end(int socket);

struct InterfaceAddress {
  std::string interface;  // without a label such as ":1"
  SocketAddress address;
  bool is_running;
  Subnet subnet{};
};

// The IPv4 and IPv6 addresses of this machine, in the kernel's order.
std::vector<InterfaceAddress> interface_addresses();

// The network interface that has this address; empty: none, or all, as with "::".
std::string interface_of(const SocketAddress& address);

// Whether the interface wraps its packets in others, as WireGuard, a VPN or IPsec does.
bool is_tunnel(const std::string& interface);

// "?" if the family is unknown.
std::string to_string(const sockaddr_storage& address);

// Finds the address of "HOST:PORT" without waiting for a name server.
// A name server that does not answer costs getaddrinfo() tens of seconds, and nothing can cut that
// short. So names are looked up by jobs that may hang, one at a time for each.
//
// Threads: one caller.  Limits: an entry for each name that was ever asked for.
class NameLookup {
 public:
  // `workers` outlive it. Null: it makes a pool of its own at the first name.
  explicit NameLookup(Workers* workers = nullptr) : workers_(workers) {}

  // Digits are an address at once. Of a name, the address that the last lookup found; and the next
  // one starts, so that a name that moves is followed from the second call on.
  // kTimeout: the first lookup is under way; ask again. kInvalid: see parse_socket_address().
  Result<SocketAddress> find(const std::string& text);
  // Looks the names up again that find() was lately asked for, so that one that moves between two
  // dials is followed by the second. Returns whether there are any.
  bool refresh(uint64_t now_ns);
  // The last lookup of this name has found another address.
  bool has_moved(const std::string& text, const SocketAddress& from) const;

 private:
  struct Name {
    Result<SocketAddress> known;
    bool is_looked_up = false;  // now
    uint32_t refreshes_left = 0;
  };

  Result<void> open_queue();
  void look_up(const std::string& text, Name& name);

  Workers* workers_;
  std::unique_ptr<WorkerPool> own_pool_;
  std::map<std::string, Name> names_;
  uint64_t refresh_ns_ = 0;
  std::unique_ptr<JobQueue> queue_;
};

}  // namespace obj::ucx
