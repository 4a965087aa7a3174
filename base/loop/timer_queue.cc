// SPDX-License-Identifier: Apache-2.0
#include "base/loop/timer_queue.hh"

namespace obj {

void TimerQueue::fire() {
  runs_++;
  fire_due();
  if (const size_t count = watching_.size(); count > 0) {
    for (size_t i = 0; i < count; i++) {
      Timer* const timer = std::exchange(watching_[i], nullptr);
      if (timer == nullptr) continue;  // it was destroyed
      timer->is_watching_ = false;
      timer->on_due_(now_ns_);
    }
    std::erase(watching_, nullptr);
    fire_due();
  }
  for (Timer* const timer : postponed_) schedule(*timer, 0);
  postponed_.clear();
}

void TimerQueue::fire_due() {
  while (!heap_.empty() && heap_.front().due_ns <= now_ns_) {
    Timer& timer = *heap_.front().timer;
    remove(timer);
    if (std::exchange(timer.fired_in_run_, runs_) != runs_) {
      timer.on_due_(now_ns_);
    } else {
      timer.due_ns_ = 0;
      postponed_.push_back(&timer);
    }
  }
}

void TimerQueue::schedule(Timer& timer, uint64_t due_ns) {
  timer.due_ns_ = due_ns;
  if (timer.place_ == Timer::kNowhere) {
    timer.place_ = heap_.size();
    heap_.emplace_back();
  }
  settle(timer.place_, {due_ns, &timer});
}

void TimerQueue::remove(Timer& timer) {
  timer.due_ns_ = kForeverNs;
  const size_t place = std::exchange(timer.place_, Timer::kNowhere);
  if (place == Timer::kNowhere) {
    std::erase(postponed_, &timer);
    return;
  }
  const Entry last = heap_.back();
  heap_.pop_back();
  if (place < heap_.size()) settle(place, last);
}

// Puts `entry` into the hole at `place`, and moves it up or down to where it belongs.
void TimerQueue::settle(size_t place, Entry entry) {
  const auto move_hole = [&](size_t to) {
    heap_[place] = heap_[to];
    heap_[place].timer->place_ = place;
    place = to;
  };
  while (place > 0 && precedes(entry, heap_[(place - 1) / 2])) move_hole((place - 1) / 2);
  for (size_t child = 2 * place + 1; child < heap_.size(); child = 2 * place + 1) {
    if (child + 1 < heap_.size() && precedes(heap_[child + 1], heap_[child])) child++;
    if (!precedes(heap_[child], entry)) break;
    move_hole(child);
  }
  heap_[place] = entry;
  entry.timer->place_ = place;
}

bool TimerQueue::precedes(const Entry& a, const Entry& b) {
  return a.due_ns != b.due_ns ? a.due_ns < b.due_ns : a.timer->rank_ < b.timer->rank_;
}

}  // namespace obj
