// SPDX-License-Identifier: Apache-2.0
#include "fabric/direct/page_pipe.hh"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>

namespace obj::direct {

PagePipe::PagePipe() {
  constexpr int kPipeBytes = 256 << 10;
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return;
  outlet_ = UniqueFd(ends[0]);
  inlet_ = UniqueFd(ends[1]);
  works_ = ::fcntl(inlet_.get(), F_SETPIPE_SZ, kPipeBytes) >= 0;
}

ssize_t PagePipe::send(int socket, std::span<const std::byte> data) {
  if (works_) {
    const ssize_t sent = splice(socket, data);
    if (sent > 0 || errno == EAGAIN || errno == EINTR) return sent;
    works_ = false;  // if it is the socket's fault, the next call says so
  }
  return ::send(socket, data.data(), data.size(), MSG_NOSIGNAL);
}

ssize_t PagePipe::splice(int socket, std::span<const std::byte> data) {
  if (filled_bytes_ == 0) {
    const iovec pages{const_cast<std::byte*>(data.data()), data.size()};
    const ssize_t filled = ::vmsplice(inlet_.get(), &pages, 1, SPLICE_F_NONBLOCK);
    if (filled < 0) return filled;
    filled_bytes_ = static_cast<size_t>(filled);
  }
  const unsigned more = filled_bytes_ < data.size() ? SPLICE_F_MORE : 0;
  const ssize_t sent =
      ::splice(outlet_.get(), nullptr, socket, nullptr, filled_bytes_, SPLICE_F_NONBLOCK | more);
  if (sent > 0) filled_bytes_ -= static_cast<size_t>(sent);
  return sent;
}

}  // namespace obj::direct
