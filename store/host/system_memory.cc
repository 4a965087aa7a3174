// SPDX-License-Identifier: Apache-2.0
#include "store/host/system_memory.hh"

#include <algorithm>
#include <cerrno>

#include "store/host/control_groups.hh"

namespace obj {
namespace {

// What the memory controller of one cgroup version calls its files.
struct Controller {
  const char* limit;
  const char* usage;
  const char* inactive;  // in memory.stat: page cache that the kernel would drop first
};
constexpr Controller kVersion1{"memory.limit_in_bytes", "memory.usage_in_bytes",
                               "total_inactive_file"};
constexpr Controller kVersion2{"memory.max", "memory.current", "inactive_file"};

void apply_limit(const SystemFiles& files, const ControlGroup& group, SystemMemory& memory) {
  const Controller& controller = group.is_version_2 ? kVersion2 : kVersion1;
  const auto limit = files.read_number(group.folder + controller.limit);
  if (!limit) return;
  memory.usable_bytes = std::min(memory.usable_bytes, *limit);
  const std::string stat = files.read(group.folder + "memory.stat").value_or("");
  const uint64_t used = files.read_number(group.folder + controller.usage).value_or(0);
  const uint64_t held = used - std::min(number_after(stat, controller.inactive).value_or(0), used);
  const uint64_t available = *limit - std::min(held, *limit);
  if (available < memory.available_bytes) {
    memory.available_bytes = available;
    memory.bottleneck = group.folder + controller.limit;
  }
}

}  // namespace

Result<SystemMemory> SystemMemory::read(const SystemFiles& files, const std::string& process) {
  constexpr uint64_t kKiB = 1024;
  const auto meminfo = files.read("/proc/meminfo");
  if (!meminfo) return std::unexpected(Error{ErrorCode::kSystem, errno, "read(/proc/meminfo)"});
  const auto total = number_after(*meminfo, "MemTotal");
  const auto available = number_after(*meminfo, "MemAvailable");
  if (!total || !available) return std::unexpected(Error{ErrorCode::kSystem, 0, "/proc/meminfo"});

  SystemMemory memory{*total * kKiB, *available * kKiB, "MemAvailable"};
  for (const ControlGroup& group : control_groups(files, "memory", process)) {
    apply_limit(files, group, memory);
  }
  return memory;
}

}  // namespace obj
