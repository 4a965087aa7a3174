// SPDX-License-Identifier: Apache-2.0
// spill/prefetch.hh -- fetches a small object into the cache while something else is worked on.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>

#include "base/cpu/line_copy.hh"

namespace obj {

// The hardware's own prefetching ends with a page, and objects of a page or less lie anywhere. Of
// larger ones it finds the rest.
inline void prefetch(std::span<const std::byte> bytes) {
  constexpr size_t kMost = 4096;
  constexpr int kSecondLevel = 2;
  const size_t end = std::min(bytes.size(), kMost);
  for (size_t at = 0; at < end; at += kCacheLineBytes) {
    __builtin_prefetch(bytes.data() + at, 0, kSecondLevel);
  }
}

}  // namespace obj
