// SPDX-License-Identifier: Apache-2.0
// tools/objbench/load/shuffle_command.hh -- `objbench shuffle`: an all-to-all, every byte checked.
#pragma once

#include <string>
#include <vector>

#include "tools/objbench/harness/supervisor.hh"
#include "tools/objbench/load/shuffle_plan.hh"

namespace objbench {

struct ShuffleOptions {
  ShuffleSpec spec;  // its ratio is not used
  std::vector<double> ratios = {0.5, 2, 10};
  std::string directory;           // for the spill directories; empty: $TMPDIR
  std::string transports = "tcp";  // UCX_TLS
  std::string objd;                // empty: find one
  bool as_json = false;
};

// Prints on standard output; problems on standard error. Returns the exit status: 2 for wrong
// options, 1 if a shuffle failed.
int run_shuffle(const ShuffleOptions& options, Supervisor& supervisor);

}  // namespace objbench
