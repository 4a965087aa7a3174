// SPDX-License-Identifier: Apache-2.0
// node/base/unconfirmed_puts.hh -- when this node made the puts that the leader has not
// confirmed. A removal that names no put must spare those that may be newer than its delete. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "base/clock.hh"
#include "base/version_clock.hh"

namespace obj {

// The times are this node's monotonic clock, so the comparison needs no other machine's.
class UnconfirmedPuts {
 public:
  void add(Version put) {
    if (new_first_ == 0) new_first_ = put;
    last_ = put;
  }
  bool has_new() const { return new_first_ != 0; }
  // REQUIRES: has_new(), and `now_ns` was read after those puts.
  void note_time(uint64_t now_ns) {
    const bool joins = !groups_.empty() && (now_ns < groups_.back().began_ns + kGroupNs ||
                                            groups_.size() == kGroupsMax);
    if (!joins) groups_.push_back({.first = new_first_, .began_ns = now_ns});
    groups_.back().last = last_;
    groups_.back().ended_ns = now_ns;
    new_first_ = 0;
  }
  // The leader has acknowledged the reports up to that put.
  void confirm(Version put) {
    while (!groups_.empty() && groups_.front().last <= put) groups_.pop_front();
    if (!groups_.empty()) groups_.front().first = std::max(groups_.front().first, put + 1);
  }

  bool empty() const { return groups_.empty(); }
  Version last() const { return last_; }
  // These two: REQUIRES: !empty().
  Version first() const { return groups_.front().first; }
  uint64_t first_ns() const { return groups_.front().began_ns; }

  // No put up to the returned version is both unconfirmed and possibly made after `time_ns`.
  Version older_than(uint64_t time_ns) const {
    const auto later = std::ranges::upper_bound(groups_, time_ns, {}, &Group::ended_ns);
    if (later != groups_.end()) return later->first - 1;
    return has_new() ? new_first_ - 1 : VersionClock::kObservedMax;
  }

 private:
  static constexpr uint64_t kGroupNs = 200'000;
  static constexpr size_t kGroupsMax = 65'536;

  struct Group {
    Version first = 0;
    Version last = 0;
    uint64_t began_ns = 0;
    uint64_t ended_ns = 0;
  };

  std::deque<Group> groups_;
  Version new_first_ = 0;  // of the puts whose time is not noted yet
  Version last_ = 0;
};

}  // namespace obj
