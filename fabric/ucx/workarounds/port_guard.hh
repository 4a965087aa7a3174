// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/workarounds/port_guard.hh -- keeps from UCX's listening socket what UCX 1.13 would
// abort on.
#pragma once

#include <sys/socket.h>

#include "base/result.hh"
#include "fabric/port_rules.hh"

namespace obj::ucx {

// Applies the rules to a socket on which UCX listens already. It also resets the connections that
// UCX has accepted there from other networks, and drops what they have sent. kSystem.
Result<void> restrict_listener(int listener, const PortRules& rules);

// A filter on a listening socket of this process, and so on all that it accepts: the kernel drops
// segments that are no first message of UCX's connection manager (u64 length, u64 status, and
// exactly `length` bytes, 1 to 65535). A scanner's or a lost client's bytes never reach UCX, which
// asserts on them. Bulk data goes over other sockets.
//
// Not a protection against bytes that were made to pass; see docs/internals/ucx.md.
class PortGuard {
 public:
  // Guards `listener`, which listens at `address`. The rules stay in force. kSystem.
  static Result<PortGuard> create(int listener, const sockaddr_storage& address,
                                  const PortRules& rules);

  // The dialler's second and last message has a length of 0, which would abort UCX as a first one.
  // Called once its first is in, and before UCX answers that, so that none is ever dropped.
  // kNotFound: `peer` has hung up.
  Result<void> admit_last_message(const sockaddr_storage& peer);

 private:
  PortGuard(const sockaddr_storage& address, int fd) : address_(address), last_found_(fd) {}

  static constexpr int kNeighbours = 64;

  sockaddr_storage address_;
  int last_found_;  // descriptor
};

}  // namespace obj::ucx
