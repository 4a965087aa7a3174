// SPDX-License-Identifier: Apache-2.0
// base/version_clock.hh -- the hybrid logical clock that orders puts and deletes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace obj {

// Nanoseconds since 1970, by the fastest clock of the cluster. 0: none.
using Version = uint64_t;
// In a cluster, it is set in the version of each replace, and of each other put that waits for
// replicas or for storage. A put that is only visible has it beside nodes of release 0.2 alone.
inline constexpr Version kPendingBit = 4096;

// Starts at the wall clock and then runs with the monotonic clock, so it never steps back. When it
// observes a later version, it runs on from there. Whatever a process stamps after it has observed
// a version is therefore newer, however the machines' clocks differ.
//
// Pure: the caller passes the time in.
class VersionClock {
 public:
  // The year 2116. Greater versions are garbage, and observe() ignores them.
  static constexpr Version kObservedMax = uint64_t{1} << 62;

  VersionClock() = default;
  // The wall clock and the monotonic clock, read at the same moment.
  VersionClock(uint64_t wall_ns, uint64_t now_ns)
      : now_ns_(now_ns), running_(std::min(wall_ns, kObservedMax)) {}

  void advance(uint64_t now_ns) {
    if (now_ns <= now_ns_) return;
    // A version runs on only from a time that was certainly read after it arrived. Otherwise two
    // clocks could push each other ever further ahead.
    running_ = std::max(running_ + (now_ns - now_ns_), observed_before_);
    observed_before_ = greatest_;
    now_ns_ = now_ns;
  }
  void observe(Version version) {
    if (version <= kObservedMax) greatest_ = std::max(greatest_, version);
  }

  // At least every version stamped or observed so far, and less than every later stamp.
  Version now() const { return std::max(running_, greatest_); }
  Version stamp() { return greatest_ = now() + 1; }
  // The monotonic time of the last advance().
  uint64_t now_ns() const { return now_ns_; }

 private:
  uint64_t now_ns_ = 0;
  Version running_ = 0;
  Version greatest_ = 0;         // stamped or observed
  Version observed_before_ = 0;  // greatest_ at the last advance()
};

// Tells how long ago a version was stamped, and errs on the young side. Pure.
//
// The version clock jumps forward when a node with a fast clock joins. No time passes in a jump, so
// the skipped versions do not count towards an age.
class AgeClock {
 public:
  // `version` is what the version clock shows at `now_ns`. Call it before each age_ns().
  void read(Version version, uint64_t now_ns) {
    const Version expected = version_ + (now_ns - std::min(now_ns, now_ns_));
    if (is_started_ && version > expected + kJumpNsMin) add({expected, version});
    is_started_ = true;
    version_ = version;
    now_ns_ = std::max(now_ns_, now_ns);
  }

  uint64_t age_ns(Version stamped) const {
    uint64_t age_ns = version_ - std::min(version_, stamped);
    for (const Jump& jump : jumps_) {
      age_ns -= std::min(age_ns, jump.to - std::clamp(stamped, jump.from, jump.to));
    }
    return age_ns;
  }

 private:
  // Smaller steps come with ordinary messages.
  static constexpr uint64_t kJumpNsMin = 10'000'000;
  static constexpr size_t kJumpsMax = 32;

  struct Jump {
    Version from;
    Version to;
  };

  // The two closest jumps become one, which costs the least real time.
  void add(const Jump& jump) {
    jumps_.push_back(jump);
    if (jumps_.size() <= kJumpsMax) return;
    size_t closest = 1;
    const auto gap = [this](size_t i) { return jumps_[i].from - jumps_[i - 1].to; };
    for (size_t i = 2; i < jumps_.size(); i++) {
      if (gap(i) < gap(closest)) closest = i;
    }
    jumps_[closest - 1].to = jumps_[closest].to;
    jumps_.erase(jumps_.begin() + static_cast<ptrdiff_t>(closest));
  }

  bool is_started_ = false;
  Version version_ = 0;
  uint64_t now_ns_ = 0;
  std::vector<Jump> jumps_;  // ascending
};

}  // namespace obj
