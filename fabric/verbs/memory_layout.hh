// SPDX-License-Identifier: Apache-2.0
// fabric/verbs/memory_layout.hh -- memory of a node that others may read: where, and by which keys.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <tuple>
#include <vector>

#include "base/check.hh"
#include "base/os/pages.hh"
#include "base/result.hh"
#include "fabric/pull/source.hh"

namespace obj::verbs {

// Memory is registered in equal pieces, and a read is cut where two pieces meet.
inline constexpr uint64_t kPieceAlignBytes = uint64_t{2} << 20;
inline constexpr uint32_t kPiecesMax = 480;  // of one memory; the keys of all fit one message

// Another node's memory is never a pointer here. Of another node it is a claim, checked by
// decode_exchange().
struct MemoryLayout {
  uint64_t address = 0;  // of the first byte, as its owner's device knows it
  uint64_t size_bytes = 0;
  uint64_t piece_bytes = 0;  // each has a key of its own; the last may be shorter
  std::vector<uint32_t> keys;
  uint64_t far_regions = 0;  // from the device; see regions_far_from()

  // REQUIRES: offset < size_bytes.
  uint32_t key_at(uint64_t offset) const { return keys[offset / piece_bytes]; }
  // Of one that a peer has sent: each byte has an address and a key.
  bool is_possible() const {
    return size_bytes > 0 && piece_bytes > 0 && address <= UINT64_MAX - size_bytes &&
           keys.size() <= kPiecesMax && keys.size() == (size_bytes - 1) / piece_bytes + 1;
  }
  // [offset, + bytes) lies in it.
  bool holds(uint64_t offset, uint64_t bytes) const {
    return offset <= size_bytes && bytes <= size_bytes - offset;
  }
  // The byte is known to lie on another NUMA node than the device. False if it is outside.
  bool is_far(uint64_t offset) const {
    return far_regions != 0 && offset < size_bytes &&
           (far_regions >> (offset / numa_region_bytes(size_bytes)) & 1) != 0;
  }

  static auto fields(auto& m) {
    return std::tie(m.address, m.size_bytes, m.piece_bytes, m.keys, m.far_regions);
  }
  friend bool operator==(const MemoryLayout&, const MemoryLayout&) = default;
};

// The memories of a node that reads go to, as registered with one port.
struct NodeMemory {
  MemoryLayout arena;
  MemoryLayout table;     // the control segment
  MemoryLayout window{};  // for records

  static auto fields(auto& m) { return std::tie(m.arena, m.table, m.window); }
  friend bool operator==(const NodeMemory&, const NodeMemory&) = default;
};

// Where the slots lie in the control segment.
struct TableShape {
  uint32_t slot_count = 0;
  uint64_t slots_offset = 0;  // a multiple of kSlotBytes

  static auto fields(auto& m) { return std::tie(m.slot_count, m.slots_offset); }
  friend bool operator==(const TableShape&, const TableShape&) = default;
};
inline constexpr uint32_t kSlotBytes = 64;

// How large the pieces of `size_bytes` are: no larger than the device takes, and so many that
// `threads` can register them side by side, but not below `least_bytes`, since every boundary cuts
// reads. 0: it would be more than kPiecesMax, or the device takes no whole 2 MiB.
// REQUIRES: size_bytes, threads and least_bytes > 0.
constexpr uint64_t piece_bytes_for(uint64_t size_bytes, uint64_t device_bytes_max, uint32_t threads,
                                   uint64_t least_bytes) {
  const uint64_t most = device_bytes_max - device_bytes_max % kPieceAlignBytes;
  if (most == 0) return 0;
  const uint64_t share = (size_bytes - 1) / threads + 1;
  const uint64_t wanted = std::max(share, least_bytes);
  const uint64_t aligned =
      wanted > UINT64_MAX - kPieceAlignBytes
          ? most
          : (wanted + kPieceAlignBytes - 1) / kPieceAlignBytes * kPieceAlignBytes;
  const uint64_t piece = std::min(aligned, most);
  return (size_bytes - 1) / piece < kPiecesMax ? piece : 0;
}

// One part of a read: within one piece at either end.
struct Part {
  uint64_t done_bytes;  // of the read, before this part
  uint32_t size_bytes;
};

// The part of a read that begins `done_bytes` in. `local` and `remote` are where the read begins,
// from the start of each memory. REQUIRES: done_bytes < size_bytes; all others > 0.
constexpr Part next_part(uint64_t local, uint64_t local_piece, uint64_t remote,
                         uint64_t remote_piece, uint32_t size_bytes, uint64_t done_bytes,
                         uint32_t part_bytes_max) {
  const uint64_t rest = size_bytes - done_bytes;
  const uint64_t to_local_end = local_piece - (local + done_bytes) % local_piece;
  const uint64_t to_remote_end = remote_piece - (remote + done_bytes) % remote_piece;
  const uint64_t size = std::min({rest, to_local_end, to_remote_end, uint64_t{part_bytes_max}});
  return {done_bytes, static_cast<uint32_t>(size)};
}

// One aligned cache line as a READ brought it: the peer's bytes, so input, and not of one instant.
// Only its aligned 64-bit words are whole.
using Line = std::span<const std::byte, kSlotBytes>;

// Seam: the memory that others read. The layout of the table is the store's, so node/ implements
// this.
class SharedTable {
 public:
  virtual ~SharedTable() = default;

  // Ours, for others to read. Both are registered as they are and must stay.
  virtual std::span<std::byte> arena() const = 0;
  virtual std::span<const std::byte> table() const = 0;
  virtual std::span<std::byte> marks() const { return {}; }   // see docs/internals/direct.md
  virtual std::span<std::byte> window() const { return {}; }  // see RecordLender
  virtual TableShape shape() const = 0;

  // This is the beginning of the control segment of that life of that node: no other process's
  // memory.
  virtual bool is_start_of(Line line, SourceNode node) const = 0;
};

}  // namespace obj::verbs
