// SPDX-License-Identifier: Apache-2.0
// store/room/footprint.hh -- how much of the arena a set of extents needs when it is packed
// tightly.
#pragma once

#include <algorithm>
#include <cstdint>

namespace obj {

// An extent of a page or more starts on a page boundary. Only smaller extents can use the rest of
// its last page, its padding.
class Footprint {
 public:
  static constexpr uint64_t kPageBytes = 4096;

  static constexpr uint64_t padded(uint64_t extent_bytes) {
    if (extent_bytes < kPageBytes) return extent_bytes;
    return (extent_bytes + kPageBytes - 1) & ~(kPageBytes - 1);
  }

  void add(uint64_t extent_bytes) {
    (extent_bytes < kPageBytes ? small_bytes_ : large_bytes_) += extent_bytes;
    padding_bytes_ += padded(extent_bytes) - extent_bytes;
  }
  void remove(uint64_t extent_bytes) {
    (extent_bytes < kPageBytes ? small_bytes_ : large_bytes_) -= extent_bytes;
    padding_bytes_ -= padded(extent_bytes) - extent_bytes;
  }

  uint64_t padding_bytes() const { return padding_bytes_; }

  // An upper bound of the room that the set leaves in [start, end) for a new extent of this size.
  uint64_t room_in(uint64_t start, uint64_t end, uint64_t extent_bytes) const {
    uint64_t taken = large_bytes_ + small_bytes_;
    if (extent_bytes >= kPageBytes) {
      const uint64_t head_bytes = (kPageBytes - start % kPageBytes) % kPageBytes;
      taken = large_bytes_ + std::max(small_bytes_, padding_bytes_ + head_bytes);
    }
    return end - start - std::min(taken, end - start);
  }

  friend bool operator==(const Footprint&, const Footprint&) = default;

 private:
  uint64_t large_bytes_ = 0;
  uint64_t small_bytes_ = 0;
  uint64_t padding_bytes_ = 0;
};

}  // namespace obj
