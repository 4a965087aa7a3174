// SPDX-License-Identifier: Apache-2.0
#include "base/cpu/message_copy.hh"

#include <cstring>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace obj {
namespace {

#if defined(__x86_64__)
constexpr size_t kRoundBytes = 512;

[[gnu::target("avx2")]] void copy_rounds(std::byte* to, const std::byte* from, size_t rounds) {
  for (; rounds > 0; rounds--, to += kRoundBytes, from += kRoundBytes) {
#pragma GCC unroll 16
    for (size_t at = 0; at < kRoundBytes; at += sizeof(__m256i)) {
      _mm256_storeu_si256(reinterpret_cast<__m256i*>(to + at),
                          _mm256_loadu_si256(reinterpret_cast<const __m256i*>(from + at)));
    }
  }
}
#endif

}  // namespace

void message_copy(std::byte* destination, const std::byte* source, size_t size_bytes) {
  size_t copied = 0;
#if defined(__x86_64__)
  if (size_bytes >= kRoundBytes && __builtin_cpu_supports("avx2")) {
    copy_rounds(destination, source, size_bytes / kRoundBytes);
    copied = size_bytes - size_bytes % kRoundBytes;
  }
#endif
  if (copied < size_bytes) std::memcpy(destination + copied, source + copied, size_bytes - copied);
}

}  // namespace obj
