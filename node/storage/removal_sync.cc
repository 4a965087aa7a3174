// SPDX-License-Identifier: Apache-2.0
#include "node/storage/removal_sync.hh"

#include <cerrno>
#include <utility>

#include "base/clock.hh"

namespace obj {

void RemovalSync::step(uint64_t now_ns) {
  // A callback's new request waits for the next step, so this loop ends.
  if (phase_ == Phase::kIdle && can_advance()) advance(now_ns);
  while (phase_ != Phase::kIdle && can_advance()) advance(now_ns);
  if (phase_ == Phase::kIdle || now_ns < deadline_ns_) return;
  std::vector<DoneCallback> late = std::exchange(round_, {});
  for (DoneCallback& done : std::exchange(next_round_, {})) late.push_back(std::move(done));
  for (const DoneCallback& done : late) {
    done(std::unexpected(Error{ErrorCode::kTimeout, 0, "removal from storage"}),
         "storage has not confirmed the removal in time; `objctl status` shows which one fails");
  }
}

uint64_t RemovalSync::next_deadline_ns() const {
  if (can_advance()) return 0;
  return round_.empty() && next_round_.empty() ? kForeverNs : deadline_ns_;
}

bool RemovalSync::can_advance() const {
  if (phase_ == Phase::kIdle) return !next_round_.empty();
  if (phase_ == Phase::kWrites) return !spiller_.is_writing_removed(last_write_);
  return tier_.are_removals_synced();
}

void RemovalSync::advance(uint64_t now_ns) {
  if (phase_ == Phase::kIdle) {
    phase_ = Phase::kWrites;
    round_ = std::exchange(next_round_, {});
    last_write_ = spiller_.last_write();
    deadline_ns_ = now_ns + timeout_ns_;
  } else if (phase_ == Phase::kWrites) {
    phase_ = Phase::kTier;
    tier_.sync_removals();
  } else {
    end_round();
  }
}

void RemovalSync::end_round() {
  phase_ = Phase::kIdle;
  const bool may_return = tier_.may_removed_return();
  for (const DoneCallback& done : std::exchange(round_, {})) {
    if (may_return) {
      done(std::unexpected(Error{ErrorCode::kSystem, EIO, "removal from storage"}),
           "an index in a spill directory has a bad block; replace the disk");
    } else {
      done({}, "");
    }
  }
}

}  // namespace obj
