// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/spill_load.hh -- objects of one size to storage and back.
#pragma once

#include <cstdint>
#include <string>

#include "tools/objbench/harness/spill_stage.hh"

namespace objbench {

struct SpillSpec {
  uint64_t size_bytes = 1 << 20;
  uint64_t total_bytes = uint64_t{1} << 30;
  uint64_t memory_bytes = uint64_t{256} << 20;  // of the arena
  uint32_t in_flight = 32;                      // gets
  uint32_t copies = 1;
  std::string compression = "none";

  uint64_t objects() const { return total_bytes / size_bytes; }
};

// How much storage a run takes, at most.
uint64_t disk_bytes(const SpillSpec& spec);

// What the command line got wrong: objects that do not fit the arena, or all of which do.
Outcome<void> check(const SpillSpec& spec);

struct SpillTally {
  SpillPass write;
  SpillPass read;    // in the order in which they were written
  SpillPass random;  // those that are not in memory after that
  std::string pages;
  std::string driver;
};

// Writes all objects, reads them in order, and then in random order, on a daemon of its own.
//
// Sockets are in `directory`, what is spilled in `storage`, where it stays. REQUIRES: check(spec)
// succeeds.
Outcome<SpillTally> run_spill_load(const SpillSpec& spec, const std::string& objd,
                                   const std::string& directory, const std::string& storage);

}  // namespace objbench
