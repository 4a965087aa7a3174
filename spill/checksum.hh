// SPDX-License-Identifier: Apache-2.0
// spill/checksum.hh -- XXH3-64 with the widest instructions of this processor.
//
// Debian's libxxhash is built for the oldest processor; the loop for AVX2 reads memory 2.5 times as
// fast (0.067 against 0.168 CPU seconds a GiB, where a plain read of that memory takes 0.065; Xeon,
// 2 virtual CPUs, November 2026).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "base/cpu/streaming_copy.hh"

namespace obj {

uint64_t spill_checksum(std::span<const std::byte> bytes, uint64_t seed = 0);

// The checksum of a record's stored bytes, from the sums of its pieces.
class PieceSums {
 public:
  // REQUIRES: pieces are numbered 0 to piece_count - 1; each is set once before total().
  explicit PieceSums(size_t piece_count) : sums_(piece_count) {}
  void set(size_t piece, uint64_t sum) { sums_[piece] = sum; }
  // Sets the plain sums of the pieces in `bytes`, which begin with that piece.
  void sum(size_t piece, std::span<const std::byte> bytes);
  const std::vector<uint64_t>& sums() const { return sums_; }
  uint64_t total() const { return spill_checksum(std::as_bytes(std::span(sums_))); }

 private:
  std::vector<uint64_t> sums_;
};

// Of stored bytes that are one piece.
uint64_t single_piece_total(std::span<const std::byte> stored);

// A short name for storage that several nodes reach.
// `identity`: what is the same on each node and for no other store, as the identity file of a
// shared directory, or the address of a bucket. Two stores share a mark with odds of 2^-32; reads
// then find that the record is another one's.
inline uint32_t store_mark(std::string_view identity) {
  const auto sum = static_cast<uint32_t>(spill_checksum(std::as_bytes(std::span(identity))));
  return sum == 0 ? 1 : sum;  // 0 is no store
}

// Fetches a small object into the cache while another one is being worked on.
// The hardware's own prefetching ends with a page, and objects of a page or less lie anywhere. Of
// larger ones it finds the rest.
inline void prefetch(std::span<const std::byte> bytes) {
  constexpr size_t kMost = 4096;
  constexpr int kSecondLevel = 2;
  const size_t end = std::min(bytes.size(), kMost);
  for (size_t at = 0; at < end; at += kCacheLineBytes) {
    __builtin_prefetch(bytes.data() + at, 0, kSecondLevel);
  }
}

}  // namespace obj
