// SPDX-License-Identifier: Apache-2.0
// fabric/pull/start_queue.hh -- so many pulls begin at one time, and the others at the next. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/clock.hh"
#include "base/object_id.hh"
#include "fabric/pull/pull_class.hh"

namespace obj {

// All pulls of a large call begun in one turn would keep the node from everything else, and the
// source would have nothing to do until the last one has its memory. A turn is told by its time.
class StartQueue {
 public:
  // REQUIRES: at_once > 0.
  explicit StartQueue(uint32_t at_once) : at_once_(at_once) {}

  // True: its pull may begin, before those that wait. Else it waits. What was taken out in this
  // turn does not count against it: a newcomer may be known only after that.
  bool admit(const ObjectId& id, PullClass pull_class, uint64_t now_ns) {
    note_time(now_ns);
    if (begun_ >= at_once_ + std::min(taken_, at_once_)) {
      add(id, pull_class);
      return false;
    }
    begun_++;
    return true;
  }

  void add(const ObjectId& id, PullClass pull_class) {
    waiting_[pull_class].push_back(id);
    size_++;
  }

  // Takes out the oldest of the most urgent class, if the turn has room: admit() will let it begin.
  // It may be unwanted by now, or have begun.
  std::optional<ObjectId> take_due(uint64_t now_ns) {
    note_time(now_ns);
    if (begun_ >= at_once_) return std::nullopt;
    for (Line& line : waiting_.values) {
      if (line.empty()) continue;
      const ObjectId id = line.front();
      line.pop_front();
      size_--;
      taken_++;
      return id;
    }
    return std::nullopt;
  }

  bool empty() const { return size_ == 0; }
  uint64_t next_deadline_ns() const { return size_ == 0 ? kForeverNs : turn_ns_ + 1; }

 private:
  using Line = std::deque<ObjectId>;

  void note_time(uint64_t now_ns) {
    if (now_ns != turn_ns_) begun_ = taken_ = 0;
    turn_ns_ = now_ns;
  }

  const uint32_t at_once_;
  uint64_t turn_ns_ = 0;
  uint32_t begun_ = 0;  // in that turn
  uint32_t taken_ = 0;  // likewise
  PerClass<Line> waiting_;
  size_t size_ = 0;
};

}  // namespace obj
