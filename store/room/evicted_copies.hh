// SPDX-License-Identifier: Apache-2.0
// store/room/evicted_copies.hh -- which copies of other nodes' objects were evicted a short time
// ago.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/object_id.hh"

namespace obj {

// Its time is the number of bytes that the store has allocated. An entry replaces an older one at
// the same place, which costs that object one more pull.
class EvictedCopies {
 public:
  void add(const ObjectId& id, uint64_t allocated_bytes) {
    entries_.resize(kEntries);
    const uint64_t digest = hash(id, 0);
    entries_[digest % kEntries] = {.digest = digest, .allocated_bytes = allocated_bytes};
  }
  // Whether the copy was evicted after the store had allocated so many bytes.
  [[nodiscard]] bool has_since(const ObjectId& id, uint64_t allocated_bytes) const {
    if (entries_.empty()) return false;
    const uint64_t digest = hash(id, 0);
    const Entry& entry = entries_[digest % kEntries];
    return entry.digest == digest && entry.allocated_bytes > allocated_bytes;
  }

 private:
  static constexpr size_t kEntries = 16384;  // 256 KiB

  struct Entry {
    uint64_t digest = 0;
    uint64_t allocated_bytes = 0;
  };

  std::vector<Entry> entries_;
};

}  // namespace obj
