// SPDX-License-Identifier: Apache-2.0
#include "fabric/direct/served_connection.hh"

#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <span>

namespace obj::direct {
namespace {

constexpr Error kReaderGone{ErrorCode::kDisconnected, 0, "direct connection"};

bool is_spliced(const Item& item) {
  return item.control == 0 && item.bytes.size() >= kCheckedBytesMin;
}

Result<size_t> bytes_moved(ssize_t result) {
  if (result > 0) return static_cast<size_t>(result);
  if (result < 0 && (errno == EAGAIN || errno == EINTR)) return 0;
  return std::unexpected(kReaderGone);
}

}  // namespace

// A turn receives once. What has come meanwhile makes the socket readable again.
ServedConnection::Turn ServedConnection::serve(ServingReader& reader, uint64_t now_ns) {
  payload_bytes_ = 0;
  bool has_received = false;
  while (payload_bytes_ < kTurnBytes) {
    Result<bool> goes_on = is_answering() ? true : begin_answer(reader);
    if (goes_on && !*goes_on && !std::exchange(has_received, true)) {
      goes_on = receive();
      if (goes_on && *goes_on) goes_on = begin_answer(reader);
    }
    if (!goes_on) return {Needs::kEnd, payload_bytes_};
    if (!*goes_on) {
      pipe_.reset();
      return {Needs::kAsks, payload_bytes_};
    }
    const Result<size_t> sent = send(reader);
    if (!sent) return {Needs::kEnd, payload_bytes_};
    if (*sent == 0) break;
  }
  keep_leases(reader, now_ns);
  return {Needs::kRoom, payload_bytes_};
}

// An answer that has to wait may take long, however small its objects are.
void ServedConnection::keep_leases(const ServingReader& reader, uint64_t now_ns) {
  if (next_ == items_.size()) return;
  if (now_ns >= renew_ns_) {
    renew_ns_ = now_ns + kRenewLeaseNs;
    for (const std::vector<Head>& heads : awaited_) reader.lease(heads);
    has_leases_ = false;
  }
  if (!std::exchange(has_leases_, true)) reader.lease(std::span(heads_).subspan(items_[next_].ask));
}

Result<bool> ServedConnection::receive() {
  const auto room = std::span(inbox_).subspan(inbox_bytes_);
  OBJ_TRY(const size_t bytes, bytes_moved(::recv(fd(), room.data(), room.size(), MSG_DONTWAIT)));
  inbox_bytes_ += bytes;
  return bytes > 0;
}

Result<bool> ServedConnection::begin_answer(ServingReader& reader) {
  BatchHeader header{};
  if (inbox_bytes_ < sizeof header) return false;
  std::memcpy(&header, inbox_.data(), sizeof header);
  if (header.magic != kBatchMagic || header.count == 0 || header.count > kAsksMax) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "direct connection: not a batch"});
  }
  const size_t batch_bytes = sizeof header + header.count * sizeof(Ask);
  if (inbox_bytes_ < batch_bytes) {
    inbox_.resize(std::max(inbox_.size(), batch_bytes));
    return false;
  }
  asks_.resize(header.count);
  std::memcpy(asks_.data(), inbox_.data() + sizeof header, header.count * sizeof(Ask));
  inbox_bytes_ -= batch_bytes;
  std::memmove(inbox_.data(), inbox_.data() + batch_bytes, inbox_bytes_);

  has_leases_ = false;
  heads_.resize(header.count);
  items_.clear();
  next_ = 0;
  reader.find(role_, asks_, heads_, items_);
  std::vector<Head>& awaited = awaited_[answers_++ % awaited_.size()];
  awaited.clear();
  for (const Item& item : items_) {
    if (item.control == 0 || item.ask + 1 == header.count) awaited.push_back(heads_[item.ask]);
  }
  unsent_head_bytes_ = header.count * sizeof(Head);
  return true;
}

Result<size_t> ServedConnection::send(ServingReader& reader) {
  is_splicing_ = is_splicing_ || (unsent_head_bytes_ == 0 && is_spliced(items_[next_]));
  if (is_splicing_ && !pipe_) pipe_.emplace();
  OBJ_TRY(const size_t bytes,
          bytes_moved(is_splicing_ ? pipe_->send(fd(), items_[next_].bytes) : copy_some(reader)));
  advance(bytes);
  return bytes;
}

// Sends the heads, and the items up to the next one that is spliced. 0: a copy is gone.
ssize_t ServedConnection::copy_some(ServingReader& reader) {
  const auto heads = std::as_bytes(std::span(heads_));
  std::array<iovec, kAsksMax + 1> parts;
  for (;;) {
    const auto unsent = heads.last(unsent_head_bytes_);
    parts[0] = {const_cast<std::byte*>(unsent.data()), unsent.size()};
    size_t count = 0;
    size_t room_bytes = kTurnBytes;
    for (; next_ + count < items_.size() && room_bytes > 0; count++) {
      const Item& item = items_[next_ + count];
      if (is_spliced(item)) break;
      const size_t size_bytes = std::min(item.bytes.size(), room_bytes);
      parts[count + 1] = {const_cast<std::byte*>(item.bytes.data()), size_bytes};
      room_bytes -= size_bytes;
    }
    const size_t pinned = reader.pin(std::span(items_).subspan(next_, count));
    if (pinned == count) {
      msghdr message{};
      message.msg_iov = parts.data();
      message.msg_iovlen = count + 1;
      const int more = next_ + count < items_.size() ? MSG_MORE : 0;
      const ssize_t sent = ::sendmsg(fd(), &message, MSG_DONTWAIT | MSG_NOSIGNAL | more);
      reader.unpin();
      return sent;
    }
    reader.unpin();
    // A head that has not left yet can still become a miss.
    if (unsent.size() < heads.size()) return 0;
    heads_[items_[pinned].ask] = {};
    items_.erase(items_.begin() + static_cast<ptrdiff_t>(pinned));
  }
}

void ServedConnection::advance(size_t bytes) {
  const size_t head_bytes = std::min(bytes, unsent_head_bytes_);
  unsent_head_bytes_ -= head_bytes;
  bytes -= head_bytes;
  payload_bytes_ += bytes;
  while (bytes > 0) {
    std::span<const std::byte>& rest = items_[next_].bytes;
    const size_t taken = std::min(bytes, rest.size());
    rest = rest.subspan(taken);
    bytes -= taken;
    if (!rest.empty()) break;
    next_++;
    is_splicing_ = false;
  }
}

}  // namespace obj::direct
