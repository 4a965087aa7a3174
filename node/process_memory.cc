// SPDX-License-Identifier: Apache-2.0
#include "node/process_memory.hh"

#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>

#include "base/parse.hh"
#include "store/host/system_memory.hh"
#include "store/object_table.hh"
#include "store/shared/hint_table.hh"

// Null in a program without mimalloc, such as a sanitizer build.
extern "C" [[gnu::weak]] void mi_collect(bool force);

namespace obj {
namespace {

// The resident code of objd and its libraries.
constexpr uint64_t kProgramBytes = uint64_t{16} << 20;
// Page tables take 8 bytes for each page of 4 KiB.
constexpr uint64_t kPageTableShare = 512;

std::string limit_text(uint64_t limit_bytes, bool is_set) {
  return "memory_limit is " + size_text(limit_bytes) +
         (is_set ? "" : " (that of the control group or the machine)");
}

std::expected<std::unique_ptr<ProcessMemory>, std::string> open_gauge(uint64_t limit_bytes,
                                                                      uint64_t fixed_bytes) {
  UniqueFd statm(::open("/proc/self/statm", O_RDONLY | O_CLOEXEC));
  if (statm.get() < 0) {
    return std::unexpected(std::string("memory_limit needs /proc/self/statm: ") +
                           std::strerror(errno) + "; mount /proc");
  }
  return std::make_unique<ProcessMemory>(std::move(statm), limit_bytes, fixed_bytes);
}

// The one page of a table without hints is part of kProgramBytes.
uint64_t hint_bytes(uint32_t hints) {
  return HintTable::bytes_for(hints) - HintTable::bytes_for(0);
}

// Nothing of it grows with the objects.
std::expected<uint64_t, std::string> fixed_bytes_of(const NodeConfig& config, uint64_t limit_bytes,
                                                    uint64_t arena_bytes) {
  const uint64_t table_bytes = ObjectTable::segment_bytes_for(config.objects_max);
  const uint32_t hints = config.cluster.is_alone() ? 0 : config.cluster.hints_max.value_or(0);
  const uint64_t own_bytes = kProgramBytes + arena_bytes / kPageTableShare + hint_bytes(hints);
  const uint64_t fixed_bytes = arena_bytes + table_bytes + own_bytes;
  if (fixed_bytes + MemoryLimit::kRoomBytesMin <= limit_bytes) return fixed_bytes;
  return std::unexpected(limit_text(limit_bytes, config.memory_limit_bytes > 0) +
                         ", but the arena needs " + size_text(arena_bytes) + ", the object table " +
                         size_text(table_bytes) + " and objd itself at least " +
                         size_text(own_bytes + MemoryLimit::kRoomBytesMin) +
                         ": raise the limit, or lower object_store_memory or objects_max" +
                         (hints > 0 ? " or hints_max" : ""));
}

// The table takes a sixteenth of the room at most, so it never keeps a node from starting.
uint32_t default_hints(const NodeConfig& config, uint64_t room_bytes) {
  auto hints = static_cast<uint32_t>(
      std::clamp<uint64_t>(uint64_t{4} * config.objects_max, 1 << 18, HintTable::kEntriesDefault));
  while (hint_bytes(hints) > room_bytes / 16) hints /= 2;
  return hints;
}

}  // namespace

std::expected<void, std::string> ProcessMemory::check(const NodeConfig& config) {
  if (config.memory_limit_bytes == 0) return {};
  const auto fixed =
      fixed_bytes_of(config, config.memory_limit_bytes, config.object_store_memory_bytes);
  if (!fixed) return std::unexpected(fixed.error());
  return {};
}

std::expected<std::unique_ptr<ProcessMemory>, std::string> ProcessMemory::open(
    const NodeConfig& config, const Arena& arena) {
  const bool is_set = config.memory_limit_bytes > 0;
  const uint64_t limit_bytes = is_set ? config.memory_limit_bytes : usable_memory_bytes();
  // A control group counts pages of the kernel's pool only if it was mounted so.
  const auto system = SystemMemory::read(SystemFiles());
  const bool is_counted =
      is_set || arena.page_size() == PageSize::kSystem || (system && system->counts_hugetlb);
  const auto fixed = fixed_bytes_of(config, limit_bytes, is_counted ? arena.bytes().size() : 0);
  if (!fixed) return std::unexpected(fixed.error());
  const bool chooses = !config.cluster.is_alone() && !config.cluster.hints_max;
  const uint32_t chosen =
      chooses ? default_hints(config, limit_bytes - *fixed - MemoryLimit::kRoomBytesMin) : 0;
  auto memory = open_gauge(limit_bytes, *fixed + hint_bytes(chosen));
  if (memory) (*memory)->hints_ = config.cluster.hints_max.value_or(chosen);
  return memory;
}

std::expected<std::unique_ptr<ProcessMemory>, std::string> ProcessMemory::open_for_directory(
    uint64_t limit_bytes) {
  constexpr uint64_t kLeastBytes = kProgramBytes + MemoryLimit::kRoomBytesMin;
  const uint64_t bytes = limit_bytes > 0 ? limit_bytes : usable_memory_bytes();
  // Its tables grow by huge pages, and two may take one each at the ceiling.
  constexpr uint64_t kGrowthBytes = uint64_t{4} << 20;
  if (bytes >= kLeastBytes) {
    return open_gauge(bytes, kProgramBytes + std::min(kGrowthBytes, bytes - kLeastBytes));
  }
  return std::unexpected(limit_text(bytes, limit_bytes > 0) + ", but objdir needs at least " +
                         size_text(kLeastBytes) + ": raise the limit");
}

// The file begins with three numbers of pages: mapped, resident, and resident with a file.
uint64_t ProcessMemory::private_bytes() {
  std::array<char, 128> text{};
  const ssize_t length = ::pread(statm_.get(), text.data(), text.size(), 0);
  const char* const end = text.data() + std::max<ssize_t>(length, 0);
  const char* next = text.data();
  std::array<uint64_t, 3> pages{};
  for (uint64_t& number : pages) {
    next = std::from_chars(next, end, number).ptr;
    if (next != end) next++;
  }
  return (pages[1] - std::min(pages[1], pages[2])) * static_cast<uint64_t>(::getpagesize());
}

// mimalloc trims the heap of the calling thread. The core and the directory each call this.
void ProcessMemory::trim() {
  if (mi_collect != nullptr) mi_collect(true);
  ::malloc_trim(0);  // C libraries use this heap where mimalloc replaces only new and delete
}

}  // namespace obj
