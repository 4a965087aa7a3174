// SPDX-License-Identifier: Apache-2.0
// client/local/extent_bounds.hh -- whether an extent named by another process lies where objects
// may.
#pragma once

#include <cstdint>
#include <optional>

#include "store/shared/slot.hh"

namespace obj::client {

// Bytes that an object takes, data and metadata; nothing if the sum does not fit 64 bits.
constexpr std::optional<uint64_t> extent_bytes(uint64_t data_bytes, uint64_t metadata_bytes) {
  constexpr uint64_t kDataMax = UINT64_MAX - (kMetadataAlign - 1);
  if (data_bytes > kDataMax) return std::nullopt;
  const uint64_t metadata_start = metadata_offset(data_bytes);
  if (metadata_bytes > UINT64_MAX - metadata_start) return std::nullopt;
  return metadata_start + metadata_bytes;
}

// A daemon with a bug must not become a wild pointer in its clients.
struct ExtentBounds {
  uint64_t arena_bytes;
  uint32_t slot_count;
  uint64_t fallback_bytes = 0;  // of the fallback file, whose offsets begin where the arena ends

  static constexpr uint64_t kAlign = 64;
  static constexpr uint64_t kMappable = 4096;

  constexpr bool holds(uint64_t offset, uint64_t data_bytes, uint64_t metadata_bytes) const {
    // Of three numbers below kHuge the sum cannot wrap; no memory is as large.
    constexpr uint64_t kHuge = uint64_t{1} << 62;
    return (offset | data_bytes | metadata_bytes) < kHuge && offset % kAlign == 0 &&
           offset + metadata_offset(data_bytes) + metadata_bytes <= arena_bytes;
  }

  // The same for the arena or the fallback file, but never for a part of both.
  constexpr bool holds_anywhere(uint64_t offset, uint64_t data_bytes,
                                uint64_t metadata_bytes) const {
    if (offset < arena_bytes) return holds(offset, data_bytes, metadata_bytes);
    const ExtentBounds file{fallback_bytes, slot_count};
    const uint64_t in_file = offset - arena_bytes;
    return in_file % kMappable == 0 && file.holds(in_file, data_bytes, metadata_bytes);
  }
};

}  // namespace obj::client
