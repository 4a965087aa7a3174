// SPDX-License-Identifier: Apache-2.0
// store/shared/floor_line.hh -- the version floors of the ids that share one cache line. See
// "Floors" in docs/internals/hints.md.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "base/version_clock.hh"

namespace obj {

// The four highest floors are kept under 32 bits of their ids' hashes. All others share one.
//
// Threads: one at a time in raise(), and any others beside it. All accesses are seq_cst.
struct alignas(64) FloorLine {
  static constexpr size_t kWays = 4;

  // 0: it has none of its own. Load `shared` afterwards, because a floor may be on its way there.
  [[nodiscard]] Version own(uint32_t tag) const {
    const size_t way = way_of(tag);
    return way < kWays ? versions[way].load() : 0;
  }

  void raise(uint32_t tag, Version version) {
    size_t way = way_of(tag);
    if (way == kWays) {
      way = static_cast<size_t>(std::min_element(versions.begin(), versions.end()) -
                                versions.begin());
      shared = std::max(shared.load(), std::min(versions[way].load(), version));
    }
    if (version <= versions[way]) return;
    versions[way] = version;
    tags[way] = tag;
  }

  [[nodiscard]] size_t way_of(uint32_t tag) const {
    return static_cast<size_t>(std::find(tags.begin(), tags.end(), tag) - tags.begin());
  }

  std::array<std::atomic<Version>, kWays> versions{};  // 0
  std::array<std::atomic<uint32_t>, kWays> tags{};     // 32
  std::atomic<Version> shared = 0;                     // 48: no higher than any of `versions`
  std::atomic<bool> is_locked = false;                 // 56: where several threads raise
};
static_assert(sizeof(FloorLine) == 64);

}  // namespace obj
