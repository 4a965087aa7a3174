// SPDX-License-Identifier: Apache-2.0
// tools/objrun/daemon_plan.hh -- the arguments with which a job's objd starts. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tools/outcome.hh"

namespace objrun {

struct MemoryFacts {
  uint64_t machine_bytes = 0;
  uint64_t limit_bytes = 0;      // the least of the machine's memory and all limits on the job
  uint64_t available_bytes = 0;  // that is free now
};

struct DaemonPlan {
  std::map<std::string, std::string> settings;  // the user's
  MemoryFacts memory;
  uint32_t local_ranks = 1;
  std::string socket;
  std::vector<std::string> spill_folders;
  uint32_t node_id = 1;
  std::string address;    // to listen on, without a port; empty: the daemon is alone
  std::string directory;  // HOST:PORT; empty: this daemon runs it
  std::string secret_file;
  bool is_visitor = false;  // of --join, so it may end long before the job
};

// Fails if the user's arena is no size, or does not fit into the job's memory limit.
Outcome<std::vector<std::string>> daemon_arguments(const DaemonPlan& plan);

}  // namespace objrun
