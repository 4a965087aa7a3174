// SPDX-License-Identifier: Apache-2.0
// directory/tombstone.hh -- names the puts that a delete removes. See docs/internals/writes.md.
#pragma once

#include <cstdint>
#include <tuple>

#include "base/byte_codec.hh"
#include "base/object_id.hh"
#include "base/version_clock.hh"

namespace obj::directory {

// One put. The leader's grants give the puts of a name rising versions.
struct PutName {
  ObjectId id{};
  Version version = 0;

  bool has_valid_version() const { return version != 0 && version <= VersionClock::kObservedMax; }
  static auto fields(auto& m) { return std::tie(m.id, m.version); }
  friend auto operator<=>(const PutName&, const PutName&) = default;
};

// Stands for a staged put in tables that have one entry for an id, where the old value has its own.
inline ObjectId staged_key(const PutName& put) {
  ByteWriter name;
  const auto bytes = name.id(put.id).u64(put.version).bytes();
  return object_id_from_name({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

// Covers either one put, or the puts of an id up to a version. The second kind is for a node whose
// copies the leader does not know.
struct Tombstone {
  ObjectId id{};
  Version version = 0;
  Version spared = 0;  // a put that is newer than the delete, whatever its version; 0: none
  Version from = 0;
  uint32_t origin = 0;     // tells two puts with one version apart; 0: it covers both
  bool is_staged = false;  // it removes one node's staged copy; the put may stand elsewhere

  static Tombstone of_put(const ObjectId& id, Version put, uint32_t origin = 0) {
    return {id, put, 0, put, origin};
  }
  static Tombstone of_staged(const PutName& put) {
    return {put.id, put.version, 0, put.version, 0, true};
  }
  // Of the puts that this one replaces.
  static Tombstone of_older(const PutName& put) { return {put.id, put.version - 1}; }
  bool names_put() const { return from != 0; }
  // `put_origin` is 0 where it is not known.
  bool covers(Version put, uint32_t put_origin = 0) const {
    return from <= put && put <= version && (spared == 0 || put != spared) &&
           (origin == 0 || put_origin == 0 || origin == put_origin);
  }

  // No clock could pass a greater version.
  bool is_valid() const {
    return version <= VersionClock::kObservedMax && (from == 0 || from == version);
  }
  static auto fields(auto& m) {
    return std::tie(m.id, m.version, m.spared, m.from, m.origin, m.is_staged);
  }
  friend bool operator==(const Tombstone&, const Tombstone&) = default;
};

}  // namespace obj::directory
