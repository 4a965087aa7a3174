// SPDX-License-Identifier: Apache-2.0
// store/host/shared_memory.hh -- a memfd of a given kind of pages, mapped and populated.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>

#include "base/os/mapping.hh"
#include "base/os/memory_file.hh"
#include "base/os/unique_fd.hh"
#include "base/result.hh"
#include "store/host/system_files.hh"

namespace obj {

enum class PageKind : uint8_t { kSystem, kTransparent, kHuge2M, kHuge1G };

// What such memory must be a multiple of: of kTransparent too that is the system's page.
PageSize page_size_of(PageKind kind);

struct PageRequest {
  std::set<int> numa_nodes{};  // see prefer_numa_nodes()
  bool collapse = false;       // see PopulateOptions
};

struct SharedMemory {
  UniqueFd file;
  Mapping mapping;      // read-write
  int mbind_errno = 0;  // why the NUMA nodes were not applied

  // `size_bytes` of zeros, all present. kTransparent asks for huge pages but takes what it gets:
  // see transparent_bytes(). kOutOfMemory or kSystem; then nothing is left behind.
  // REQUIRES: size_bytes is a multiple of page_bytes(page_size_of(kind)), and not 0.
  static Result<SharedMemory> create(const char* name, uint64_t size_bytes, PageKind kind,
                                     const PageRequest& request = {});
};

// How much of this shared mapping of ours is mapped with 2 MiB pages.
// REQUIRES: `memory` is a whole mapping.
uint64_t transparent_bytes(const SystemFiles& files, std::span<const std::byte> memory);

// The pages that it has, for people: "hugetlb-1G", "hugetlb-2M", "transparent" (most of it is) or
// "4K". REQUIRES: as above, of the memfd `file`.
std::string pages_text(const SystemFiles& files, const UniqueFd& file,
                       std::span<const std::byte> memory);

}  // namespace obj
