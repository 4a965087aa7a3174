// SPDX-License-Identifier: Apache-2.0
// client/rpc/daemon_line.hh -- where a client hears from the daemon while it sleeps: bell and
// socket.
#pragma once

#include <cstdint>

namespace obj::client {

// Lifetime: the descriptors must outlive it.
// Threads:  sleep() by one at a time; the rest by any.
class DaemonLine {
 public:
  enum class Heard : uint8_t { kBell, kHangUp, kNothing };

  DaemonLine(int socket, int bell) : socket_(socket), bell_(bell) {}

  // Sleeps until the daemon rings, is gone, or `deadline_ns` (kForeverNs: none). Silences the bell.
  // A signal may end it early with kNothing.
  Heard sleep(uint64_t now_ns, uint64_t deadline_ns) const;

  int socket() const { return socket_; }
  int bell() const { return bell_; }
  // REQUIRES: no other thread is in sleep().
  void silence_bell() const;

  bool is_hung_up() const;
  // Ends the session for the daemon too.
  void hang_up() const;
  // The same, and returns when the daemon has let go of what was the session's; after a second if
  // it does not.
  void take_leave() const;
  // Returns when the daemon's process has ended; after a second if it does not.
  void await_exit() const;

 private:
  int socket_;
  int bell_;
};

}  // namespace obj::client
