// SPDX-License-Identifier: Apache-2.0
#include "store/host/shared_memory.hh"

#include <linux/magic.h>
#include <numaif.h>
#include <sys/mman.h>
#include <sys/vfs.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstddef>
#include <cstdio>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "store/host/populate.hh"

namespace obj {
namespace {

// Prefers one node, or interleaves over several. Under both policies the kernel takes pages from
// other nodes when these are full. Pages that are present stay. Returns 0 or an errno.
int prefer_numa_nodes(std::span<std::byte> memory, const std::set<int>& nodes) {
  if (nodes.empty()) return 0;
  constexpr size_t kBits = sizeof(unsigned long) * CHAR_BIT;
  std::vector<unsigned long> mask(static_cast<size_t>(*nodes.rbegin()) / kBits + 1);
  for (const int node : nodes) {
    const auto bit = static_cast<size_t>(node);
    mask[bit / kBits] |= 1UL << bit % kBits;
  }
  const int mode = nodes.size() == 1 ? MPOL_PREFERRED : MPOL_INTERLEAVE;
  // The kernel reads one bit less than it is told.
  const size_t bits = mask.size() * kBits + 1;
  return ::mbind(memory.data(), memory.size(), mode, mask.data(), bits, 0) == 0 ? 0 : errno;
}

}  // namespace

PageSize page_size_of(PageKind kind) {
  switch (kind) {
    case PageKind::kSystem:
    case PageKind::kTransparent: return PageSize::kSystem;
    case PageKind::kHuge2M: return PageSize::kHuge2M;
    case PageKind::kHuge1G: return PageSize::kHuge1G;
  }
  check_failed(__FILE__, __LINE__, "page kind");
}

Result<SharedMemory> SharedMemory::create(const char* name, uint64_t size_bytes, PageKind kind,
                                          const PageRequest& request) {
  const PageSize page_size = page_size_of(kind);
  OBJ_TRY(UniqueFd file, create_memory_file(name, size_bytes, page_size));
  OBJ_TRY(Mapping mapping,
          Mapping::map(file.get(), size_bytes, Mapping::Access::kReadWrite, page_bytes(page_size)));
  // Before the first touch: pages that are there already stay small.
  if (kind == PageKind::kTransparent) ::madvise(mapping.bytes().data(), size_bytes, MADV_HUGEPAGE);
  if (kind == PageKind::kSystem) ::madvise(mapping.bytes().data(), size_bytes, MADV_NOHUGEPAGE);
  const int mbind_errno = prefer_numa_nodes(mapping.bytes(), request.numa_nodes);
  const auto populated = populate(
      mapping.bytes(), {.collapse = request.collapse,
                        .interleaved_nodes = std::max<size_t>(request.numa_nodes.size(), 1)});
  if (!populated) return std::unexpected(populated.error());
  return SharedMemory{std::move(file), std::move(mapping), mbind_errno};
}

uint64_t transparent_bytes(const SystemFiles& files, std::span<const std::byte> memory) {
  char range[32];
  std::snprintf(range, sizeof range, "%08lx-", reinterpret_cast<uintptr_t>(memory.data()));
  const std::string smaps = files.read("/proc/self/smaps").value_or("");
  const size_t start = smaps.find(std::string("\n") + range);
  if (start == smaps.npos) return 0;
  return number_after(std::string_view(smaps).substr(start), "ShmemPmdMapped").value_or(0) * 1024;
}

std::string pages_text(const SystemFiles& files, const UniqueFd& file,
                       std::span<const std::byte> memory) {
  struct statfs system{};
  OBJ_CHECK(::fstatfs(file.get(), &system) == 0);
  if (system.f_type == HUGETLBFS_MAGIC) {
    const bool is_largest = static_cast<uint64_t>(system.f_bsize) == page_bytes(PageSize::kHuge1G);
    return is_largest ? "hugetlb-1G" : "hugetlb-2M";
  }
  return transparent_bytes(files, memory) > memory.size() / 2 ? "transparent" : "4K";
}

}  // namespace obj
