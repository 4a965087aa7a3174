// SPDX-License-Identifier: Apache-2.0
// tools/objctl/doctor/usable_memory.cc -- the memory that objd may use, as objd itself finds it
// out.
#include "store/host/shared_memory.hh"
#include "store/host/system_memory.hh"
#include "tools/objctl/doctor/gathering.hh"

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

bool gets_transparent_pages() {
  const auto memory = obj::SharedMemory::create("objctl-trial", uint64_t{2} << 20,
                                                obj::PageKind::kTransparent, {.collapse = true});
  return memory && obj::transparent_bytes(obj::SystemFiles(), memory->mapping.bytes()) > 0;
}

}  // namespace objctl
