// SPDX-License-Identifier: Apache-2.0
// tools/objctl/cli/command_line.hh -- turns arguments into an Invocation, and carries that out.
#pragma once

#include <any>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tools/objctl/io/failure.hh"

namespace objctl {

struct GlobalOptions {
  std::string socket;  // empty: where libobj looks
  bool json = false;
  std::optional<int32_t> timeout_ms;  // nothing: the command's own default; negative: for ever
};

// What one command line asks for, checked and converted.
struct Invocation {
  GlobalOptions global;
  std::any options;  // of the command's own type
  // The value is the exit code of a command that ran, and whose answer may be "no".
  std::function<Outcome<int>(const Invocation&)> run;
};

// What to say instead of doing anything: help, the version, or what is wrong with the arguments.
struct Reply {
  int exit_code;
  std::string out;
  std::string error;
};

// `arguments`: without the program's name. It asks and prints nothing.
std::expected<Invocation, Reply> parse_command_line(const std::vector<std::string>& arguments);

// Runs the command, tells of its failure on standard error, and returns the exit code.
int carry_out(const Invocation& invocation);

// Tells of a failure on standard error; returns its exit code.
int report(const Failure& failure, const GlobalOptions& global);

}  // namespace objctl
