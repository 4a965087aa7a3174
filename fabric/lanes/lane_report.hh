// SPDX-License-Identifier: Apache-2.0
// fabric/lanes/lane_report.hh -- what message lanes tell the status report and the peer test.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "fabric/lanes/lane_wire.hh"

namespace obj {

struct LaneReport {
  std::string why_off;  // empty: busy connections get lanes
  uint64_t sent_by_rdma = 0;
  uint64_t sent_by_ucx = 0;      // including those that a fallback has repeated
  uint32_t lanes = 0;            // also those that are being set up, or stalled
  uint32_t directory_lanes = 0;  // of those
  uint32_t in_use = 0;           // connections whose messages leave by RDMA now
  uint32_t fallen_back = 0;      // those that have had trouble in the last two minutes, and do not
  std::array<uint64_t, lanes::kReasonNames.size()> fallbacks{};
  std::string trouble;  // the last one
};

struct LaneTest {
  std::string port{};       // of this node
  uint64_t latency_ns = 0;  // of the fastest round trip; 0: it has failed
  std::string failure{};
};

}  // namespace obj
