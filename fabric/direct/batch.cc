// SPDX-License-Identifier: Apache-2.0
#include "fabric/direct/batch.hh"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace obj::direct {
namespace {

std::unexpected<Error> connection_broke(int system_errno) {
  return std::unexpected(Error{ErrorCode::kDisconnected, system_errno, "direct connection"});
}

}  // namespace

// The readers keep so few asks in flight that the socket has room for them. If it has not, the
// holder has stopped reading.
Result<void> Batch::send(int socket, std::span<Read> reads, bool is_alone) {
  reads_ = reads;
  asks_.clear();
  for (const Read& read : reads) asks_.push_back(read.ask);
  heads_.resize(reads.size());
  missing_head_bytes_ = reads.size() * sizeof(Head);
  has_heads_ = false;
  next_ = 0;
  parts_.clear();
  parts_.push_back({heads_.data(), missing_head_bytes_});
  if (is_alone && reads.size() == 1 && reads[0].ask.size_bytes > 0) {
    parts_.push_back({reads[0].destination, reads[0].ask.size_bytes});
  }

  BatchHeader header{kBatchMagic, static_cast<uint32_t>(reads.size())};
  std::array<iovec, 2> out{{{&header, sizeof header}, {asks_.data(), asks_.size() * sizeof(Ask)}}};
  msghdr message{};
  message.msg_iov = out.data();
  message.msg_iovlen = out.size();
  const ssize_t sent = ::sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
  if (std::cmp_equal(sent, out[0].iov_len + out[1].iov_len)) return {};
  return connection_broke(sent < 0 ? errno : EAGAIN);
}

Result<size_t> Batch::receive(int socket, int flags) {
  msghdr message{};
  message.msg_iov = &parts_[next_];
  message.msg_iovlen = parts_.size() - next_;
  const ssize_t result = ::recvmsg(socket, &message, flags);
  if (result < 0 && (errno == EAGAIN || errno == EINTR)) return 0;
  if (result <= 0) return connection_broke(result < 0 ? errno : 0);
  const auto bytes = static_cast<size_t>(result);
  if (has_heads_ || bytes < missing_head_bytes_) {
    if (!has_heads_) missing_head_bytes_ -= bytes;
    advance(bytes);
  } else if (!take_heads(bytes - missing_head_bytes_)) {
    return std::unexpected(
        Error{ErrorCode::kInvalid, 0, "direct connection: the holder sent what was not asked for"});
  }
  return bytes;
}

// `early_bytes` of a single ask have come with its head.
bool Batch::take_heads(size_t early_bytes) {
  parts_.clear();
  next_ = 0;
  for (size_t i = 0; i < reads_.size(); i++) {
    Read& read = reads_[i];
    read.head = heads_[i];
    if (read.head.size_bytes > (read.head.is_hit() ? read.ask.size_bytes : 0)) return false;
    if (read.head.size_bytes > 0) parts_.push_back({read.destination, read.head.size_bytes});
  }
  if (early_bytes > heads_[0].size_bytes) return false;
  has_heads_ = true;
  advance(early_bytes);
  return true;
}

void Batch::advance(size_t bytes) {
  while (bytes > 0) {
    iovec& part = parts_[next_];
    const size_t taken = std::min(bytes, part.iov_len);
    part = {static_cast<std::byte*>(part.iov_base) + taken, part.iov_len - taken};
    bytes -= taken;
    if (part.iov_len == 0) next_++;
  }
}

}  // namespace obj::direct
