// SPDX-License-Identifier: Apache-2.0
// node/storage/removal_sync.hh -- tells callers when removed records cannot return after a crash.
#pragma once

#include <cstdint>
#include <vector>

#include "base/done_callback.hh"
#include "node/storage/spiller.hh"
#include "spill/spill_tier.hh"

namespace obj {

// Runs one round at a time, for all callers that came before it began. A round first waits for the
// writes of deleted objects, whose records are removed when they end, and then for the tier's sync.
// An overdue round goes on, but its callers fail, and so do new ones until it has ended. Every
// round fails while SpillTier::may_removed_return(), because a success covers all earlier removals.
//
// Lifetime: `spiller` and `tier` must outlive it.
class RemovalSync {
 public:
  RemovalSync(const Spiller& spiller, SpillTier& tier, uint64_t timeout_ns)
      : spiller_(spiller), tier_(tier), timeout_ns_(timeout_ns) {}

  void request(const DoneCallback& done) { next_round_.push_back(done); }
  void step(uint64_t now_ns);
  // Returns 0 if step() has work to do at once.
  uint64_t next_deadline_ns() const;

 private:
  enum class Phase : uint8_t { kIdle, kWrites, kTier };

  bool can_advance() const;
  void advance(uint64_t now_ns);
  void end_round();

  const Spiller& spiller_;
  SpillTier& tier_;
  const uint64_t timeout_ns_;

  Phase phase_ = Phase::kIdle;
  uint64_t last_write_ = 0;  // the number of the last write that began before the round
  uint64_t deadline_ns_ = 0;
  std::vector<DoneCallback> round_;
  std::vector<DoneCallback> next_round_;
};

}  // namespace obj
