// SPDX-License-Identifier: Apache-2.0
#include "fabric/tcp/bulk_stream.hh"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace obj::ucx {
namespace {

constexpr size_t kPartsMax = 32;  // of one system call

iovec part_of(const void* from, size_t size_bytes) { return {const_cast<void*>(from), size_bytes}; }

// 0: not now. The end of the stream is kDisconnected, too.
Result<size_t> moved(ssize_t result, bool is_end) {
  if (result > 0) return static_cast<size_t>(result);
  if (result < 0 && (errno == EAGAIN || errno == EINTR)) return 0;
  return std::unexpected(
      Error{ErrorCode::kDisconnected, is_end ? 0 : errno, "reads: the stream of large reads"});
}

}  // namespace

// ---- the owner's end ---------------------------------------------------------------------------

void StreamSender::push(uint32_t number, std::span<const std::byte> data, uint64_t token,
                        bool lends) {
  const StreamKind kind = lends ? StreamKind::kLent : StreamKind::kCopied;
  items_.push_back({{number, static_cast<uint32_t>(data.size()), kind}, data, token});
}

Result<size_t> StreamSender::send(size_t bytes_max, std::vector<uint64_t>& done) {
  if (const auto taken = take_receipts(done); !taken) return std::unexpected(taken.error());
  size_t bytes = 0;
  while (has_unsent() && bytes < bytes_max) {
    const bool lends =
        items_.front().header.kind == StreamKind::kLent && sent_bytes_ >= sizeof(StreamHeader);
    OBJ_TRY(const size_t sent, moved(lends ? lend_some() : copy_some(bytes_max - bytes), false));
    if (sent == 0) break;
    advance(sent, done);
    bytes += sent;
  }
  if (empty()) pipe_.reset();
  return bytes;
}

// A reader that sends one too early cheats nobody but itself.
Result<void> StreamSender::take_receipts(std::vector<uint64_t>& done) {
  if (!awaits_receipts()) return {};
  std::array<std::byte, kPartsMax> receipts;
  const ssize_t result =
      ::recv(fd(), receipts.data(), std::min(receipts.size(), lent_.size()), MSG_DONTWAIT);
  OBJ_TRY(const size_t count, moved(result, result == 0));
  // The answers pass all data that has not begun.
  auto place = std::find_if(items_.begin() + (sent_bytes_ > 0 ? 1 : 0), items_.end(),
                            [](const Item& item) { return item.header.kind != StreamKind::kKept; });
  for (size_t i = 0; i < count; i++) {
    place = items_.insert(place, Item{{lent_.front().header.number, 0, StreamKind::kKept}}) + 1;
    done.push_back(lent_.front().token);
    lent_.pop_front();
  }
  return {};
}

// Up to the data of the next one that is lent.
ssize_t StreamSender::copy_some(size_t bytes_max) {
  int flags = MSG_DONTWAIT | MSG_NOSIGNAL;
  std::array<iovec, kPartsMax> parts;
  size_t count = 0;
  size_t bytes = 0;
  size_t skipped = sent_bytes_;
  for (const Item& item : items_) {
    if (count + 2 > kPartsMax || bytes >= bytes_max) break;
    const auto header =
        std::as_bytes(std::span(&item.header, 1)).subspan(std::min(skipped, sizeof(StreamHeader)));
    skipped -= std::min(skipped, sizeof(StreamHeader));
    const auto data = item.data.subspan(std::exchange(skipped, 0));
    if (!header.empty()) parts[count++] = part_of(header.data(), header.size());
    if (item.header.kind == StreamKind::kLent) {
      flags |= MSG_MORE;
      break;
    }
    parts[count++] = part_of(data.data(), std::min(data.size(), bytes_max - bytes));
    bytes += data.size();
  }
  msghdr message{};
  message.msg_iov = parts.data();
  message.msg_iovlen = count;
  return ::sendmsg(fd(), &message, flags);
}

ssize_t StreamSender::lend_some() {
  if (!pipe_) pipe_.emplace();
  return pipe_->send(fd(), items_.front().data.subspan(sent_bytes_ - sizeof(StreamHeader)));
}

void StreamSender::advance(size_t bytes, std::vector<uint64_t>& done) {
  sent_bytes_ += bytes;
  while (has_unsent() && sent_bytes_ >= sizeof(StreamHeader) + items_.front().data.size()) {
    const Item& item = items_.front();
    sent_bytes_ -= sizeof(StreamHeader) + item.data.size();
    if (item.header.kind == StreamKind::kCopied) done.push_back(item.token);
    if (item.header.kind == StreamKind::kLent) lent_.push_back(item);
    items_.pop_front();
  }
}

std::vector<uint64_t> StreamSender::end() {
  constexpr linger kReset{.l_onoff = 1, .l_linger = 0};
  static_cast<void>(::setsockopt(fd(), SOL_SOCKET, SO_LINGER, &kReset, sizeof(kReset)));
  socket_ = UniqueFd(-1);
  pipe_.reset();
  std::vector<uint64_t> tokens;
  for (const Item& item : std::exchange(lent_, {})) tokens.push_back(item.token);
  for (const Item& item : std::exchange(items_, {})) {
    if (item.header.kind != StreamKind::kKept) tokens.push_back(item.token);
  }
  return tokens;
}

// ---- the reader's end --------------------------------------------------------------------------

Result<size_t> StreamReceiver::receive(size_t bytes_max) {
  // The next header comes with the last bytes of a read: one system call less for each.
  const size_t wanted = std::min(rest_.size(), bytes_max);
  std::array<iovec, 2> parts{
      part_of(rest_.data(), wanted),
      part_of(header_.data() + header_bytes_, header_.size() - header_bytes_)};
  msghdr message{};
  message.msg_iov = parts.data();
  message.msg_iovlen = wanted == rest_.size() ? 2 : 1;
  const ssize_t result = ::recvmsg(socket_.get(), &message, MSG_DONTWAIT);
  OBJ_TRY(const size_t received, moved(result, result == 0));
  if (const auto taken = advance(received); !taken) return std::unexpected(taken.error());
  return received;
}

Result<void> StreamReceiver::advance(size_t bytes) {
  const size_t of_data = std::min(bytes, rest_.size());
  rest_ = rest_.subspan(of_data);
  header_bytes_ += bytes - of_data;
  const Result<void> filled = of_data > 0 && rest_.empty() ? on_filled() : Result<void>{};
  if (header_bytes_ < header_.size() || on_header()) return filled;
  return std::unexpected(
      Error{ErrorCode::kInvalid, 0, "reads: the peer sent what was not asked for"});
}

Result<void> StreamReceiver::on_filled() {
  if (arriving_.kind == StreamKind::kCopied) {
    handler_.on_bulk_received(owner_, arriving_.number, true);
    return {};
  }
  unproven_.push_back(arriving_.number);
  // There is room for it unless the owner has left thousands unread.
  if (::send(fd(), "", 1, MSG_DONTWAIT | MSG_NOSIGNAL) == 1) return {};
  return std::unexpected(
      Error{ErrorCode::kDisconnected, errno, "reads: the owner takes no receipt"});
}

// False: it cannot be.
bool StreamReceiver::on_header() {
  header_bytes_ = 0;
  std::memcpy(&arriving_, header_.data(), sizeof(arriving_));
  const auto [number, size_bytes, kind] = arriving_;
  switch (kind) {
    case StreamKind::kCopied:
    case StreamKind::kLent:
      rest_ = handler_.on_bulk_offered(owner_, number, size_bytes);
      return !rest_.empty() && rest_.size() == size_bytes;
    case StreamKind::kKept:
      if (unproven_.empty() || unproven_.front() != number || size_bytes != 0) return false;
      unproven_.pop_front();
      handler_.on_bulk_received(owner_, number, true);
      return true;
  }
  return false;
}

void StreamReceiver::end() {
  if (!std::exchange(rest_, {}).empty()) unproven_.push_back(arriving_.number);
  for (const uint32_t number : std::exchange(unproven_, {})) {
    handler_.on_bulk_received(owner_, number, false);
  }
}

}  // namespace obj::ucx
