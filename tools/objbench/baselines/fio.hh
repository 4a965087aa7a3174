// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/fio.hh -- yardstick: what fio gets out of the file system that is
// spilled to.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/outcome.hh"

namespace objbench {

struct FioSpec {
  std::vector<std::string> files;  // written before; those of objd, whose place on disk matters
  std::string mode;                // as --rw takes it: "write", "read", "randread"
  uint64_t block_bytes = 1 << 20;
  uint32_t depth = 16;
  uint64_t moved_bytes = uint64_t{1} << 30;
};

struct FioResult {
  double bytes_per_second = 0;
  double operations_per_second = 0;
  std::string version;  // "fio-3.33"
  std::string memory;   // what its buffers are made of
};

// Where the program is, or which package has it.
Outcome<std::string> find_fio();

// io_uring and O_DIRECT; what it writes is durable in the end. Huge pages decide how fast O_DIRECT
// is, so fio gets its buffers on those where there are free ones, and registered if it may lock as
// much. Its report and log go beside the first file, and stay.
//
// REQUIRES: no path has a ':'.
// Fails, with the package to install, where the program is not there.
Outcome<FioResult> run_fio(const FioSpec& spec);

}  // namespace objbench
