// SPDX-License-Identifier: Apache-2.0
// tools/objrun/process.hh -- what objrun reads about processes, and does to its own.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "tools/objrun/job.hh"

namespace objrun {

// objrun's own failures, with the numbers that env(1) and timeout(1) use.
inline constexpr int kExitFailure = 125;
inline constexpr int kExitNotExecutable = 126;
inline constexpr int kExitNotFound = 127;

// The launcher's process on this host: mpirun, orted, slurmstepd, torchrun and the like.
class LauncherProcess {
 public:
  // The nearest ancestor whose environment lacks one of `marks`, so shells in between are passed
  // over. The result is unknown if there are no marks or that ancestor is an init system.
  static LauncherProcess find(const Environment& marks);

  // Tells the process from all others of this host, also from earlier ones and across containers.
  std::string identity() const;
  // Unknown if that process is in another PID namespace.
  static LauncherProcess with_identity(const std::string& identity);

  // The environment of `pid` if that is this process, or an ancestor below the launcher. Else
  // empty.
  Environment environment_below(pid_t pid) const;

  pid_t pid() const { return pid_; }  // 0: unknown
  bool has_ended() const;             // false if it is unknown
  std::vector<std::string> command() const;
  Environment environment() const;  // empty if it is unknown or hidden

 private:
  pid_t pid_ = 0;
  std::string start_time_;  // tells it from a later process with its pid
};

Environment current_environment();

// The whole file. Empty if it cannot be read.
std::string read_file(const std::string& path);

// Closes every descriptor from 3 up, but for `kept`.
void close_other_descriptors(const std::vector<int>& kept);

void redirect_to_null(int fd);

// Changes what ps(1) shows for a forked helper, so that signals by name find the right process.
// Overwrites the process's arguments.
void set_process_title(const std::string& title);

// Replaces the process. If that fails: prints why, and exits with 126 or 127.
[[noreturn]] void execute(const std::vector<std::string>& command);

// Writes "objrun: TEXT" to standard error in one piece.
void complain(const std::string& text);

}  // namespace objrun
