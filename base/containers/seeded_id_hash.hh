// SPDX-License-Identifier: Apache-2.0
// base/containers/seeded_id_hash.hh -- a hash of ids for containers of the standard library.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "base/loop/jitter.hh"
#include "base/object_id.hh"

namespace obj {

// The mixing step of the hashes of private tables: it combines the two halves of the 128-bit
// product. Each low bit depends on all bits of the factors.
constexpr uint64_t folded_product(uint64_t left, uint64_t right) {
  const __uint128_t product = static_cast<__uint128_t>(left) * right;
  return static_cast<uint64_t>(product) ^ static_cast<uint64_t>(product >> 64U);
}

// The factor is 2^64 divided by the golden ratio.
constexpr uint64_t spread_bits(uint64_t value) { return folded_product(value, 0x9e3779b97f4a7c15); }

// Users choose ids, and may choose many that collide under a seed that they know: each look into a
// container of them would take a walk through all.
class SeededIdHash {
 public:
  SeededIdHash() : SeededIdHash(0) {}
  // `seed` is random and secret.
  explicit SeededIdHash(uint64_t seed) {
    Jitter keys(seed);
    keys_ = {keys.next(), keys.next()};
  }

  // A seed of its own. Not for a container whose order is seen by a run that is to be repeated.
  static SeededIdHash random() { return SeededIdHash{hash(random_object_id(), 0)}; }

  // One product alone would put sequential ids into runs of buckets under some keys.
  size_t operator()(const ObjectId& id) const {
    const auto words = std::bit_cast<std::array<uint64_t, 2>>(id.bytes);
    return spread_bits(folded_product(words[0] ^ keys_[0], words[1] ^ keys_[1]));
  }

 private:
  std::array<uint64_t, 2> keys_{};
};

}  // namespace obj
