// SPDX-License-Identifier: Apache-2.0
// base/loop/timer_queue.hh -- the timers and the ready list of one loop. Pure: the caller has the
// clock.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "base/clock.hh"

namespace obj {

class Timer;

// Lifetime: it must outlive its timers.  Threads: one.
class TimerQueue {
 public:
  TimerQueue() = default;
  TimerQueue(const TimerQueue&) = delete;
  TimerQueue& operator=(const TimerQueue&) = delete;

  // Fires the timers that are due, the earliest first; of equal ones, the one that was made first.
  // A timer is due at most once in a run, so a part that wakes itself cannot starve the loop. Then
  // it fires those that watch, and those that these have woken.
  void run(uint64_t now_ns) {
    now_ns_ = now_ns;
    if (next_ns() <= now_ns || !watching_.empty()) fire();
  }
  // When run() is due: 0 means at once, and kForeverNs that no timer is set.
  uint64_t next_ns() const { return heap_.empty() ? kForeverNs : heap_.front().due_ns; }
  // The time of the last run(), for a part that handles an event between two runs.
  uint64_t now_ns() const { return now_ns_; }

 private:
  friend class Timer;
  struct Entry {
    uint64_t due_ns;
    Timer* timer;
  };

  void fire();
  void fire_due();
  void schedule(Timer& timer, uint64_t due_ns);
  void remove(Timer& timer);
  void settle(size_t place, Entry entry);
  static bool precedes(const Entry& a, const Entry& b);

  std::vector<Entry> heap_;
  std::vector<Timer*> postponed_;  // due again in the run in which they have fired
  std::vector<Timer*> watching_;
  uint64_t now_ns_ = 0;
  uint64_t made_ = 0;
  uint64_t runs_ = 0;
};

// A part owns its timer, and sets it whenever it gains work or a deadline. It need not cancel a
// deadline that has lost its purpose: a call for nothing is cheaper than the bookkeeping.
class Timer {
 public:
  // A timer that was due is not set when `on_due` is called. `on_due` may set it, but must not
  // destroy it.
  Timer(TimerQueue& queue, std::function<void(uint64_t now_ns)> on_due)
      : queue_(queue), on_due_(std::move(on_due)), rank_(queue.made_++) {}
  // An alarm: it only ends the loop's sleep, for a part that runs in every iteration anyway.
  explicit Timer(TimerQueue& queue) : Timer(queue, [](uint64_t) {}) {}
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;
  ~Timer() {
    cancel();
    if (is_watching_) std::ranges::replace(queue_.watching_, this, static_cast<Timer*>(nullptr));
  }

  // It fires at that time, or earlier if it is set to an earlier one.
  void fire_by(uint64_t due_ns) {
    if (due_ns < due_ns_) queue_.schedule(*this, due_ns);
  }
  // It fires at that time, whatever it was set to. kForeverNs cancels it.
  void fire_at(uint64_t due_ns) {
    if (due_ns == due_ns_) return;
    if (is_set()) queue_.remove(*this);
    fire_by(due_ns);
  }
  // It fires in this run if it has not yet, or else in the next, for which the loop does not sleep.
  void wake() { fire_by(0); }
  // It fires once more after the due timers of this run or the next, but the loop may sleep first.
  // For a part that waits for another part's state, which only an event or a timer can change.
  void watch() {
    if (!std::exchange(is_watching_, true)) queue_.watching_.push_back(this);
  }
  // Ends the deadline, but not a watch().
  void cancel() {
    if (is_set()) queue_.remove(*this);
  }
  bool is_set() const { return due_ns_ != kForeverNs; }
  uint64_t now_ns() const { return queue_.now_ns(); }

 private:
  friend class TimerQueue;
  static constexpr size_t kNowhere = SIZE_MAX;

  TimerQueue& queue_;
  const std::function<void(uint64_t)> on_due_;
  const uint64_t rank_;
  uint64_t due_ns_ = kForeverNs;
  uint64_t fired_in_run_ = 0;
  size_t place_ = kNowhere;  // in the heap
  bool is_watching_ = false;
};

// Picks the iterations of a loop in which its parts do their housekeeping. A tick is not a
// deadline: the loop does not wake up for it. See "Timers" in docs/internals/threads.md.
class Tick {
 public:
  static constexpr uint64_t kPeriodNs = 10'000'000;

  // True on the first call, and then at most once in kPeriodNs.
  bool take(uint64_t now_ns) {
    if (now_ns < next_ns_) return false;
    next_ns_ = now_ns + kPeriodNs;
    return true;
  }

 private:
  uint64_t next_ns_ = 0;
};

}  // namespace obj
