// SPDX-License-Identifier: Apache-2.0
// tools/objbench/baselines/loopback_tcp.hh -- baselines: what plain TCP does within this machine.
#pragma once

#include <netinet/in.h>

#include <cstdint>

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

// bytes/s from a process that sends `size_bytes` again and again to this one, which receives them
// into warm memory: the median of `passes`. REQUIRES: this process has one thread.
Outcome<double> raw_tcp_stream_bytes_per_second(uint64_t size_bytes, uint32_t passes);

// The path of a remote get without any work on it: p50 in us. A client asks a second process
// through a word of shared memory, and that asks a third for 4 KiB over TCP. They have the CPUs
// that a figure's client and nodes have, and poll as those do.
Outcome<double> bare_get_us();

// The same for a direct read: this process asks a second one for so many bytes.
Outcome<double> bare_read_us(size_t size_bytes, size_t count);

}  // namespace objbench
