// SPDX-License-Identifier: Apache-2.0
#include "fabric/pull/running_pulls.hh"

#include "base/check.hh"

namespace obj {

RunningPull& RunningPulls::add(WantedObject& object) {
  if (free_.empty()) {
    OBJ_CHECK(slots_.size() < kPullsMax);  // the last slots name reads without a pull
    free_.push_back(static_cast<uint32_t>(slots_.size()));
    slots_.push_back({0, std::make_unique<RunningPull>(timers_, on_due_)});
  }
  const uint32_t slot = free_.back();
  free_.pop_back();
  RunningPull& running = *slots_[slot].running;
  running.key = slots_[slot].generation << kPullSlotBits | slot;
  running.object = &object;
  running.shape = *object.record.shape;
  running.posted_ns = kForeverNs;
  return running;
}

void RunningPulls::remove(RunningPull& running) {
  const uint32_t slot = slot_of_pull(running.key);
  if (running.pull != nullptr) {
    running.pull.reset();
    running.flows.clear();
    running.timer.cancel();
  }
  running.key = kNoPull;
  slots_[slot].generation++;
  free_.push_back(slot);
}

}  // namespace obj
