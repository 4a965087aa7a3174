// SPDX-License-Identifier: Apache-2.0
// fabric/pull/start_queue.hh -- so many pulls begin at one time, and the others at the next. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "base/clock.hh"
#include "base/object_id.hh"

namespace obj {

// All pulls of a large bundle begun in one turn would keep the node from everything else, and the
// source would have nothing to do until the last one has its memory. A turn is told by its time.
class StartQueue {
 public:
  // REQUIRES: at_once > 0.
  explicit StartQueue(uint32_t at_once) : at_once_(at_once) {}

  // True: its pull may begin, before those that wait. Else it waits.
  bool admit(const ObjectId& id, uint64_t now_ns) {
    if (!has_room(now_ns)) {
      waiting_.push_back(id);
      return false;
    }
    begun_++;
    return true;
  }

  // Takes out the one that has waited longest, if admit() would let it begin. It may be unwanted
  // by now, or have begun.
  std::optional<ObjectId> take_due(uint64_t now_ns) {
    if (waiting_.empty() || !has_room(now_ns)) return std::nullopt;
    const ObjectId id = waiting_.front();
    waiting_.pop_front();
    return id;
  }

  uint64_t next_deadline_ns() const { return waiting_.empty() ? kForeverNs : turn_ns_ + 1; }

 private:
  bool has_room(uint64_t now_ns) {
    if (now_ns != turn_ns_) begun_ = 0;
    turn_ns_ = now_ns;
    return begun_ < at_once_;
  }

  const uint32_t at_once_;
  uint64_t turn_ns_ = 0;
  uint32_t begun_ = 0;  // in that turn
  std::deque<ObjectId> waiting_;
};

}  // namespace obj
