// SPDX-License-Identifier: Apache-2.0
// fabric/ucx/gate/socket_calls.hh -- takes libucs's socket calls, and hands each to its gate.
#pragma once

#include <mutex>

namespace obj::ucx {

class Gate;

namespace socket_calls {

// Guards all gates and their sockets. UCX's own thread takes it too.
[[nodiscard]] std::unique_lock<std::mutex> lock();

// The gate whose worker this thread drives, and which gets the sockets that UCX opens on it.
inline constinit thread_local Gate* current = nullptr;

// These need the lock.
// False: the calls of this UCX cannot be redirected.
bool add(Gate& gate);
void remove(Gate& gate);
// Sends and receives on a descriptor go straight to libc, unless it is watched.
void watch(int fd);
void unwatch(int fd);

}  // namespace socket_calls
}  // namespace obj::ucx
