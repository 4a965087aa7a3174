// SPDX-License-Identifier: Apache-2.0
#include "spill/s3/stored_keys.hh"

#include <algorithm>

#include "base/check.hh"

namespace obj::s3 {

void StoredKeys::add_alone(const KeyName& name, const SpillPlace& place) {
  add_pack(name.number, {&place, 1});
  Key& key = keys_.at(name.number);
  key.kind = name.kind;
  key.copy = name.copy;
}

void StoredKeys::add_pack(SegmentNumber number, std::span<const SpillPlace> places) {
  const auto [entry, is_new] = keys_.try_emplace(number);
  OBJ_CHECK(is_new);
  Key& key = entry->second;
  key.places.assign(places.begin(), places.end());
  key.is_gone.resize(places.size());
  for (const SpillPlace& each : places) key.live_bytes += each.size;
  key.live_records = static_cast<uint32_t>(places.size());
  ledger_.records += key.live_records;
  ledger_.live_bytes += key.live_bytes;
}

StoredKeys::After StoredKeys::remove(SegmentNumber number, uint64_t offset) {
  const auto at = keys_.find(number);
  if (at == keys_.end()) return After::kNothing;
  Key& key = at->second;
  // Records lie in the order of the index.
  const auto place = std::ranges::lower_bound(key.places, offset, {}, &SpillPlace::offset);
  if (place == key.places.end() || place->offset != offset) return After::kNothing;
  const auto slot = static_cast<size_t>(place - key.places.begin());
  if (key.is_gone[slot]) return After::kNothing;
  key.is_gone[slot] = true;
  key.live_records--;
  key.live_bytes -= place->size;
  key.dead_bytes += place->size;
  ledger_.records--;
  ledger_.live_bytes -= place->size;
  ledger_.dead_bytes += place->size;
  if (key.live_records > 0) return After::kMarkGone;
  ledger_.dead_bytes -= key.dead_bytes;
  keys_.erase(at);
  return After::kDeleteKey;
}

KeyName StoredKeys::name_of(SegmentNumber number) const {
  const Key& key = keys_.at(number);
  return {key.kind, number, key.copy};
}

}  // namespace obj::s3
