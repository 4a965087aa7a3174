// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/plugin/client_queue.hh -- a client's queue pair: collects READs, posts them with one
// doorbell, and waits for them on the calling thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/loop/adaptive_spin.hh"
#include "fabric/direct/channel.hh"
#include "fabric/verbs/client_wire.hh"
#include "fabric/verbs/device/handles.hh"
#include "fabric/verbs/plugin/card.hh"

namespace obj::verbs {

// Lifetime: the card must outlive it.  Threads: one at a time.
class ClientQueue {
 public:
  static constexpr size_t kWorksMax = 256;

  // Null: the device has no more queue pairs.
  static std::unique_ptr<ClientQueue> create(Card& card, const ClientPath& path, uint64_t spin_ns);
  ClientQueue(const ClientPath& path, uint64_t spin_ns)
      : path_(path), address_(path.address), spin_(spin_ns) {}
  ~ClientQueue() { stop(); }

  [[nodiscard]] const QueueAddress& address() const { return address_; }
  bool connect(const QueueAddress& holder);

  // Adds READs of `local.size()` bytes from that offset, one for each piece of `remote`. With
  // `is_fenced`, they start only when all earlier ones have completed. Beyond kWorksMax, or for a
  // fence that the device lacks, it first runs what it has. False: as run().
  // REQUIRES: remote.holds() the range, and it is not above 1 GiB.
  bool add(const MemoryLayout& remote, uint64_t offset, std::span<std::byte> local, uint32_t key,
           direct::ReadLimits& limits, bool is_fenced = false);
  // Posts the READs, and waits for all of them. False: the queue pair has been destroyed.
  bool run(direct::ReadLimits& limits);

  void leave_in_child() const;

 private:
  bool await_completion(direct::ReadLimits& limits);
  void stop();

  const ClientPath path_;
  QueueAddress address_;
  AdaptiveSpin spin_;
  ChannelHandle events_;
  CompletionQueueHandle completions_;
  ibv_qp* pair_ = nullptr;
  std::vector<ibv_send_wr> works_;
  std::vector<ibv_sge> pieces_;  // one for each
  uint64_t bytes_ = 0;           // of those
};

}  // namespace obj::verbs
