// SPDX-License-Identifier: Apache-2.0
// base/os/futex.hh -- sleeping on a word of memory: futex(2).
#pragma once

#include <atomic>
#include <cstdint>

namespace obj {

// Both work between processes that share the memory. Threads: any.

// Sleeps while `word` is `seen`, until futex_wake() or for `span_ns`. May end early for no reason.
void futex_wait(const std::atomic<uint32_t>& word, uint32_t seen, uint64_t span_ns);
// Wakes one who sleeps on `word`, if there is one.
void futex_wake(const std::atomic<uint32_t>& word);

}  // namespace obj
