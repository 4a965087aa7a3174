// SPDX-License-Identifier: Apache-2.0
// node/restart/successor.hh -- the installed program, which a restart checks and then becomes.
#pragma once

#include <sched.h>

#include <span>
#include <string>
#include <vector>

#include "node/base/config.hh"

namespace obj {

class Bequest;

// Follows the daemon's own arguments. The program reads a manifest with Settings on its standard
// input, and prints kCanTakeOver, or why it cannot.
inline constexpr const char* kCheckRestartFlag = "--check-restart";
inline constexpr const char* kCanTakeOver = "objd can take over";

// Threads: any; immutable.
class Successor {
 public:
  // Call it at the start, after Inheritance::receive(): it notes how this process was started.
  // `installed` is the program's path; empty: the one by which this process was started.
  Successor(std::span<char* const> arguments, const std::string& installed);

  // Runs the program's check, and blocks for up to a minute. Why it failed; empty: it passed.
  [[nodiscard]] std::string check(int manifest_fd) const;
  // Replaces this process by the program. If that is gone by now, by the one that is running,
  // with the settings `shown`.
  [[noreturn]] void become(Bequest& bequest, std::span<const ShownSetting> shown) const;

 private:
  std::string program_;
  std::vector<std::string> arguments_;
  std::vector<int> foreign_;  // descriptors that the parent has passed on
  cpu_set_t cpus_{};          // before the NUMA placement
};

}  // namespace obj
