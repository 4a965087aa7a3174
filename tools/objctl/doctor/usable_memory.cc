// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/doctor/usable_memory.hh"

#include "store/system_memory.hh"

namespace objctl {

void gather_usable_memory(std::optional<pid_t> daemon, MachineFacts& facts,
                          const std::string& system_root) {
  const std::string process = daemon ? std::to_string(*daemon) : "self";
  const auto memory = obj::SystemMemory::read(obj::SystemFiles(system_root), process);
  if (!memory) return;
  facts.memory_bytes = memory->usable_bytes;
  facts.available_bytes = memory->available_bytes;
  if (memory->bottleneck.starts_with('/')) facts.memory_limit = memory->bottleneck;
}

}  // namespace objctl
