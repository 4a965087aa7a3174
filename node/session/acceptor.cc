// SPDX-License-Identifier: Apache-2.0
#include "node/session/acceptor.hh"

#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/log.hh"
#include "base/os/kernel.hh"
#include "base/os/packet.hh"

namespace obj {
namespace {

using session::Hello;
using session::Welcome;
using session::WelcomeStatus;

#ifndef SO_PEERPIDFD  // Linux 6.5; the running kernel may be newer than the headers
#define SO_PEERPIDFD 77
#endif

// A pidfd of the process at the other end, or none. SO_PEERPIDFD cannot be fooled by a process id
// that was used again, and knows processes outside our PID namespace; pidfd_open(2) can, in the
// instant between connect and accept, and does not.
UniqueFd open_process(int socket, int32_t pid) {
  int pidfd = -1;
  socklen_t size = sizeof pidfd;
  if (::getsockopt(socket, SOL_SOCKET, SO_PEERPIDFD, &pidfd, &size) == 0) return UniqueFd(pidfd);
  return obj::open_process(pid);
}

// Of a session's socket: some dozen replies.
constexpr int kSendBytes = 16 << 10;

std::string printable_name(const char (&name)[session::kNameBytes]) {
  const char* const end = std::find(std::begin(name), std::end(name), '\0');
  std::string text(std::begin(name), end);
  // Names go to terminals: no control characters, no broken UTF-8.
  std::replace_if(text.begin(), text.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
  return text;
}

Welcome refusal(WelcomeStatus status, const char* text) {
  Welcome welcome{};
  welcome.magic = session::kHelloMagic;
  welcome.version = kProtocol;
  welcome.status = status;
  std::strncpy(welcome.text, text, sizeof welcome.text - 1);
  return welcome;
}

}  // namespace

Acceptor::Acceptor(ListeningSocket socket, Reactor& reactor, TimerQueue& timers,
                   HelloHandler& handler, const AccessPolicy& policy)
    : socket_(std::move(socket)),
      reactor_(reactor),
      handler_(handler),
      policy_(policy),
      timer_(timers, [this](uint64_t now_ns) { close_silent(now_ns); }),
      socket_timer_(timers, [this](uint64_t now_ns) { keep_socket(now_ns); }) {}

Acceptor::~Acceptor() {
  while (!pending_.empty()) dismiss(*pending_.front());
}

void Acceptor::send_refusal(int socket, const Welcome& welcome) {
  log::remind(log::Level::kWarn, "hello_refused", {{"reason", welcome.text}}, welcome.text);
  // It may not even listen any more; either way the connection ends here.
  static_cast<void>(send_packet(socket, std::as_bytes(std::span(&welcome, 1)), {}).has_value());
}

Result<void> Acceptor::start() {
  socket_timer_.wake();
  return reactor_.watch(socket_.fd(), *this);
}

// It acts at the second look, so that it does not race with whoever is removing the folder.
void Acceptor::keep_socket(uint64_t now_ns) {
  constexpr uint64_t kLookEveryNs = 2'000'000'000;
  socket_timer_.fire_at(now_ns + kLookEveryNs);
  const bool is_missing = !socket_.is_in_place();
  if (!std::exchange(has_missed_socket_, is_missing) || !is_missing) return;
  auto next = socket_.listen_again();
  if (!next && !socket_.has_file()) {
    log::remind(log::Level::kError, "socket_lost",
                {{"socket", socket_.path()}, {"why", next.error()}});
  }
  if (!next || !reactor_.watch(next->fd(), *this)) return;
  on_ready();
  reactor_.unwatch(socket_.fd(), *this);
  socket_.close();
  socket_ = std::move(*next);
  has_missed_socket_ = false;
  log::warn("socket_bound_again",
            {{"socket", socket_.path()}, {"note", "a logout or a cleaner has removed the socket"}});
}

void Acceptor::close() {
  pause();
  socket_.close();
}

std::vector<UniqueFd> Acceptor::pause() {
  socket_timer_.cancel();
  reactor_.unwatch(socket_.fd(), *this);
  std::vector<UniqueFd> silent;
  while (!pending_.empty()) silent.push_back(dismiss(*pending_.front()));
  return silent;
}

void Acceptor::on_ready() {
  closed_.clear();
  constexpr int kAcceptsPerTurnMax = 16;
  for (int i = 0; i < kAcceptsPerTurnMax; i++) {
    UniqueFd socket(::accept4(socket_.fd(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (socket.get() < 0) {
      const bool has_failed = errno != EAGAIN && errno != EINTR && errno != ECONNABORTED;
      if (has_failed) turn_away(Error{ErrorCode::kSystem, errno, "accept4"});
      return;
    }
    // Replies hold files of memory until they are read: few may wait.
    ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDBUF, &kSendBytes, sizeof kSendBytes);
    add(std::move(socket));
  }
}

void Acceptor::add(UniqueFd socket) {
  if (pending_.size() == kPendingMax) dismiss(*pending_.front());
  auto pending =
      std::make_unique<PendingConnection>(*this, std::move(socket), monotonic_ns() + kHelloNs);
  timer_.fire_by(pending->deadline_ns_);
  if (reactor_.watch(pending->socket_.get(), *pending)) pending_.push_back(std::move(pending));
}

// There is no descriptor left for who connects, most likely.
void Acceptor::turn_away(const Error& error) {
  log::remind(log::Level::kError, "accept_failed",
              {{"error", error}, {"mend", "raise the limit of open files (LimitNOFILE=)"}});
  spare_.lend([this] {
    const UniqueFd socket(::accept4(socket_.fd(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (socket.get() < 0) return;
    // A hello that nobody has read when the socket is closed would take our answer along.
    Hello unread;
    static_cast<void>(::recv(socket.get(), &unread, sizeof unread, MSG_DONTWAIT));
    send_refusal(socket.get(), refusal(WelcomeStatus::kLimit,
                                       "objd has no open file left for a session: raise its limit "
                                       "(LimitNOFILE=)"));
  });
}

void Acceptor::on_pending(PendingConnection& pending) {
  Hello hello;
  const ssize_t size =
      ::recv(pending.socket_.get(), &hello, sizeof hello, MSG_DONTWAIT | MSG_TRUNC);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
  UniqueFd socket = dismiss(pending);
  if (size <= 0) return;  // it left
  // The hello of another protocol may have another size.
  const bool has_version =
      std::cmp_greater_equal(size, offsetof(Hello, flags)) && hello.magic == session::kHelloMagic;
  if (has_version && hello.version != kProtocol) {
    const std::string why = why_refused("this libobj", hello.version, "objd");
    Welcome welcome = refusal(WelcomeStatus::kVersion, why.c_str());
    welcome.version = hello.version;
    return send_refusal(socket.get(), welcome);
  }
  if (!has_version || size != sizeof hello) {
    return send_refusal(socket.get(), refusal(WelcomeStatus::kBadHello, "not a hello of libobj"));
  }
  greet(std::move(socket), hello);
}

void Acceptor::greet(UniqueFd socket, const Hello& hello) {
  ucred credentials{};
  socklen_t size = sizeof credentials;
  if (::getsockopt(socket.get(), SOL_SOCKET, SO_PEERCRED, &credentials, &size) != 0) return;
  const bool read_only = (hello.flags & session::kHelloReadOnly) != 0;
  const Peer peer{credentials.pid, credentials.uid, read_only, printable_name(hello.name),
                  access_of(socket.get(), policy_)};
  UniqueFd process = open_process(socket.get(), credentials.pid);

  Welcome welcome = refusal(WelcomeStatus::kAccepted, "");
  const std::vector<int> fds = handler_.on_hello(hello, peer, welcome);
  if (welcome.status != WelcomeStatus::kAccepted) return send_refusal(socket.get(), welcome);
  if (!send_packet(socket.get(), std::as_bytes(std::span(&welcome, 1)), fds)) {
    return handler_.on_not_welcomed(welcome.session_id);
  }
  handler_.on_welcomed(welcome.session_id, {std::move(socket), std::move(process)});
}

UniqueFd Acceptor::dismiss(PendingConnection& pending) {
  reactor_.unwatch(pending.socket_.get(), pending);
  UniqueFd socket = std::move(pending.socket_);
  const auto place = std::find_if(pending_.begin(), pending_.end(), [&](const auto& candidate) {
    return candidate.get() == &pending;
  });
  closed_.splice(closed_.end(), pending_, place);
  timer_.wake();
  return socket;
}

void Acceptor::close_silent(uint64_t now_ns) {
  closed_.clear();
  while (!pending_.empty() && pending_.front()->deadline_ns_ <= now_ns) dismiss(*pending_.front());
  if (!pending_.empty()) timer_.fire_by(pending_.front()->deadline_ns_);
}

namespace {

bool has_supplementary_group(int socket, gid_t group) {
  socklen_t size = 0;
  gid_t none = 0;
  ::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, &none, &size);  // fails, and tells the size
  if (size == 0) return false;
  std::vector<gid_t> groups(size / sizeof(gid_t));
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, groups.data(), &size) == 0 &&
         std::ranges::find(groups, group) != groups.end();
}

}  // namespace

Access access_of(int socket, const AccessPolicy& policy) {
  // If the kernel does not say, the client is the user "nobody".
  constexpr uint32_t kNobody = 65534;
  ucred credentials{.pid = 0, .uid = kNobody, .gid = kNobody};
  socklen_t size = sizeof credentials;
  ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &credentials, &size);
  const auto& group = policy.admin_group;
  return {policy, credentials.uid,
          group && (credentials.gid == *group || has_supplementary_group(socket, *group))};
}

}  // namespace obj
