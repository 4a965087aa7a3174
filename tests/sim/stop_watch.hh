// SPDX-License-Identifier: Apache-2.0
// tests/sim/stop_watch.hh -- whether a node that stops had the chance to hand its objects on.
//
// A stop that ends before its deadline had that chance, unless the leader could say that no member
// takes copies. One that runs until its deadline had it if the leader and a taker were reachable
// for kEnough. Progress moves the deadline, so a stop that ends after kTimeout need not be late.
#pragma once

#include <algorithm>
#include <optional>

#include "tests/sim/history.hh"

namespace obj::sim::history {

class StopWatch {
 public:
  static constexpr Time kTimeout = 20'000 * kMs;
  static constexpr Time kEnough = 5'000 * kMs;

  struct Sight {
    bool has_leader = false;
    bool is_quiet = false;  // nothing disturbs the node or its link to the leader
    NodeSet takers = 0;     // the same holds for them, and for their links to the node
    NodeSet expected = 0;  // members that take copies, or did so until less than a loss timeout ago
  };

  explicit StopWatch(Time now) : chance_{now, ~NodeSet{0}}, calm_since_(now) {}

  void observe(const Sight& sight, Time now, Time deadline) {
    chance_.takers &= sight.takers;
    was_hopeless_ = was_hopeless_ || (sight.has_leader && sight.expected == 0);
    if (!sight.has_leader || !sight.is_quiet || sight.takers == 0) calm_since_ = now;
    had_enough_ = had_enough_ || now >= calm_since_ + kEnough;
    is_late_ = now + 100 * kMs >= std::max(chance_.begin + kTimeout, deadline);
  }

  [[nodiscard]] std::optional<StopChance> chance() const {
    if (was_hopeless_ || (is_late_ && !had_enough_)) return std::nullopt;
    return chance_;
  }

 private:
  StopChance chance_;
  Time calm_since_;
  bool was_hopeless_ = false;
  bool had_enough_ = false;
  bool is_late_ = false;
};

}  // namespace obj::sim::history
