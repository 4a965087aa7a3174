// SPDX-License-Identifier: Apache-2.0
// node/session/read_tally.hh -- adds up the reads that a client counts in its session segment.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "client/session/layout.hh"

namespace obj {

// What clients say that they have read. A hostile one can falsify it, and nothing depends on it.
struct ClientReads {
  uint64_t local_gets = 0;  // hits that needed no request
  std::array<uint64_t, session::kPlaces> lookups{};
  std::array<uint64_t, session::kRangePlaces> ranges{};
};

// Remembers the counts of one lane, which have 32 bits and wrap.
class ReadTally {
 public:
  // Adds to `totals` what the client has counted since the last call.
  void collect(const session::TouchLane& lane, ClientReads& totals) {
    // Relaxed: whatever is seen too early or too late is made up for by the next call.
    constexpr auto kOrder = std::memory_order_relaxed;
    const uint32_t touches = lane.written.load(kOrder);
    totals.local_gets += growth(gets_, touches - lane.other_touches.load(kOrder));
    for (size_t i = 0; i < lookups_.size(); i++) {
      totals.lookups[i] += growth(lookups_[i], lane.lookups[i].load(kOrder));
    }
    for (size_t i = 0; i < ranges_.size(); i++) {
      totals.ranges[i] += growth(ranges_[i], lane.ranges[i].load(kOrder));
    }
  }

 private:
  // A count steps back a little when threads share its lane, or between the two stores of a touch.
  // That must not pass for a whole turn.
  static uint32_t growth(uint32_t& seen, uint32_t count) {
    constexpr uint32_t kStepBackMax = uint32_t{1} << 28;
    const uint32_t grown = count - seen;
    if (grown > UINT32_MAX - kStepBackMax) return 0;
    seen = count;
    return grown;
  }

  uint32_t gets_ = 0;
  std::array<uint32_t, session::kPlaces> lookups_{};
  std::array<uint32_t, session::kRangePlaces> ranges_{};
};

}  // namespace obj
