// SPDX-License-Identifier: Apache-2.0
#include "fabric/tcp/bulk_stream.hh"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/clock.hh"

namespace obj::ucx {
namespace {

constexpr size_t kPartsMax = 32;  // of one system call
// Of one stream in one turn of the core: less costs speed, more keeps others waiting.
constexpr size_t kSendBytes = 1 << 20;
constexpr size_t kReceiveBytes = 512 << 10;
// A hand-off costs the core some tens of microseconds, and completions wait for its end.
constexpr uint64_t kWorkerTurnNs = 2'000'000;
// More than a round trip in a data centre.
constexpr timespec kWorkerPatience{.tv_sec = 0, .tv_nsec = 500'000};

constexpr Error kStreamCut{ErrorCode::kDisconnected, 0,
                           "reads: the connection broke while the data arrived"};
constexpr Error kUnwritable{ErrorCode::kSystem, EFAULT,
                            "reads: the destination is not writable; has its file shrunk?"};

iovec part_of(const void* from, size_t size_bytes) { return {const_cast<void*>(from), size_bytes}; }

// 0: not now. The end of the stream is kDisconnected, too.
Result<size_t> moved(ssize_t result, bool is_end) {
  if (result > 0) return static_cast<size_t>(result);
  if (result < 0 && (errno == EAGAIN || errno == EINTR)) return 0;
  return std::unexpected(
      Error{ErrorCode::kDisconnected, is_end ? 0 : errno, "reads: the stream of large reads"});
}

bool wait_briefly(int fd, int events) {
  pollfd wanted{fd, static_cast<short>(events), 0};
  return events != 0 && ::ppoll(&wanted, 1, &kWorkerPatience, nullptr) > 0;
}

// `move(bytes_max)` moves some bytes. `due_events()` are those that the peer owes soon.
template <class Move, class DueEvents>
StreamTurn take_turn(int fd, Pace pace, size_t step_bytes, Move move, DueEvents due_events) {
  const bool is_core = pace == Pace::kCore;
  const uint64_t until_ns = is_core ? 0 : monotonic_ns() + kWorkerTurnNs;
  StreamTurn turn;
  bool has_waited = false;
  while (!turn.is_blocked) {
    const Result<size_t> bytes = move(is_core ? step_bytes - turn.bytes : step_bytes);
    if (!bytes) {
      turn.error = bytes.error();
      break;
    }
    turn.bytes += *bytes;
    if (*bytes == 0) {
      turn.is_blocked = pace != Pace::kPatientWorker || std::exchange(has_waited, true) ||
                        !wait_briefly(fd, due_events());
      continue;
    }
    has_waited = false;
    if (is_core ? turn.bytes >= step_bytes : monotonic_ns() >= until_ns) break;
  }
  return turn;
}

}  // namespace

// ---- the owner's end ---------------------------------------------------------------------------

void StreamSender::push(uint32_t number, std::span<const std::byte> data, uint64_t token,
                        bool lends) {
  const StreamKind kind = lends ? StreamKind::kLent : StreamKind::kCopied;
  const std::scoped_lock lock(mutex_);
  pushed_.push_back({{number, static_cast<uint32_t>(data.size()), kind}, data, token});
}

void StreamSender::take_pushed() {
  const std::scoped_lock lock(mutex_);
  items_.insert(items_.end(), pushed_.begin(), pushed_.end());
  pushed_.clear();
}

StreamTurn StreamSender::run(Pace pace) {
  StreamTurn turn = take_turn(
      fd(), pace, kSendBytes, [this](size_t bytes_max) { return send(bytes_max); },
      [this] { return (items_.empty() ? 0 : POLLOUT) | (lent_.empty() ? 0 : POLLIN); });
  if (items_.empty() && lent_.empty()) pipe_.reset();
  turn.payload_bytes = std::exchange(payload_bytes_, 0);
  return turn;
}

// How many bytes the kernel took; 0: it takes none now, or there are none.
Result<size_t> StreamSender::send(size_t bytes_max) {
  take_pushed();
  if (const auto taken = take_receipts(); !taken) return std::unexpected(taken.error());
  size_t bytes = 0;
  while (!items_.empty() && bytes < bytes_max) {
    const bool lends =
        items_.front().header.kind == StreamKind::kLent && sent_bytes_ >= sizeof(StreamHeader);
    OBJ_TRY(const size_t sent, moved(lends ? lend_some() : copy_some(bytes_max - bytes), false));
    if (sent == 0) break;
    advance(sent);
    bytes += sent;
  }
  return bytes;
}

// A reader that sends one too early cheats nobody but itself.
Result<void> StreamSender::take_receipts() {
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
    give_back(lent_.front());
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

void StreamSender::advance(size_t bytes) {
  const auto begun_data_bytes = [this] {
    return sent_bytes_ - std::min(sent_bytes_, sizeof(StreamHeader));
  };
  const size_t counted_bytes = begun_data_bytes();
  sent_bytes_ += bytes;
  while (!items_.empty() && sent_bytes_ >= sizeof(StreamHeader) + items_.front().data.size()) {
    const Item& item = items_.front();
    sent_bytes_ -= sizeof(StreamHeader) + item.data.size();
    payload_bytes_ += item.data.size();
    if (item.header.kind == StreamKind::kCopied) give_back(item);
    if (item.header.kind == StreamKind::kLent) lent_.push_back(item);
    items_.pop_front();
  }
  payload_bytes_ = payload_bytes_ + begun_data_bytes() - counted_bytes;
}

void StreamSender::end() {
  constexpr linger kReset{.l_onoff = 1, .l_linger = 0};
  static_cast<void>(::setsockopt(fd(), SOL_SOCKET, SO_LINGER, &kReset, sizeof(kReset)));
  socket_ = UniqueFd(-1);
  pipe_.reset();
  take_pushed();
  for (const Item& item : std::exchange(lent_, {})) give_back(item);
  for (const Item& item : std::exchange(items_, {})) {
    if (item.header.kind != StreamKind::kKept) give_back(item);
  }
}

// ---- the reader's end --------------------------------------------------------------------------

// Between two reads it does not wait, since the next may take another stream.
StreamTurn StreamReceiver::run(Pace pace) {
  StreamTurn turn = take_turn(
      fd(), pace, kReceiveBytes, [this](size_t bytes_max) { return receive(bytes_max); },
      [this] { return rest_.empty() && unproven_.empty() ? 0 : POLLIN; });
  turn.payload_bytes = std::exchange(payload_bytes_, 0);
  return turn;
}

// 0: there are no bytes now.
Result<size_t> StreamReceiver::receive(size_t bytes_max) {
  ssize_t result = is_unwritable_ ? discard() : fill(bytes_max);
  if (result < 0 && errno == EFAULT && !rest_.empty()) {
    // The kernel has kept the bytes. The stream goes on, because other reads share it.
    is_unwritable_ = true;
    result = discard();
  }
  OBJ_TRY(const size_t received, moved(result, result == 0));
  if (const auto taken = advance(received); !taken) return std::unexpected(taken.error());
  return received;
}

// The next header comes with the last bytes of a read: one system call less for each.
ssize_t StreamReceiver::fill(size_t bytes_max) {
  const size_t wanted = std::min(rest_.size(), bytes_max);
  std::array<iovec, 2> parts{
      part_of(rest_.data(), wanted),
      part_of(header_.data() + header_bytes_, header_.size() - header_bytes_)};
  msghdr message{};
  message.msg_iov = parts.data();
  message.msg_iovlen = wanted == rest_.size() ? 2 : 1;
  return ::recvmsg(fd(), &message, MSG_DONTWAIT);
}

[[gnu::noinline]] ssize_t StreamReceiver::discard() {
  std::array<std::byte, 16 << 10> unwanted;
  return ::recv(fd(), unwanted.data(), std::min(unwanted.size(), rest_.size()), MSG_DONTWAIT);
}

Result<void> StreamReceiver::advance(size_t bytes) {
  const size_t of_data = std::min(bytes, rest_.size());
  rest_ = rest_.subspan(of_data);
  payload_bytes_ += of_data;
  header_bytes_ += bytes - of_data;
  const Result<void> filled = of_data > 0 && rest_.empty() ? on_filled() : Result<void>{};
  if (header_bytes_ < header_.size() || on_header()) return filled;
  return std::unexpected(
      Error{ErrorCode::kInvalid, 0, "reads: the peer sent what was not asked for"});
}

Result<void> StreamReceiver::on_filled() {
  Arrival arrival{arriving_.number, arriving_.size_bytes, {}};
  if (std::exchange(is_unwritable_, false)) arrival.result = std::unexpected(kUnwritable);
  if (arriving_.kind == StreamKind::kCopied) {
    arrivals_.push_back(arrival);
    return {};
  }
  unproven_.push_back(arrival);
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
    case StreamKind::kLent: rest_ = destinations_->take(number, size_bytes); return !rest_.empty();
    case StreamKind::kKept:
      if (unproven_.empty() || unproven_.front().number != number || size_bytes != 0) return false;
      arrivals_.push_back(unproven_.front());
      unproven_.pop_front();
      return true;
  }
  return false;
}

void StreamReceiver::end() {
  if (!std::exchange(rest_, {}).empty()) {
    unproven_.push_back({arriving_.number, arriving_.size_bytes, {}});
  }
  for (const Arrival& each : std::exchange(unproven_, {})) {
    arrivals_.push_back({each.number, each.size_bytes, std::unexpected(kStreamCut)});
  }
}

}  // namespace obj::ucx
