// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/exporter/listen_sockets.hh"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <set>

#include "base/host_port.hh"

namespace objctl {
namespace {

in_port_t& port_of(sockaddr* address) {
  return address->sa_family == AF_INET6 ? reinterpret_cast<sockaddr_in6*>(address)->sin6_port
                                        : reinterpret_cast<sockaddr_in*>(address)->sin_port;
}

// Writes the bound port back into `entry`. The error is an errno.
std::expected<obj::UniqueFd, int> open_listener(addrinfo& entry) {
  obj::UniqueFd socket(::socket(entry.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int fd = socket.get();
  if (fd < 0) return std::unexpected(errno);
  // SO_REUSEADDR lets a restart bind at once. cpp-httplib's own sockets have SO_REUSEPORT, with
  // which a second exporter would silently take half of the scrapes.
  const int on = 1;
  const int off = 0;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (entry.ai_family == AF_INET6) ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  if (::bind(fd, entry.ai_addr, entry.ai_addrlen) != 0 || ::listen(fd, SOMAXCONN) != 0 ||
      ::getsockname(fd, entry.ai_addr, &entry.ai_addrlen) != 0) {
    return std::unexpected(errno);
  }
  return socket;
}

std::string listen_error(int system_errno) {
  std::string cause = std::strerror(system_errno);
  switch (system_errno) {
    case EADDRINUSE: return cause + "; stop the program that has the port, or choose another port";
    case EADDRNOTAVAIL: return cause + "; name an address of this machine, or 0.0.0.0 for all";
    case EACCES: return cause + "; choose a port from 1024 up";
    default: return cause;
  }
}

}  // namespace

Outcome<ListenSockets> listen_on(const std::string& address) {
  const auto failure = [&](const std::string& cause) {
    return std::unexpected(Failure{OBJ_ESYSTEM, "listen on " + address, cause});
  };
  const obj::HostPort wanted = obj::host_port_from(address).value();
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  if (const int code = ::getaddrinfo(wanted.host.c_str(), nullptr, &hints, &first); code != 0) {
    return failure(std::string(::gai_strerror(code)) + "; check the name, or give an IP address");
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> entries(first, ::freeaddrinfo);

  ListenSockets result;
  in_port_t port = htons(wanted.port);
  int last_errno = 0;
  std::set<std::string> seen;  // /etc/hosts may list an address twice
  for (addrinfo* entry = first; entry != nullptr; entry = entry->ai_next) {
    if (!seen.emplace(reinterpret_cast<char*>(entry->ai_addr), entry->ai_addrlen).second) continue;
    port_of(entry->ai_addr) = port;
    auto socket = open_listener(*entry);
    if (socket) {
      port = port_of(entry->ai_addr);
      result.sockets.push_back(std::move(*socket));
      continue;
    }
    last_errno = socket.error();
    // "localhost" also names ::1 on machines that have IPv6 turned off.
    const bool is_absent = last_errno == EADDRNOTAVAIL || last_errno == EAFNOSUPPORT;
    if (!is_absent) return failure(listen_error(last_errno));
  }
  if (result.sockets.empty()) return failure(listen_error(last_errno));
  result.address = obj::host_part(address) + ":" + std::to_string(ntohs(port));
  return result;
}

}  // namespace objctl
