// SPDX-License-Identifier: Apache-2.0
#include "fabric/ucx/workarounds/silent_diallers.hh"

#include <fcntl.h>
#include <linux/tcp.h>

#include <algorithm>
#include <cerrno>

#include "base/log.hh"
#include "base/os/unique_fd.hh"
#include "fabric/ucx/workarounds/own_sockets.hh"

namespace obj::ucx {
namespace {

constexpr uint64_t kPauseNs = 1'000'000'000;
constexpr int kLooksAStep = 256;  // 10,000 descriptors in 40 s, at 0.3 us each
constexpr uint64_t kRest = 3;
constexpr uint32_t kHurryMs = 500;       // when descriptors have run out
constexpr int kDescriptorsMax = 65'536;  // that are looked at in a hurry

// TCP_ESTABLISHED of netinet/tcp.h, whose tcp_info is too old and excludes the other.
constexpr uint8_t kEstablished = 1;

bool is_silent(int fd, uint32_t patience_ms) {
  tcp_info info{};
  socklen_t size = sizeof(info);
  return ::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_state == kEstablished && info.tcpi_bytes_received == 0 &&
         info.tcpi_last_data_recv >= patience_ms;
}

bool has_free_descriptor() {
  const UniqueFd one(::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0));
  return one.get() >= 0 || errno != EMFILE;
}

int descriptors_limit() {
  return static_cast<int>(std::min<uint64_t>(descriptors_max(), kDescriptorsMax));
}

}  // namespace

uint32_t SilentDiallers::end_those(int first, int end, uint32_t patience_ms) const {
  uint32_t ended = 0;
  for (int fd = first; fd < end; fd++) {
    if (!is_silent(fd, patience_ms)) continue;
    // Held, since UCX may close it meanwhile, and another thread open something else in its place.
    const UniqueFd held(::fcntl(fd, F_DUPFD_CLOEXEC, 0));
    const int socket = held.get() >= 0 ? held.get() : fd;
    const bool is_ours =
        std::ranges::any_of(ports_, [socket](in_port_t port) { return is_at(socket, port); });
    if (!is_ours || !is_silent(socket, patience_ms)) continue;
    if (::shutdown(socket, SHUT_RDWR) == 0) ended++;  // UCX reads the end of the stream, and closes
  }
  return ended;
}

void SilentDiallers::step(uint64_t now_ns) {
  if (now_ns < next_ns_) return;
  next_ns_ = now_ns + kPauseNs;
  uint32_t ended = 0;
  if (!has_free_descriptor()) {
    ended = end_those(0, descriptors_limit(), std::min(patience_ms_, kHurryMs));
  } else if (next_ < end_) {
    const int until = std::min(next_ + kLooksAStep, end_);
    ended = end_those(next_, until, patience_ms_);
    next_ = until;
  } else if (now_ns >= sweep_ns_) {
    next_ = 0;
    end_ = descriptors_end();
    sweep_ns_ = now_ns + kRest * patience_ms_ * 1'000'000;
  }
  if (ended > 0) log::debug("silent_diallers_ended", {{"count", ended}});
}

uint32_t SilentDiallers::end_all() {
  const int end = descriptors_end();
  return end_those(0, end > 0 ? end : descriptors_limit(), 0);
}

}  // namespace obj::ucx
