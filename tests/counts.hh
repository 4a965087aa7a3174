// SPDX-License-Identifier: Apache-2.0
// tests/counts.hh -- times and counts that hold only on a machine that does nothing else.
// A test that includes this must also be in the suite counts: see tests/meson.build.
#pragma once

#include <cstdint>
#include <cstdlib>

namespace obj {

// True in the suite counts, whose tests run one at a time.
inline bool counts_are_checked() { return std::getenv("OBJ_TEST_COUNTS") != nullptr; }

// Returns `alone_ms` in the suite counts, and elsewhere a time that only a failing test reaches.
inline uint32_t time_limit_ms(uint32_t alone_ms) {
  constexpr uint32_t kGenerousMs = 20'000;
  return counts_are_checked() ? alone_ms : kGenerousMs;
}

}  // namespace obj
