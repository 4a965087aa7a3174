// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/spill_command.hh -- `objbench spill`: to storage and back, by object size.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/objbench/harness/supervisor.hh"

namespace objbench {

struct SpillOptions {
  std::vector<uint64_t> sizes_bytes = {4 << 10, 64 << 10, 1 << 20};
  uint64_t total_bytes = 0;  // of each size; 0: 1 GiB, or 4 arenas if that is more
  uint64_t memory_bytes = uint64_t{256} << 20;  // of the arena
  uint32_t in_flight = 0;                       // gets; 0: 32, or as many as fit
  uint32_t copies = 1;
  std::string compression = "none";
  std::string directory;  // where objects are spilled; empty: the one for temporary files
  std::string objd;       // the daemon's binary; empty: find one
  bool compare = false;   // with fio
  bool as_json = false;
};

// Prints on standard output; problems on standard error. Returns the exit status: 2 for what the
// caller got wrong, 1 if the load failed.
int run_spill(const SpillOptions& options, Supervisor& supervisor);

}  // namespace objbench
