// SPDX-License-Identifier: Apache-2.0
// client/api/range_lanes.hh -- lends the session's range lanes to the threads of a client.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

#include "client/session/range_lane.hh"

namespace obj::client {

// Threads: any; not in a forked child.
class RangeLanes {
 public:
  explicit RangeLanes(std::span<session::RangeLane> lanes) : lanes_(lanes) {
    for (auto number = static_cast<uint32_t>(lanes.size()); number-- > 0;) free_.push_back(number);
  }

  session::RangeLane& operator[](uint32_t number) const { return lanes_[number]; }

  // Threads that wait go first, so a long read cannot keep the lanes from other calls.
  std::optional<uint32_t> take(std::chrono::nanoseconds patience) {
    std::unique_lock lock(mutex_);
    if (free_.size() <= waiting_) {
      if (patience.count() == 0) return std::nullopt;
      waiting_++;
      given_.wait_for(lock, patience);
      waiting_--;
      if (free_.empty()) return std::nullopt;
    }
    const uint32_t number = free_.back();
    free_.pop_back();
    return number;
  }

  // The lane that was used last is taken first, because its pages are in memory. A lane that the
  // daemon may still write to is taken last.
  void give_back(uint32_t number, bool is_busy) {
    const std::lock_guard lock(mutex_);
    free_.insert(is_busy ? free_.begin() : free_.end(), number);
    given_.notify_one();
  }

 private:
  const std::span<session::RangeLane> lanes_;
  std::mutex mutex_;
  std::condition_variable given_;
  std::vector<uint32_t> free_;
  size_t waiting_ = 0;
};

}  // namespace obj::client
