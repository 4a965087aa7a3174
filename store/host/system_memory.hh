// SPDX-License-Identifier: Apache-2.0
// store/host/system_memory.hh -- how much memory a process may use, and how much of it is there
// now.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.hh"
#include "store/host/system_files.hh"

namespace obj {

struct SystemMemory {
  uint64_t usable_bytes;        // the machine's, or the tightest cgroup limit on it if that is less
  uint64_t available_bytes;     // that could be taken now without swapping or the OOM killer
  std::string bottleneck;       // what says so: "MemAvailable", or the cgroup's file
  bool counts_hugetlb = false;  // pages of the kernel's pool count against a cgroup's limit too
  uint64_t group_available_bytes = UINT64_MAX;  // what the cgroups' limits leave, whatever is free

  // From /proc/meminfo and the memory limits of the process's cgroup and its ancestors, version 2
  // and 1. `process`: a pid, or this one. kSystem if /proc/meminfo cannot be read.
  static Result<SystemMemory> read(const SystemFiles& files, const std::string& process = "self");
};

}  // namespace obj
