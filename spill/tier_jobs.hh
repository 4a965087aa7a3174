// SPDX-License-Identifier: Apache-2.0
// spill/tier_jobs.hh -- how a storage tier hands its work on bytes to the workers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/loop/event_source.hh"
#include "base/loop/workers.hh"

namespace obj {

// Both must outlive the tier. Without them the tier does all its work in place, which suits a tier
// that has a thread to itself.
struct TierWorkers {
  Workers* workers = nullptr;
  EventSource* events = nullptr;  // reports the workers' jobs

  // For a tier that closes, when no reactor does it. Returns how many jobs were reported.
  uint32_t deliver() const { return events != nullptr ? events->progress(64) : 0; }
};

// Work that is cheaper than handing it over is done in place. Other work is posted also if there is
// no worker: the core then runs one job between two steps, so its steps stay short.
class TierJobs {
 public:
  // Summing this much takes about 15 us, and waking a worker a third of that.
  static constexpr uint64_t kPostedBytesMin = uint64_t{256} << 10;
  // A byte takes a codec or a cryptographic hash at least this many times as long as a checksum.
  static constexpr uint64_t kSlowWeight = 16;

  explicit TierJobs(Workers* workers)
      : queue_(workers != nullptr ? workers->open(JobKind::kBytes, std::max(workers->count(), 1U))
                                  : nullptr) {}

  // Whether run() would post the work. `cost_bytes`: a checksum of so many takes as long.
  bool would_post(uint64_t cost_bytes) const {
    return queue_ != nullptr && cost_bytes >= kPostedBytesMin;
  }
  // As JobQueue::post(), but both may be called from inside this call.
  template <class Work, class Done>
  void run(uint64_t cost_bytes, Work work, Done done) {
    if (would_post(cost_bytes)) return queue_->post(std::move(work), std::move(done));
    work();
    done();
  }

 private:
  const std::unique_ptr<JobQueue> queue_;
};

}  // namespace obj
