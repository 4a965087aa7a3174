// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/private_daemon.hh -- an objd of our own, for one measurement.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

#include "tools/child_process.hh"
#include "tools/outcome.hh"

namespace objbench {

// Started on a socket in a directory of ours, with objd's default pages, and without the
// machine's configuration file. The destructor stops it.
class PrivateDaemon {
 public:
  struct Options {
    std::string binary;
    std::string directory;      // for socket and log
    uint64_t memory_bytes = 0;  // of the arena
    uint32_t objects_max = 0;
    std::vector<std::string> arguments = {};    // further flags
    std::vector<std::string> environment = {};  // NAME=value
    // False: the arena gets the pages that objd's defaults give on a machine with no huge page
    // pool.
    bool uses_huge_page_pool = true;
  };

  // Returns once clients can connect. Fails where the memory is not there, or with objd's last
  // words.
  static Outcome<PrivateDaemon> start(const Options& options);

  PrivateDaemon(PrivateDaemon&&) noexcept = default;
  PrivateDaemon& operator=(PrivateDaemon&&) = delete;
  ~PrivateDaemon();

  const std::string& socket() const { return socket_; }
  pid_t pid() const { return process_.pid(); }
  // Sends SIGTERM, once. The destructor waits for the end.
  void begin_stop();
  void kill() const;

  // Why it is gone: its fate and last words. Empty if it still runs after the time given.
  std::string obituary(int timeout_ms);
  // Returns `outcome`. If it is a failure and the daemon has died, the message says how.
  template <class T>
  Outcome<T> explain(Outcome<T> outcome) {
    if (!outcome) outcome.error() = with_obituary(outcome.error());
    return outcome;
  }

 private:
  PrivateDaemon(const Options& options, ChildProcess process);
  std::string with_obituary(const std::string& sentence);

  std::string socket_;
  std::string log_;
  ChildProcess process_;
  bool is_stopping_ = false;
};

// The objd that a measurement starts: `chosen` if it is not empty; else the project's objd.
Outcome<std::string> find_daemon_binary(const std::string& chosen);

// CPU time of all threads of a process so far, as the scheduler counts it: to the nanosecond.
Outcome<uint64_t> run_time_ns(pid_t pid);

}  // namespace objbench
