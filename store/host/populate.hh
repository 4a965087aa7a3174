// SPDX-License-Identifier: Apache-2.0
// store/host/populate.hh -- gives memory its pages before anybody waits for them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/result.hh"

namespace obj {

struct PopulateOptions {
  // Asks for 2 MiB pages by MADV_COLLAPSE, which needs Linux 6.1 but no setting and no privilege.
  // Where the kernel refuses, pages stay small. REQUIRES: the memory starts on a multiple of 2 MiB.
  bool collapse = false;
  size_t interleaved_nodes = 1;  // of the memory's NUMA policy
};

// Makes every page of `memory` present and mapped writable, with as many threads as the machine has
// CPUs; they are gone on return. What the pages hold stays as it is.
//
// kOutOfMemory or kSystem: some pages could not be had; others may be present.
// REQUIRES: a shared, writable mapping that starts on a page; nobody writes to it meanwhile.
Result<void> populate(std::span<std::byte> memory, const PopulateOptions& options = {});

}  // namespace obj
