// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/gate/gated_socket.hh"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <ucs/type/status.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "base/clock.hh"

namespace obj::ucx {
namespace {

constexpr size_t kHeldBytesMax = 4096;
// How UCX begins a data connection.
constexpr std::string_view kDataMagic = "\x78\x56\x34\x12\xbe\xba\xfe\xca";

// UCX's connection manager sends a u64 length, a status of one byte in eight, and so many bytes.
bool is_first_message(std::string_view bytes, bool may_reject) {
  constexpr size_t kHeaderBytes = 16;
  constexpr size_t kLengthMax = 2048;
  uint64_t length = 0;
  if (bytes.size() < kHeaderBytes) return false;
  std::memcpy(&length, bytes.data(), sizeof length);
  const char status = bytes[sizeof length];
  const size_t arrived = bytes.size() - kHeaderBytes;
  if (length == 0)
    return may_reject && arrived == 0 && status == static_cast<char>(UCS_ERR_REJECTED);
  return status == 0 && length <= kLengthMax && arrived == length;
}

}  // namespace

GatedSocket::GatedSocket(int fd, const SocketAddress& peer, bool is_data, const Secrets& secrets,
                         GateVerdict objection)
    : fd_(fd),
      peer_(peer),
      is_dialled_(false),
      is_data_(is_data),
      why_(objection),
      began_ns_(monotonic_ns()),
      handshake_(GateHandshake::on_socket(fd, GateHandshake::Side::kListener, secrets, objection)) {
  // Its silence in the listener's queue counts too.
  tcp_info info{};
  socklen_t size = sizeof info;
  if (is_silent() && ::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0) {
    began_ns_ -= to_ns(info.tcpi_last_data_recv);
  }
}

GatedSocket::GatedSocket(int fd, const SocketAddress& peer, bool is_old)
    : fd_(fd), peer_(peer), is_dialled_(true), stage_(is_old ? Stage::kUngated : Stage::kProving) {}

bool GatedSocket::has_input() const {
  int bytes = 0;
  return ::ioctl(fd_, FIONREAD, &bytes) == 0 && bytes > 0;
}

bool GatedSocket::is_silent() const {
  return stage_ == Stage::kProving && handshake_ && !handshake_->has_heard() && !has_input();
}

bool GatedSocket::has_unread_greeting() const {
  if (is_dialled_ || stage_ != Stage::kProving || handshake_->has_heard()) return false;
  std::array<char, GateHandshake::kGreeting.size()> bytes{};
  ::recv(fd_, bytes.data(), bytes.size(), MSG_PEEK | MSG_DONTWAIT);
  return std::string_view(bytes.data(), bytes.size()) == GateHandshake::kGreeting;
}

bool GatedSocket::has_hung_up() const {
  pollfd end_of_input{fd_, POLLRDHUP, 0};
  return ::poll(&end_of_input, 1, 0) > 0;
}

uint64_t GatedSocket::age_ms() const { return (monotonic_ns() - began_ns_) / 1'000'000; }

// Nothing: neither a byte nor the end has come.
std::optional<bool> GatedSocket::looks_like_ucx() const {
  std::array<char, kHeldBytesMax> bytes{};
  const ssize_t size = ::recv(fd_, bytes.data(), bytes.size(), MSG_PEEK | MSG_DONTWAIT);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return std::nullopt;
  if (size <= 0) return false;
  const std::string_view first(bytes.data(), static_cast<size_t>(size));
  if (!is_data_) return is_first_message(first, is_dialled_);
  return is_dialled_ || first.starts_with(kDataMagic);  // the peer has named the port that we dial
}

void GatedSocket::advance(bool takes_old) {
  using enum GateVerdict;
  if (is_open() || stage_ == Stage::kEnded) return;
  const bool has_heard = handshake_ && handshake_->has_heard();
  if (stage_ == Stage::kUngated || (!is_dialled_ && !has_heard)) {
    const std::optional<bool> is_ucx = looks_like_ucx();
    if (!is_ucx) return;
    if (*is_ucx && takes_old && why_ == kPending) {
      stage_ = Stage::kOld;
      began_ns_ = monotonic_ns();
      return;
    }
    if (*is_ucx) return end(is_data_ ? kForeign : kOldPeer);
    if (is_dialled_) return end(has_input() ? kForeign : kHungUp);
  }
  if (!handshake_) return end(kHungUp);
  const GateVerdict verdict = has_given_up_ ? kHungUp : handshake_->advance(fd_);
  if (verdict == kPending) return;
  if (verdict == kProved) {
    stage_ = Stage::kProved;
    began_ns_ = monotonic_ns();
    handshake_.reset();
    return flush();
  }
  // The data port of an old peer hangs up on a greeting, and its listener stays silent.
  const bool is_old = has_given_up_ || (is_dialled_ && is_data_ && !handshake_->has_heard());
  if (is_old && takes_old) return dial_again();
  end(verdict);
}

// UCX sends first when it has connected, and would spin if that send took nothing.
ssize_t GatedSocket::hold(std::string_view bytes, const Secrets& secrets) {
  if (stage_ == Stage::kEnded) return -EPIPE;
  if (held_.size() == kHeldBytesMax) return -EAGAIN;
  bytes = bytes.substr(0, kHeldBytesMax - held_.size());
  held_ += bytes;
  if (stage_ == Stage::kUngated) {
    flush();
  } else if (!handshake_) {
    is_data_ = bytes.starts_with(kDataMagic);
    began_ns_ = monotonic_ns();
    handshake_ = GateHandshake::on_socket(fd_, GateHandshake::Side::kDialler, secrets);
    const std::string greeting = handshake_->take_output();
    ::send(fd_, greeting.data(), greeting.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  }
  return std::ssize(bytes);
}

void GatedSocket::flush() {
  if (held_.empty()) return;
  const ssize_t sent = ::send(fd_, held_.data(), held_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent < 0 && errno == EAGAIN && stage_ == Stage::kUngated) return;
  if (sent != std::ssize(held_)) end(GateVerdict::kHungUp);
  std::string().swap(held_);
}

void GatedSocket::give_up_gate() {
  has_given_up_ = true;
  ::shutdown(fd_, SHUT_RD);
}

// It stays the same socket, so UCX's epoll sets still have it. UCX will not say when it has
// connected, but that takes a moment on a local network, and otherwise the next tick finds it.
void GatedSocket::dial_again() {
  constexpr int kMomentMs = 2;
  const sockaddr nowhere{};
  if (::connect(fd_, &nowhere, sizeof nowhere) != 0 ||
      (::connect(fd_, peer_.get(), peer_.size_bytes) != 0 && errno != EINPROGRESS)) {
    return end(GateVerdict::kHungUp);
  }
  stage_ = Stage::kUngated;
  pollfd connected{fd_, POLLOUT, 0};
  if (::poll(&connected, 1, kMomentMs) > 0) flush();
}

void GatedSocket::end(GateVerdict why) {
  stage_ = Stage::kEnded;
  if (why_ == GateVerdict::kPending) why_ = why;
  ::shutdown(fd_, SHUT_RDWR);
}

}  // namespace obj::ucx
