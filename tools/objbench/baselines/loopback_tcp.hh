// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/loopback_tcp.hh -- both ends of a TCP connection within this
// machine.
#pragma once

#include <netinet/in.h>

#include "base/os/unique_fd.hh"
#include "tools/outcome.hh"

namespace objbench {

// Binds an IPv4 socket to a port of the loopback device that is free. Returns that address.
Outcome<sockaddr_in> bind_to_loopback(const obj::UniqueFd& socket);

struct LoopbackConnection {
  static Outcome<LoopbackConnection> create();

  obj::UniqueFd reader;
  obj::UniqueFd source;
};

}  // namespace objbench
