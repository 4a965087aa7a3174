// SPDX-License-Identifier: Apache-2.0
// tools/objctl/exporter/listen_sockets.hh -- the TCP sockets behind one HOST:PORT.
#pragma once

#include <string>
#include <vector>

#include "base/os/unique_fd.hh"
#include "tools/objctl/io/failure.hh"

namespace objctl {

struct ListenSockets {
  std::vector<obj::UniqueFd> sockets;  // non-blocking; at least one
  std::string address;                 // HOST:PORT, with the port that the kernel chose for 0
};

// Listens on every address of HOST that this machine has. [::] accepts IPv4 too.
// REQUIRES: obj::host_port_from() accepts `address`.
Outcome<ListenSockets> listen_on(const std::string& address);

}  // namespace objctl
