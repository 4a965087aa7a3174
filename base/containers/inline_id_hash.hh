// SPDX-License-Identifier: Apache-2.0
// base/containers/inline_id_hash.hh -- the hash of an id without a call. Apart from
// base/object_id.hh, since it brings all of xxHash along.
#pragma once

#include <cstdint>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/object_id.hh"

namespace obj {

// Equal to hash().
[[gnu::flatten]] inline uint64_t inline_hash(const ObjectId& id, uint64_t seed) {
  return XXH3_64bits_withSeed(id.bytes.data(), id.bytes.size(), seed);
}

}  // namespace obj
