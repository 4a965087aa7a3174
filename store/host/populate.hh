// SPDX-License-Identifier: Apache-2.0
// store/host/populate.hh -- gives memory its pages before anybody waits for them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/result.hh"

namespace obj {

struct PopulateOptions {
  bool collapse = false;  // see collapse_pages()
};

// Does what populate_pages() does, with as many threads as the machine has CPUs; they are gone on
// return.
Result<void> populate(std::span<std::byte> memory, const PopulateOptions& options = {});

}  // namespace obj
