// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/workarounds/own_sockets.hh"

#include <linux/tcp.h>
#include <sys/resource.h>

#include <algorithm>
#include <fstream>
#include <optional>
#include <string>

#include "fabric/ucx/socket_address.hh"

namespace obj::ucx {
namespace {

struct TcpConnection {
  sockaddr_storage own;
  sockaddr_storage peer;
  tcp_info info;
};

std::vector<TcpConnection> tcp_connections() {
  std::vector<TcpConnection> connections;
  const int end = descriptors_end();
  for (int fd = 0; fd < end; fd++) {
    TcpConnection found{};
    socklen_t own_size = sizeof(found.own);
    socklen_t peer_size = sizeof(found.peer);
    socklen_t info_size = sizeof(found.info);
    if (::getpeername(fd, reinterpret_cast<sockaddr*>(&found.peer), &peer_size) == 0 &&
        ::getsockname(fd, reinterpret_cast<sockaddr*>(&found.own), &own_size) == 0 &&
        ::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &found.info, &info_size) == 0) {
      connections.push_back(found);
    }
  }
  return connections;
}

}  // namespace

std::optional<in_port_t> bound_port(int fd) {
  sockaddr_storage bound{};
  socklen_t size = sizeof(bound);
  const bool is_bound = ::getsockname(fd, reinterpret_cast<sockaddr*>(&bound), &size) == 0 &&
                        (bound.ss_family == AF_INET || bound.ss_family == AF_INET6);
  return is_bound ? std::optional(port_of(bound)) : std::nullopt;
}

in_port_t port_of(const sockaddr_storage& address) {
  // At the same place for both families.
  return reinterpret_cast<const sockaddr_in&>(address).sin_port;
}

bool is_at(int fd, in_port_t port) { return bound_port(fd) == port; }

bool listens(int fd) {
  int answer = 0;
  socklen_t size = sizeof(answer);
  return ::getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &answer, &size) == 0 && answer != 0;
}

uint64_t descriptors_max() {
  rlimit files{RLIM_INFINITY, RLIM_INFINITY};
  static_cast<void>(::getrlimit(RLIMIT_NOFILE, &files));
  return files.rlim_cur;
}

int descriptors_end() {
  std::ifstream status("/proc/self/status");
  for (std::string word; status >> word;) {
    int places = 0;
    if (word == "FDSize:" && status >> places) return places;
  }
  return 0;
}

std::vector<int> listening_sockets(const std::vector<int>& others) {
  std::vector<int> sockets;
  const int end = descriptors_end();
  for (int fd = 0; fd < end; fd++) {
    if (listens(fd) && bound_port(fd) && std::ranges::count(others, fd) == 0) sockets.push_back(fd);
  }
  return sockets;
}

bool has_heard_from(const sockaddr_storage& peer) {
  return std::ranges::any_of(tcp_connections(), [&](const TcpConnection& each) {
    return each.info.tcpi_data_segs_in > 0 && to_string(each.peer) == to_string(peer);
  });
}

std::string host_of(sockaddr_storage address) {
  reinterpret_cast<sockaddr_in&>(address).sin_port = 0;
  return to_string(address);
}

std::map<std::string, uint64_t> bytes_by_host() {
  std::map<std::string, uint64_t> bytes;
  for (const auto& [own, peer, info] : tcp_connections()) {
    const std::string host = host_of(peer);
    if (host != host_of(own)) bytes[host] += info.tcpi_bytes_received + info.tcpi_bytes_acked;
  }
  return bytes;
}

}  // namespace obj::ucx
