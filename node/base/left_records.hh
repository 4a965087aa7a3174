// SPDX-License-Identifier: Apache-2.0
// node/base/left_records.hh -- what the directories are told of records that dead nodes left on
// shared storage, in the name of those.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "base/loop/timer_queue.hh"
#include "directory/client/directory_client.hh"
#include "spill/spill_tier.hh"

namespace obj {

// Threads: the reactor thread.  Lifetime: `directory` outlives it.
class LeftRecords {
 public:
  LeftRecords(directory::DirectoryClient& directory, TimerQueue& timers)
      : directory_(directory), timer_(timers, [this](uint64_t now_ns) { report(now_ns); }) {}

  // An inventory begins: they are looked for anew.
  void forget_found() { found_.clear(); }
  void on_found(const std::vector<LeftRecord>& records);
  // Moves some to the inventory, and returns how many. Its timer reports those that come too late.
  size_t take(std::span<directory::CopyReport> chunk);

 private:
  void report(uint64_t now_ns);

  directory::DirectoryClient& directory_;
  Timer timer_;
  std::vector<LeftRecord> found_;  // not reported yet
};

}  // namespace obj
