// SPDX-License-Identifier: Apache-2.0
// spill/driven_tier.hh -- a SpillTier together with what moves it: events, turns, an end.
#pragma once

#include <cstdint>
#include <vector>

#include "base/loop/event_source.hh"
#include "spill/spill_status.hh"
#include "spill/spill_tier.hh"

namespace obj {

// Threads: one.
class DrivenTier : public SpillTier {
 public:
  // REQUIRES: called before the first step().
  virtual void set_completions(SpillCompletions& completions) = 0;
  // What was durable before the start; each record once. Nothing the second time. Of records of one
  // id the newest comes first: the removal of the others had not become durable.
  virtual std::vector<FoundRecord> take_found() = 0;

  // What the reactor drains; step() follows.
  virtual std::vector<EventSource*> sources() = 0;
  // Once a turn of the reactor. True if there is more to do at once.
  virtual bool step(uint64_t now_ns) = 0;
  // When step() is due without any event; base/clock.hh's kForeverNs: not.
  virtual uint64_t due_ns() const = 0;
  // Nothing waits or is in flight.
  virtual bool is_idle() const = 0;
  // Completes all that was asked for, and blocks meanwhile; then it is idle. False if the deadline
  // passed: what still waited then was cancelled.
  virtual bool close(uint64_t deadline_ns) = 0;

  virtual SpillStatus status() const = 0;
};

}  // namespace obj
