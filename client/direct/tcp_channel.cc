// SPDX-License-Identifier: Apache-2.0
#include "client/direct/tcp_channel.hh"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>

#include <algorithm>
#include <utility>

namespace obj::client {
namespace {

using direct::Read;

void name_copy(direct::Ask& ask, const direct::Head& head) {
  ask.slot = head.slot;
  ask.generation = head.generation;
  ask.flags |= direct::kHasBegun;
}

}  // namespace

TcpChannel::State TcpChannel::connect() {
  constexpr timeval kBlock{.tv_sec = 0, .tv_usec = kBlockNs / 1000};
  const bool can_block =
      ::setsockopt(socket_.get(), SOL_SOCKET, SO_RCVTIMEO, &kBlock, sizeof kBlock) == 0 &&
      ::fcntl(socket_.get(), F_SETFL, 0) == 0;
  return can_block ? State::kReady : State::kFailed;
}

bool TcpChannel::start(std::span<Read> reads, direct::CallClock& /*clock*/) {
  uint64_t large_bytes = 0;
  for (const Read& read : reads) {
    if (read.ask.size_bytes < direct::kCheckedBytesMin) continue;
    large_bytes += std::min(read.ask.size_bytes, kCheckedCallBytesMin);
  }
  is_checked_ = large_bytes >= kCheckedCallBytesMin;
  unsent_ = reads;
  first_ = nullptr;
  sent_ = received_ = 0;
  return send_more();
}

TcpChannel::Progress TcpChannel::advance(direct::CallClock& /*clock*/, bool blocks) {
  Flight& flight = flights_[received_ % flights_.size()];
  const Result<size_t> bytes = flight.batch.receive(socket_.get(), blocks ? 0 : MSG_DONTWAIT);
  if (!bytes) return {State::kFailed, 0};
  flight.payload_bytes += static_cast<int64_t>(*bytes);
  if (flight.sequel.empty()) settle(flight);
  if (!flight.batch.is_complete()) return {State::kBusy, *bytes};
  received_++;
  if (flight.sequel.empty()) {
    open_batches_--;
  } else {
    settle_sequel(flight);
  }
  const bool is_sent = (unproven_.empty() || send_sequel()) && (unsent_.empty() || send_more());
  return {!is_sent ? State::kFailed : received_ < sent_ ? State::kBusy : State::kReady, *bytes};
}

bool TcpChannel::arm(std::span<pollfd, 2> waits) {
  waits[0] = {socket_.get(), POLLIN, 0};
  waits[1] = {-1, 0, 0};
  return true;
}

[[gnu::always_inline]] inline bool TcpChannel::send(std::span<Read> reads) {
  const bool is_alone = unsent_.empty() && sent_ == received_;
  Flight& flight = flights_[sent_++ % flights_.size()];
  flight.unsettled = reads;
  flight.payload_bytes = -static_cast<int64_t>(reads.size() * sizeof(direct::Head));
  return flight.batch.send(socket_.get(), reads, is_alone).has_value();
}

bool TcpChannel::send_more() {
  for (; !unsent_.empty() && open_batches_ < 2; open_batches_++) {
    size_t count = std::min<size_t>(unsent_.size(), direct::kAsksMax);
    for (size_t i = 0, bytes = 0; is_checked_ && i < count; i++) {
      direct::Ask& ask = unsent_[i].ask;
      if (ask.size_bytes < direct::kCheckedBytesMin) continue;
      ask.flags |= direct::kIsChecked;
      bytes += std::min(ask.size_bytes, kCheckedBatchBytes);
      if (bytes >= kCheckedBatchBytes) count = i + 1;
    }
    const std::span<Read> some = std::exchange(unsent_, unsent_.subspan(count)).first(count);
    for (Read& read : some) {
      if (first_ == nullptr || !first_->head.is_hit() || read.ask.id != first_->ask.id) break;
      name_copy(read.ask, first_->head);
    }
    if (!send(some)) return false;
  }
  return true;
}

// Goes over the reads whose bytes are all here.
[[gnu::always_inline]] inline void TcpChannel::settle(Flight& flight) {
  for (; !flight.unsettled.empty(); flight.unsettled = flight.unsettled.subspan(1)) {
    Read& read = flight.unsettled.front();
    if (std::cmp_less(flight.payload_bytes, read.head.size_bytes)) return;
    flight.payload_bytes -= static_cast<int64_t>(read.head.size_bytes);
    if (first_ == nullptr || read.ask.id != first_->ask.id) first_ = &read;
    const bool is_proven = (read.ask.flags & direct::kIsChecked) == 0 &&
                           (first_ == &read || read.head.has_copy_of(first_->head));
    read.is_done = is_proven || !first_->head.is_hit();
    if (read.is_done) continue;
    name_copy(read.ask, first_->head);
    unproven_.push_back(&read);
  }
}

// If the holder still has the generation after its bytes have arrived, it has not reused them.
[[gnu::noinline]] bool TcpChannel::send_sequel() {
  Flight& flight = flights_[sent_ % flights_.size()];
  flight.originals.swap(unproven_);
  for (const Read* const read : flight.originals) {
    direct::Ask& ask = flight.sequel.emplace_back(*read).ask;
    ask.flags &= ~direct::kIsChecked;
    if (read->head.generation == ask.generation && read->head.slot == ask.slot) ask.size_bytes = 0;
  }
  return send(flight.sequel);
}

[[gnu::noinline]] void TcpChannel::settle_sequel(Flight& flight) {
  for (size_t i = 0; i < flight.sequel.size(); i++) {
    const Read& again = flight.sequel[i];
    Read& read = *flight.originals[i];
    read.is_done =
        again.head.generation == again.ask.generation && again.head.slot == again.ask.slot;
    if (read.is_done && !read.head.has_copy_of(again.head)) read.head = again.head;
  }
  flight.sequel.clear();
  flight.originals.clear();
}

}  // namespace obj::client
