// SPDX-License-Identifier: Apache-2.0
// base/containers/seeded_id_hash.hh -- a hash of ids for containers of the standard library.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "base/containers/folded_product.hh"
#include "base/loop/jitter.hh"
#include "base/object_id.hh"

namespace obj {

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
