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
#include <set>
#include <span>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "base/check.hh"
#include "base/os/pages.hh"
#include "store/host/populate.hh"

namespace obj {
namespace {

// The kernel takes pages from other nodes when this one is full. Returns 0 or an errno.
int prefer_numa_node(std::span<std::byte> memory, int node) {
  constexpr size_t kBits = sizeof(unsigned long) * CHAR_BIT;
  const auto bit = static_cast<size_t>(node);
  std::vector<unsigned long> mask(bit / kBits + 1);
  mask.back() = 1UL << bit % kBits;
  // The kernel reads one bit less than it is told.
  const size_t bits = mask.size() * kBits + 1;
  const long failed = ::mbind(memory.data(), memory.size(), MPOL_PREFERRED, mask.data(), bits, 0);
  return failed == 0 ? 0 : errno;
}

// The nodes take turns by region, so that an object lies on one of them and a card of that node can
// read it. Pages that are present stay. Returns 0 or the first errno.
int prefer_numa_nodes(std::span<std::byte> memory, PageSize page_size, const std::set<int>& nodes) {
  if (nodes.empty()) return 0;
  const uint64_t region_bytes =
      std::max({numa_region_bytes(memory.size()), page_bytes(page_size), transparent_page_bytes()});
  int first_errno = 0;
  auto node = nodes.begin();
  for (uint64_t start = 0; start < memory.size(); start += region_bytes) {
    const int failed = prefer_numa_node(
        memory.subspan(start, std::min(region_bytes, memory.size() - start)), *node);
    if (first_errno == 0) first_errno = failed;
    if (++node == nodes.end()) node = nodes.begin();
  }
  return first_errno;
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
  const int mbind_errno = prefer_numa_nodes(mapping.bytes(), page_size, request.numa_nodes);
  const auto populated = populate(mapping.bytes(), {.collapse = request.collapse});
  if (!populated) return std::unexpected(populated.error());
  return SharedMemory{std::move(file), std::move(mapping), mbind_errno};
}

uint64_t transparent_bytes(const SystemFiles& files, std::span<const std::byte> memory) {
  std::istringstream smaps(files.read("/proc/self/smaps").value_or(""));
  return transparent_bytes_in(smaps, memory);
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
