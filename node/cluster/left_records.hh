// SPDX-License-Identifier: Apache-2.0
// node/cluster/left_records.hh -- what the directories are told of records that dead nodes left on
// shared storage, in the name of those.
#pragma once

#include <cstdint>
#include <deque>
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
  // They are no part of the inventory, since finding them takes a while.
  void on_found(const std::vector<LeftRecord>& records);
  void on_removed(const LeftRecord& record, uint64_t now_ns);

  void step(uint64_t now_ns);
  // 0: there is something to say now.
  uint64_t next_step_ns() const;

 private:
  struct Removed {
    ObjectId id;
    directory::NodeId writer;
    uint64_t again_ns;
  };

  directory::DirectoryClient& directory_;
  std::vector<LeftRecord> found_;  // not reported yet
  // Said twice: a directory that was waiting for an inventory, or had yet to hear of the writer's
  // death, has passed over the first time.
  std::deque<Removed> removed_;
};

}  // namespace obj
