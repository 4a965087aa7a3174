// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/plugin/client_queue.hh"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/clock.hh"
#include "fabric/verbs/device/queue_states.hh"

namespace obj::verbs {

std::unique_ptr<ClientQueue> ClientQueue::create(Card& card, const ClientPath& path,
                                                 uint64_t spin_ns) {
  auto queue = std::make_unique<ClientQueue>(path, spin_ns);
  queue->events_.reset(::ibv_create_comp_channel(&card.context()));
  if (queue->events_ == nullptr) return nullptr;
  // Only the last READ of a run is signalled, but in the error state each completes.
  queue->completions_.reset(
      ::ibv_create_cq(&card.context(), kWorksMax, nullptr, queue->events_.get(), 0));
  if (queue->completions_ == nullptr ||
      !make_queue_pair(card.domain(), *queue->completions_, kWorksMax, 0, path.settings,
                       queue->pair_)) {
    return nullptr;
  }
  queue->address_.queue_number = queue->pair_->qp_num;
  queue->address_.packet_number = random_packet_number();
  queue->works_.reserve(kWorksMax);
  queue->pieces_.reserve(kWorksMax);  // the works point into it
  return queue;
}

bool ClientQueue::connect(const QueueAddress& holder) {
  return connect_for_reading(*pair_, path_.settings, address_, holder).has_value();
}

bool ClientQueue::add(const MemoryLayout& remote, uint64_t offset, std::span<std::byte> local,
                      uint32_t key, direct::ReadLimits& limits, bool is_fenced) {
  if (is_fenced && !path_.has_fences && !run(limits)) return false;
  while (!local.empty()) {
    if (works_.size() == kWorksMax && !run(limits)) return false;
    const uint64_t size_bytes =
        std::min<uint64_t>(local.size(), remote.piece_bytes - offset % remote.piece_bytes);
    ibv_send_wr& work = works_.emplace_back();
    work.sg_list = &pieces_.emplace_back(
        ibv_sge{reinterpret_cast<uintptr_t>(local.data()), static_cast<uint32_t>(size_bytes), key});
    work.num_sge = 1;
    work.opcode = IBV_WR_RDMA_READ;
    work.send_flags = is_fenced && works_.size() > 1 ? unsigned{IBV_SEND_FENCE} : 0;
    work.wr.rdma.remote_addr = remote.address + offset;
    work.wr.rdma.rkey = remote.key_at(offset);
    bytes_ += size_bytes;
    offset += size_bytes;
    local = local.subspan(size_bytes);
  }
  return true;
}

bool ClientQueue::run(direct::ReadLimits& limits) {
  if (works_.empty()) return true;
  for (size_t i = 1; i < works_.size(); i++) works_[i - 1].next = &works_[i];
  works_.back().send_flags |= IBV_SEND_SIGNALED;
  ibv_send_wr* refused = nullptr;
  const bool is_done =
      ::ibv_post_send(pair_, works_.data(), &refused) == 0 && await_completion(limits);
  limits.on_received(std::exchange(bytes_, 0));
  works_.clear();
  pieces_.clear();
  if (!is_done) stop();
  return is_done;
}

// It polls, then arms the queue and polls once more, and only then sleeps.
bool ClientQueue::await_completion(direct::ReadLimits& limits) {
  uint64_t now_ns = monotonic_ns();
  spin_.on_activity(now_ns);
  for (bool is_armed = false;;) {
    const uint64_t wait_ns = limits.wait_ns(now_ns);
    ibv_wc completion{};
    const int count = ::ibv_poll_cq(completions_.get(), 1, &completion);
    if (count != 0 || wait_ns == 0) return count > 0 && completion.status == IBV_WC_SUCCESS;
    if (spin_.should_spin(now_ns)) {
      now_ns = spin_.pause(now_ns);
    } else if (!std::exchange(is_armed, true)) {
      if (::ibv_req_notify_cq(completions_.get(), 0) != 0) return false;
    } else {
      pollfd readable{events_->fd, POLLIN, 0};
      const timespec wait{.tv_sec = 0, .tv_nsec = static_cast<long>(wait_ns)};
      const bool has_event = ::ppoll(&readable, 1, &wait, nullptr) > 0;
      now_ns = monotonic_ns();
      if (!has_event) continue;
      ibv_cq* queue = nullptr;
      void* context = nullptr;
      if (::ibv_get_cq_event(events_.get(), &queue, &context) != 0) return false;
      ::ibv_ack_cq_events(queue, 1);
      is_armed = false;
      spin_.on_wake(now_ns);
    }
  }
}

// The error state stops the card's work. A device that then refuses the destruction keeps its
// queues, and with them the card.
void ClientQueue::stop() {
  if (pair_ == nullptr || destroy_queue_pair(*std::exchange(pair_, nullptr), true) == 0) return;
  std::ignore = completions_.release();
  std::ignore = events_.release();
}

void ClientQueue::leave_in_child() const {
  if (events_ != nullptr) ::close(events_->fd);
}

}  // namespace obj::verbs
