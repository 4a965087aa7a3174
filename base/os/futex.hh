// SPDX-License-Identifier: Apache-2.0
// base/os/futex.hh -- sleeping on a word of memory: futex(2).
#pragma once

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>

#include "base/clock.hh"

namespace obj {

// Both work between processes that share the memory. Threads: any.

static_assert(sizeof(std::atomic<uint32_t>) == sizeof(uint32_t) &&
                  std::atomic<uint32_t>::is_always_lock_free,
              "the kernel reads the word itself");

// Sleeps while `word` is `seen`, until futex_wake() or for `span_ns`. May end early for no reason.
inline void futex_wait(const std::atomic<uint32_t>& word, uint32_t seen, uint64_t span_ns) {
  const timespec span = timespec_of(span_ns);
  ::syscall(SYS_futex, &word, FUTEX_WAIT, seen, &span, nullptr, 0);
}

// Wakes one who sleeps on `word`, if there is one.
inline void futex_wake(const std::atomic<uint32_t>& word) {
  ::syscall(SYS_futex, &word, FUTEX_WAKE, 1, nullptr, nullptr, 0);
}

}  // namespace obj
