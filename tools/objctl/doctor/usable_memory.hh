// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/usable_memory.hh -- the memory that objd may use, as objd itself finds it
// out.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "tools/objctl/doctor/machine_facts.hh"

namespace objctl {

// memory_bytes, available_bytes and memory_limit. `daemon`: the process whose cgroup limits it;
// nothing: this one. `system_root`: where tests have their /proc and /sys.
void gather_usable_memory(std::optional<pid_t> daemon, MachineFacts& facts,
                          const std::string& system_root = "");

// Whether the kernel gives an arena transparent huge pages, by a trial with one of them.
bool gets_transparent_pages();

}  // namespace objctl
