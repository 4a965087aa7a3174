// SPDX-License-Identifier: Apache-2.0
#include "fabric/direct/connector.hh"

#include <netinet/in.h>
#include <linux/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <span>

#include "base/clock.hh"
#include "fabric/ucx/gate/gate.hh"
#include "fabric/ucx/gate/gate_handshake.hh"

namespace obj::direct {
namespace {

constexpr Error kHandshakeRefused{ErrorCode::kDisconnected, 0, "direct connection: refused"};

struct Request {
  Role role;
  uint32_t node;  // these two name the holder that the reader expects
  uint64_t incarnation;
};
static_assert(sizeof(Request) == 16);

template <class Record>
std::span<std::byte> bytes_of(Record& record) {
  return std::as_writable_bytes(std::span(&record, 1));
}

// A socket that refuses an option is only slower.
void set_option(int fd, int level, int name, int value) {
  static_cast<void>(::setsockopt(fd, level, name, &value, sizeof value));
}

int error_of_socket(int fd) {
  int error = 0;
  socklen_t size = sizeof error;
  return ::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

// The socket sends at once, and a firewall does not forget it while nobody reads.
void set_up_socket(int fd) {
  constexpr int kQuietS = 30;
  // Bytes that wait in the kernel leave the cache. Unlike a small send buffer, this limit does not
  // bound what is on the wire.
  constexpr int kUnsentBytesMax = 128 << 10;
  set_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, kUnsentBytesMax);
  set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, kQuietS);
}

// The kernel sizes the window by the round trip, as if the reader had nothing to do, so on a short
// path the two ends take turns. SO_RCVBUF would end that tuning, and rmem_max bounds it. But the
// kernel also makes room for a low-water mark, and the room stays (tcp_set_rcvlowat(), Linux 4.18).
void widen_window(int fd) {
  for (const int bytes : {8 << 20, 1}) set_option(fd, SOL_SOCKET, SO_RCVLOWAT, bytes);
}

}  // namespace

// Each side waits for one record at a time, and reads no byte beyond it.
class Connector::Handshake final : public FdHandler {
 public:
  // The holder's side.
  Handshake(Connector& owner, UniqueFd accepted)
      : socket(std::move(accepted)), owner_(owner), missing_(bytes_of(request_)) {}
  // The reader's side.
  Handshake(Connector& owner, UniqueFd dialled, const Request& request, Dialled on_done)
      : socket(std::move(dialled)),
        done(std::move(on_done)),
        owner_(owner),
        request_(request),
        missing_(bytes_of(welcome_)) {}
  ~Handshake() override { unwatch(); }

  bool watch() { return is_watched_ = owner_.reactor_.watch_dial(socket.get(), *this).has_value(); }
  void unwatch() {
    if (std::exchange(is_watched_, false)) owner_.reactor_.unwatch(socket.get(), *this);
  }
  [[nodiscard]] Role role() const { return request_.role; }

  UniqueFd socket;
  Dialled done;  // empty on the holder's side
  uint64_t until_ns = monotonic_ns() + kHandshakeNs;

 private:
  void on_ready() override {
    if (!proofs_) {
      if (const int error = error_of_socket(socket.get()); error != 0) {
        return fail({ErrorCode::kDisconnected, error, "direct connection"});
      }
      using Side = ucx::GateHandshake::Side;
      proofs_ = ucx::GateHandshake::on_socket(socket.get(), done ? Side::kDialler : Side::kListener,
                                              owner_.secrets_);
    }
    if (done) owner_.prolong(*this);
    if (proofs_->verdict() != ucx::GateVerdict::kProved) {
      const ucx::GateVerdict verdict = proofs_->advance(socket.get());
      if (verdict == ucx::GateVerdict::kPending) return;
      if (verdict != ucx::GateVerdict::kProved || (done && !send(bytes_of(request_)))) {
        return fail(kHandshakeRefused);
      }
    }
    receive();
  }

  void receive() {
    const ssize_t bytes = ::recv(socket.get(), missing_.data(), missing_.size(), MSG_DONTWAIT);
    if (bytes < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (bytes <= 0) return fail(kHandshakeRefused);
    missing_ = missing_.subspan(static_cast<size_t>(bytes));
    if (missing_.empty()) done ? on_welcome() : on_request();
  }

  void on_request() {
    const bool is_for_us = SourceNode{request_.node, request_.incarnation} == owner_.self_;
    if (!is_for_us || !owner_.listener_.admits(role()) || !send(bytes_of(welcome_))) {
      return fail(kHandshakeRefused);
    }
    owner_.finish(*this, {});
  }

  void on_welcome() {
    widen_window(socket.get());
    owner_.finish(*this, {});
  }

  bool send(std::span<const std::byte> bytes) const {
    return ::send(socket.get(), bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL) ==
           std::ssize(bytes);
  }
  void fail(const Error& why) { owner_.finish(*this, std::unexpected(why)); }

  Connector& owner_;
  std::optional<ucx::GateHandshake> proofs_;  // once the socket has connected
  Request request_{};
  std::byte welcome_{};
  std::span<std::byte> missing_;  // of one of those two
  bool is_watched_ = false;
};

Connector::Connector(Reactor& reactor, TimerQueue& timers, SourceNode self, Secrets secrets,
                     const ucx::Gate* gate)
    : reactor_(reactor),
      self_(self),
      secrets_(std::move(secrets)),
      gate_(gate),
      timer_(timers, [this](uint64_t now_ns) { expire(now_ns); }) {}

Connector::~Connector() {
  if (listening_.get() >= 0) reactor_.unwatch(listening_.get(), *this);
}

Result<void> Connector::listen(UniqueFd socket, Listener listener) {
  if (const auto watched = reactor_.watch(socket.get(), *this); !watched) return watched;
  listening_ = std::move(socket);
  listener_ = std::move(listener);
  return {};
}

void Connector::on_ready() {
  for (size_t count = 0; count < kNewcomersMax; count++) {
    UniqueFd socket(::accept4(listening_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (socket.get() >= 0) {
      greet(std::move(socket));
    } else if (errno == EMFILE || errno == ENFILE) {
      return spare_.lend([&] { UniqueFd(::accept4(listening_.get(), nullptr, nullptr, 0)); });
    } else if (errno != ECONNABORTED && errno != EINTR) {
      return;
    }
  }
}

void Connector::greet(UniqueFd socket) {
  if (gate_ != nullptr && !gate_->admits(ucx::peer_end(socket.get()))) return;
  if (newcomers_.size() >= kNewcomersMax) newcomers_.pop_front();
  set_up_socket(socket.get());
  Handshake& handshake = newcomers_.emplace_back(*this, std::move(socket));
  timer_.fire_by(handshake.until_ns);
  if (!handshake.watch()) newcomers_.pop_back();
}

// A dial that cannot begin ends at its deadline.
void Connector::dial(SourceNode holder, const ucx::SocketAddress& address, Role role,
                     Dialled done) {
  const int fd = ::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  Handshake& handshake = dials_.emplace_back(
      *this, UniqueFd(fd), Request{role, holder.node, holder.incarnation}, std::move(done));
  timer_.fire_by(handshake.until_ns);
  if (fd < 0) return;
  set_up_socket(fd);
  if (gate_ != nullptr) gate_->bind_source(fd, address);
  if (::connect(fd, address.get(), address.size_bytes) == 0 || errno == EINPROGRESS) {
    handshake.watch();
  }
}

// The deadline counts silence, so that a far holder has time for each of its answers.
void Connector::prolong(Handshake& dial) {
  dial.until_ns = monotonic_ns() + kHandshakeNs;
  const auto is_it = [&](const Handshake& each) { return &each == &dial; };
  dials_.splice(dials_.end(), dials_, std::ranges::find_if(dials_, is_it));
}

void Connector::finish(Handshake& handshake, const Result<void>& result) {
  handshake.unwatch();
  UniqueFd socket = std::move(handshake.socket);
  Dialled done = std::move(handshake.done);
  const Role role = handshake.role();
  (done ? dials_ : newcomers_).remove_if([&](const Handshake& each) {
    return &each == &handshake;
  });
  if (done) return result ? done(std::move(socket)) : done(std::unexpected(result.error()));
  if (result) listener_.on_accepted(std::move(socket), role);
}

void Connector::expire(uint64_t now_ns) {
  constexpr Error kLate{ErrorCode::kTimeout, 0, "direct connection"};
  for (std::list<Handshake>* const open : {&newcomers_, &dials_}) {
    while (!open->empty() && open->front().until_ns <= now_ns) {
      finish(open->front(), std::unexpected(kLate));
    }
    if (!open->empty()) timer_.fire_by(open->front().until_ns);
  }
}

}  // namespace obj::direct
