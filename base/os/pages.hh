// SPDX-License-Identifier: Apache-2.0
// base/os/pages.hh -- the pages behind a shared mapping: getting them, their size and their place.
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <span>

#include "base/result.hh"

namespace obj {

// Asks for transparent huge pages by MADV_COLLAPSE, which needs Linux 6.1 but no setting and no
// privilege. Where the kernel refuses, pages stay small or absent. What they hold stays as it is.
// REQUIRES: a shared, writable mapping that starts on a huge page.
void collapse_pages(std::span<std::byte> memory);

// Makes every page of `memory` present and mapped writable. What the pages hold stays as it is.
//
// kOutOfMemory or kSystem: some pages could not be had; others may be present.
// REQUIRES: a shared, writable mapping that starts on a page; nobody writes to it meanwhile.
Result<void> populate_pages(std::span<std::byte> memory);

// How much of `memory` is mapped with transparent huge pages. `smaps` has this process's
// /proc/self/smaps, of which it reads no more than it needs: the kernel walks the page tables of
// each mapping that is read. REQUIRES: `memory` consists of whole shared mappings.
uint64_t transparent_bytes_in(std::istream& smaps, std::span<const std::byte> memory);

// Memory is placed on NUMA nodes, and described to other nodes, in at most 64 equal regions. This
// is their size, a power of two and at least one huge page. REQUIRES: size_bytes > 0.
constexpr uint64_t numa_region_bytes(uint64_t size_bytes) {
  return std::bit_ceil(std::max((size_bytes - 1) / 64 + 1, uint64_t{2} << 20));
}

// A bit for each region of `memory` that lies on another NUMA node than `node`. A few pages stand
// for a region. Its bit is clear if they lie on different nodes, or if the kernel does not tell.
// REQUIRES: `memory` is not empty, and its pages are present.
uint64_t regions_far_from(int node, std::span<const std::byte> memory);

}  // namespace obj
