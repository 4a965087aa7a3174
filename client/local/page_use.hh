// SPDX-License-Identifier: Apache-2.0
// client/local/page_use.hh -- the first use of memory that the kernel has mapped already.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace obj::client {

// Reads a byte of each page. A virtual machine's host may have tables of its own for each mapping,
// which it fills when a page is used; and a kernel that cannot map pages ahead maps them now.
inline void use_each_page(std::span<const std::byte> memory, uint64_t page_bytes) {
  for (uint64_t offset = 0; offset < memory.size(); offset += page_bytes) {
    (void)*static_cast<const volatile std::byte*>(&memory[offset]);
  }
}

}  // namespace obj::client
