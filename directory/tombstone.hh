// SPDX-License-Identifier: Apache-2.0
// directory/tombstone.hh -- names the puts that a delete removes. See docs/internals/deletes.md.
#pragma once

#include <tuple>

#include "base/object_id.hh"
#include "base/version_clock.hh"

namespace obj::directory {

// One put.
struct PutName {
  ObjectId id{};
  Version version = 0;

  static auto fields(auto& m) { return std::tie(m.id, m.version); }
  friend auto operator<=>(const PutName&, const PutName&) = default;
};

// Covers either one put, or the puts of an id up to a version. The second kind is for a node whose
// copies the leader does not know.
struct Tombstone {
  ObjectId id{};
  Version version = 0;
  Version spared = 0;  // a put that is newer than the delete, whatever its version; 0: none
  Version from = 0;

  static Tombstone of_put(const ObjectId& id, Version put) { return {id, put, 0, put}; }
  // Of a replacing put that has failed. A node that has set an older put aside restores it.
  static Tombstone of_undone(const ObjectId& id, Version put) { return {id, put, put - 1, put}; }
  bool is_undone() const { return names_put() && spared != 0; }
  bool names_put() const { return from != 0; }
  bool covers(Version put) const {
    return from <= put && put <= version && (spared == 0 || put != spared);
  }

  // No clock could pass a greater version.
  bool is_valid() const {
    return version <= VersionClock::kObservedMax && (from == 0 || from == version);
  }
  static auto fields(auto& m) { return std::tie(m.id, m.version, m.spared, m.from); }
  friend bool operator==(const Tombstone&, const Tombstone&) = default;
};

}  // namespace obj::directory
