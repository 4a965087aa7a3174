// SPDX-License-Identifier: Apache-2.0
// fabric/pull/running_pulls.hh -- the pulls that have not ended, by key.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "fabric/pull/pull.hh"
#include "fabric/pull/read_scheduler.hh"
#include "fabric/pull/wanted_object.hh"

namespace obj {

// The pull of a small object begins as a *single read*: it asks for memory, reads the object at
// once, and seals it. PullRunner builds its Pull only if anything else happens.
struct RunningPull {
  using OnDue = std::function<void(RunningPull&, uint64_t now_ns)>;
  RunningPull(TimerQueue& timers, const OnDue& on_due)
      : timer(timers, [this, &on_due](uint64_t now_ns) { on_due(*this, now_ns); }) {}

  bool is_outdated() const { return pull != nullptr && pull->is_outdated(); }

  PullKey key = kNoPull;
  WantedObject* object = nullptr;  // null once the pull has ended and only checks are still due
  ObjectShape shape;
  uint64_t destination_offset = 0;  // valid once granted

  // While it is a single read.
  CopyRead copy;
  uint64_t posted_ns = kForeverNs;  // forever: it waits for memory
  ReadScheduler::SmallRead read;

  // Null while it is a single read.
  std::unique_ptr<Pull> pull;
  // Progress moves a deadline away and leaves this as it is, so a chunk costs nothing here.
  Timer timer;
  // One for each of pull->sources(), by its index.
  std::vector<std::unique_ptr<ReadScheduler::Flow>> flows;
};

// Keys are {slot, generation}, so that a ticket that outlived its pull is noticed.
//
// Limits: kPullsMax at once, those included that only wait for a check to complete.
class RunningPulls {
 public:
  static constexpr uint32_t kPullsMax = (1u << kPullSlotBits) - 3;

  // `timers` must outlive it.
  RunningPulls(TimerQueue& timers, RunningPull::OnDue on_due)
      : timers_(timers), on_due_(std::move(on_due)) {}

  // It has no Pull yet. REQUIRES: the object's shape is known.
  RunningPull& add(WantedObject& object);
  void remove(RunningPull& running);
  // Null if the pull is gone.
  RunningPull* find(PullKey key) const {
    const uint32_t slot = slot_of_pull(key);
    if (slot >= slots_.size()) return nullptr;
    RunningPull* const running = slots_[slot].running.get();
    return running->key == key ? running : nullptr;
  }
  template <class Visit>
  void for_each(Visit visit) {
    for (Slot& slot : slots_) {
      if (slot.running->key != kNoPull) visit(*slot.running);
    }
  }
  size_t size() const { return slots_.size() - free_.size(); }

 private:
  struct Slot {
    uint32_t generation = 0;
    // It stays for the slot's next pull, with the key kNoPull.
    std::unique_ptr<RunningPull> running;
  };

  TimerQueue& timers_;
  const RunningPull::OnDue on_due_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> free_;
};

}  // namespace obj
