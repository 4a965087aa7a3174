// SPDX-License-Identifier: Apache-2.0
#include "directory/scope_record.hh"

#include <algorithm>
#include <array>
#include <bit>

#include "base/attributes.hh"
#include "base/byte_codec.hh"

namespace obj::directory {

Version ScopeRecord::newest_version() const {
  return std::max({born, grace_ms.version, lasting.version, quota_bytes.version});
}

void ScopeRecord::take_newer_settings(const ScopeRecord& other) {
  grace_ms = std::max(grace_ms, other.grace_ms);
  lasting = std::max(lasting, other.lasting);
  quota_bytes = std::max(quota_bytes, other.quota_bytes);
  if (owner == kNoUser) owner = other.owner;  // a stored record may lack it
}

void ScopeRecord::clear_settings_up_to(Version version) {
  for (ScopeSetting* const setting : {&grace_ms, &lasting, &quota_bytes}) {
    if (setting->version <= version) *setting = {};
  }
}

bool ScopeRecord::is_valid() const {
  return id != kNoScope && name.size() <= kScopeNameBytesMax &&
         newest_version() <= VersionClock::kObservedMax &&
         std::max(default_grace_ms, grace_ms.value) <= kScopeGraceMsMax;
}

ObjectId scope_end_key(ScopeId id, Version version) {
  return std::bit_cast<ObjectId>(std::array<uint64_t, 2>{id, version});
}

ObjectId scope_record_key(ScopeId id) { return scope_end_key(id, UINT64_MAX); }

bool is_merged_scope_key(const ObjectId& key) {
  return std::bit_cast<std::array<uint64_t, 2>>(key)[1] == 0;
}

std::optional<StoredScope> decode_merged_scope(std::span<const std::byte> bytes) {
  ByteReader in(bytes);
  ScopeRecord record{.id = in.u64(),
                     .name = in.text(),
                     .born = in.u64(),
                     .default_grace_ms = in.u64(),
                     .grace_ms = {in.u64(), in.u64()},
                     .lasting = {in.u64(), in.u64()},
                     .quota_bytes = {in.u64(), in.u64()}};
  const ScopeEnd end{.id = record.id,
                     .version = in.u64(),
                     .lasting_seen = in.flag() ? ScopeEnd::kByHand : record.lasting.version,
                     .kept_until = in.u64()};
  if (!in.is_complete() || !record.is_valid()) return std::nullopt;
  record.clear_settings_up_to(end.version);
  StoredScope stored;
  if (record.born > end.version) stored.record = record;
  if (end.is_valid()) stored.end = end;
  return stored;
}

}  // namespace obj::directory
