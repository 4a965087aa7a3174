// SPDX-License-Identifier: Apache-2.0
// node/status/auditor.hh -- recounts the ledger for whoever asks, and has time for others all the
// same.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/clock.hh"
#include "base/loop/timer_queue.hh"
#include "store/ledger.hh"
#include "store/object_store.hh"

namespace obj {

// A recount looks at every object, one slice in each step, and any client may ask for one. So they
// take a hundredth of the time at most: whoever asks sooner gets the last one's result.
//
// Lifetime: `store` and `timers` must outlive it.  Threads: the reactor thread.
class Auditor {
 public:
  struct Finding {
    Ledger recount;
    bool agrees;  // with the ledger of then
    uint64_t at_ns;
  };
  using Done = std::function<void(const Finding&)>;

  Auditor(ObjectStore& store, TimerQueue& timers, std::function<uint64_t()> clock = monotonic_ns)
      : store_(store),
        clock_(std::move(clock)),
        timer_(timers, [this](uint64_t) { count_slice(clock_()); }) {}

  // Calls `done` once: at once, unless the recount takes more than one slice.
  void audit(Done done);

 private:
  static constexpr uint64_t kRestPerWork = 99;
  // Whatever held the process up meanwhile.
  static constexpr uint64_t kRestNsMax = 60'000'000'000;

  void count_slice(uint64_t begin_ns);

  ObjectStore& store_;
  const std::function<uint64_t()> clock_;
  Timer timer_;
  std::vector<Done> waiting_;  // for the recount that is under way
  uint64_t work_ns_ = 0;       // of its slices
  std::optional<Finding> last_;
  uint64_t rests_until_ns_ = 0;
};

}  // namespace obj
