// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/workarounds/late_requests.hh -- keeps requests from reaching a destroyed listener.
//
// UCX accepts connections and reads their requests on a thread of its own. It hands a request to
// the listener that accepted its connection, also if that listener has been freed.
#pragma once

#include <fcntl.h>
#include <sys/socket.h>
#include <ucs/async/async_fwd.h>

#include <functional>
#include <vector>

#include "base/os/unique_fd.hh"
#include "fabric/ucx/workarounds/own_sockets.hh"

namespace obj::ucx {

// Returns whether this process has any connection at `port`, which is in network order.
inline bool shut_down_connections_at(in_port_t port) {
  bool has_any = false;
  for (int fd = descriptors_end() - 1; fd >= 0; fd--) {
    if (!is_at(fd, port) || listens(fd)) continue;
    has_any = true;
    // UCX may close it meanwhile, and another thread may open something else in its place.
    const UniqueFd held(::fcntl(fd, F_DUPFD_CLOEXEC, 0));
    if (is_at(held.get(), port)) ::shutdown(held.get(), SHUT_RDWR);
  }
  return has_any;
}

// Makes UCX accept nothing more at `port`, and ends the connections there. It calls `turn` until
// UCX has closed them, or until that returns false. `turn` must run the worker and reject requests.
inline void clear_port(in_port_t port, const std::function<bool()>& turn) {
  std::vector<int> listening = listening_sockets();
  // The removal waits for an accept() that is under way.
  std::erase_if(listening, [port](int fd) {
    return !is_at(fd, port) || ::ucs_async_remove_handler(fd, 1) != UCS_OK;
  });
  while (turn() && shut_down_connections_at(port)) {
  }
  // UCX complains if the listener has no handler at its end.
  for (const int fd : listening) {
    ::ucs_async_set_event_handler(
        UCS_ASYNC_MODE_THREAD_SPINLOCK, fd, 0, [](int, ucs_event_set_types_t, void*) {}, nullptr,
        nullptr);
  }
}

}  // namespace obj::ucx
