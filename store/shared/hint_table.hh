// SPDX-License-Identifier: Apache-2.0
// store/shared/hint_table.hh -- where a node expects the objects of other nodes. Clients
// read this layout: see docs/internals/hints.md.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/containers/seeded_id_hash.hh"
#include "base/object_id.hh"

namespace obj {

// The hash needs no secret: ids that collide cost each other a hint, and no search is longer. Its
// constants are digits of pi.
class HintKey {
 public:
  explicit HintKey(const ObjectId& id) {
    const auto words = std::bit_cast<std::array<uint64_t, 2>>(id);
    hash_ =
        spread_bits(folded_product(words[0] ^ 0x243f6a8885a308d3, words[1] ^ 0x13198a2e03707344));
  }

  [[nodiscard]] uint32_t tag() const { return static_cast<uint32_t>(hash_); }
  template <class Line>
  [[nodiscard]] Line& line_in(std::span<Line> lines) const {
    return lines[(hash_ >> 32) * lines.size() >> 32];
  }

 private:
  uint64_t hash_;
};

// A view of the table's memory. The default one has no hint, and takes none.
//
// Threads: the daemon's core writes, and any thread of any client reads.
class HintTable {
 public:
  static constexpr uint32_t kEntriesDefault = 1 << 21;

  static constexpr uint64_t bytes_for(uint64_t entries) {
    return sizeof(Header) + entries / kWays * sizeof(Bucket);
  }
  // REQUIRES: `zeros` has bytes_for(entries), and is aligned to 64 bytes.
  static HintTable create(std::span<std::byte> zeros, uint32_t entries) {
    reinterpret_cast<Header*>(zeros.data())->entries = entries;
    return HintTable(zeros);
  }

  HintTable() = default;
  // Of memory that create() has filled. The view is the default one if that is too short.
  explicit HintTable(std::span<std::byte> memory) {
    auto* const header = reinterpret_cast<Header*>(memory.data());
    if (memory.size() < sizeof(Header) || memory.size() < bytes_for(header->entries)) return;
    header_ = header;
    buckets_ = {reinterpret_cast<Bucket*>(header + 1), header->entries / kWays};
  }

  [[nodiscard]] bool exists() const { return header_ != nullptr; }
  [[nodiscard]] uint64_t capacity() const { return buckets_.size() * kWays; }

  // 0: there is no hint. Relaxed, since a hint proves nothing.
  [[nodiscard]] uint32_t holder_of(HintKey key) const {
    if (buckets_.empty()) return 0;
    for (const std::atomic<uint64_t>& entry : key.line_in(buckets_)) {
      const uint64_t word = entry.load(std::memory_order_relaxed);
      if (word == 0 || static_cast<uint32_t>(word) == key.tag())
        return static_cast<uint32_t>(word >> 32);
    }
    return 0;
  }
  // Node 0 clears the hint that the id has. Returns whether the hint has changed.
  bool set_holder(HintKey key, uint32_t node) {
    if (buckets_.empty()) return false;
    Bucket& bucket = key.line_in(buckets_);
    const uint64_t wanted = uint64_t{node} << 32 | key.tag();
#pragma GCC unroll 8
    for (std::atomic<uint64_t>& entry : bucket) {
      const uint64_t word = entry.load(std::memory_order_relaxed);
      if (word != 0 && static_cast<uint32_t>(word) != key.tag()) continue;
      if (word != wanted) entry.store(wanted, std::memory_order_relaxed);
      return word != wanted;
    }
    bucket[displaced_++ % kWays].store(wanted, std::memory_order_relaxed);
    return true;
  }

 private:
  static constexpr size_t kWays = 8;

  struct alignas(64) Header {
    uint32_t entries;  // 0
  };
  // Each entry has the tag in its lower half and the node in its upper half. The first that is 0
  // ends the bucket.
  using Bucket = std::array<std::atomic<uint64_t>, kWays>;

  Header* header_ = nullptr;
  std::span<Bucket> buckets_;
  uint32_t displaced_ = 0;
};

}  // namespace obj
