// SPDX-License-Identifier: Apache-2.0
// base/version_ages.hh -- how long ago a version was stamped. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <tuple>
#include <vector>

#include "base/version_clock.hh"

namespace obj {

// The version clock jumps forward when a daemon with a fast clock starts. No time passes in a jump,
// so the skipped versions do not count towards an age. An age errs on the young side.
class VersionAges {
 public:
  // `version` is what the version clock shows at `now_ns`. Call it before each age_ns().
  void read(Version version, uint64_t now_ns) {
    const Version expected = version_ + (now_ns - std::min(now_ns, now_ns_));
    if (is_started() && version > expected + kJumpNsMin) {
      add({expected, version});
    } else if (!jumps_.empty() && version < std::min(expected, jumps_.back().to + kJumpNsMin)) {
      // The clock stands still for two turns after a jump, and an idle daemon's turns are long.
      jumps_.back().from = std::min(jumps_.back().to, jumps_.back().from + (expected - version));
    }
    resume(version, std::max(now_ns_, now_ns));
  }
  // As read(), but all versions since the last call count as time.
  void resume(Version version, uint64_t now_ns) {
    version_ = version;
    now_ns_ = now_ns;
  }

  [[nodiscard]] bool is_started() const { return version_ != 0; }
  // These two: of the last call.
  [[nodiscard]] Version version() const { return version_; }
  [[nodiscard]] uint64_t now_ns() const { return now_ns_; }

  [[nodiscard]] uint64_t age_ns(Version stamped) const {
    uint64_t age_ns = version_ - std::min(version_, stamped);
    for (const Jump& jump : jumps_) {
      age_ns -= std::min(age_ns, jump.to - std::clamp(stamped, jump.from, jump.to));
    }
    return age_ns;
  }

  // A node's journal stores it.
  static auto fields(auto& m) { return std::tie(m.version_, m.now_ns_, m.jumps_); }
  [[nodiscard]] bool is_valid() const { return jumps_.size() <= kJumpsMax; }

 private:
  // Smaller steps come with ordinary messages.
  static constexpr uint64_t kJumpNsMin = 10'000'000;
  static constexpr size_t kJumpsMax = 32;

  struct Jump {
    Version from = 0;
    Version to = 0;

    [[nodiscard]] bool is_valid() const { return from <= to; }
    static auto fields(auto& m) { return std::tie(m.from, m.to); }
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

  Version version_ = 0;
  uint64_t now_ns_ = 0;
  std::vector<Jump> jumps_;  // ascending
};

}  // namespace obj
