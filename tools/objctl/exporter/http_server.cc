// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/exporter/http_server.hh"

#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <list>
#include <memory>
#include <set>
#include <system_error>
#include <thread>
#include <vector>

#include "base/clock.hh"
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
  // SO_REUSEADDR lets a restart bind at once.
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

// All listen on `port`. If that is 0, it becomes the kernel's choice. The error is an errno.
std::expected<std::vector<obj::UniqueFd>, int> open_listeners(addrinfo* first, in_port_t& port) {
  std::vector<obj::UniqueFd> sockets;
  int last_errno = 0;
  std::set<std::string> seen;  // /etc/hosts may list an address twice
  for (addrinfo* entry = first; entry != nullptr; entry = entry->ai_next) {
    port_of(entry->ai_addr) = 0;
    if (!seen.emplace(reinterpret_cast<char*>(entry->ai_addr), entry->ai_addrlen).second) continue;
    port_of(entry->ai_addr) = port;
    auto socket = open_listener(*entry);
    if (socket) {
      port = port_of(entry->ai_addr);
      sockets.push_back(std::move(*socket));
      continue;
    }
    last_errno = socket.error();
    // "localhost" also names ::1 on machines that have IPv6 turned off.
    const bool is_absent = last_errno == EADDRNOTAVAIL || last_errno == EAFNOSUPPORT;
    if (!is_absent) return std::unexpected(last_errno);
  }
  if (sockets.empty()) return std::unexpected(last_errno);
  return sockets;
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

constexpr size_t kRequestBytesMax = 16 << 10;  // Prometheus sends about 300
constexpr int32_t kTransferMs = 10'000;        // Prometheus's default scrape timeout
constexpr size_t kConnectionsMax = 64;
// A displaced connection keeps its thread while that waits for a daemon that does not answer.
constexpr size_t kThreadsMax = 4 * kConnectionsMax;
constexpr int kAcceptRetryMs = 100;
constexpr int kPortAttemptsMax = 100;

bool await_socket(int fd, short event, uint64_t deadline_ns) {
  const uint64_t now_ns = obj::monotonic_ns();
  if (now_ns >= deadline_ns) return false;
  const timespec left = obj::timespec_of(deadline_ns - now_ns);
  pollfd waited{fd, event, 0};
  return ::ppoll(&waited, 1, &left, nullptr) > 0;
}

// Returns the request's first line, once all its headers have come. No answer depends on those.
// The line is empty if the request is too long, too slow or incomplete.
std::string receive_request_line(int fd) {
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kTransferMs);
  std::string bytes(kRequestBytesMax, '\0');
  std::string_view request;
  while (!request.contains("\n\r\n") && !request.contains("\n\n")) {
    if (request.size() == bytes.size() || !await_socket(fd, POLLIN, deadline_ns)) return {};
    const ssize_t received = ::recv(fd, &bytes[request.size()], bytes.size() - request.size(), 0);
    if (received <= 0) return {};
    request = {bytes.data(), request.size() + static_cast<size_t>(received)};
  }
  return std::string(request.substr(0, request.find_first_of("\r\n")));
}

void send_response(int fd, std::string_view rest) {
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kTransferMs);
  while (!rest.empty() && await_socket(fd, POLLOUT, deadline_ns)) {
    const ssize_t sent = ::send(fd, rest.data(), rest.size(), MSG_NOSIGNAL);
    if (sent < 0) return;
    rest.remove_prefix(static_cast<size_t>(sent));
  }
}

void answer_request(int fd, const HttpHandler& handler) {
  const std::string line = receive_request_line(fd);
  if (line.empty()) return;
  const bool is_head = line.starts_with("HEAD ");
  const std::string_view target = std::string_view(line).substr(line.find(' ') + 1);
  const HttpResponse response = is_head || line.starts_with("GET ")
                                    ? handler(target.substr(0, target.find_first_of("? ")))
                                    : HttpResponse{"405 Method Not Allowed", ""};
  send_response(fd,
                fmt::format("HTTP/1.1 {}\r\n"
                            "Allow: GET, HEAD\r\n"
                            "Connection: close\r\n"
                            "Content-Type: text/plain; version=0.0.4; charset=utf-8\r\n"
                            "Content-Length: {}\r\n\r\n{}",
                            response.status, response.text.size(), is_head ? "" : response.text));
}

class Connection {
 public:
  Connection(obj::UniqueFd socket, const HttpHandler& handler)
      : socket_(std::move(socket)), thread_([this, &handler] {
          answer_request(socket_.get(), handler);
          ::shutdown(socket_.get(), SHUT_RDWR);
          is_done_ = true;
        }) {}

  bool is_done() const { return is_done_; }
  bool is_open() const { return !is_aborted_; }
  // Makes the thread's reads and writes fail.
  void abort() {
    ::shutdown(socket_.get(), SHUT_RDWR);
    is_aborted_ = true;
  }

 private:
  obj::UniqueFd socket_;
  bool is_aborted_ = false;
  std::atomic<bool> is_done_ = false;  // set by the thread, read by the accept loop
  std::jthread thread_;                // last, so that it is joined before the socket closes
};

// False if the process lacks descriptors, memory or threads.
bool accept_connection(int listener, std::list<Connection>& connections,
                       const HttpHandler& handler) {
  connections.remove_if(std::mem_fn(&Connection::is_done));
  obj::UniqueFd socket(::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (socket.get() < 0) return errno == EAGAIN || errno == ECONNABORTED;
  if (connections.size() >= kThreadsMax) return false;
  const auto open = std::ranges::count_if(connections, &Connection::is_open);
  if (static_cast<size_t>(open) >= kConnectionsMax) {
    std::ranges::find_if(connections, &Connection::is_open)->abort();
  }
  try {
    connections.emplace_back(std::move(socket), handler);
  } catch (const std::system_error&) {
    return false;
  }
  return true;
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

  // The kernel chooses a port for the first address, and another address may have that one in use.
  for (int attempt = 1;; ++attempt) {
    in_port_t port = htons(wanted.port);
    auto sockets = open_listeners(first, port);
    if (sockets) {
      return ListenSockets{std::move(*sockets),
                           obj::host_part(address) + ":" + std::to_string(ntohs(port))};
    }
    if (wanted.port != 0 || sockets.error() != EADDRINUSE || attempt == kPortAttemptsMax) {
      return failure(listen_error(sockets.error()));
    }
  }
}

void serve_http(std::span<const obj::UniqueFd> listeners, int stop_fd, const HttpHandler& handler) {
  std::list<Connection> connections;  // the oldest first
  std::vector<pollfd> waited{{stop_fd, POLLIN, 0}};
  for (const obj::UniqueFd& listener : listeners) waited.push_back({listener.get(), POLLIN, 0});
  while (waited.front().revents == 0) {
    if (::poll(waited.data(), waited.size(), -1) <= 0) continue;
    for (const pollfd& listener : std::span(waited).subspan(1)) {
      if (listener.revents != 0 && !accept_connection(listener.fd, connections, handler)) {
        ::poll(waited.data(), 1, kAcceptRetryMs);
      }
    }
  }
  for (Connection& connection : connections) connection.abort();
}

}  // namespace objctl
