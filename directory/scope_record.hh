// SPDX-License-Identifier: Apache-2.0
// directory/scope_record.hh -- what every node and directory knows about one scope.
//
// Records merge in any order, so nobody has to hold the true one. See docs/internals/scopes.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/attributes.hh"
#include "base/byte_codec.hh"
#include "base/version_clock.hh"

namespace obj::directory {

// Each setting has a version of its own, so that an open leaves alone what it does not name.
struct ScopeSetting {
  Version version = 0;
  uint64_t value = 0;

  friend auto operator<=>(const ScopeSetting&, const ScopeSetting&) = default;
};

struct ScopeEnd {
  Version version = 0;  // objects and settings up to this one are gone; 0: it never ended
  bool is_by_hand = false;

  friend auto operator<=>(const ScopeEnd&, const ScopeEnd&) = default;
};

struct ScopeRecord {
  // How long the record of an ended scope is kept. A node that returns later reports the scope as
  // live, and it ends again after its grace period. A lasting scope would not.
  static constexpr uint64_t kKeptNs = uint64_t{600} * 1'000'000'000;
  static constexpr uint64_t kLastingKeptNs = uint64_t{30} * 24 * 3600 * 1'000'000'000;

  bool is_live() const { return opened > end.version; }
  bool is_lasting() const { return value_or(lasting, 0) != 0; }
  uint64_t grace_period_ms() const { return value_or(grace_ms, default_grace_ms); }
  // On each node. 0: none.
  uint64_t quota() const { return value_or(quota_bytes, 0); }
  bool has_expired(Version now) const { return !is_live() && now >= kept_until; }

  void end_at(const ScopeEnd& new_end);
  // False: `other` had nothing new. REQUIRES: the ids are equal.
  bool merge(const ScopeRecord& other);

  ScopeId id = kNoScope;
  std::string name{};             // empty: it was ended by its id, and nobody knew the name
  Version opened = 0;             // when it was started or last changed
  uint64_t default_grace_ms = 0;  // of the node that did that
  ScopeSetting grace_ms{};
  ScopeSetting lasting{};
  ScopeSetting quota_bytes{};
  ScopeEnd end{};
  Version kept_until = 0;

  friend bool operator==(const ScopeRecord&, const ScopeRecord&) = default;

 private:
  uint64_t value_or(const ScopeSetting& setting, uint64_t otherwise) const {
    return setting.version > end.version ? setting.value : otherwise;
  }
};

// The journal stores this encoding.
void write_scope_record(const ScopeRecord& record, ByteWriter& out);
ScopeRecord read_scope_record(ByteReader& in);

}  // namespace obj::directory
