// SPDX-License-Identifier: Apache-2.0
#include "tools/objrun/channel.hh"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/un.h>

#include <algorithm>
#include <cstddef>
#include <memory>

#include "base/clock.hh"

namespace objrun {
namespace {

using obj::ucx::GateHandshake;

// The longest message lists every host of the job.
constexpr size_t kLineBytesMax = 1 << 20;
constexpr int32_t kSendTimeoutMs = 5000;
// The kernel ends the connection to a host that has not answered for a minute.
constexpr int kKeepAliveSeconds = 10;
constexpr int kSilenceMsMax = 60'000;

void set_option(int socket, int level, int name, int value) {
  ::setsockopt(socket, level, name, &value, sizeof value);
}

int family_of(int socket) {
  int family = AF_UNSPEC;
  socklen_t size = sizeof family;
  ::getsockopt(socket, SOL_SOCKET, SO_DOMAIN, &family, &size);
  return family;
}

bool is_own_user(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         peer.uid == ::geteuid();
}

// False at the deadline.
bool await_event(int socket, short event, uint64_t deadline_ns) {
  for (uint64_t now_ns = 0; (now_ns = obj::monotonic_ns()) < deadline_ns;) {
    pollfd watched{socket, event, 0};
    const timespec span = obj::timespec_of(deadline_ns - now_ns);
    if (::ppoll(&watched, 1, &span, nullptr) > 0) return true;
  }
  return false;
}

using AddressList = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

Outcome<AddressList> parse_endpoint(const Endpoint& endpoint) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(endpoint.address.c_str(), endpoint.port.c_str(), &hints, &found) != 0) {
    return std::unexpected("'" + endpoint.address + "' is not an address");
  }
  return AddressList(found, ::freeaddrinfo);
}

// Calls bind() or connect().
int with_name(int (*call)(int, const sockaddr*, socklen_t), int socket, const std::string& name) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const size_t size = name.copy(address.sun_path + 1, sizeof address.sun_path - 1);
  return call(socket, reinterpret_cast<const sockaddr*>(&address),
              static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + size));
}

obj::UniqueFd stream_socket(int family) {
  return obj::UniqueFd(::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

// A text may have several lines, so a vertical tab stands for its line breaks.
Message decode_line(const std::string& line) {
  std::vector<std::string> words{""};
  for (const char letter : line) {
    if (letter == '\t') {
      words.emplace_back();
    } else {
      words.back() += letter == '\v' ? '\n' : letter;
    }
  }
  return {words.front(), {words.begin() + 1, words.end()}};
}

}  // namespace

Channel::Channel(obj::UniqueFd socket) : socket_(std::move(socket)) {
  if (family_of(fd()) == AF_UNIX) return;
  set_option(fd(), IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(fd(), SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(fd(), IPPROTO_TCP, TCP_KEEPIDLE, kKeepAliveSeconds);
  set_option(fd(), IPPROTO_TCP, TCP_KEEPINTVL, kKeepAliveSeconds);
  set_option(fd(), IPPROTO_TCP, TCP_USER_TIMEOUT, kSilenceMsMax);
}

bool Channel::prove(const std::string& secret, uint64_t deadline_ns) {
  handshake_ = GateHandshake::on_socket(fd(), GateHandshake::Side::kDialler, secret);
  return is_proved(deadline_ns);
}

void Channel::demand(const std::string& secret) {
  handshake_ = GateHandshake::on_socket(fd(), GateHandshake::Side::kListener, secret);
}

bool Channel::is_proved(uint64_t deadline_ns) {
  if (!handshake_) return true;
  while (handshake_->advance(fd()) == obj::ucx::GateVerdict::kPending) {
    if (!await_event(fd(), POLLIN, deadline_ns)) return false;
  }
  is_closed_ = handshake_->verdict() != obj::ucx::GateVerdict::kProved;
  handshake_.reset();
  return !is_closed_;
}

void Channel::send(const Message& message) {
  std::string line = message.verb;
  for (std::string field : message.fields) {
    std::ranges::replace(field, '\t', ' ');
    std::ranges::replace(field, '\n', '\v');
    line.append("\t").append(field);
  }
  line += '\n';
  const uint64_t deadline_ns = obj::deadline_after_ms(obj::monotonic_ns(), kSendTimeoutMs);
  for (std::string_view rest = line; !rest.empty();) {
    const ssize_t size = ::send(fd(), rest.data(), rest.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (size >= 0) {
      rest.remove_prefix(static_cast<size_t>(size));
    } else if (errno != EAGAIN || !await_event(fd(), POLLOUT, deadline_ns)) {
      ::shutdown(fd(), SHUT_RDWR);
      return;
    }
  }
}

std::optional<Message> Channel::receive(uint64_t deadline_ns) {
  while (!is_closed_ && is_proved(deadline_ns)) {
    if (const size_t end = input_.find('\n'); end != input_.npos) {
      Message message = decode_line(input_.substr(0, end));
      input_.erase(0, end + 1);
      return message;
    }
    char piece[4096];
    const ssize_t size = ::recv(fd(), piece, sizeof piece, MSG_DONTWAIT);
    if (size > 0 && input_.size() < kLineBytesMax) {
      input_.append(piece, static_cast<size_t>(size));
    } else if (size >= 0 || errno != EAGAIN) {
      is_closed_ = true;
    } else if (!await_event(fd(), POLLIN, deadline_ns)) {
      break;
    }
  }
  return std::nullopt;
}

void Channel::finish() { ::shutdown(fd(), SHUT_WR); }

void Channel::await_close(uint64_t deadline_ns) {
  while (receive(deadline_ns) && obj::monotonic_ns() < deadline_ns) continue;
}

Endpoint numeric_endpoint(const sockaddr* address) {
  const bool is_ipv4 = address->sa_family == AF_INET;
  if (!is_ipv4 && address->sa_family != AF_INET6) return {};
  char host[NI_MAXHOST] = "";
  char port[NI_MAXSERV] = "";
  ::getnameinfo(address, is_ipv4 ? sizeof(sockaddr_in) : sizeof(sockaddr_in6), host, sizeof host,
                port, sizeof port, NI_NUMERICHOST | NI_NUMERICSERV);
  return {host, port};
}

Endpoint local_endpoint(int socket) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  ::getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size);
  return numeric_endpoint(reinterpret_cast<const sockaddr*>(&address));
}

Outcome<std::optional<obj::UniqueFd>> listen_on_endpoint(const Endpoint& endpoint) {
  OBJ_TRY(const AddressList own, parse_endpoint(endpoint));
  obj::UniqueFd socket = stream_socket(own->ai_family);
  const bool is_chosen = endpoint.port != "0";
  // The connections of the port's previous job may still be in TIME_WAIT.
  if (socket.get() >= 0 && is_chosen) set_option(socket.get(), SOL_SOCKET, SO_REUSEADDR, 1);
  if (socket.get() < 0 || ::bind(socket.get(), own->ai_addr, own->ai_addrlen) != 0 ||
      ::listen(socket.get(), SOMAXCONN) != 0) {
    if (errno == EADDRINUSE) return std::nullopt;
    const int cause = errno;
    return system_failure(
        "cannot listen on " + endpoint.address + (is_chosen ? " port " + endpoint.port : ""),
        cause);
  }
  return std::optional(std::move(socket));
}

Outcome<Channel> connect_to_endpoint(const Endpoint& endpoint, uint64_t deadline_ns) {
  OBJ_TRY(const AddressList peer, parse_endpoint(endpoint));
  obj::UniqueFd socket = stream_socket(peer->ai_family);
  if (socket.get() < 0) return system_failure("socket");
  int cause = ::connect(socket.get(), peer->ai_addr, peer->ai_addrlen) == 0 ? 0 : errno;
  if (cause == EINPROGRESS) {
    cause = ETIMEDOUT;
    socklen_t size = sizeof cause;
    if (await_event(socket.get(), POLLOUT, deadline_ns)) {
      ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &cause, &size);
    }
  }
  if (cause != 0) return std::unexpected(std::strerror(cause));
  return Channel(std::move(socket));
}

Outcome<std::optional<obj::UniqueFd>> listen_on_name(const std::string& name) {
  obj::UniqueFd socket = stream_socket(AF_UNIX);
  if (socket.get() < 0 || with_name(::bind, socket.get(), name) != 0 ||
      ::listen(socket.get(), SOMAXCONN) != 0) {
    if (errno == EADDRINUSE) return std::nullopt;
    return system_failure("cannot listen on @" + name);
  }
  return std::optional(std::move(socket));
}

Outcome<std::optional<Channel>> connect_to_name(const std::string& name) {
  obj::UniqueFd socket = stream_socket(AF_UNIX);
  if (socket.get() < 0 || with_name(::connect, socket.get(), name) != 0) {
    if (errno == ECONNREFUSED || errno == EAGAIN) return std::nullopt;
    return system_failure("cannot connect to @" + name);
  }
  if (!is_own_user(socket.get())) {
    return std::unexpected("another user holds the socket @" + name + "; choose another --job");
  }
  return std::optional(Channel(std::move(socket)));
}

std::optional<Channel> accept_channel(int listener) {
  while (true) {
    obj::UniqueFd socket(::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC));
    if (socket.get() < 0) return std::nullopt;
    if (family_of(socket.get()) != AF_UNIX || is_own_user(socket.get())) {
      return Channel(std::move(socket));
    }
  }
}

}  // namespace objrun
