// SPDX-License-Identifier: Apache-2.0
#include "client/direct/tcp_channel.hh"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>

#include <algorithm>
#include <utility>

#include "base/clock.hh"

namespace obj::client {

using direct::Read;
using direct::ReadLimits;

// A receive that blocks saves the system call of a poll(2).
TcpChannel::TcpChannel(UniqueFd socket, uint64_t spin_ns)
    : socket_(std::move(socket)), spin_(spin_ns) {
  constexpr timeval kLook{.tv_sec = 0, .tv_usec = ReadLimits::kLookNs / 1000};
  can_wait_ = ::setsockopt(socket_.get(), SOL_SOCKET, SO_RCVTIMEO, &kLook, sizeof kLook) == 0 &&
              ::fcntl(socket_.get(), F_SETFL, 0) == 0;
}

bool TcpChannel::start(std::span<Read> reads) {
  reads_ = reads;
  uint64_t large_bytes = 0;
  for (const Read& read : reads) {
    if (read.ask.size_bytes < direct::kCheckedBytesMin) continue;
    large_bytes += std::min(read.ask.size_bytes, kCheckedCallBytesMin);
  }
  is_checked_ = large_bytes >= kCheckedCallBytesMin;
  for (Read& read : is_checked_ ? reads : std::span<Read>()) {
    if (read.ask.size_bytes >= direct::kCheckedBytesMin) read.ask.flags |= direct::kIsChecked;
  }
  return send(reads);
}

bool TcpChannel::finish(ReadLimits& limits) {
  return receive_all(limits) && (!is_checked_ || check_generations(limits));
}

bool TcpChannel::send(std::span<Read> reads) {
  unsent_ = reads;
  sent_ = received_ = 0;
  return send_more();
}

bool TcpChannel::send_more() {
  while (!unsent_.empty() && sent_ - received_ < batches_.size()) {
    const auto some = unsent_.first(std::min<size_t>(unsent_.size(), direct::kAsksMax));
    unsent_ = unsent_.subspan(some.size());
    if (!batches_[sent_++ % 2].send(socket_.get(), some, unsent_.empty())) return false;
  }
  return true;
}

bool TcpChannel::receive_all(ReadLimits& limits) {
  while (received_ < sent_) {
    if (!receive(batches_[received_ % 2], limits)) return false;
    received_++;
    if (!send_more()) return false;
  }
  return true;
}

bool TcpChannel::receive(direct::Batch& batch, ReadLimits& limits) {
  uint64_t now_ns = monotonic_ns();
  spin_.on_activity(now_ns);
  for (;;) {
    const uint64_t wait_ns = limits.wait_ns(now_ns);
    if (wait_ns == 0) return false;
    const bool polls = spin_.should_spin(now_ns);
    const bool blocks = !polls && wait_ns == ReadLimits::kLookNs;
    if (!polls && !blocks) {
      pollfd readable{socket_.get(), POLLIN, 0};
      const timespec wait{.tv_sec = 0, .tv_nsec = static_cast<long>(wait_ns)};
      ::ppoll(&readable, 1, &wait, nullptr);
    }
    const Result<size_t> bytes = batch.receive(socket_.get(), blocks ? 0 : MSG_DONTWAIT);
    if (!bytes) return false;
    limits.on_received(*bytes);
    if (polls && batch.is_complete()) return true;
    now_ns = polls && *bytes == 0 ? spin_.pause(now_ns) : monotonic_ns();
    if (*bytes > 0) polls ? spin_.on_activity(now_ns) : spin_.on_wake(now_ns);
    if (batch.is_complete()) return true;
  }
}

// All bytes are here. If the holder still has the same generation, it has not reused their memory.
bool TcpChannel::check_generations(ReadLimits& limits) {
  const auto needs_check = [](const Read& read) {
    return (read.ask.flags & direct::kIsChecked) != 0 && read.head.is_hit();
  };
  checks_.clear();
  for (const Read& read : reads_) {
    if (!needs_check(read)) continue;
    checks_.push_back({.ask = {.id = read.ask.id, .flags = read.ask.flags & direct::kByTicket}});
  }
  if (!send(checks_) || !receive_all(limits)) return false;
  auto check = checks_.begin();
  for (Read& read : reads_) {
    if (needs_check(read) && !(check++)->head.has_copy_of(read.head)) read.head = {};
  }
  return true;
}

}  // namespace obj::client
