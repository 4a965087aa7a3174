// SPDX-License-Identifier: Apache-2.0
#include "fabric/pull/running_pulls.hh"

#include "base/check.hh"

namespace obj {

RunningPull& RunningPulls::add(WantedObject& object) {
  if (free_.empty()) {
    OBJ_CHECK(slots_.size() < kPullsMax);  // the last slots name reads without a pull
    free_.push_back(static_cast<uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const uint32_t slot = free_.back();
  free_.pop_back();
  RunningPull& running = *slots_[slot].running;
  running.key = slots_[slot].generation << kPullSlotBits | slot;
  running.object = &object;
  running.shape = *object.record.shape;
  running.posted_ns = running.timer_ns = kForeverNs;
  return running;
}

void RunningPulls::remove(RunningPull& running) {
  const uint32_t slot = slot_of_pull(running.key);
  if (running.pull != nullptr) {
    running.pull.reset();
    running.flows.clear();
  }
  running.key = kNoPull;
  slots_[slot].generation++;
  free_.push_back(slot);
}

void RunningPulls::arm(RunningPull& running) {
  const uint64_t deadline_ns = running.pull->next_deadline_ns();
  if (deadline_ns >= running.timer_ns) return;
  running.timer_ns = deadline_ns;
  timers_.emplace(deadline_ns, running.key);
}

void RunningPulls::drop_stale() {
  while (!timers_.empty()) {
    const auto [at_ns, key] = timers_.top();
    const RunningPull* const running = find(key);
    if (running != nullptr && running->timer_ns == at_ns) return;
    timers_.pop();
  }
}

RunningPull* RunningPulls::next_due(uint64_t now_ns) {
  for (drop_stale(); !timers_.empty() && timers_.top().first <= now_ns; drop_stale()) {
    RunningPull& running = *find(timers_.top().second);
    timers_.pop();
    running.timer_ns = kForeverNs;
    if (running.pull->next_deadline_ns() <= now_ns) return &running;
    arm(running);
  }
  return nullptr;
}

uint64_t RunningPulls::next_deadline_ns() {
  drop_stale();
  return timers_.empty() ? kForeverNs : timers_.top().first;
}

}  // namespace obj
