// SPDX-License-Identifier: Apache-2.0
// client/calls/range_lanes.hh -- lends the session's range lanes to the calls of a client.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <vector>

#include "client/session/layout.hh"
#include "client/session/range_lane.hh"

namespace obj::client {

// Nothing allocates after construction.
//
// Threads: under the lock of Progress; operator[] in any.
class RangeLanes {
 public:
  // A call's place in the queue for lanes. REQUIRES: leave() is called before its end.
  class Claim {
    friend class RangeLanes;
    std::list<const Claim*> node_{this};  // empty while it is in the queue
    std::list<const Claim*>::iterator place_ = node_.begin();
  };

  explicit RangeLanes(std::span<session::RangeLane> lanes)
      : lanes_(lanes), touched_bytes_(lanes.size()) {
    for (auto number = static_cast<uint32_t>(lanes.size()); number-- > 0;) free_.push_back(number);
  }

  session::RangeLane& operator[](uint32_t number) const { return lanes_[number]; }

  // Calls that wait go first, so a long read cannot keep the lanes from others. A call that has a
  // lane already does not wait for another.
  std::optional<uint32_t> take(Claim& claim, bool has_lane) {
    if (!is_turn_of(claim)) {
      if (!has_lane) queue_.splice(queue_.end(), claim.node_);
      return std::nullopt;
    }
    leave(claim);
    const uint32_t number = free_.back();
    free_.pop_back();
    return number;
  }
  // Call it before objd writes so many bytes of data to the lane.
  void expect_data(uint32_t number, uint64_t bytes) {
    if (bytes <= touched_bytes_[number]) return;
    touched_bytes_[number] = bytes;
    session::touch_first(std::span(lanes_[number].data).first(bytes));
  }
  void leave(Claim& claim) {
    if (claim.node_.empty()) claim.node_.splice(claim.node_.end(), queue_, claim.place_);
  }
  bool has_queue() const { return !queue_.empty(); }

  // The lane that was used last is taken first, because its pages are in memory. A lane that the
  // daemon may still write to is taken last.
  void give_back(uint32_t number, bool is_busy) {
    free_.insert(is_busy ? free_.begin() : free_.end(), number);
  }

 private:
  bool is_turn_of(const Claim& claim) const {
    if (queue_.size() < free_.size()) return true;
    const auto end = std::next(queue_.begin(), static_cast<ptrdiff_t>(free_.size()));
    return std::find(queue_.begin(), end, &claim) != end;
  }

  const std::span<session::RangeLane> lanes_;
  std::vector<uint64_t> touched_bytes_;
  std::vector<uint32_t> free_;
  std::list<const Claim*> queue_;
};

}  // namespace obj::client
