// SPDX-License-Identifier: Apache-2.0
// node/service/drain_service.hh -- starts and cancels the drain for clients, and answers those that
// wait for its end.
#pragma once

#include <cstdint>
#include <vector>

#include "node/service/operation.hh"
#include "node/service/service_context.hh"

namespace obj {

// Threads: the reactor thread.
class DrainService {
 public:
  explicit DrainService(ServiceContext& context) : context_(context) {}

  void handle(RequestId request, const op::Drain& drain);
  void end_session(SessionId session);
  bool is_idle() const { return waits_.empty(); }
  void advance();
  uint64_t next_deadline_ns() const;

 private:
  struct Wait {
    RequestId request;
    uint64_t deadline_ns;
  };

  bool answer(const Wait& wait) const;

  ServiceContext& context_;
  std::vector<Wait> waits_;
};

}  // namespace obj
