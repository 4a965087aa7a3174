// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/daemon_binary.hh -- which objd a measurement starts.
#pragma once

#include <string>

#include "tools/outcome.hh"

namespace objbench {

// This very program's file.
std::string own_binary();

// A program of the project: of the same build tree, of the same directory, or of $PATH.
Outcome<std::string> find_own_program(const std::string& name);

// `chosen` if it is not empty; else the project's objd.
Outcome<std::string> find_daemon_binary(const std::string& chosen);

}  // namespace objbench
