// SPDX-License-Identifier: Apache-2.0
// directory/server/delete_coordinator.hh -- runs a cluster delete from its request to its reply,
// and decides when returning nodes have heard of all deletes. See docs/internals/deletes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "directory/server/barrier_rounds.hh"
#include "directory/server/directory_service.hh"
#include "directory/server/directory_state.hh"

namespace obj::directory {

// Lifetime: `state` and `channel` must outlive it.
// Threads:  the reactor thread.
class DeleteCoordinator : public DirectoryService {
 public:
  // One result for each id, as in wire::Freed.
  using Reply = std::function<void(NodeId asker, uint64_t cookie, std::span<const Version>)>;

  DeleteCoordinator(DirectoryState& state, NodeChannel& channel, Reply reply)
      : state_(state), channel_(channel), reply_(std::move(reply)), rounds_(state, channel) {}

  // False: the node has more requests waiting than a client sends before it has answers.
  [[nodiscard]] bool on_request(NodeId asker, uint64_t cookie, std::vector<FreeRequest> frees);
  // The node is sent this order.
  void on_order(NodeId node, const FreeOrder& order);

  // DirectoryService.
  bool on_message(NodeId from, std::span<const std::byte> message) override;
  void on_connected(const NodeRef& node) override;
  void step(uint64_t now_ns) override;
  uint64_t next_deadline_ns() const override { return rounds_.next_deadline_ns(); }

 private:
  static constexpr ptrdiff_t kRequestsOfOneNodeMax = 64;
  static constexpr uint64_t kMaintainEveryNs = 50'000'000;
  // Well below a node's reply timeout.
  static constexpr uint64_t kKeepAliveEveryNs = 500'000'000;
  // An asker's clock that is no further behind counts as exact.
  static constexpr uint64_t kClockToleranceNs = 1'000'000;

  struct Request {
    NodeId asker;
    uint64_t cookie;
    std::vector<FreeRequest> frees;
    bool are_all_known = true;  // each id had a copy
    bool is_in_round = false;
    uint64_t arrived_ns = 0;
    Version arrived = 0;  // by the directory's clock; 0 until the next step
  };

  void end_round();
  bool may_answer(const Request& request) const;
  void answer(const Request& request, BarrierRounds::Outcome outcome);
  Version missed_version(const Request& request, const Tombstone& tombstone, bool is_stored);
  void maintain(uint64_t now_ns);
  void check_complete();
  bool has_heard_keepers() const;
  void stop_waiting_for_lost();

  DirectoryState& state_;
  NodeChannel& channel_;
  const Reply reply_;
  BarrierRounds rounds_;
  std::vector<Request> requests_;
  bool is_complete_ = false;
  uint64_t maintain_ns_ = 0;
  uint64_t keep_alive_ns_ = 0;
};

}  // namespace obj::directory
