// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/plugin/verbs_channel.hh"

#include <algorithm>
#include <utility>

namespace obj::verbs {

VerbsChannel::VerbsChannel(std::shared_ptr<Card> card, UniqueFd socket, const ClientPath& path)
    : card_(std::move(card)),
      socket_(std::move(socket)),
      cells_(card_->pin(ObjectReads::kCellsBytes, false)),
      targets_(*card_),
      queue_(*card_, path) {}

std::unique_ptr<VerbsChannel> VerbsChannel::open(std::shared_ptr<Card> card, UniqueFd socket,
                                                 const ClientPath& path) {
  std::unique_ptr<VerbsChannel> channel(new VerbsChannel(std::move(card), std::move(socket), path));
  if (!channel->cells_ || !channel->targets_.is_usable() || channel->queue_.has_failed()) {
    return nullptr;
  }
  // If this fails, the channel finds its socket closed or gets no answer.
  send_record(channel->socket_.get(), ClientOffer{channel->queue_.path().address, path.holder_gid});
  return channel;
}

// objd's lane may work while this process's address leads nowhere. So a READ of nothing but a word
// of the holder's table goes first, and calls go through objd until it has completed.
VerbsChannel::State VerbsChannel::connect() {
  if (reads_ != nullptr) return await_probe();
  const auto answer = receive_record<ClientAnswer>(socket_.get(), inbox_);
  if (!answer || !*answer) return answer ? State::kBusy : State::kFailed;
  inbox_ = {};
  reads_ =
      std::make_unique<ObjectReads>(ObjectReads::Parts{queue_, targets_, uses_, *cells_}, **answer);
  if (!reads_->is_sound() || !queue_.connect((*answer)->holder)) return State::kFailed;
  queue_.add((*answer)->memory.table, 0,
             {cells_->bytes.first(sizeof(uint32_t)), cells_->region->lkey});
  queue_.post();
  return await_probe();
}

VerbsChannel::State VerbsChannel::await_probe() {
  if (!has_completions()) return queue_.has_failed() ? State::kFailed : State::kBusy;
  taken_bytes_ = queue_.completed_bytes();
  return State::kReady;
}

// Twice the queue pair's timeout, since cards round it up. Beyond a second objd is the better way.
uint64_t VerbsChannel::resend_ns() const {
  return uint64_t{2} * 4096 << std::min<int>(queue_.path().settings.timeout_exponent, 17);
}

bool VerbsChannel::start(std::span<direct::Read> reads, direct::CallClock& clock) {
  reads_->begin(reads);
  reads_->step(clock);
  queue_.post();
  return !queue_.has_failed();
}

VerbsChannel::Progress VerbsChannel::advance(direct::CallClock& clock, bool /*blocks*/) {
  uint64_t bytes = 0;
  if (has_completions()) {
    bytes = queue_.completed_bytes() - std::exchange(taken_bytes_, queue_.completed_bytes());
    targets_.on_completed(queue_.completed());
    reads_->step(clock);
    queue_.post();
  }
  if (queue_.has_failed()) return {State::kFailed, bytes};
  if (reads_->renew_leases(clock.now_ns) || uses_.has_batch()) uses_.send(socket_.get());
  if (!reads_->is_over()) return {State::kBusy, bytes};
  uses_.on_call_ended(socket_.get(), reads_->object_count(), clock.now_ns);
  return {State::kReady, bytes};
}

bool VerbsChannel::has_completions() {
  if (queue_.completed_bytes() == taken_bytes_) queue_.poll();
  return queue_.completed_bytes() != taken_bytes_;
}

bool VerbsChannel::arm(std::span<pollfd, 2> waits) {
  if (has_completions()) return false;
  waits[0] = {socket_.get(), POLLIN, 0};
  waits[1] = {queue_.arm(), POLLIN, 0};
  return !has_completions() && !queue_.has_failed();
}

// The holder sends nothing after its answer. It closes the socket with its queue pair, and READs
// then get no answer.
bool VerbsChannel::wake(std::span<const pollfd, 2> waits) {
  if (waits[0].revents != 0) queue_.fail();
  if (waits[1].revents != 0) queue_.take_event();
  return true;
}

bool VerbsChannel::keep_house(uint64_t now_ns) {
  uses_.send(socket_.get());
  return !card_->is_lost(now_ns);
}

void VerbsChannel::leave_in_child() {
  socket_ = UniqueFd(-1);
  queue_.leave_in_child();
}

}  // namespace obj::verbs
