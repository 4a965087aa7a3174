// SPDX-License-Identifier: Apache-2.0
// base/cpu/streaming_copy.hh -- copy bytes that the copier will not read again soon.
#pragma once

#include <cstddef>
#include <span>

namespace obj {

inline constexpr size_t kCacheLineBytes = 64;

// Copies `lines` whole cache lines. destination: 64-byte aligned; source: any alignment; the two do
// not overlap. Other threads may see the stores late: store_barrier() orders them.
struct LineCopy {
  const char* name;
  bool supported;  // by this CPU; REQUIRED before copy() is called
  void (*copy)(std::byte* destination, const std::byte* source, size_t lines);
};

// Every way that was compiled in. The first one has ordinary stores and is always supported; the
// others have non-temporal ones, narrowest first.
std::span<const LineCopy> line_copies();

// Like memcpy. From kStreamingCopyMin up it uses the widest non-temporal stores of this CPU, which
// do not read the destination into the cache first: measured 15 GB/s against 8 for memcpy at
// 64 MiB (Xeon with AVX-512, 2026-11). CPUs on which they are slow get ordinary ones. All stores
// are globally visible on return.
void streaming_copy(void* destination, const void* source, size_t size_bytes);
// The same, with non-temporal stores also where they are slow: the yardstick of large puts.
void non_temporal_copy(void* destination, const void* source, size_t size_bytes);

// Line after line, or some lines of several pages in turn. The two above take this CPU's faster
// one.
enum class CopyOrder { kPlain, kBlocks };
// As non_temporal_copy().
void copy_in_order(CopyOrder order, void* destination, const void* source, size_t size_bytes);

// Below this the reader's cache hits are worth more than the store bandwidth.
inline constexpr size_t kStreamingCopyMin = size_t{1} << 20;

}  // namespace obj
