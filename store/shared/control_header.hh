// SPDX-License-Identifier: Apache-2.0
// store/shared/control_header.hh -- the first page of the control segment.
//
// Offsets: docs/internals/pin_protocol.md. The segment is this page, then `bucket_count`
// 32-bit chain heads (slot + 1; 0: empty), then, 64-byte aligned, `slot_count` slots.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "base/protocol.hh"
#include "store/shared/lease_end.hh"
#include "store/shared/lifeline.hh"

namespace obj {

inline constexpr uint64_t kControlMagic = 0x314c424154424a4f;  // "OJBTABL1" as bytes, little endian
inline constexpr uint64_t kControlHeaderBytes = 4096;

// How the clients of this node may find the holder for a direct read (docs/internals/direct.md).
enum class DirectMode : uint32_t { kOff, kWithoutGuesses, kOn };
inline constexpr uint32_t kHolderEpochs = 512;

struct ControlHeader {
  // Written before the segment is shared; constant afterwards.
  uint64_t magic;         // 0
  uint32_t version;       // 8: kProtocol
  uint32_t slot_count;    // 12: a table holds at most this many objects
  uint32_t bucket_count;  // 16: a power of two
  uint32_t reserved;      // 20
  uint64_t heads_offset;  // 24: from the start of the segment
  uint64_t slots_offset;  // 32: from the start of the segment
  uint64_t hash_seed;     // 40: bucket = hash(id, seed) & (bucket_count - 1)
  uint64_t incarnation;   // 48: of the daemon; another after each start
  uint64_t arena_bytes;   // 56

  // The daemon is about to sleep, or sleeps: whoever posts a request must ring its doorbell.
  // seq_cst on both sides: the daemon stores 1, then looks at every ring once more; a client
  // publishes its request, then loads this. One of them sees the other.
  alignas(64) std::atomic<uint32_t> daemon_sleeps;  // 64

  // Somebody waits for pins to go: whoever clears a pin cell must ring its doorbell. Set rarely,
  // with membarrier(2), so that clients need no fence. See docs/internals/pin_protocol.md.
  alignas(64) std::atomic<uint32_t> releases_wanted;  // 128

  // Not held: the daemon is gone, and what the table shows with it. On the line above, which the
  // release of each view reads anyway.
  Lifeline lifeline;  // 136
  LeaseEnd lease;     // 176 on x86-64, where it shares that line

  // 1, before the lifeline is dropped: a successor serves the same sessions, with a new table.
  alignas(64) std::atomic<uint32_t> is_handed_over;  // 192
  // The bytes that are free or cache, as of the last tick. Relaxed.
  std::atomic<uint64_t> spare_bytes;  // 200

  alignas(64) std::atomic<DirectMode> direct_mode;  // 256
  // By a holder's number, modulo their count. A direct connection may be used only while its
  // holder's word is what it was at the grant. Release and acquire.
  alignas(64) std::atomic<uint32_t> holder_epochs[kHolderEpochs];  // 320
};
static_assert(offsetof(ControlHeader, daemon_sleeps) == 64);
static_assert(offsetof(ControlHeader, releases_wanted) == 128);
static_assert(offsetof(ControlHeader, lifeline) == 136 && sizeof(Lifeline) <= 56);
static_assert(offsetof(ControlHeader, is_handed_over) == 192);
static_assert(offsetof(ControlHeader, holder_epochs) == 320);
static_assert(sizeof(ControlHeader) <= kControlHeaderBytes);
static_assert(std::is_standard_layout_v<ControlHeader>);

}  // namespace obj
