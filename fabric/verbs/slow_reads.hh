// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/slow_reads.hh -- finds the reads that last long enough to meet a replace. See
// "Reads that have begun" in docs/internals/reads.md. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/clock.hh"
#include "fabric/lease_notices.hh"
#include "fabric/verbs/operations.hh"
#include "fabric/verbs/read_window.hh"

namespace obj::verbs {

class SlowReads {
 public:
  // A healthy fabric has moved a chunk many times over by then, so it pays for no further READ.
  static constexpr uint64_t kSlowNs = 2'000'000;

  void watch(OperationName read, uint64_t now_ns) { young_.push_back({read, now_ns + kSlowNs}); }

  // Calls `on_slow(index)` for each read that has lasted kSlowNs, and again whenever its lease is
  // due.
  template <class OnSlow>
  void step(const Operations& operations, uint64_t now_ns, OnSlow on_slow) {
    for (Ring<Watched>* const reads : {&young_, &old_}) {
      while (!reads->empty()) {
        const Watched first = reads->front();
        const auto index = operations.named(first.read);
        if (index && first.due_ns > now_ns) break;
        reads->pop_front();
        if (!index) continue;
        old_.push_back({first.read, now_ns + LeaseNotices::kRenewNs});
        on_slow(*index);
      }
    }
  }
  [[nodiscard]] uint64_t next_step_ns() const {
    return std::min(young_.empty() ? kForeverNs : young_.front().due_ns,
                    old_.empty() ? kForeverNs : old_.front().due_ns);
  }

 private:
  struct Watched {
    OperationName read = 0;
    uint64_t due_ns = 0;
  };

  // Both have the earliest first.
  Ring<Watched> young_;
  Ring<Watched> old_;
};

}  // namespace obj::verbs
