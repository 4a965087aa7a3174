// SPDX-License-Identifier: Apache-2.0
// client/direct/process_floors.hh -- the newest replaces that this process has seen, of which its
// daemon may not know. See "Floors" in docs/internals/hints.md.
#pragma once

#include <array>
#include <atomic>
#include <span>

#include "store/shared/hint_table.hh"

namespace obj::client {

// It ignores the floor that the ids of a line share, because it cannot tell a replace from a put
// with replicas. A data set of those would send all older objects to objd.
//
// Threads: any, also in a forked child.
class ProcessFloors {
 public:
  [[nodiscard]] Version of(HintKey key) {
    return is_used_ ? key.line_in<FloorLine>(lines_).own(key.tag()) : 0;
  }

  // Notes a version that the process is about to return. False: it must ask objd instead.
  bool take(HintKey key, Version version) {
    const Version floor = of(key);
    return version >= floor &&
           (version == floor || (version & kPendingBit) == 0 || raise(key, version));
  }

 private:
  // It does not wait for the lock, whose holder may be a thread of the parent process.
  [[gnu::noinline]] bool raise(HintKey key, Version version) {
    if (!is_used_) is_used_ = true;
    auto& line = key.line_in<FloorLine>(lines_);
    if (version <= line.shared) return true;  // four higher ones have its place
    if (line.is_locked.exchange(true)) return false;
    line.raise(key.tag(), version);
    line.is_locked = false;
    return true;
  }

  std::atomic<bool> is_used_ = false;
  std::array<FloorLine, 4096> lines_{};
};

inline constinit ProcessFloors process_floors;

}  // namespace obj::client
