// SPDX-License-Identifier: Apache-2.0
// client/session/first_touch.hh -- makes a client pay for the pages of its session segment.
#pragma once

#include <cstddef>
#include <span>

namespace obj::session {

// The kernel charges a page of shared memory to the control group that touches it first. libobj
// calls this for what objd will write, so that sessions take nothing from objd's memory_limit.
// It changes no byte. REQUIRES: `pages` begins at a multiple of 4 KiB.
inline void touch_first(std::span<const std::byte> pages) {
  constexpr size_t kPageBytes = 4096;
  const volatile std::byte* const bytes = pages.data();
  for (size_t at = 0; at < pages.size(); at += kPageBytes) {
    [[maybe_unused]] const std::byte first = bytes[at];
  }
}

}  // namespace obj::session
