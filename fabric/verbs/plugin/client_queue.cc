// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/plugin/client_queue.hh"

#include <unistd.h>

#include <algorithm>
#include <span>
#include <tuple>
#include <utility>

#include "fabric/verbs/device/queue_states.hh"

namespace obj::verbs {

ClientQueue::ClientQueue(Card& card, const ClientPath& path)
    : card_(card), path_(path), events_(::ibv_create_comp_channel(&card.context())) {
  works_.reserve(kWorksMax);
  pieces_.reserve(kWorksMax);  // the works point into it
  if (events_ == nullptr) return;
  // Few READs are signalled, but in the error state each completes.
  completions_.reset(::ibv_create_cq(&card.context(), kWorksMax, nullptr, events_.get(), 0));
  has_failed_ = completions_ == nullptr ||
                !make_queue_pair(card.domain(), *completions_, kWorksMax, 0, path.settings, pair_);
  if (has_failed_) return;
  path_.address.queue_number = pair_->qp_num;
  path_.address.packet_number = random_packet_number();
}

// The error state stops the card's work, also if the device then refuses the destruction.
ClientQueue::~ClientQueue() {
  const bool is_gone = pair_ == nullptr || destroy_queue_pair(*pair_, true) == 0;
  ibv_cq* const completions = completions_.release();
  if (is_gone && (completions == nullptr || ::ibv_destroy_cq(completions) == 0)) return;
  ::close(events_.release()->fd);
  card_.on_stuck();
}

bool ClientQueue::connect(const QueueAddress& holder) {
  return connect_for_reading(*pair_, path_.settings, path_.address, holder).has_value();
}

uint64_t ClientQueue::add(const MemoryLayout& remote, uint64_t offset, ReadTarget target,
                          bool is_fenced) {
  ibv_send_wr& work = works_.emplace_back();
  work.wr_id = ++added_;
  work.sg_list =
      &pieces_.emplace_back(ibv_sge{reinterpret_cast<uintptr_t>(target.bytes.data()),
                                    static_cast<uint32_t>(target.bytes.size()), target.key});
  work.num_sge = 1;
  work.opcode = IBV_WR_RDMA_READ;
  work.send_flags = is_fenced ? unsigned{IBV_SEND_FENCE} : 0;
  work.wr.rdma.remote_addr = remote.address + offset;
  work.wr.rdma.rkey = remote.key_at(offset);
  bytes_up_to_[added_ % kWorksMax] = added_bytes_ += target.bytes.size();
  return added_;
}

void ClientQueue::post() {
  if (works_.empty()) return;
  uint64_t bytes = 0;
  for (size_t i = 0, count = 0; i + 1 < works_.size(); i++) {
    works_[i].next = &works_[i + 1];
    bytes += pieces_[i].length;
    if (++count < kSignalWorks && bytes < kSignalBytes) continue;
    works_[i].send_flags |= IBV_SEND_SIGNALED;
    bytes = count = 0;
  }
  works_.back().send_flags |= IBV_SEND_SIGNALED;
  ibv_send_wr* refused = nullptr;
  if (::ibv_post_send(pair_, works_.data(), &refused) != 0) fail();
  works_.clear();
  pieces_.clear();
}

void ClientQueue::poll() {
  std::array<ibv_wc, 4> polled;
  const int count = ::ibv_poll_cq(completions_.get(), polled.size(), polled.data());
  if (count < 0) return fail();
  for (const ibv_wc& each : std::span(polled).first(static_cast<size_t>(count))) {
    if (each.status != IBV_WC_SUCCESS) return fail();
    completed_ = each.wr_id;
    completed_bytes_ = bytes_up_to_[completed_ % kWorksMax];
  }
}

int ClientQueue::arm() {
  if (!std::exchange(is_armed_, true) && ::ibv_req_notify_cq(completions_.get(), 0) != 0) fail();
  return events_->fd;
}

void ClientQueue::take_event() {
  ibv_cq* queue = nullptr;
  void* context = nullptr;
  if (::ibv_get_cq_event(events_.get(), &queue, &context) != 0) return fail();
  ::ibv_ack_cq_events(queue, 1);
  is_armed_ = false;
}

void ClientQueue::leave_in_child() const { ::close(events_->fd); }

}  // namespace obj::verbs
