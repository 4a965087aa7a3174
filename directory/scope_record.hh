// SPDX-License-Identifier: Apache-2.0
// directory/scope_record.hh -- the leader's decisions about a scope, as they are sent and stored.
//
// See docs/internals/writes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <tuple>

#include "base/attributes.hh"
#include "base/files.hh"
#include "base/object_id.hh"
#include "base/version_clock.hh"

namespace obj::directory {

// The version chooses between the settings that nodes report to a new decision store.
struct ScopeSetting {
  Version version = 0;  // 0: it was never set
  uint64_t value = 0;

  static auto fields(auto& m) { return std::tie(m.version, m.value); }
  friend auto operator<=>(const ScopeSetting&, const ScopeSetting&) = default;
};

// Ends the lives of a scope that began up to `version`.
struct ScopeEnd {
  static constexpr Version kByHand = UINT64_MAX;

  ScopeId id = kNoScope;
  Version version = 0;
  // An automatic end names the version of the setting `lasting` that the leader knew.
  Version lasting_seen = kByHand;
  // The leader keeps it this long for nodes that are not members yet. 0: it does not.
  Version kept_until = 0;

  static auto fields(auto& m) { return std::tie(m.id, m.version, m.lasting_seen, m.kept_until); }
  bool is_valid() const {
    return id != kNoScope && version != 0 && version <= VersionClock::kObservedMax;
  }
  friend bool operator==(const ScopeEnd&, const ScopeEnd&) = default;
};

// One life of a scope.
struct ScopeRecord {
  bool is_lasting() const { return lasting.value != 0; }
  bool is_of_file() const { return name.starts_with(kFileScopePrefix); }
  uint64_t grace_period_ms() const {
    return grace_ms.version != 0 ? grace_ms.value : default_grace_ms;
  }
  // On each node. 0: none.
  uint64_t quota() const { return quota_bytes.value; }
  Version newest_version() const;

  // A leader with a new store may end a scope before it hears that the scope was made lasting.
  bool overrules(const ScopeEnd& end) const {
    return is_lasting() && end.lasting_seen < lasting.version && lasting.version <= end.version;
  }
  bool is_ended_by(const ScopeEnd& end) const { return born <= end.version && !overrules(end); }
  void take_newer_settings(const ScopeRecord& other);
  void clear_settings_up_to(Version version);

  ScopeId id = kNoScope;
  std::string name{};
  Version born = 0;               // when its store first had it
  uint64_t store = 0;             // Epoch::store of that store; 0: it is from release 0.1
  bool is_adopted = false;        // a node reported it, so nodes that are no members may know it
  uint64_t default_grace_ms = 0;  // of the node that started it
  ScopeSetting grace_ms{};
  ScopeSetting lasting{};
  ScopeSetting quota_bytes{};
  UserId owner = kNoUser;  // the user that started this life

  static auto fields(auto& m) {
    return std::tie(m.id, m.name, m.born, m.store, m.is_adopted, m.default_grace_ms, m.grace_ms,
                    m.lasting, m.quota_bytes, m.owner);
  }
  bool is_valid() const;
  friend bool operator==(const ScopeRecord&, const ScopeRecord&) = default;
};

// An entry of the decision store or of a node's journal.
struct StoredScope {
  std::optional<ScopeRecord> record{};
  std::optional<ScopeEnd> end{};

  static auto fields(auto& m) { return std::tie(m.record, m.end); }
};

// The keys of these entries.
ObjectId scope_record_key(ScopeId id);
ObjectId scope_end_key(ScopeId id, Version version);

// Release 0.1 stored a scope's life and its last end in one entry of every node's journal.
bool is_merged_scope_key(const ObjectId& key);
// Returns nothing if the bytes are malformed.
std::optional<StoredScope> decode_merged_scope(std::span<const std::byte> bytes);

}  // namespace obj::directory
