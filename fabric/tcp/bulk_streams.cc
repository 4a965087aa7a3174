// SPDX-License-Identifier: Apache-2.0
#include "fabric/tcp/bulk_streams.hh"

#include <netinet/in.h>
#include <linux/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <utility>

#include "base/check.hh"
#include "base/clock.hh"
#include "base/log.hh"
#include "fabric/ucx/workarounds/own_sockets.hh"
#include "fabric/ucx/proof.hh"

namespace obj::ucx {
namespace {

// Of one stream in one turn: less costs speed, more keeps others waiting, 0.2 ms as it is.
constexpr size_t kSendBytes = 1 << 20;
constexpr size_t kReceiveBytes = 512 * 1024;
constexpr size_t kLendersMax = 32;  // each has two more descriptors
constexpr size_t kNewcomersMax = 256;
constexpr uint64_t kGreetingNs = 3'000'000'000;
constexpr int kEventsMax = 32;
// The owner's first word: a header of no read.
constexpr StreamHeader kWelcome{0, 0};

std::unexpected<Error> failed(const char* call) {
  return std::unexpected(Error{ErrorCode::kSystem, errno, call});
}

UniqueFd make_socket(const SocketAddress& address) {
  return UniqueFd(
      ::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

// Sends at once, and does not let a firewall forget it while nobody reads.
void set_up(int fd) {
  constexpr int kOn = 1;
  constexpr int kQuietS = 30;
  // What waits in the kernel leaves the cache, and no small read passes it. Unlike a small send
  // buffer this does not bound what is on the wire.
  constexpr int kUnsentBytesMax = 128 << 10;
  static_cast<void>(
      ::setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytesMax, sizeof(kUnsentBytesMax)));
  static_cast<void>(::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &kOn, sizeof(kOn)));
  static_cast<void>(::setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &kOn, sizeof(kOn)));
  static_cast<void>(::setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &kQuietS, sizeof(kQuietS)));
}

// The kernel sizes the window by the round trip, as if the reader had nothing to do: where that is
// short the two ends take turns. SO_RCVBUF would end its tuning, and is bounded by rmem_max, 208
// KiB by default. But it makes room for a low-water mark, up to half of tcp_rmem, and the room
// stays (tcp_set_rcvlowat(), Linux 4.18). Pulls of 64 MiB: 2.46 GB/s against 2.27 (Skylake server,
// 2026-12).
void widen_window(int fd) {
  for (const int bytes : {8 << 20, 1}) {
    static_cast<void>(::setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof(bytes)));
  }
}

// At the same place for both families.
SocketAddress with_port(SocketAddress address, uint16_t port) {
  reinterpret_cast<sockaddr_in&>(address.storage).sin_port = htons(port);
  return address;
}

}  // namespace

Result<std::unique_ptr<BulkStreams>> BulkStreams::create(BulkHandler& handler,
                                                         StreamEvents& events) {
  UniqueFd epoll(::epoll_create1(EPOLL_CLOEXEC));
  if (epoll.get() < 0) return failed("epoll_create1");
  std::signal(SIGPIPE, SIG_IGN);
  return std::unique_ptr<BulkStreams>(new BulkStreams(std::move(epoll), handler, events));
}

bool BulkStreams::control(int operation, int fd, Role role, uint32_t number, uint32_t events) {
  epoll_event interest{};
  interest.events = events;
  interest.data.u64 = uint64_t{std::to_underlying(role)} << 32 | number;
  return ::epoll_ctl(epoll_.get(), operation, fd, &interest) == 0;
}

bool BulkStreams::watch(int fd, Role role, uint32_t number, uint32_t events) {
  return control(EPOLL_CTL_ADD, fd, role, number, events);
}

void BulkStreams::change(int fd, Role role, uint32_t number, uint32_t events) {
  OBJ_CHECK(control(EPOLL_CTL_MOD, fd, role, number, events));
}

// ---- the owner's side --------------------------------------------------------------------------

Result<void> BulkStreams::listen(const SocketAddress& where) {
  UniqueFd listener = make_socket(where);
  if (listener.get() < 0) return failed("socket");
  SocketAddress address = with_port(where, 0);
  if (::bind(listener.get(), address.get(), address.size_bytes) != 0) return failed("bind");
  if (::listen(listener.get(), SOMAXCONN) != 0) return failed("listen");
  auto* const bound = reinterpret_cast<sockaddr*>(&address.storage);
  if (::getsockname(listener.get(), bound, &address.size_bytes) != 0) return failed("getsockname");
  if (!watch(listener.get(), Role::kListener, 0, EPOLLIN)) return failed("epoll_ctl");
  port_ = ntohs(port_of(address.storage));
  listener_ = std::move(listener);
  return {};
}

std::optional<StreamOffer> BulkStreams::offer(PeerId reader) {
  if (listener_.get() < 0) return {};
  const Nonce token = random_nonce();
  readers_.emplace(reader, Reader{token});
  expected_.emplace(token, reader);
  return StreamOffer{.port = port_, .reserved = {}, .token = token};
}

void BulkStreams::accept_some() {
  for (;;) {
    UniqueFd socket(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (socket.get() >= 0) {
      admit(std::move(socket));
    } else if (errno == EMFILE || errno == ENFILE) {
      return spare_.lend([&] { UniqueFd(::accept4(listener_.get(), nullptr, nullptr, 0)); });
    } else if (errno != ECONNABORTED && errno != EINTR) {
      return;
    }
  }
}

void BulkStreams::admit(UniqueFd socket) {
  if (newcomers_.size() >= kNewcomersMax) {
    const auto by_time = [](const auto& entry) { return entry.second.until_ns; };
    newcomers_.erase(std::ranges::min_element(newcomers_, {}, by_time));
  }
  const int fd = socket.get();
  if (!watch(fd, Role::kNewcomer, static_cast<uint32_t>(fd), EPOLLIN)) return;
  newcomers_.emplace(fd, Newcomer{std::move(socket), monotonic_ns() + kGreetingNs});
}

void BulkStreams::greet(int fd) {
  const auto found = newcomers_.find(fd);
  if (found == newcomers_.end()) return;
  Newcomer& newcomer = found->second;
  const auto rest = std::span(newcomer.token).subspan(newcomer.token_bytes);
  const ssize_t received = ::recv(fd, rest.data(), rest.size(), MSG_DONTWAIT);
  if (received < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (received > 0) newcomer.token_bytes += static_cast<size_t>(received);
  if (received > 0 && newcomer.token_bytes < newcomer.token.size()) return;
  Newcomer known = std::move(newcomer);
  newcomers_.erase(found);
  if (received > 0) attach(std::move(known));
}

// A token is good once.
void BulkStreams::attach(Newcomer newcomer) {
  const auto expected = expected_.extract(newcomer.token);
  if (expected.empty()) {
    log::debug("stream_of_stranger", {});
    return;
  }
  set_up(newcomer.socket.get());
  const ssize_t sent =
      ::send(newcomer.socket.get(), &kWelcome, sizeof(kWelcome), MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent != sizeof(kWelcome)) return;
  // Looked at when the kernel takes no more, and once when the reader hangs up.
  change(newcomer.socket.get(), Role::kReader, expected.mapped(), EPOLLONESHOT);
  readers_.at(expected.mapped()).stream.emplace(std::move(newcomer.socket));
}

bool BulkStreams::is_attached(PeerId reader) const {
  const auto found = readers_.find(reader);
  return found != readers_.end() && found->second.stream.has_value();
}

void BulkStreams::send(PeerId peer, uint32_t number, std::span<const std::byte> data,
                       uint64_t token, bool may_lend) {
  Reader& reader = readers_.at(peer);
  if (reader.stream->empty()) sending_.push_back(peer);
  reader.stream->push(number, data, token, may_lend && sending_.size() <= kLendersMax);
}

uint32_t BulkStreams::send_some() {
  uint32_t moved = 0;
  std::erase_if(sending_, [&](PeerId peer) {
    Reader& reader = readers_.at(peer);
    taken_.clear();
    const auto sent = reader.stream->send(kSendBytes, taken_);
    reads_sent_ += taken_.size();
    for (const uint64_t token : taken_) handler_.on_bulk_sent(peer, token);
    if (!sent) {
      events_.on_stream_lost(peer, sent.error());
      return true;
    }
    reader.is_blocked = *sent == 0;
    if (*sent > 0 || !taken_.empty()) {
      events_.on_stream_moved(peer, false);
      moved++;
    }
    return reader.stream->empty();
  });
  return moved;
}

// ---- the reader's side -------------------------------------------------------------------------

void BulkStreams::dial(PeerId peer, const SocketAddress& host, const StreamOffer& offer) {
  if (owners_.contains(peer)) return;
  const SocketAddress address = with_port(host, offer.port);
  UniqueFd socket = make_socket(address);
  const bool is_begun =
      socket.get() >= 0 &&
      (::connect(socket.get(), address.get(), address.size_bytes) == 0 || errno == EINPROGRESS);
  if (!is_begun || !watch(socket.get(), Role::kOwner, peer, EPOLLOUT)) {
    log::debug("stream_dial", {{"peer", peer}, {"errno", errno}});
    return;
  }
  owners_.emplace(peer, Owner{StreamReceiver(std::move(socket), peer, handler_), offer.token});
}

// Until it is welcomed nothing of it is lost if it fails, and all goes on through UCX.
void BulkStreams::on_owner_ready(PeerId peer) {
  const auto found = owners_.find(peer);
  if (found == owners_.end()) return;
  Owner& owner = found->second;
  const int fd = owner.stream.fd();
  switch (owner.state) {
    case Owner::State::kConnecting:
      if (!say_token(owner)) break;
      owner.state = Owner::State::kGreeting;
      return change(fd, Role::kOwner, peer, EPOLLIN);
    case Owner::State::kGreeting: {
      StreamHeader word{1, 1};
      const ssize_t received = ::recv(fd, &word, sizeof(word), MSG_DONTWAIT);
      if (received < 0 && (errno == EAGAIN || errno == EINTR)) return;
      if (received != sizeof(word) || word != kWelcome) break;
      owner.state = Owner::State::kAttached;
      return;
    }
    case Owner::State::kAttached: return readable_.push_back(peer);
  }
  log::info("stream_refused", {{"peer", peer}, {"note", "large reads of it go through UCX"}});
  owners_.erase(found);
}

bool BulkStreams::say_token(const Owner& owner) {
  set_up(owner.stream.fd());
  widen_window(owner.stream.fd());
  const ssize_t sent = ::send(owner.stream.fd(), owner.token.data(), owner.token.size(),
                              MSG_DONTWAIT | MSG_NOSIGNAL);
  return sent == static_cast<ssize_t>(owner.token.size());
}

uint32_t BulkStreams::receive_some() {
  uint32_t moved = 0;
  for (const PeerId peer : readable_) {
    Owner& owner = owners_.at(peer);
    // What comes while we copy what came.
    size_t bytes = 0;
    while (bytes < kReceiveBytes) {
      const auto received = owner.stream.receive(kReceiveBytes - bytes);
      if (!received) events_.on_stream_lost(peer, received.error());
      if (!received || *received == 0) break;
      bytes += *received;
    }
    if (bytes == 0) continue;
    events_.on_stream_moved(peer, true);
    moved++;
  }
  readable_.clear();
  return moved;
}

// ---- both --------------------------------------------------------------------------------------

void BulkStreams::drop(PeerId peer) {
  if (const auto reader = readers_.extract(peer); !reader.empty()) {
    expected_.erase(reader.mapped().token);
    if (reader.mapped().stream) {
      for (const uint64_t token : reader.mapped().stream->end()) {
        handler_.on_bulk_sent(peer, token);
      }
    }
  }
  std::erase(sending_, peer);
  std::erase(readable_, peer);
  if (auto owner = owners_.extract(peer); !owner.empty()) owner.mapped().stream.end();
}

uint32_t BulkStreams::progress(bool awaits_data) {
  const uint32_t moved = sending_.empty() ? 0 : send_some();
  // One system call however many streams there are; a busy reactor makes it too seldom.
  if (awaits_data && readable_.empty()) on_ready();
  return moved + receive_some();
}

[[gnu::noinline]] bool BulkStreams::arm() {
  bool may_sleep = readable_.empty();
  for (const PeerId peer : sending_) {
    const Reader& reader = readers_.at(peer);
    may_sleep = may_sleep && reader.is_blocked;
    if (!reader.is_blocked) continue;
    uint32_t events = EPOLLONESHOT;
    if (reader.stream->has_unsent()) events |= EPOLLOUT;
    if (reader.stream->awaits_receipts()) events |= EPOLLIN;
    change(reader.stream->fd(), Role::kReader, peer, events);
  }
  return may_sleep;
}

void BulkStreams::on_ready() {
  readable_.clear();
  std::array<epoll_event, kEventsMax> ready;
  const int count = ::epoll_wait(epoll_.get(), ready.data(), kEventsMax, 0);
  for (int i = 0; i < count; i++) {
    const uint64_t tag = ready[static_cast<size_t>(i)].data.u64;
    const auto number = static_cast<uint32_t>(tag);
    switch (static_cast<Role>(tag >> 32)) {
      case Role::kListener: accept_some(); break;
      case Role::kNewcomer: greet(static_cast<int>(number)); break;
      case Role::kOwner: on_owner_ready(number); break;
      case Role::kReader: break;  // progress() finds out
    }
  }
}

[[gnu::noinline]] void BulkStreams::step(uint64_t now_ns) {
  std::erase_if(newcomers_,
                [now_ns](const auto& entry) { return entry.second.until_ns <= now_ns; });
}

[[gnu::noinline]] uint64_t BulkStreams::next_step_ns() const {
  uint64_t next_ns = kForeverNs;
  for (const auto& [fd, newcomer] : newcomers_) next_ns = std::min(next_ns, newcomer.until_ns);
  return next_ns;
}

}  // namespace obj::ucx
