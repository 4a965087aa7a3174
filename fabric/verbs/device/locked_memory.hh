// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/device/locked_memory.hh -- is there room to pin what a device must reach, and what
// mends it if not. Pure but for LockedMemory::read().
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace obj::verbs {

// What the kernel counts against this process.
struct LockedMemory {
  uint64_t limit_bytes = UINT64_MAX;  // RLIMIT_MEMLOCK
  uint64_t pinned_bytes = 0;          // already
  bool is_unlimited = false;          // CAP_IPC_LOCK: the limit does not count

  // Of the process with this folder in /proc. The limit is the caller's own.
  static LockedMemory read(const std::string& process = "/proc/self");
};

// Raises the soft limit of this process to its hard limit.
void raise_locked_memory_limit();

// How to raise the limit, for each way to start a daemon.
inline constexpr const char* kLockedMemoryAdvice =
    "LimitMEMLOCK=infinity in the [Service] section of the systemd unit; in a shell `ulimit -l "
    "unlimited`; in a container `docker run --ulimit memlock=-1`; or give objd CAP_IPC_LOCK, which "
    "has no effect in a rootless container";

// Each device pins its own registration, and the kernel counts each. Nothing: there is room. Else a
// sentence with the need, the limit, and the lines that mend it for each way to start a daemon.
std::optional<std::string> locked_memory_shortage(const LockedMemory& now,
                                                  uint64_t registered_bytes, uint64_t ports);

}  // namespace obj::verbs
