// SPDX-License-Identifier: Apache-2.0
#include "base/os/pages.hh"

#include <linux/mempolicy.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <istream>
#include <string>
#include <string_view>

#include "base/os/kernel.hh"
#include "base/os/memory_file.hh"

namespace obj {
namespace {

// For kernels before 5.14. Reading and writing back keeps the content; volatile keeps the access.
void touch_pages(std::span<std::byte> memory) {
  constexpr size_t kSmallestPage = 4096;
  for (size_t at = 0; at < memory.size(); at += kSmallestPage) {
    volatile std::byte& byte = memory[at];
    byte = byte;
  }
}

// Returns 0 or an errno.
int fault_in(std::span<std::byte> memory) {
  while (::madvise(memory.data(), memory.size(), MADV_POPULATE_WRITE) != 0) {
    if (errno == EINVAL) {
      touch_pages(memory);
      return 0;
    }
    if (errno != EINTR && errno != EAGAIN) return errno;
  }
  return 0;
}

// Collapsing needs one small page to be present, and puts the huge page on that page's NUMA node.
void collapse_slice(std::span<std::byte> slice) {
  constexpr int kTries = 3;  // EAGAIN: the kernel still holds a small page
  for (size_t at = 0; at < slice.size(); at += transparent_page_bytes()) {
    if (::madvise(&slice[at], 1, MADV_POPULATE_WRITE) != 0) return;
  }
  for (int tries = 0; tries < kTries; tries++) {
    if (::madvise(slice.data(), slice.size(), MADV_COLLAPSE) == 0 || errno != EAGAIN) return;
  }
}

// Returns -1 if the kernel does not tell. This is a bare system call, as libobj has no libnuma.
int numa_node_at(const std::byte* address) {
  int node = -1;
  const long failed =
      ::syscall(SYS_get_mempolicy, &node, nullptr, 0UL, address, MPOL_F_NODE | MPOL_F_ADDR);
  return failed == 0 ? node : -1;
}

}  // namespace

// Each call waits for all CPUs, so it takes many huge pages. The kernel stops at the first one that
// it cannot get, so fragmented memory costs one failed compaction a slice.
void collapse_pages(std::span<std::byte> memory) {
  const size_t huge_bytes = transparent_page_bytes();
  const size_t slice_bytes = std::max(size_t{64} << 20, huge_bytes);
  const size_t whole_bytes = memory.size() / huge_bytes * huge_bytes;
  for (size_t at = 0; at < whole_bytes; at += slice_bytes) {
    collapse_slice(memory.subspan(at, std::min(slice_bytes, whole_bytes - at)));
  }
}

Result<void> populate_pages(std::span<std::byte> memory) {
  const int failed = fault_in(memory);
  if (failed == 0) return {};
  // EFAULT is what the kernel answers where touching the page would raise SIGBUS: no huge page
  // left.
  const bool is_memory = failed == ENOMEM || failed == EFAULT;
  return std::unexpected(Error{is_memory ? ErrorCode::kOutOfMemory : ErrorCode::kSystem, failed,
                               "madvise(MADV_POPULATE_WRITE)"});
}

uint64_t transparent_bytes_in(std::istream& smaps, std::span<const std::byte> memory) {
  constexpr std::string_view kLabel = "ShmemPmdMapped:";
  const auto start = reinterpret_cast<uintptr_t>(memory.data());
  uint64_t mapping_end = 0;
  uint64_t huge_bytes = 0;
  for (std::string line; std::getline(smaps, line);) {
    // The entry of a mapping begins with "START-END".
    char* rest = nullptr;
    std::strtoull(line.c_str(), &rest, 16);
    if (*rest == '-') mapping_end = std::strtoull(rest + 1, nullptr, 16);
    if (mapping_end <= start || !line.starts_with(kLabel)) continue;
    huge_bytes += std::strtoull(&line[kLabel.size()], nullptr, 10) * 1024;
    if (mapping_end >= start + memory.size()) break;
  }
  return huge_bytes;
}

uint64_t regions_far_from(int node, std::span<const std::byte> memory) {
  const uint64_t region_bytes = numa_region_bytes(memory.size());
  uint64_t far = 0;
  for (uint64_t start = 0; start < memory.size(); start += region_bytes) {
    const auto region = memory.subspan(start, std::min(region_bytes, memory.size() - start));
    const int first = numa_node_at(region.data());
    // The next small page and the next huge page show memory that is interleaved.
    const auto agrees = [&](uint64_t offset) {
      return offset >= region.size() || numa_node_at(&region[offset]) == first;
    };
    if (first >= 0 && first != node && agrees(page_bytes(PageSize::kSystem)) &&
        agrees(transparent_page_bytes())) {
      far |= uint64_t{1} << (start / region_bytes);
    }
  }
  return far;
}

}  // namespace obj
