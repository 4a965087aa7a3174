// SPDX-License-Identifier: Apache-2.0
// client/local/copy_threads.hh -- runs one large copy on several threads, which end with it. See
// "Large copies" in docs/internals/threads.md.
#pragma once

#include <obj/obj.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <span>

#include "base/cpu/streaming_copy.hh"

namespace obj::client {

// For less, a thread that finds its core busy costs more than one on an idle core saves.
inline constexpr uint64_t kThreadedCopyMinBytes = 8 << 20;
// Of a process, callers included. So many fill the memory channels of a socket.
inline constexpr uint32_t kCopyThreadsMax = 8;

// How many threads make a copy, its caller included, while `busy` ones of the process make others.
uint32_t copy_thread_count(uint64_t size_bytes, uint32_t cpus, uint32_t busy);

// The CPUs that the calling thread's affinity and the process's quota allow. At least 1.
uint32_t cpus_of_caller() noexcept;

// One thread's share of a copy, which may have many parts.
//
// The parts are cut into *slices*. Laid end to end, the slices that begin within the same
// kPieceBytes are a *piece*, and the threads take the numbers of pieces from one counter. Each
// thread walks all parts and skips the pieces of the others, so a copy needs no list of its own.
class CopyShare {
 public:
  // A huge page, so that no two threads fault on the same one.
  static constexpr uint64_t kPieceBytes = 2 << 20;

  explicit CopyShare(std::atomic<uint64_t>& next_piece)
      : next_piece_(next_piece), piece_(take_piece()) {}

  // Calls `copy(offset, size_bytes)` for this thread's slices of the next part. `place` is the
  // address or offset of its destination. REQUIRES: all threads name the same parts in one order.
  template <class Copy>
  void for_each_slice(uint64_t place, uint64_t size_bytes, Copy copy) {
    for (uint64_t offset = 0; offset < size_bytes;) {
      const uint64_t slice_bytes = first_slice_bytes(place + offset, size_bytes - offset);
      while (piece_ < walked_bytes_ / kPieceBytes) piece_ = take_piece();
      if (piece_ == walked_bytes_ / kPieceBytes) copy(offset, slice_bytes);
      offset += slice_bytes;
      walked_bytes_ += slice_bytes;
    }
  }

 private:
  // No cut leaves a slice that is too short for non-temporal stores.
  static uint64_t first_slice_bytes(uint64_t place, uint64_t left_bytes) {
    const uint64_t to_cut = kStreamingCopyMin + (0 - place - kStreamingCopyMin) % kPieceBytes;
    return left_bytes < to_cut + kStreamingCopyMin ? left_bytes : to_cut;
  }
  // Relaxed: the start and the join of a thread order its bytes.
  uint64_t take_piece() { return next_piece_.fetch_add(1, std::memory_order_relaxed); }

  std::atomic<uint64_t>& next_piece_;
  uint64_t piece_;
  uint64_t walked_bytes_ = 0;
};

// Runs `job` on the calling thread and on as many others as `size_bytes` deserve and as can start.
// Those have left the process when it returns. They block all signals but those of their own
// faults. REQUIRES: `job` does not throw, and fences its non-temporal stores, as streaming_copy()
// does.
void run_on_copy_threads(uint64_t size_bytes, const std::function<void(CopyShare&)>& job,
                         uint32_t cpus = cpus_of_caller()) noexcept;

// obj_copy().
void copy_parts(std::span<const obj_copy_part> parts, bool may_start_threads) noexcept;

}  // namespace obj::client
