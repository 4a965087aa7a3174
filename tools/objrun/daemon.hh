// SPDX-License-Identifier: Apache-2.0
// tools/objrun/daemon.hh -- the objd process of one host.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/child_process.hh"
#include "tools/outcome.hh"

namespace objrun {

// The kernel kills the daemon when the process that started it ends.
class Daemon {
 public:
  struct Status {
    std::string directory;  // HOST:PORT; empty for a daemon that is alone
    std::string trouble;    // why the directory is not connected; empty if it is
  };

  // Takes the objd beside this program, or else the one on PATH.
  Outcome<void> start(const std::vector<std::string>& arguments, const std::string& log_path);

  // Empty until the daemon answers on `socket`.
  static std::optional<Status> status(const std::string& socket);

  // If the daemon has ended: how, with the end of its log. Returns that once.
  std::optional<std::string> reap();

  // Sends SIGTERM, and SIGKILL at the deadline. The daemon is gone afterwards.
  void stop(uint64_t deadline_ns);

  bool is_running() const { return process_.has_value(); }

 private:
  std::optional<objtool::ChildProcess> process_;
  std::string log_path_;
};

}  // namespace objrun
