// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/queue_pairs.hh -- makes, connects and destroys the queue pairs of one port,
// on other threads than the reactor's.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "base/loop/event_source.hh"
#include "base/loop/workers.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "fabric/verbs/device/adapter.hh"
#include "fabric/verbs/device/completion_queues.hh"

namespace obj::verbs {

// A card takes 0.5 to 20 ms to make or destroy a queue pair. To connect one over RoCE, the kernel
// waits up to a second for the partner's neighbour entry. In the reactor, either would delay the
// heartbeats until other nodes take this one for dead.
//
// Threads:  the reactor thread, except for wait().
// Lifetime: all pairs are dropped before it. The destructor waits for what is under way.
class QueuePairs final : public FdHandler {
 public:
  // Dropping the last reference destroys the queue pair in the background.
  struct Pair {
    PathSettings path;
    QueueAddress address;  // its queue_number is set when the pair has been made
    CompletionQueues::Queue* completions = nullptr;
    uint32_t works_max = 0;  // reserved there; 0: it only serves reads
    ibv_qp* handle = nullptr;
    std::shared_ptr<std::atomic<bool>> is_released = std::make_shared<std::atomic<bool>>(false);
    // Of a pair that sends: its incoming slots, and then its outgoing ones.
    std::byte* slots = nullptr;
    ibv_mr* region = nullptr;

    [[nodiscard]] std::byte* slot(uint32_t index) const {
      return slots + size_t{index} * SendingQueue::kSlotBytes;
    }
    // Returns 0 or an errno.
    [[nodiscard]] int post_receive(uint32_t index, uint64_t tag) const;
  };
  // Until it is ready, another thread uses the pair. It may be dropped at any time.
  using Outcome = std::future<Result<void>>;

  // `domain` and `workers` outlive it.
  QueuePairs(ibv_pd& domain, Workers& workers);
  ~QueuePairs() override { wait(); }

  std::shared_ptr<Pair> adopt(Pair pair);
  Outcome make_reading(const std::shared_ptr<Pair>& pair);
  Outcome connect_reading(const std::shared_ptr<Pair>& pair, const QueueAddress& partner);
  // With its slots, and a receive for each incoming one. connect_reading() connects it too.
  Outcome make_sending(const std::shared_ptr<Pair>& pair, uint64_t receive_tag);
  // Makes and connects it.
  Outcome make_serving(const std::shared_ptr<Pair>& pair, const QueueAddress& partner);

  // Readable after each outcome and each release.
  int fd() const { return doorbell_.get(); }
  void on_ready() override;

  // The device failed to destroy a queue pair, which may therefore still write.
  bool has_undestroyed() const { return has_undestroyed_.load(std::memory_order_relaxed); }
  // Waits for what is under way, and destroys the pairs that wait for it. REQUIRES: all pairs are
  // dropped, and no more are made.
  void wait();
  // Releases those pairs too. REQUIRES: the device cannot reach our memory any more.
  void release_undestroyed();

 private:
  using Promise = std::shared_ptr<std::promise<Result<void>>>;
  using Step = std::function<Result<void>(Pair&)>;

  // Runs `make` and then `connect`; either may be empty. Skips them for a pair that was dropped.
  Outcome start(const std::shared_ptr<Pair>& pair, const Step& make, const Step& connect);
  void run(const std::weak_ptr<Pair>& pair, const Step& make, const Step& connect,
           const Promise& promise);
  void drop(const Pair* pair);
  void destroy(const Pair& pair);
  void ring() const;

  ibv_pd& domain_;
  UniqueFd doorbell_;
  std::atomic<bool> has_undestroyed_ = false;  // relaxed: mutex_ orders the list
  std::mutex mutex_;
  std::vector<std::shared_ptr<std::atomic<bool>>> undestroyed_;  // guarded by mutex_
  // Two queues, so that partners that do not answer delay no destruction. Null after wait().
  std::unique_ptr<JobQueue> commands_;
  std::unique_ptr<JobQueue> connects_;
};

}  // namespace obj::verbs
