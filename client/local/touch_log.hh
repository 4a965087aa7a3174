// SPDX-License-Identifier: Apache-2.0
// client/local/touch_log.hh -- notes which objects were used, for the daemon's choice of victims
// and for its hit rates.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <span>

#include "client/session/layout.hh"
#include "store/shared/pin_cell.hh"

namespace obj::client {

// This thread's number modulo the lanes, counted over all clients of the process. 0: not given yet.
[[gnu::tls_model("initial-exec")]] extern constinit thread_local uint32_t thread_lane_plus_1;
uint32_t give_thread_lane();

// Threads of one lane may overwrite each other's notes; all that is lost is a hint. See "Recency"
// in docs/internals/pin_protocol.md.
//
// Lifetime: both spans, in the session segment, must outlive it.  Threads: any.
class TouchLog {
 public:
  // REQUIRES: both have session::kTouchLanes elements.
  TouchLog(std::span<session::TouchLane> lanes, std::span<session::TouchRing> rings);

  // A get has used the object. objd counts these notes as local hits, so a hit costs nothing more.
  void note(uint32_t slot) { append(own_lane(), slot + 1); }
  // A range read has used it.
  void note_range(uint32_t slot) { append_other(slot + 1); }
  // It is wanted, but was not read.
  void note_refresh(uint32_t slot) { append_other((slot | kTouchIsRefresh) + 1); }

  // REQUIRES: `place` is one of the enumerators.
  void count_lookup(session::Place place) {
    add(own_lane().counts->lookups[static_cast<uint32_t>(place)], 1);
  }
  void count_ranges(session::RangePlace place, uint32_t count) {
    add(own_lane().counts->ranges[static_cast<uint32_t>(place)], count);
  }

 private:
  struct Lane {
    session::TouchLane* counts;
    std::atomic<uint32_t>* ring;
  };

  const Lane& own_lane() const {
    uint32_t lane_plus_1 = thread_lane_plus_1;
    if (lane_plus_1 == 0) [[unlikely]]
      lane_plus_1 = give_thread_lane();
    return lanes_[lane_plus_1 - 1];
  }
  void append(const Lane& lane, uint32_t entry) const {
    const uint32_t written = lane.counts->written.load(std::memory_order_relaxed);
    lane.ring[written % session::kTouchesPerRing].store(entry, std::memory_order_relaxed);
    lane.counts->written.store(written + 1, std::memory_order_relaxed);
  }
  void append_other(uint32_t entry) const {
    const Lane& lane = own_lane();
    add(lane.counts->other_touches, 1);
    append(lane, entry);
  }
  static void add(std::atomic<uint32_t>& count, uint32_t more) {
    count.store(count.load(std::memory_order_relaxed) + more, std::memory_order_relaxed);
  }

  std::array<Lane, session::kTouchLanes> lanes_{};
};

}  // namespace obj::client
