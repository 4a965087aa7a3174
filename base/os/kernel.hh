// SPDX-License-Identifier: Apache-2.0
// base/os/kernel.hh -- the names of what Linux has gained since 4.18, for builds with older
// headers.
//
// The running kernel may lack any of it. docs/deployment.md, "Hosts", has each fallback.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/os/unique_fd.hh"

// These numbers are the same on all architectures that objd runs on.
// NOLINTBEGIN(modernize-macro-to-enum): the system's headers may define them too
#ifndef F_SEAL_FUTURE_WRITE
#define F_SEAL_FUTURE_WRITE 0x0010  // Linux 5.1
#endif
#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434  // 5.3
#endif
#ifndef STATX_ATTR_MOUNT_ROOT
#define STATX_ATTR_MOUNT_ROOT 0x2000  // 5.8
#endif
#ifndef MADV_POPULATE_READ
#define MADV_POPULATE_READ 22  // 5.14
#define MADV_POPULATE_WRITE 23
#endif
#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25  // 6.1
#endif
// NOLINTEND(modernize-macro-to-enum)

namespace obj {

// A descriptor that becomes readable when the process ends, or none with errno set. It is not
// glibc's pidfd_open(), which version 2.36 declares without extern "C".
inline UniqueFd open_process(pid_t pid) {
  return UniqueFd(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
}

}  // namespace obj
