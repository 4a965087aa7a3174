// SPDX-License-Identifier: Apache-2.0
// tools/objbench/harness/daemon_binary.hh -- which objd a measurement starts.
#pragma once

#include <string>

#include "tools/outcome.hh"

namespace objbench {

// The objd that a measurement starts: `chosen` if it is not empty; else the project's objd.
Outcome<std::string> find_daemon_binary(const std::string& chosen);

}  // namespace objbench
