// SPDX-License-Identifier: Apache-2.0
#include "base/os/futex.hh"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/clock.hh"

namespace obj {

static_assert(sizeof(std::atomic<uint32_t>) == sizeof(uint32_t) &&
                  std::atomic<uint32_t>::is_always_lock_free,
              "the kernel reads the word itself");

void futex_wait(const std::atomic<uint32_t>& word, uint32_t seen, uint64_t span_ns) {
  const timespec span = timespec_of(span_ns);
  ::syscall(SYS_futex, &word, FUTEX_WAIT, seen, &span, nullptr, 0);
}

void futex_wake(const std::atomic<uint32_t>& word) {
  ::syscall(SYS_futex, &word, FUTEX_WAKE, 1, nullptr, nullptr, 0);
}

}  // namespace obj
