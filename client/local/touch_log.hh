// SPDX-License-Identifier: Apache-2.0
// client/local/touch_log.hh -- notes which objects were used, for the daemon's choice of victims.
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
  // `long_rings`: those of session::kFeatureUses; empty if objd lacks that.
  // REQUIRES: lanes.size() == session::kTouchLanes.
  explicit TouchLog(std::span<session::TouchLane> lanes,
                    std::span<session::LongTouchRing> long_rings = {});

  // A get or a range read has used the object.
  void note(uint32_t slot) { append(slot + 1); }
  // It is wanted, but was not read. An objd without long rings skips such a note.
  void note_refresh(uint32_t slot) { append((slot | kTouchIsRefresh) + 1); }

 private:
  void append(uint32_t entry) {
    uint32_t lane_plus_1 = thread_lane_plus_1;
    if (lane_plus_1 == 0) [[unlikely]]
      lane_plus_1 = give_thread_lane();
    const Lane& lane = lanes_[lane_plus_1 - 1];
    const uint32_t written = lane.written->load(std::memory_order_relaxed);
    lane.ring[written & mask_].store(entry, std::memory_order_relaxed);
    lane.written->store(written + 1, std::memory_order_relaxed);
  }

  struct Lane {
    std::atomic<uint32_t>* written;
    std::atomic<uint32_t>* ring;
  };

  uint32_t mask_;
  std::array<Lane, session::kTouchLanes> lanes_{};
};

}  // namespace obj::client
