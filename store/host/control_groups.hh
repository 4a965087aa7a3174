// SPDX-License-Identifier: Apache-2.0
// store/host/control_groups.hh -- the control groups that limit a process, and the CPUs they leave
// it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "store/host/system_files.hh"

namespace obj {

struct ControlGroup {
  std::string folder;  // ends in a slash; it may not exist
  bool is_version_2;
};

// The groups of `process` (a pid, or "self") for `controller`, and their ancestors, since a limit
// holds for all groups below it.
std::vector<ControlGroup> control_groups(const SystemFiles& files, const std::string& controller,
                                         const std::string& process = "self");

// How many CPUs this process can keep busy: those of its affinity mask, or the tightest quota of
// its control groups, rounded down. At least 1.
uint32_t usable_cpus(const SystemFiles& files = SystemFiles());

}  // namespace obj
