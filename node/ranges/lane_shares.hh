// SPDX-License-Identifier: Apache-2.0
// node/ranges/lane_shares.hh -- keeps the reads from one holder out of half of a session's range
// lanes. Pure. See "Lanes" in docs/internals/reads.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/clock.hh"

namespace obj {

// A census of a session's lanes, taken for one request. A holder may have fewer lanes than are
// left: 8 of 16, and then 4 for a second one.
//
// Threads: the reactor thread.
class LaneShares {
 public:
  // A holder is slow if a read has taken so long.
  static constexpr uint64_t kPatienceNs = 20'000'000;

  enum class Turn : uint8_t {
    kRead,
    kWait,      // in its lane, for a read of that holder to end
    kGiveBack,  // the client asks again later, and other calls get the lane meanwhile
  };

  void begin(uint32_t session_lanes) {
    holders_.clear();
    free_lanes_ = session_lanes;
    last_reader_ = kNoLane;
  }
  // REQUIRES: the reads of one lane are noted one after the other.
  void note_read(uint32_t lane, uint32_t node, uint64_t posted_ns) {
    Holder& holder = holder_of(node);
    if (holder.last_reader != lane) holder.lanes++;
    if (last_reader_ != lane && free_lanes_ > 0) free_lanes_--;
    holder.last_reader = last_reader_ = lane;
    holder.posted_ns = std::min(holder.posted_ns, posted_ns);
  }
  void note_waiter(uint32_t node, uint64_t since_ns) {
    Holder& holder = holder_of(node);
    holder.waiter_ns = std::min(holder.waiter_ns, since_ns);
  }

  // For a lane that has no read at this node. At a slow holder only the request that has wanted
  // its turn for longest keeps its lane, so that no call starves.
  [[nodiscard]] Turn turn_at(uint32_t node, uint64_t since_ns, uint64_t now_ns) const {
    const auto holder = std::ranges::find(holders_, node, &Holder::node);
    if (holder == holders_.end() || holder->lanes == 0) return Turn::kRead;
    const bool is_first = since_ns <= holder->waiter_ns;
    if (is_first && holder->lanes < free_lanes_) return Turn::kRead;
    const bool is_slow = now_ns >= holder->posted_ns + kPatienceNs;
    return is_slow && since_ns >= holder->waiter_ns ? Turn::kGiveBack : Turn::kWait;
  }

 private:
  static constexpr uint32_t kNoLane = UINT32_MAX;

  struct Holder {
    uint32_t node;
    uint32_t lanes = 0;
    uint32_t last_reader = kNoLane;
    uint64_t posted_ns = kForeverNs;  // of its oldest read
    uint64_t waiter_ns = kForeverNs;  // since when its oldest waiter has wanted its turn
  };

  Holder& holder_of(uint32_t node) {
    const auto known = std::ranges::find(holders_, node, &Holder::node);
    return known != holders_.end() ? *known : holders_.emplace_back(node);
  }

  std::vector<Holder> holders_;
  uint32_t free_lanes_ = 0;
  uint32_t last_reader_ = kNoLane;
};

}  // namespace obj
