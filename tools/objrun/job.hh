// SPDX-License-Identifier: Apache-2.0
// tools/objrun/job.hh -- what a launcher's environment says about the job and this rank. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/objrun/outcome.hh"

namespace objrun {

using Environment = std::map<std::string, std::string>;

enum class LauncherKind { kNone, kOpenMpi, kHydra, kSlurm };

struct Job {
  LauncherKind launcher = LauncherKind::kNone;
  std::string id;    // equal on all ranks of one launch and on no others; empty: one rank, any id
  std::string host;  // this host's name, without its domain
  std::string slot;  // tells two launcher daemons of the job apart that share a host name
  uint32_t rank = 0;
  uint32_t ranks = 1;
  uint32_t local_ranks = 1;        // on this host
  std::vector<std::string> hosts;  // all of them, if the environment lists them

  // Slurm kills what is left of a step on a host when the tasks there have ended, and Hydra's
  // proxy, which may be such a task, ends with its ranks. Open MPI's daemons stay for the job.
  bool ranks_must_linger() const {
    return launcher == LauncherKind::kSlurm || launcher == LauncherKind::kHydra;
  }
};

// The innermost launcher: mpirun inside a Slurm allocation passes on Slurm's variables too.
LauncherKind launcher_kind(const Environment& environment);

// A variable that the launcher gives to its ranks and does not have itself, as NAME=VALUE.
std::string launcher_mark(const Environment& environment);

// `launcher_command`: the arguments of the launcher's process on this host. Only they identify a
// job of Hydra.
Outcome<Job> identify_job(const Environment& environment, const std::string& host_name,
                          const std::vector<std::string>& launcher_command);

// The memory that Slurm grants the job on this host, enforced or not. 0: no limit is known.
uint64_t granted_memory_bytes(const Environment& environment);

// Slurm's notation: "a,n[08-10,12]" is a, n08, n09, n10 and n12.
Outcome<std::vector<std::string>> expand_host_list(std::string_view text);

// "node1" for "node1.example.org". A numeric address stays whole.
std::string short_host_name(const std::string& name);

}  // namespace objrun
