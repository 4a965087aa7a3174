// SPDX-License-Identifier: Apache-2.0
#include "store/object_entry.hh"

#include <sys/mman.h>

#include <algorithm>

#include "base/os/kernel.hh"

namespace obj {

EntryArray::EntryArray(uint32_t slot_count)
    : cells_(static_cast<Cell*>(::operator new(slot_count * sizeof(Cell), kAlign))) {
  // Advice, so either may fail. The kernel clears a huge page when it is touched first, which takes
  // milliseconds in some virtual machines: the first object shall not wait for that.
  const size_t size_bytes = slot_count * sizeof(Cell);
  ::madvise(cells_.get(), size_bytes, MADV_HUGEPAGE);
  ::madvise(cells_.get(), std::min(size_bytes, static_cast<size_t>(kAlign)), MADV_POPULATE_WRITE);
}

// Each call holds the process's address space, hence the slices.
void EntryArray::populate(uint32_t count) const {
  constexpr size_t kSliceCells = static_cast<size_t>(kAlign) / sizeof(Cell);
  for (size_t first = 0; first + kSliceCells <= count; first += kSliceCells) {
    ::madvise(cells_.get() + first, kSliceCells * sizeof(Cell), MADV_POPULATE_WRITE);
  }
}

}  // namespace obj
