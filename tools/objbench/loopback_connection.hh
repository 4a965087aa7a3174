// SPDX-License-Identifier: Apache-2.0
// tools/objbench/loopback_connection.hh -- both ends of a TCP connection within this machine.
#pragma once

#include "base/unique_fd.hh"
#include "tools/objbench/outcome.hh"

namespace objbench {

struct LoopbackConnection {
  static Outcome<LoopbackConnection> create();

  obj::UniqueFd reader;
  obj::UniqueFd source;
};

}  // namespace objbench
