// SPDX-License-Identifier: Apache-2.0
// node/service/prefetches.hh -- bundles that nobody waits for, and until when they are wanted.
// Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>

#include "base/clock.hh"
#include "fabric/pull/bundle_id.hh"

namespace obj {

// Threads: the reactor thread.
class Prefetches {
 public:
  void add(BundleId bundle, size_t ids, uint64_t deadline_ns) {
    bundles_.emplace(bundle, Bundle{by_deadline_.emplace(deadline_ns, bundle), ids});
    wanted_ += ids;
  }
  // `count` ids of `bundle` are the bundle `part` from now on. False: it is none of these.
  bool part(BundleId bundle, BundleId part, size_t count) {
    const auto found = bundles_.find(bundle);
    if (found == bundles_.end()) return false;
    count = std::min(count, found->second.ids);
    found->second.ids -= count;
    wanted_ -= count;
    add(part, count, found->second.by_deadline->first);
    return true;
  }
  // False: it is none of these.
  bool end(BundleId bundle) {
    const auto found = bundles_.find(bundle);
    if (found == bundles_.end()) return false;
    wanted_ -= found->second.ids;
    by_deadline_.erase(found->second.by_deadline);
    bundles_.erase(found);
    return true;
  }

  bool is_empty() const { return bundles_.empty(); }
  uint64_t next_deadline_ns() const {
    return by_deadline_.empty() ? kForeverNs : by_deadline_.begin()->first;
  }
  // REQUIRES: there is one.
  BundleId first() const { return by_deadline_.begin()->second; }
  // That was requested first. What can be had of a bundle is a younger one. REQUIRES: there is one.
  BundleId oldest() const { return bundles_.begin()->first; }
  // Ids in all of them; one that was asked for twice counts twice.
  size_t wanted() const { return wanted_; }

 private:
  using ByDeadline = std::multimap<uint64_t, BundleId>;
  struct Bundle {
    ByDeadline::iterator by_deadline;
    size_t ids;
  };

  ByDeadline by_deadline_;
  std::map<BundleId, Bundle> bundles_;
  size_t wanted_ = 0;
};

}  // namespace obj
