// SPDX-License-Identifier: Apache-2.0
// tools/objrun/daemon.hh -- the objd process of one host, and the arguments with which it starts.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/os/unique_fd.hh"
#include "tools/child_process.hh"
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
  // If not empty, this file names the directory instead of the arguments, so a restart can change
  // it.
  std::string config_file = {};
};

// Fails if the user's arena is no size, or does not fit into the job's memory limit.
Outcome<std::vector<std::string>> daemon_arguments(const DaemonPlan& plan);

// The kernel kills the daemon when the process that started it ends.
class Daemon {
 public:
  struct Status {
    std::string directory;  // HOST:PORT; empty for a daemon that is alone
    std::string error;      // why the directory has not admitted it; empty if it has
  };

  // Takes the objd beside this program, or else the one on PATH.
  Outcome<void> start(const std::vector<std::string>& arguments, const std::string& log_path,
                      const std::string& warning_path);

  // The daemon's warning that it reads without RDMA, if one has come. warning_fd() is then
  // readable.
  std::optional<std::string> take_warning();
  int warning_fd() const { return warnings_.get(); }

  // Empty until the daemon answers on `socket`, and has tried to open its RDMA ports.
  static std::optional<Status> status(const std::string& socket);

  // Makes the daemon read its configuration and secret again. It keeps its objects and clients.
  static Outcome<void> restart(const std::string& socket);

  // Does nothing if that node is alive. Dead members would count against the directory's quorum.
  static void forget_node(const std::string& socket, uint32_t node_id);

  // After the daemon has ended, the first call returns how it ended, with the end of its log.
  std::optional<std::string> reap();

  // Sends SIGTERM, and SIGKILL at the deadline. The daemon is gone afterwards.
  void stop(uint64_t deadline_ns);

  bool is_running() const { return process_.has_value(); }

 private:
  std::optional<objtool::ChildProcess> process_;
  std::string log_path_;
  obj::UniqueFd warnings_{-1};
};

}  // namespace objrun
