// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/command_output.hh -- exit statuses and printing that all subcommands
// share.
#pragma once

#include <fmt/format.h>

#include <cstdio>
#include <string>

#include "tools/objbench/harness/machine.hh"

namespace objbench {

inline constexpr int kFailed = 1;
inline constexpr int kUsageError = 2;

// Prints the message on standard error and returns `exit_status`.
inline int fail(int exit_status, const std::string& message) {
  fmt::print(stderr, "objbench: {}\n", message);
  return exit_status;
}

// Flushes, so that each result of a long run appears as soon as it is measured.
inline void print(const std::string& text) {
  static_cast<void>(std::fputs(text.c_str(), stdout));
  static_cast<void>(std::fflush(stdout));
}

// With --json the description goes to standard error, so standard output holds only the report.
inline void print_machine(const std::string& objd, bool as_json) {
  fmt::print(as_json ? stderr : stdout, "{}\n", machine_text(objd));
}

}  // namespace objbench
