// SPDX-License-Identifier: Apache-2.0
// fabric/pull/overdue_bundles.hh -- finds the bundles whose located objects do not arrive. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <queue>
#include <utility>
#include <vector>

#include "fabric/pull/bundle.hh"
#include "fabric/pull/pull_options.hh"

namespace obj {

// The driver claims the objects of an overdue bundle at their holders. A claim costs as much as the
// read of a small object, so a bundle of small objects is not overdue while it makes progress.
class OverdueBundles {
 public:
  explicit OverdueBundles(const PullOptions& options) : options_(options) {}

  // The directory has named a holder of one of its objects.
  void on_located(Bundle& bundle, uint64_t now_ns) {
    bundle.has_progressed = true;
    if (!bundle.is_timed && !bundle.awaits_reader()) start_timer(bundle, now_ns);
  }

  // Returns an overdue bundle, or null. `find` maps an id to its bundle, or to null.
  template <class Find>
  Bundle* take_due(uint64_t now_ns, Find find) {
    while (next_deadline_ns() <= now_ns) {
      Bundle* const bundle = find(timers_.top().second);
      timers_.pop();
      if (bundle == nullptr) continue;
      bundle->is_timed = false;
      const bool is_small = bundle->extent_bytes <= bundle->wants.size() * options_.small_bytes_max;
      if (!is_small || !bundle->has_progressed) return bundle;
      start_timer(*bundle, now_ns);
    }
    return nullptr;
  }

  // Saves a wake-up after each get.
  void on_ended(const Bundle& bundle) {
    if (!timers_.empty() && timers_.top().second == bundle.id) timers_.pop();
  }

  uint64_t next_deadline_ns() const { return timers_.empty() ? kForeverNs : timers_.top().first; }

 private:
  static constexpr uint64_t kDelayNs = 2'000'000;
  static constexpr uint64_t kDelayNsPerObject = 16'000;
  using Timer = std::pair<uint64_t, BundleId>;

  void start_timer(Bundle& bundle, uint64_t now_ns) {
    bundle.is_timed = true;
    bundle.has_progressed = false;
    timers_.emplace(now_ns + kDelayNs + bundle.wants.size() * kDelayNsPerObject, bundle.id);
  }

  const PullOptions& options_;
  std::priority_queue<Timer, std::vector<Timer>, std::greater<>> timers_;
};

}  // namespace obj
