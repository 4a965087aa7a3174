// SPDX-License-Identifier: Apache-2.0
// base/age_clock.hh -- tells how long ago a version was stamped, and errs on the young side.
// Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/version_clock.hh"

namespace obj {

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
