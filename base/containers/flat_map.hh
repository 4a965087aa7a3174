// SPDX-License-Identifier: Apache-2.0
// base/containers/flat_map.hh -- a hash table without nodes, for what each object in flight enters
// and leaves.
#pragma once

#include <tsl/robin_map.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/containers/seeded_id_hash.hh"

namespace obj {

// The table takes the low bits of a hash, and cookies may differ in their high ones alone.
// One round leaves such numbers in a quarter of the buckets of some table sizes.
struct NumberHash {
  size_t operator()(uint64_t number) const { return spread_bits(spread_bits(number)); }
};

// Unlike std::unordered_map:
// - Each insert and erase may move other entries: no reference or iterator outlives one.
// - An iterator's `second` is const; value() is not.
// - It keeps its largest size, and going over it takes as long as that, whatever is left in it.
template <class Key, class Value, class Hash = NumberHash>
using FlatMap = tsl::robin_map<Key, Value, Hash>;

// Removes the entry, and returns its value. Nothing if there is none.
template <class Key, class Value, class Hash>
std::optional<Value> extract(FlatMap<Key, Value, Hash>& map, const Key& key) {
  const size_t hash = map.hash_function()(key);
  const auto found = map.find(key, hash);
  if (found == map.end()) return std::nullopt;
  std::optional<Value> value(std::move(found.value()));
  // Not by the iterator: that looks for the next entry, which is far away in a table that was
  // large.
  map.erase(key, hash);
  return value;
}

}  // namespace obj
