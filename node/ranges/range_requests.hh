// SPDX-License-Identifier: Apache-2.0
// node/ranges/range_requests.hh -- seam: the service that reads byte ranges (node/ranges/).
#pragma once

#include <cstdint>
#include <memory>

#include "client/session/range_lane.hh"
#include "node/base/service_context.hh"
#include "node/session/operation.hh"

namespace obj {

// A session's array of lanes. A copy keeps the memory mapped after the session has ended.
using SharedLanes = std::shared_ptr<session::RangeLane[]>;

// Threads: the reactor thread.
class RangeRequests {
 public:
  virtual ~RangeRequests() = default;

  // Answers the request once, now or later, unless its session ends first.
  virtual void read(RequestId request, const op::ReadRanges& read, const SharedLanes& lanes,
                    uint16_t features, uint64_t now_ns) = 0;
  // Answers the request with kCancelled, if it is an open one of this service.
  virtual void cancel(RequestId request) = 0;
  virtual void end_session(SessionId session) = 0;
};

}  // namespace obj
