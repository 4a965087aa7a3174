// SPDX-License-Identifier: Apache-2.0
// base/version_ages.hh -- how long ago a version was stamped. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <ranges>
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
    if (!is_started()) return resume(version, now_ns);
    const Version expected = version_ - lead_ns_ + (now_ns - std::min(now_ns, now_ns_));
    resume(version, std::max(now_ns_, now_ns));
    if (version < expected) return take_back(expected - version);
    if (version > expected + kJumpNsMin) return add({expected, version});
    lead_ns_ = version - expected;
  }
  // As read(), but all versions since the last call count as time.
  void resume(Version version, uint64_t now_ns) {
    version_ = version;
    now_ns_ = now_ns;
    lead_ns_ = 0;
  }

  [[nodiscard]] bool is_started() const { return version_ != 0; }
  // These two: of the last call.
  [[nodiscard]] Version version() const { return version_; }
  [[nodiscard]] uint64_t now_ns() const { return now_ns_; }

  [[nodiscard]] uint64_t age_ns(Version stamped) const {
    uint64_t age_ns = version_ - std::min(version_, stamped);
    for (const Jump& jump : jumps_) age_ns -= std::min(age_ns, jump.skipped_since(stamped));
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

    [[nodiscard]] uint64_t length() const { return to - from; }
    // A daemon that has not heard of the jump goes on stamping versions in its first half.
    [[nodiscard]] uint64_t skipped_since(Version stamped) const {
      return stamped < from + (length() / 2) ? length() : to - std::min(to, stamped);
    }
    [[nodiscard]] bool is_valid() const { return from <= to; }
    static auto fields(auto& m) { return std::tie(m.from, m.to); }
  };

  // A busy daemon sees a later version before it reads the time again. That looks like a jump,
  // until the version clock lets the same time pass.
  void take_back(uint64_t passed_ns) {
    while (!jumps_.empty() && passed_ns >= jumps_.back().length()) {
      passed_ns -= jumps_.back().length();
      jumps_.pop_back();
    }
    if (!jumps_.empty()) jumps_.back().from += passed_ns;
  }

  // To make room, one jump moves up to the next. The versions between the two then seem younger by
  // its length, so it is the one for which that is the smallest share of their age.
  void add(const Jump& jump) {
    jumps_.push_back(jump);
    if (jumps_.size() <= kJumpsMax) return;
    const auto error = [this](size_t i) {
      return static_cast<double>(jumps_[i].length()) /
             static_cast<double>(age_ns(jumps_[i + 1].to) + 1);
    };
    const size_t moved = std::ranges::min(std::views::iota(size_t{0}, kJumpsMax), {}, error);
    jumps_[moved + 1].from -= jumps_[moved].length();
    jumps_.erase(jumps_.begin() + static_cast<ptrdiff_t>(moved));
  }

  Version version_ = 0;
  uint64_t now_ns_ = 0;
  uint64_t lead_ns_ = 0;     // the small steps since the last jump
  std::vector<Jump> jumps_;  // ascending
};

}  // namespace obj
