// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/bounce_pages.hh -- allocates the bounce buffer: registered memory for reads whose
// destination is outside the arena. Pure.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>

namespace obj::verbs {

class BouncePages {
 public:
  static constexpr uint32_t kBytes = 4 << 20;

  // The offset of so many free bytes, if there are any. REQUIRES: size_bytes > 0.
  std::optional<uint32_t> take(uint32_t size_bytes) {
    const uint32_t count = pages_for(size_bytes);
    auto first = std::search_n(is_used_.begin() + next_, is_used_.end(), count, false);
    if (first == is_used_.end()) first = std::search_n(is_used_.begin(), first, count, false);
    if (first == is_used_.end()) return std::nullopt;
    std::fill_n(first, count, true);
    const auto page = static_cast<uint32_t>(first - is_used_.begin());
    next_ = page + count;
    return page * kPageBytes;
  }
  void give_back(uint32_t offset, uint32_t size_bytes) {
    std::fill_n(is_used_.begin() + offset / kPageBytes, pages_for(size_bytes), false);
  }

 private:
  static constexpr uint32_t kPageBytes = 4096;
  static uint32_t pages_for(uint32_t size_bytes) { return (size_bytes - 1) / kPageBytes + 1; }

  std::array<bool, kBytes / kPageBytes> is_used_{};
  uint32_t next_ = 0;  // the search begins behind the last allocation
};

}  // namespace obj::verbs
