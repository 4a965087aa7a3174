// SPDX-License-Identifier: Apache-2.0
// node/cluster/left_records.hh -- what the directories are told of records that dead nodes left on
// shared storage, in the name of those.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "directory/client/directory_client.hh"
#include "spill/spill_tier.hh"

namespace obj {

// Threads: the reactor thread.  Lifetime: `directory` outlives it.
class LeftRecords {
 public:
  explicit LeftRecords(directory::DirectoryClient& directory) : directory_(directory) {}

  // An inventory begins: they are looked for anew.
  void forget_found() { found_.clear(); }
  void on_found(const std::vector<LeftRecord>& records);
  // Moves some to the inventory, and returns how many. step() reports those that come too late.
  size_t take(std::span<directory::CopyReport> chunk);

  bool is_idle() const { return found_.empty(); }
  void step();
  // 0: there is something to say now.
  uint64_t next_step_ns() const;

 private:
  directory::DirectoryClient& directory_;
  std::vector<LeftRecord> found_;  // not reported yet
};

}  // namespace obj
