// SPDX-License-Identifier: Apache-2.0
#include "client/connect/handshake.hh"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string>
#include <utility>

#include "base/clock.hh"
#include "base/os/default_socket.hh"
#include "base/os/packet.hh"

namespace obj::client {

using session::Hello;
using session::Welcome;
using session::WelcomeStatus;

namespace {

std::unexpected<Status> timed_out(const OpenRequest& request) {
  return std::unexpected(fail(OBJ_ETIMEOUT,
                              "objd at %s did not answer within %d ms: it is still starting, which "
                              "takes longer the more memory it has, or stopped or overloaded",
                              request.socket_path.c_str(), request.timeout_ms));
}

std::unexpected<Status> connect_failure(const OpenRequest& request, int error) {
  const char* const path = request.socket_path.c_str();
  switch (error) {
    case ENOENT:
    case ECONNREFUSED:
    case ENOTDIR:
      return std::unexpected(fail(OBJ_EDISCONNECTED,
                                  "nothing listens on %s: start objd, or name its socket with "
                                  "OBJD_SOCKET",
                                  path));
    case EACCES:
    case EPERM:
      return std::unexpected(fail(OBJ_EREFUSED,
                                  "no permission for %s: this user may not write to the socket or "
                                  "enter its directory; `objctl doctor` says how to get in",
                                  path));
    case EPROTOTYPE:
      return std::unexpected(fail(OBJ_EREFUSED, "what listens on %s is not objd", path));
    case EAGAIN:
    case EINTR: return timed_out(request);
  }
  return std::unexpected(fail(OBJ_ESYSTEM, "connect to %s: %s", path, std::strerror(error)));
}

// A program may run with its standard descriptors closed, and print: not into what is ours.
UniqueFd above_standard(UniqueFd fd) {
  if (fd.get() < 0 || fd.get() > STDERR_FILENO) return fd;
  return UniqueFd(::fcntl(fd.get(), F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
}

// For connect(2), which waits while the daemon's backlog is full.
void limit_wait(int socket, uint64_t deadline_ns) {
  constexpr uint64_t kLeastNs = 1'000'000;  // zero would be no limit
  const uint64_t now_ns = monotonic_ns();
  const uint64_t left_ns = std::max(deadline_ns, now_ns + kLeastNs) - now_ns;
  const timespec left = deadline_ns == kForeverNs ? timespec{} : timespec_of(left_ns);
  const timeval timeout{left.tv_sec, left.tv_nsec / 1000};
  ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
}

OrStatus<UniqueFd> connect_to(const OpenRequest& request, uint64_t deadline_ns) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (request.socket_path.empty() || request.socket_path.size() >= sizeof address.sun_path) {
    return std::unexpected(fail(OBJ_EINVAL, "socket path \"%s\" is empty or longer than %zu bytes",
                                request.socket_path.c_str(), sizeof address.sun_path - 1));
  }
  std::memcpy(address.sun_path, request.socket_path.data(), request.socket_path.size());
  UniqueFd socket = above_standard(UniqueFd(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0)));
  if (socket.get() < 0) {
    return std::unexpected(fail(OBJ_ESYSTEM, "socket: %s", std::strerror(errno)));
  }
  const auto* const name = reinterpret_cast<const sockaddr*>(&address);
  int result;
  do {
    limit_wait(socket.get(), deadline_ns);
    result = ::connect(socket.get(), name, sizeof address);
  } while (result != 0 && errno == EINTR && monotonic_ns() < deadline_ns);
  if (result != 0) return connect_failure(request, errno);
  if (const auto checked = check_listener(socket.get(), request); !checked) {
    return std::unexpected(checked.error());
  }
  return socket;
}

bool is_absent(const std::string& path) {
  struct stat found{};
  return ::stat(path.c_str(), &found) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

// A logout has removed the runtime directory, and this user's objd listens at its other path.
bool has_moved() {
  const char* const runtime = std::getenv("XDG_RUNTIME_DIR");
  struct stat found{};
  return runtime != nullptr && *runtime != '\0' && is_absent(runtime) &&
         ::lstat(other_socket_path().c_str(), &found) == 0 && found.st_uid == ::geteuid();
}

// A socket that a dead objd left is not absent: its user means that one, and hears that it is gone.
OpenRequest with_existing_socket(OpenRequest request) {
  const bool is_own_absent = !request.machine_socket_path.empty() && is_absent(request.socket_path);
  if (is_own_absent && !is_absent(request.machine_socket_path) && !has_moved()) {
    request.socket_path = request.machine_socket_path;
  } else if (is_own_absent && ::access(other_socket_path().c_str(), F_OK) == 0) {
    request.socket_path = other_socket_path();
  }
  return request;
}

Hello make_hello(const OpenRequest& request) {
  Hello hello{};
  hello.magic = session::kHelloMagic;
  hello.version = kProtocol;
  if (request.read_only) hello.flags |= session::kHelloReadOnly;
  hello.pins_max = request.pins_max;
  hello.requests_max = request.requests_max;
  const size_t length = std::min(request.name.size(), sizeof hello.name);
  std::memcpy(hello.name, request.name.data(), length);
  return hello;
}

std::unexpected<Status> gone(const OpenRequest& request) {
  return std::unexpected(fail(OBJ_EDISCONNECTED,
                              "objd at %s closed the connection without an answer: see its log",
                              request.socket_path.c_str()));
}

std::unexpected<Status> no_welcome(const OpenRequest& request, const char* what) {
  return std::unexpected(fail(OBJ_EREFUSED, "what listens on %s does not answer like objd: %s",
                              request.socket_path.c_str(), what));
}

// Checks what every version of a welcome has in common, and then its status.
OrStatus<void> check(const Packet& packet, const Welcome& welcome, const OpenRequest& request) {
  constexpr size_t kCommonBytes = offsetof(Welcome, status);
  if (packet.size_bytes < kCommonBytes || welcome.magic != session::kHelloMagic) {
    return no_welcome(request, "no welcome");
  }
  if (welcome.version != kProtocol) {
    const std::string objd = "objd at " + request.socket_path;
    return std::unexpected(
        fail(OBJ_EREFUSED, "%s", why_refused(objd, welcome.version, "this libobj").c_str()));
  }
  if (packet.size_bytes != sizeof welcome) return no_welcome(request, "a welcome of another size");
  if (welcome.status != WelcomeStatus::kAccepted) {
    const std::string text(welcome.text, ::strnlen(welcome.text, sizeof welcome.text));
    return std::unexpected(fail(OBJ_EREFUSED, "objd refused the session: %s",
                                text.empty() ? "it did not say why" : text.c_str()));
  }
  const size_t fd_count = session::kWelcomeFdCount + (welcome.fallback_bytes > 0 ? 1 : 0);
  if (packet.is_cut && packet.fds.size() < fd_count) {
    return std::unexpected(fail(OBJ_ESYSTEM,
                                "this process has no room for the %zu file descriptors that objd "
                                "gives it: raise its limit of open files (ulimit -n), or close "
                                "some",
                                fd_count));
  }
  if (packet.fds.size() != fd_count || packet.is_cut) {
    return no_welcome(request, "a welcome without its descriptors");
  }
  return {};
}

bool runs_machine_objd(uid_t user, const OpenRequest& request) {
  if (request.socket_path != request.machine_socket_path) return false;
  const std::string folder = request.socket_path.substr(0, request.socket_path.rfind('/'));
  struct stat found{};
  return ::stat(folder.c_str(), &found) == 0 && found.st_uid == user;
}

}  // namespace

OrStatus<Greeting> shake_hands(const OpenRequest& given) {
  const OpenRequest request = with_existing_socket(given);
  const uint64_t deadline_ns = deadline_after_ms(monotonic_ns(), request.timeout_ms);
  auto socket = connect_to(request, deadline_ns);
  if (!socket) return std::unexpected(socket.error());
  const Hello hello = make_hello(request);
  const bool is_sent = ::send(socket->get(), &hello, sizeof hello, MSG_NOSIGNAL) == sizeof hello;
  // An objd that cannot even hear us may have said why, and hung up.
  if (!is_sent && errno != EPIPE) return gone(request);

  Welcome welcome{};
  auto packet = receive_packet(socket->get(), &welcome, sizeof welcome, deadline_ns);
  if (!packet) {
    return packet.error().code == ErrorCode::kTimeout ? timed_out(request) : gone(request);
  }
  if (const auto checked = check(*packet, welcome, request); !checked) {
    return std::unexpected(checked.error());
  }
  for (UniqueFd& fd : packet->fds) fd = above_standard(std::move(fd));
  Greeting greeting{welcome,
                    std::move(*socket),
                    {UniqueFd(-1), UniqueFd(-1), UniqueFd(-1), UniqueFd(-1), UniqueFd(-1)}};
  greeting.socket_path = request.socket_path;
  if (packet->fds.size() > session::kFdFallback) {
    greeting.fallback = std::move(packet->fds[session::kFdFallback]);
    packet->fds.pop_back();
  }
  std::move(packet->fds.begin(), packet->fds.end(), greeting.fds.begin());
  return greeting;
}

OrStatus<void> check_listener(int socket, const OpenRequest& request) {
  if (request.is_named) return {};
  // Of the process that called listen(2), as it was then.
  ucred listener{};
  socklen_t size = sizeof listener;
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &listener, &size) != 0) {
    return std::unexpected(fail(OBJ_ESYSTEM, "getsockopt: %s", std::strerror(errno)));
  }
  if (listener.uid == 0 || listener.uid == ::geteuid() || runs_machine_objd(listener.uid, request))
    return {};
  return std::unexpected(fail(OBJ_EREFUSED,
                              "what listens on %s is of user %u, neither you nor root: it could "
                              "read and forge your objects; if you trust it, name its socket with "
                              "OBJD_SOCKET",
                              request.socket_path.c_str(), listener.uid));
}

}  // namespace obj::client
