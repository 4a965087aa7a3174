// SPDX-License-Identifier: Apache-2.0
// node/replicas/drain_service.hh -- the clients' requests about a drain.
#pragma once

#include <cstdint>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "node/base/node_parts.hh"
#include "node/base/operation.hh"

namespace obj {

// Starts and cancels the drain for clients, and answers those that wait for its end.
//
// Threads: the reactor thread.
class DrainService {
 public:
  explicit DrainService(NodeParts& parts) : parts_(parts) {}

  void handle(RequestId request, const op::Drain& drain, const Access& access);
  void end_session(SessionId session);

 private:
  // How soon a waiting client hears that the drain has ended.
  static constexpr uint64_t kLookEveryNs = 10'000'000;

  struct Wait {
    RequestId request;
    uint64_t deadline_ns;
  };

  void advance();
  [[nodiscard]] bool answer(const Wait& wait) const;

  NodeParts& parts_;
  std::vector<Wait> waits_;
  Timer timer_{parts_.timers, [this](uint64_t) { advance(); }};
};

}  // namespace obj
