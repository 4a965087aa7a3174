// SPDX-License-Identifier: Apache-2.0
#include "fabric/lanes/stream.hh"

#include <algorithm>
#include <cstring>
#include <utility>

#include "fabric/message_transport.hh"

namespace obj::lanes {

namespace {

void append(std::vector<std::byte>& to, std::span<const std::byte> bytes) {
  to.insert(to.end(), bytes.begin(), bytes.end());
}

// Moves bytes only when at least half are used up, so each moves about once.
void drop_used(std::vector<std::byte>& bytes, size_t& used_bytes) {
  if (used_bytes < bytes.size() - used_bytes) return;
  bytes.erase(bytes.begin(), bytes.begin() + static_cast<ptrdiff_t>(std::exchange(used_bytes, 0)));
}

}  // namespace

void Stream::write(const Header& header, std::span<const std::byte> payload) {
  is_broken_ |= leaving_.size() - left_bytes_ > kLeavingBytesMax;
  if (is_broken_) return;
  append(leaving_, std::as_bytes(std::span(&header, 1)));
  append(leaving_, payload);
  flush();
}

// Only a SEND that returns many credits may spend the last one, so both sides never have none.
bool Stream::may_post() const {
  if (is_broken_ || posted_ - completed_ == kSlots) return false;
  return (credits_ > 1 && left_bytes_ < leaving_.size()) || (credits_ > 0 && owed_ >= kSlots / 2);
}

void Stream::flush() {
  while (may_post()) {
    const auto data = std::span(leaving_).subspan(
        left_bytes_, std::min(leaving_.size() - left_bytes_, kDataBytes));
    const SlotHeader header{static_cast<uint16_t>(std::exchange(owed_, 0)),
                            static_cast<uint16_t>(data.size())};
    const uint32_t slot = posted_++ % kSlots;
    std::byte* const bytes = queue_.outgoing(slot);
    std::memcpy(bytes, &header, sizeof header);
    std::ranges::copy(data, bytes + sizeof header);
    left_bytes_ += data.size();
    credits_--;
    is_broken_ = !queue_.send(slot, static_cast<uint32_t>(sizeof header + data.size()),
                              posted_ % kSignalEvery == 0);
  }
  drop_used(leaving_, left_bytes_);
}

void Stream::on_sent() {
  completed_ += kSignalEvery;
  flush();
}

bool Stream::on_received() {
  const uint32_t slot = received_++ % kSlots;
  const std::byte* const bytes = queue_.incoming(slot);
  SlotHeader header{};
  std::memcpy(&header, bytes, sizeof header);
  if (header.size_bytes > kDataBytes || header.credits > kSlots - credits_ || owed_ == kSlots) {
    return false;
  }
  credits_ += header.credits;
  drop_used(arriving_, read_bytes_);
  append(arriving_, {bytes + sizeof header, header.size_bytes});
  is_broken_ |= !queue_.receive(slot);
  owed_++;
  return true;
}

Result<std::optional<Frame>> Stream::read() {
  const std::span rest = std::span(arriving_).subspan(read_bytes_);
  Header header{};
  if (rest.size() < sizeof header) return std::nullopt;
  std::memcpy(&header, rest.data(), sizeof header);
  if (header.size_bytes > MessageTransport::kMessageBytesMax) {
    return std::unexpected(Error{ErrorCode::kInvalid, 0, "lane: a frame is too long"});
  }
  if (rest.size() - sizeof header < header.size_bytes) return std::nullopt;
  read_bytes_ += sizeof header + header.size_bytes;
  return Frame{header, rest.subspan(sizeof header, header.size_bytes)};
}

}  // namespace obj::lanes
