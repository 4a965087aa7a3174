// SPDX-License-Identifier: Apache-2.0
// cpp-httplib parses, routes and answers requests. Its own accept loop is not used: that one limits
// neither the size nor the duration of a request, so a few slow clients occupy all of its threads.
#include "tools/objctl/exporter/http_server.hh"

#include <httplib.h>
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

constexpr size_t kRequestBytesMax = 16 << 10;  // Prometheus sends about 300
constexpr int32_t kTransferMs = 10'000;        // Prometheus's default scrape timeout
constexpr size_t kConnectionsMax = 64;
// A displaced connection keeps its thread while that waits for a daemon that does not answer.
constexpr size_t kThreadsMax = 4 * kConnectionsMax;
constexpr int kAcceptRetryMs = 100;

// A non-blocking socket with one deadline for the whole request and one for the whole response.
// It has the methods of all versions of cpp-httplib, so none can say `override`.
// NOLINTBEGIN(modernize-use-override,readability-convert-member-functions-to-static)
class BoundedStream final : public httplib::Stream {
 public:
  explicit BoundedStream(int fd) : fd_(fd), deadline_ns_(new_deadline_ns()) {}

  bool is_readable() const { return wait_for(POLLIN); }
  bool is_writable() const { return true; }  // write() waits
  bool wait_readable() const { return is_readable(); }
  bool wait_writable() const { return true; }
  time_t duration() const { return 0; }  // only a client asks

  ssize_t read(char* bytes, size_t size) {
    if (left_bytes_ == 0 || !wait_for(POLLIN)) return -1;
    const ssize_t received = ::recv(fd_, bytes, std::min(size, left_bytes_), 0);
    if (received > 0) left_bytes_ -= static_cast<size_t>(received);
    return received;
  }

  ssize_t write(const char* bytes, size_t size) {
    if (!std::exchange(is_responding_, true)) deadline_ns_ = new_deadline_ns();
    return wait_for(POLLOUT) ? ::send(fd_, bytes, size, MSG_NOSIGNAL) : -1;
  }

  // No handler looks at the addresses.
  void get_remote_ip_and_port(std::string&, int&) const {}
  void get_local_ip_and_port(std::string&, int&) const {}
  socket_t socket() const { return fd_; }

 private:
  static uint64_t new_deadline_ns() {
    return obj::deadline_after_ms(obj::monotonic_ns(), kTransferMs);
  }

  bool wait_for(short event) const {
    const uint64_t now_ns = obj::monotonic_ns();
    if (now_ns >= deadline_ns_) return false;
    const timespec left = obj::timespec_of(deadline_ns_ - now_ns);
    pollfd waited{fd_, event, 0};
    return ::ppoll(&waited, 1, &left, nullptr) > 0;
  }

  const int fd_;
  uint64_t deadline_ns_;
  size_t left_bytes_ = kRequestBytesMax;
  bool is_responding_ = false;
};
// NOLINTEND(modernize-use-override,readability-convert-member-functions-to-static)

class Responder final : private httplib::Server {
 public:
  explicit Responder(const std::function<std::string()>& page) : page_(page) {
    // This handler runs before a body would be read.
    set_pre_routing_handler([this](const httplib::Request& request, httplib::Response& response) {
      route(request, response);
      return HandlerResponse::Handled;
    });
  }

  void answer(int fd) {
    BoundedStream stream(fd);
    bool is_closed = false;
    // Every scrape is a new page, so a range of it has no use.
    process(stream, is_closed, [](httplib::Request& request) { request.ranges.clear(); });
  }

 private:
  // Later versions also take the addresses.
  template <class Stream, class Prepare>
  void process(Stream& stream, bool& is_closed, const Prepare& prepare) {
    if constexpr (requires { this->process_request(stream, true, is_closed, prepare); }) {
      process_request(stream, true, is_closed, prepare);
    } else {
      process_request(stream, "", 0, "", 0, true, is_closed, prepare);
    }
  }

  void route(const httplib::Request& request, httplib::Response& response) const {
    if (request.method != "GET" && request.method != "HEAD") {
      response.status = 405;
      response.set_header("Allow", "GET, HEAD");
    } else if (request.path == "/metrics") {
      response.set_content(page_(), "text/plain; version=0.0.4; charset=utf-8");
    } else {
      response.status = request.path == "/" ? 200 : 404;
      response.set_content("objd's metrics are at /metrics\n", "text/plain");
    }
  }

  const std::function<std::string()>& page_;
};

class Connection {
 public:
  Connection(obj::UniqueFd socket, Responder& responder)
      : socket_(std::move(socket)), thread_([this, &responder] {
          responder.answer(socket_.get());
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
bool accept_connection(int listener, std::list<Connection>& connections, Responder& responder) {
  connections.remove_if(std::mem_fn(&Connection::is_done));
  obj::UniqueFd socket(::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (socket.get() < 0) return errno == EAGAIN || errno == ECONNABORTED;
  if (connections.size() >= kThreadsMax) return false;
  const auto open = std::ranges::count_if(connections, &Connection::is_open);
  if (static_cast<size_t>(open) >= kConnectionsMax) {
    std::ranges::find_if(connections, &Connection::is_open)->abort();
  }
  try {
    connections.emplace_back(std::move(socket), responder);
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

void serve_metrics(std::span<const obj::UniqueFd> listeners, int stop_fd,
                   const std::function<std::string()>& page) {
  Responder responder(page);
  std::list<Connection> connections;  // the oldest first
  std::vector<pollfd> waited{{stop_fd, POLLIN, 0}};
  for (const obj::UniqueFd& listener : listeners) waited.push_back({listener.get(), POLLIN, 0});
  while (waited.front().revents == 0) {
    if (::poll(waited.data(), waited.size(), -1) <= 0) continue;
    for (const pollfd& listener : std::span(waited).subspan(1)) {
      if (listener.revents != 0 && !accept_connection(listener.fd, connections, responder)) {
        ::poll(waited.data(), 1, kAcceptRetryMs);
      }
    }
  }
  for (Connection& connection : connections) connection.abort();
}

}  // namespace objctl
