// SPDX-License-Identifier: Apache-2.0
// tools/objrun/job.hh -- what a launcher's environment says about the job and this rank. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/outcome.hh"

namespace objrun {

using Environment = std::map<std::string, std::string>;

// kOther: the options, or RANK and WORLD_SIZE alone, describe the job.
enum class LauncherKind { kNone, kTorchrun, kOpenMpi, kHydra, kFlux, kPals, kSlurm, kOther };

// What the command line says about the job. An empty text is an option that was not given.
struct JobOptions {
  // Each is a number, or the name of a variable that holds one.
  std::string rank = {};
  std::string ranks = {};
  std::string local_ranks = {};

  std::string coordinator_host = {};
  std::string coordinator_port = {};
};

struct Job {
  LauncherKind launcher = LauncherKind::kNone;
  std::string id;    // equal on all ranks of one launch and on no others; empty: one rank, any id
  std::string host;  // this host's name, without its domain
  std::string slot;  // tells two launcher daemons of the job apart that share a host name
  uint32_t rank = 0;
  uint32_t ranks = 1;
  uint32_t local_ranks = 1;        // on this host, at least: further ones are counted as they come
  uint32_t ranks_per_host = 1;     // an estimate, where the launcher gives no better local_ranks
  std::vector<std::string> hosts;  // all of them, if the environment lists them

  // Schedulers and container runtimes kill what is left on a host when their tasks there have
  // ended, and a launcher's agent, which may be such a task, ends with its ranks. Only Open MPI's
  // daemons are known to stay for the job.
  bool ranks_must_linger() const {
    return launcher != LauncherKind::kNone && launcher != LauncherKind::kOpenMpi;
  }
};

// The innermost launcher: mpirun inside a Slurm allocation passes on Slurm's variables too. `outer`
// is the environment of its process, and so has the variables of the launchers around it.
LauncherKind launcher_kind(const Environment& environment, const Environment& outer = {});

// One variable for each launcher that this process runs under. A launcher gives its own to its
// ranks, and does not have it itself.
Environment launcher_marks(const Environment& environment);

// For a task of Slurm whose job was submitted by a rank of another launcher.
Environment without_outer_launchers(Environment environment);

// `launcher_command`: the arguments of the launcher's process on this host. Only they identify a
// job of MPICH. Fails rather than take a rank of another launcher for a job of its own.
Outcome<Job> identify_job(const Environment& environment, const std::string& host_name,
                          const std::vector<std::string>& launcher_command,
                          const JobOptions& options = {}, const Environment& outer = {});

// Whether `command` runs torchrun or the like for several hosts, so that it is only part of a job.
bool launches_part_of_job(const std::vector<std::string>& command, const Environment& environment);

// The memory that Slurm grants the job on this host, enforced or not. It is 0 if no limit is known.
uint64_t granted_memory_bytes(const Environment& environment);

// Slurm's notation: "a,n[08-10,12]" is a, n08, n09, n10 and n12.
Outcome<std::vector<std::string>> expand_host_list(std::string_view text);

// "node1" for "node1.example.org". A numeric address stays whole.
std::string short_host_name(const std::string& name);

}  // namespace objrun
