// SPDX-License-Identifier: Apache-2.0
// directory/lease_time.hh -- a moment by both clocks of a node. See "Leases" in
// docs/internals/leader.md.
#pragma once

#include <cstdint>
#include <tuple>

namespace obj::directory {

struct LeaseTime {
  uint64_t monotonic_ns = 0;
  uint64_t wall_ns = 0;

  static auto fields(auto& m) { return std::tie(m.monotonic_ns, m.wall_ns); }
};

}  // namespace obj::directory
