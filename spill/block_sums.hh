// SPDX-License-Identifier: Apache-2.0
// spill/block_sums.hh -- the checksums of a large record's blocks, which verify a part of it. Pure.
// See "Block sums" in docs/internals/spill_format.md.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "spill/checksum.hh"
#include "spill/segment_format.hh"

namespace obj {

// Sums the pieces of one record, and writes or checks their entries in its table of block sums.
class BlockSums {
 public:
  BlockSums(const SpillCopy& copy, uint64_t payload_bytes, uint64_t segment, uint64_t offset) {
    const std::array<uint64_t, 4> facts{copy.origin, payload_bytes, segment, offset};
    key_ = spill_checksum(std::as_bytes(std::span(facts)),
                          spill_checksum(std::as_bytes(std::span(copy.id.bytes))));
  }

  // Where the entry for the payload's block at `offset` lies in the table.
  static constexpr uint64_t entry_at(uint64_t offset) {
    return offset / kSpillBlock * kBlockSumBytes;
  }

  // These three return the sum of `piece`, which is a piece of the body, the tail, or some blocks
  // of a piece. It begins at `offset` of the payload, and `entries` begins with its first entry.
  static uint64_t sum(std::span<const std::byte> piece) {
    return for_each_block(piece, [](uint64_t, uint64_t) {});
  }
  uint64_t write(std::span<const std::byte> piece, uint64_t offset, std::byte* entries) const {
    return for_each_block(piece, [&](uint64_t at, uint64_t block_sum) {
      const uint64_t entry = entry_for(offset + at, block_sum);
      std::memcpy(entries + entry_at(at), &entry, sizeof entry);
    });
  }
  // Clears `is_intact` if an entry differs.
  uint64_t check(std::span<const std::byte> piece, uint64_t offset, const std::byte* entries,
                 bool& is_intact) const {
    return for_each_block(piece, [&](uint64_t at, uint64_t block_sum) {
      const uint64_t entry = entry_for(offset + at, block_sum);
      if (std::memcmp(entries + entry_at(at), &entry, sizeof entry) != 0) is_intact = false;
    });
  }

 private:
  // The key keeps a block and its entry from counting at another place, or for another put.
  uint64_t entry_for(uint64_t offset, uint64_t block_sum) const {
    return block_sum + key_ + offset;
  }

  template <class Visit>
  static uint64_t for_each_block(std::span<const std::byte> piece, Visit&& visit) {
    std::array<uint64_t, kPieceBytes / kSpillBlock> sums;
    size_t count = 0;
    for (uint64_t at = 0; at < piece.size(); at += kSpillBlock) {
      sums.at(count) = spill_checksum(piece.subspan(at, std::min(kSpillBlock, piece.size() - at)));
      visit(at, sums[count++]);
    }
    return spill_checksum(std::as_bytes(std::span(sums).first(count)));
  }

  uint64_t key_;
};

// The sum of a piece of the body, or of the tail, of a record of this shape.
inline uint64_t piece_sum(const RecordShape& shape, std::span<const std::byte> piece) {
  return shape.has_block_sums() ? BlockSums::sum(piece) : spill_checksum(piece);
}

}  // namespace obj
