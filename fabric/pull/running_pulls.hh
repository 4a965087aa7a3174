// SPDX-License-Identifier: Apache-2.0
// fabric/pull/running_pulls.hh -- the pulls that have not ended, by key, and when each wants a
// tick.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <queue>
#include <utility>
#include <vector>

#include "fabric/pull/wanted_object.hh"
#include "fabric/pull/pull.hh"
#include "fabric/pull/read_scheduler.hh"

namespace obj {

// The pull of a small object begins as a *single read*: it asks for memory, reads the object at
// once, and seals it. PullRunner builds its Pull only if anything else happens.
struct RunningPull {
  PullKey key = kNoPull;
  WantedObject* object = nullptr;  // null once the pull has ended and only checks are still due
  ObjectShape shape;
  uint64_t destination_offset = 0;  // valid once granted

  // While it is a single read.
  Source source;
  uint64_t posted_ns = kForeverNs;  // forever: it waits for memory
  ReadScheduler::SmallRead read;

  // Null while it is a single read.
  std::unique_ptr<Pull> pull;
  uint64_t timer_ns = kForeverNs;  // the earliest entry in the timer queue
  // One for each of pull->sources(), by its index.
  std::vector<std::unique_ptr<ReadScheduler::Flow>> flows;
};

// Keys are {slot, generation}, so that a ticket that outlived its pull is noticed.
//
// Limits: kPullsMax at once, those included that only wait for a check to complete.
class RunningPulls {
 public:
  static constexpr uint32_t kPullsMax = (1u << kPullSlotBits) - 3;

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

  bool has_timers() const { return !timers_.empty(); }
  // Its deadline may have come nearer. REQUIRES: it has a Pull.
  void arm(RunningPull& running);
  // One whose deadline is not after now_ns, or null. Each is given once per deadline.
  RunningPull* next_due(uint64_t now_ns);
  // Not later than the earliest deadline.
  uint64_t next_deadline_ns();

 private:
  struct Slot {
    uint32_t generation = 0;
    // It stays for the slot's next pull, with the key kNoPull.
    std::unique_ptr<RunningPull> running = std::make_unique<RunningPull>();
  };
  using Timer = std::pair<uint64_t, PullKey>;

  // Drops the timers at the front that are of no pull, or not of its earliest timer.
  void drop_stale();

  std::vector<Slot> slots_;
  std::vector<uint32_t> free_;
  // Progress moves deadlines away, so an entry is looked at again when it is due, and each chunk
  // costs nothing here.
  std::priority_queue<Timer, std::vector<Timer>, std::greater<>> timers_;
};

}  // namespace obj
