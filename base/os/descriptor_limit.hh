// SPDX-License-Identifier: Apache-2.0
// base/os/descriptor_limit.hh -- how many descriptors this process may have open.
#pragma once

#include <sys/resource.h>

#include <cstdint>

namespace obj {

inline uint64_t descriptors_max() {
  rlimit files{RLIM_INFINITY, RLIM_INFINITY};
  static_cast<void>(::getrlimit(RLIMIT_NOFILE, &files));
  return files.rlim_cur;
}

}  // namespace obj
