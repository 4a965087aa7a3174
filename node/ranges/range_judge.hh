// SPDX-License-Identifier: Apache-2.0
// node/ranges/range_judge.hh -- decides whether a range that has failed gets another attempt. Pure.
// See "Retries" in docs/internals/reads.md.
#pragma once

#include <cstdint>

#include "client/session/range_lane.hh"

namespace obj {

// The failure that an attempt reports to the client. `before`: what the range's last attempt
// reported, as the client has sent it back; any value is harmless. A range gives up after the same
// times as a pull.
session::RangeFailure judge_range(const session::RangeFailure& before,
                                  const session::RangeResult& attempt, uint64_t now_ns);

}  // namespace obj
