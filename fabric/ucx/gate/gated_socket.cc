// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/gate/gated_socket.hh"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cerrno>

#include "base/clock.hh"

namespace obj::ucx {
namespace {

constexpr size_t kHeldBytesMax = 4096;
// How UCX begins a data connection.
constexpr std::string_view kDataMagic = "\x78\x56\x34\x12\xbe\xba\xfe\xca";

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

GatedSocket::GatedSocket(int fd, const SocketAddress& peer)
    : fd_(fd), peer_(peer), is_dialled_(true) {}

bool GatedSocket::has_input() const {
  int bytes = 0;
  return ::ioctl(fd_, FIONREAD, &bytes) == 0 && bytes > 0;
}

bool GatedSocket::is_silent() const {
  return stage_ == Stage::kProving && handshake_ && !handshake_->has_heard() && !has_input();
}

uint64_t GatedSocket::age_ms() const { return (monotonic_ns() - began_ns_) / 1'000'000; }

void GatedSocket::advance() {
  if (stage_ != Stage::kProving) return;
  // A server that speaks before it was greeted is not objd.
  if (!handshake_) return end(has_input() ? GateVerdict::kForeign : GateVerdict::kHungUp);
  const GateVerdict verdict = handshake_->advance(fd_);
  if (verdict == GateVerdict::kPending) return;
  if (verdict != GateVerdict::kProved) return end(verdict);
  stage_ = Stage::kProved;
  began_ns_ = monotonic_ns();
  handshake_.reset();
  flush();
}

// UCX sends first when it has connected, and would spin if that send took nothing.
ssize_t GatedSocket::hold(std::string_view bytes, const Secrets& secrets) {
  if (stage_ == Stage::kEnded) return -EPIPE;
  if (held_.size() == kHeldBytesMax) return -EAGAIN;
  bytes = bytes.substr(0, kHeldBytesMax - held_.size());
  held_ += bytes;
  if (!handshake_) {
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
  if (sent != std::ssize(held_)) end(GateVerdict::kHungUp);
  std::string().swap(held_);
}

void GatedSocket::end(GateVerdict why) {
  stage_ = Stage::kEnded;
  if (why_ == GateVerdict::kPending) why_ = why;
  ::shutdown(fd_, SHUT_RDWR);
}

}  // namespace obj::ucx
