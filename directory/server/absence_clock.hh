// SPDX-License-Identifier: Apache-2.0
// directory/server/absence_clock.hh -- measures the times after which the leader gives up on a
// member that is away. Pure. See "Members that do not return" in docs/internals/leader.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/clock.hh"
#include "directory/server/members.hh"
#include "directory/server/table/directory_state.hh"

namespace obj::directory {

// Lifetime: `state` must outlive it.  Threads: the reactor thread.
class AbsenceClock {
 public:
  explicit AbsenceClock(const DirectoryState& state) : state_(state) {}

  // Call it in each step of a leader.
  void advance() {
    const uint64_t now_ns = state_.now_ns();
    const uint64_t passed_ns = now_ns - std::exchange(advanced_ns_, now_ns);
    // A directory that has stood still has heard nobody meanwhile.
    const bool was_awake = passed_ns < to_ns(state_.options().lease_ms) / 2;
    if (!was_awake || !state_.members().hears_those_who_stay()) heard_since_ns_ = now_ns;
    // No member misses a delete while the whole cluster is off.
    if (state_.members().is_any_linked()) running_ns_ += passed_ns;
  }
  void on_epoch() {
    advanced_ns_ = heard_since_ns_ = state_.now_ns();
    running_ns_ = 0;
  }

  // The member has said goodbye, and the leader has since heard those who stay for a loss timeout.
  [[nodiscard]] bool is_outvoted(const Members::Entry& entry) const {
    const uint64_t since_ns = std::max(heard_since_ns_, entry.absent_since_ns);
    return entry.record.has_stopped &&
           state_.now_ns() - since_ns >= to_ns(state_.options().loss_timeout_ms);
  }

  // Returns the time that has counted towards the retention, once that is a whole part, or else 0.
  uint64_t take_part_ms() {
    const uint64_t running_ms = running_ns_ / to_ns(1);
    if (running_ms < part_ms()) return 0;
    running_ns_ %= to_ns(1);
    return running_ms;
  }
  // The member's first part may have begun before its absence.
  [[nodiscard]] bool has_expired(const MemberRecord& record) const {
    return record.retained_ms >= (kParts + 1) * part_ms();
  }

 private:
  // The leader stores each part, so its successor repeats one at most.
  static constexpr uint64_t kParts = 100;

  [[nodiscard]] uint64_t part_ms() const {
    return uint64_t{state_.options().tombstone_retention_s} * 1000 / kParts;
  }

  const DirectoryState& state_;
  uint64_t advanced_ns_ = 0;
  uint64_t heard_since_ns_ = 0;
  uint64_t running_ns_ = 0;
};

}  // namespace obj::directory
