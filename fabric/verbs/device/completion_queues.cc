// SPDX-License-Identifier: Apache-2.0
#include "fabric/verbs/device/completion_queues.hh"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <tuple>
#include <utility>

#include "base/check.hh"
#include "fabric/verbs/device/status.hh"
#include "fabric/verbs/device/rdma_core.hh"

namespace obj::verbs {

Result<std::unique_ptr<CompletionQueues>> CompletionQueues::create(ibv_context& context,
                                                                   uint32_t entries_max) {
  std::unique_ptr<CompletionQueues> queues(
      new CompletionQueues(context, std::min(entries_max, kEntriesMax)));
  queues->channel_.reset(ibv().create_comp_channel(&context));
  if (queues->channel_ == nullptr) {
    return std::unexpected(verbs_error(errno, "ibv_create_comp_channel"));
  }
  if (const auto added = queues->add_queue(); !added) return std::unexpected(added.error());
  return queues;
}

Result<void> CompletionQueues::add_queue() {
  auto queue = std::make_unique<Queue>();
  queue->handle.reset(
      ibv().create_cq(&context_, static_cast<int>(entries_), queue.get(), channel_.get(), 0));
  if (queue->handle == nullptr) return std::unexpected(verbs_error(errno, "ibv_create_cq"));
  queue->free = entries_;
  queues_.push_back(std::move(queue));
  return {};
}

Result<CompletionQueues::Queue*> CompletionQueues::reserve(uint32_t entries) {
  OBJ_CHECK(entries <= entries_);
  auto found = std::ranges::find_if(queues_, [&](auto& queue) { return queue->free >= entries; });
  if (found == queues_.end()) {
    if (const auto added = add_queue(); !added) return std::unexpected(added.error());
    found = queues_.end() - 1;
  }
  (*found)->free -= entries;
  return found->get();
}

Result<uint32_t> CompletionQueues::poll(uint32_t events_max, AdapterEvents& events) {
  std::array<ibv_wc, 64> done;
  const int room = static_cast<int>(std::min<size_t>(events_max, done.size()));
  uint32_t total = 0;
  // By index: a completion can lead to a new lane, and so to a new queue.
  for (size_t i = 0; i < queues_.size(); i++) {
    Queue& queue = *queues_[i];
    // Acquire; pairs with QueuePairs::destroy(). Read first: those pairs add nothing after the
    // poll.
    const uint32_t retired = queue.retired.load(std::memory_order_acquire);
    const int count = ::ibv_poll_cq(queue.handle.get(), room, done.data());
    if (count < 0) return std::unexpected(verbs_error(EIO, "ibv_poll_cq"));
    if (count < room && retired > 0) {
      queue.retired -= retired;
      queue.free += retired;
    }
    for (const ibv_wc& one : std::span(done).first(static_cast<size_t>(count))) {
      events.on_work_done(one.wr_id, completion_result(one.status));
      total++;
    }
  }
  return total;
}

// A request stands until it has caused a notice (ibv_req_notify_cq(3)), and that keeps the channel
// readable until it is taken.
bool CompletionQueues::arm() {
  return std::ranges::all_of(queues_, [](auto& queue) {
    if (!queue->is_armed) queue->is_armed = ::ibv_req_notify_cq(queue->handle.get(), 0) == 0;
    return queue->is_armed;
  });
}

// Takes one notice. A further one keeps the channel readable, so no read has to find it empty.
void CompletionQueues::on_ready() {
  ibv_cq* handle = nullptr;
  void* queue = nullptr;
  if (ibv().get_cq_event(channel_.get(), &handle, &queue) != 0) return;
  static_cast<Queue*>(queue)->is_armed = false;
  ibv().ack_cq_events(handle, 1);
}

void CompletionQueues::abandon() {
  for (const auto& queue : queues_) std::ignore = queue->handle.release();
  // The kernel destroys them when the last descriptor of the device is closed.
  ::close(channel_.release()->fd);
}

}  // namespace obj::verbs
