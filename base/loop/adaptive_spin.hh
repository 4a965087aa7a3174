// SPDX-License-Identifier: Apache-2.0
// base/loop/adaptive_spin.hh -- how long to poll before sleeping, and how. Pure but for pause().
#pragma once

#include <cstdint>

namespace obj {

// Tells the CPU that this is a spin-wait, which spares the sibling hyperthread and the memory order
// machine-clear on exit.
inline void cpu_relax() {
#if defined(__x86_64__)
  __builtin_ia32_pause();
#elif defined(__aarch64__)
  asm volatile("yield");
#endif
}

// Longer than a get from another node takes while all on its way sleep. With less, they would find
// that polling does not pay, because they do not poll: docs/internals/threads.md.
inline constexpr uint32_t kPollUsDefault = 200;

// Polling pays when the next event comes soon. So: poll up to `max_ns` after the last event, less
// and less while events turn out further apart than that, fully again as soon as two are not.
//
// Whom we wait for may want this very CPU, so it is offered between two looks. But a program that
// computes keeps it for milliseconds then, and the kernel gives it back at once only to one who
// slept. Beside such a program we sleep, and try again more and more seldom.
class AdaptiveSpin {
 public:
  explicit AdaptiveSpin(uint64_t max_ns) : max_ns_(max_ns), budget_ns_(max_ns) {}

  void on_activity(uint64_t now_ns) {
    last_activity_ns_ = now_ns;
    is_skipped_ = false;
  }
  // No polling until the next event.
  void skip() { is_skipped_ = true; }
  // An event has ended a sleep.
  void on_wake(uint64_t now_ns);
  // The CPU was offered, and is back.
  void on_yield(uint64_t offered_ns, uint64_t now_ns);

  bool should_spin(uint64_t now_ns) const;
  bool should_yield(uint64_t now_ns) const;
  // Between two looks: offers the CPU if it should. Returns the time afterwards.
  uint64_t pause(uint64_t now_ns);

  uint64_t budget_ns() const { return budget_ns_; }

  // An answer of a program that is awake on another CPU comes sooner.
  static constexpr uint64_t kSelfishNs = 2000;
  // Who had the CPU for this long computes: Linux's shortest time slice is 0.7 ms.
  static constexpr uint64_t kKeptNs = 600'000;

 private:
  uint64_t max_ns_;
  uint64_t budget_ns_;
  uint64_t last_activity_ns_ = 0;
  bool is_skipped_ = false;
  bool is_cpu_shared_ = false;  // somebody took it when it was offered last
  uint64_t short_yields_ = 0;   // since somebody kept it
  uint64_t crowded_ns_ = 0;     // for how long it was not to be offered after that
  uint64_t crowded_until_ns_ = 0;
};

}  // namespace obj
