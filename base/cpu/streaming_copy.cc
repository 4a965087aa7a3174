// SPDX-License-Identifier: Apache-2.0
#include "base/cpu/streaming_copy.hh"

#include <array>
#include <cstdint>
#include <cstring>

#include "base/cpu/memory_barrier.hh"

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace obj {
namespace {

constexpr size_t kPageBytes = 4096;
constexpr size_t kPagesAtOnce = 4;
constexpr size_t kBlockBytes = kPagesAtOnce * kPageBytes;
constexpr size_t kRunLines = 8;  // from one page at a time
constexpr size_t kRunBytes = kRunLines * kCacheLineBytes;

// Four pages in turn, some lines of each: memory serves several open rows at once. At 64 MiB and at
// 1 GiB, in GB/s: 15.2 and 12.6, in plain order 11.9 and 9.7, memcpy 7.6 and 11.1 (Xeon with
// AVX-512, 2026-11).
void copy_block(const LineCopy& way, std::byte* destination, const std::byte* source) {
  for (size_t in_page = 0; in_page < kPageBytes; in_page += kRunBytes) {
    for (size_t page = 0; page < kPagesAtOnce; page++) {
      const size_t start = page * kPageBytes + in_page;
      way.copy(destination + start, source + start, kRunLines);
    }
  }
}

LineCopy widest_copy() {
  LineCopy widest = line_copies().front();
  for (const LineCopy& copy : line_copies()) {
    if (copy.supported) widest = copy;
  }
  return widest;
}

// One core of these writes past its caches more slowly than through them: 64 MiB at 4.1 GB/s
// against 5.1, memcpy 4.4 (Skylake server, 2026-12; the other two have the same core and mesh).
bool has_slow_non_temporal_stores() {
#if defined(__x86_64__)
  return __builtin_cpu_is("skylake-avx512") || __builtin_cpu_is("cascadelake") ||
         __builtin_cpu_is("cooperlake");
#else
  return false;
#endif
}

// In plain order at 64 MiB 27 GB/s against 24.4 in blocks; of the first generation, at 256
// MiB, 11.1 against 9.0 (two AMD EPYC, 2026-12).
CopyOrder faster_order() {
#if defined(__x86_64__)
  if (__builtin_cpu_is("amd")) return CopyOrder::kPlain;
#endif
  return CopyOrder::kBlocks;
}

void copy_by(const LineCopy& way, CopyOrder order, void* destination, const void* source,
             size_t size_bytes) {
  if (size_bytes < kStreamingCopyMin) {
    std::memcpy(destination, source, size_bytes);
    return;
  }
  auto* const to = static_cast<std::byte*>(destination);
  const auto* const from = static_cast<const std::byte*>(source);
  const size_t head =
      (kCacheLineBytes - reinterpret_cast<uintptr_t>(to) % kCacheLineBytes) % kCacheLineBytes;
  std::memcpy(to, from, head);
  size_t copied = head;
  for (; order == CopyOrder::kBlocks && size_bytes - copied >= kBlockBytes; copied += kBlockBytes) {
    copy_block(way, to + copied, from + copied);
  }
  const size_t lines = (size_bytes - copied) / kCacheLineBytes;
  way.copy(to + copied, from + copied, lines);
  copied += lines * kCacheLineBytes;
  std::memcpy(to + copied, from + copied, size_bytes - copied);
  store_barrier();
}

// This far ahead memory is fetched: a copy leaves the CPU's own prefetcher behind. Beyond the end
// it does nothing.
constexpr size_t kFetchAheadBytes = 1024;

void fetch_ahead(const std::byte* bytes) { __builtin_prefetch(bytes + kFetchAheadBytes); }

void copy_lines_cached(std::byte* destination, const std::byte* source, size_t lines) {
  for (; lines > 0; lines--, destination += kCacheLineBytes, source += kCacheLineBytes) {
    fetch_ahead(source);
    fetch_ahead(destination);
    std::memcpy(destination, source, kCacheLineBytes);
  }
}

#if defined(__x86_64__)

__attribute__((target("avx512f"))) void copy_lines_avx512(std::byte* destination,
                                                          const std::byte* source, size_t lines) {
  for (; lines > 0; lines--, destination += kCacheLineBytes, source += kCacheLineBytes) {
    fetch_ahead(source);
    _mm512_stream_si512(reinterpret_cast<__m512i*>(destination), _mm512_loadu_si512(source));
  }
}

__attribute__((target("avx2"))) void copy_lines_avx2(std::byte* destination,
                                                     const std::byte* source, size_t lines) {
  for (; lines > 0; lines--, destination += kCacheLineBytes, source += kCacheLineBytes) {
    fetch_ahead(source);
    auto* const to = reinterpret_cast<__m256i*>(destination);
    const auto* const from = reinterpret_cast<const __m256i*>(source);
    const __m256i first = _mm256_loadu_si256(from);
    const __m256i second = _mm256_loadu_si256(from + 1);
    _mm256_stream_si256(to, first);
    _mm256_stream_si256(to + 1, second);
  }
}

void copy_lines_sse2(std::byte* destination, const std::byte* source, size_t lines) {
  for (; lines > 0; lines--, destination += kCacheLineBytes, source += kCacheLineBytes) {
    fetch_ahead(source);
    auto* const to = reinterpret_cast<__m128i*>(destination);
    const auto* const from = reinterpret_cast<const __m128i*>(source);
    for (int i = 0; i < 4; i++) _mm_stream_si128(to + i, _mm_loadu_si128(from + i));
  }
}

#endif

}  // namespace

void streaming_copy(void* destination, const void* source, size_t size_bytes) {
  static const LineCopy way =
      has_slow_non_temporal_stores() ? line_copies().front() : widest_copy();
  copy_by(way, faster_order(), destination, source, size_bytes);
}

void non_temporal_copy(void* destination, const void* source, size_t size_bytes) {
  copy_in_order(faster_order(), destination, source, size_bytes);
}

void copy_in_order(CopyOrder order, void* destination, const void* source, size_t size_bytes) {
  copy_by(widest_copy(), order, destination, source, size_bytes);
}

std::span<const LineCopy> line_copies() {
#if defined(__x86_64__)
  static const std::array copies{
      LineCopy{"cached", true, copy_lines_cached}, LineCopy{"sse2", true, copy_lines_sse2},
      LineCopy{"avx2", __builtin_cpu_supports("avx2") != 0, copy_lines_avx2},
      LineCopy{"avx512", __builtin_cpu_supports("avx512f") != 0, copy_lines_avx512}};
#else
  static const std::array copies{LineCopy{"cached", true, copy_lines_cached}};
#endif
  return copies;
}

}  // namespace obj
