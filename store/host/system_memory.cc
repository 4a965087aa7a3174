// SPDX-License-Identifier: Apache-2.0
#include "store/host/system_memory.hh"

#include <algorithm>
#include <cerrno>

#include "store/host/control_groups.hh"

namespace obj {
namespace {

// What the memory controller of one cgroup version calls its files, and the keys of memory.stat.
struct Controller {
  const char* limit;
  const char* usage;
  const char* prefix;  // of the keys that include the groups below
  const char* dirty;
  const char* writeback;
};
constexpr Controller kVersion1{"memory.limit_in_bytes", "memory.usage_in_bytes", "total_", "dirty",
                               "writeback"};
constexpr Controller kVersion2{"memory.max", "memory.current", "", "file_dirty", "file_writeback"};

// The kernel drops clean page cache when it needs room, whether it is active or not. Shared memory
// is on neither of these lists.
uint64_t clean_cache_bytes(const std::string& stat, const Controller& controller) {
  const auto value = [&](const char* key) {
    return number_after(stat, std::string(controller.prefix) + key).value_or(0);
  };
  const uint64_t cache = value("inactive_file") + value("active_file");
  return cache - std::min(cache, value(controller.dirty) + value(controller.writeback));
}

void apply_limit(const SystemFiles& files, const ControlGroup& group, const char* name,
                 SystemMemory& memory) {
  const Controller& controller = group.is_version_2 ? kVersion2 : kVersion1;
  const auto limit = files.read_number(group.folder + name);
  if (!limit) return;
  memory.usable_bytes = std::min(memory.usable_bytes, *limit);
  const std::string stat = files.read(group.folder + "memory.stat").value_or("");
  const uint64_t used = files.read_number(group.folder + controller.usage).value_or(0);
  const uint64_t held = used - std::min(clean_cache_bytes(stat, controller), used);
  const uint64_t available = *limit - std::min(held, *limit);
  memory.group_available_bytes = std::min(memory.group_available_bytes, available);
  if (available < memory.available_bytes) {
    memory.available_bytes = available;
    memory.bottleneck = group.folder + name;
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
    apply_limit(files, group, group.is_version_2 ? kVersion2.limit : kVersion1.limit, memory);
    // Above this one the kernel kills nobody, but all but stops who allocates.
    if (group.is_version_2) apply_limit(files, group, "memory.high", memory);
  }
  // systemd mounts the groups with this option from version 259 on.
  const bool is_limited = memory.usable_bytes < *total * kKiB;
  memory.counts_hugetlb =
      is_limited &&
      files.read("/proc/self/mounts").value_or("").contains(",memory_hugetlb_accounting");
  return memory;
}

}  // namespace obj
