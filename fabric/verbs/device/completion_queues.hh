// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/completion_queues.hh -- the completion queues of one port, and their channel.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/loop/event_source.hh"
#include "base/result.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/device/handles.hh"

namespace obj::verbs {

// Each reading queue pair reserves an entry for every work that it can have posted, so no queue can
// overrun. A queue is never resized, since many providers cannot do that: when all are reserved, a
// further one is made.
//
// Threads: the reactor thread, except where noted.
class CompletionQueues final : public FdHandler {
 public:
  static constexpr uint32_t kEntriesMax = 64 * 1024;  // of one queue: room for 512 lanes
  static constexpr uint64_t kBytesMax = uint64_t{kEntriesMax} * 64;  // of locked memory

  struct Queue {
    CompletionQueueHandle handle;
    uint32_t free = 0;  // entries
    bool is_armed = false;
    // Entries of destroyed queue pairs, added from any thread with release. They are free once the
    // queue has been seen empty.
    std::atomic<uint32_t> retired = 0;
  };

  // `entries_max`: the device's limit. `context` outlives the result.
  static Result<std::unique_ptr<CompletionQueues>> create(ibv_context& context,
                                                          uint32_t entries_max);

  // REQUIRES: entries <= the device's limit.
  Result<Queue*> reserve(uint32_t entries);
  // For a queue pair that posts nothing.
  Queue& any() { return *queues_.front(); }

  // Passes up to `events_max` completions of each queue to `events`, and returns how many.
  Result<uint32_t> poll(uint32_t events_max, AdapterEvents& events);
  [[nodiscard]] bool arm();
  // Readable when an armed queue has a completion; on_ready() takes the notices.
  int fd() const { return channel_->fd; }
  void on_ready() override;

  // Leaves the queues to the kernel, because queue pairs that use them could not be destroyed.
  void abandon();

 private:
  CompletionQueues(ibv_context& context, uint32_t entries) : context_(context), entries_(entries) {}
  Result<void> add_queue();

  ibv_context& context_;
  const uint32_t entries_;
  ChannelHandle channel_;
  std::vector<std::unique_ptr<Queue>> queues_;
};

}  // namespace obj::verbs
