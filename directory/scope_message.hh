// SPDX-License-Identifier: Apache-2.0
// directory/scope_message.hh -- what a node and the leader tell each other about scopes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <variant>

#include "base/attributes.hh"
#include "base/fields.hh"
#include "directory/scope_record.hh"

namespace obj::directory {

// From a node: what it has of a scope. From the leader: the sum over all nodes, for a list.
struct ScopeUse {
  bool is_held() const { return members > 0 || holds > 0; }
  bool is_empty() const { return !is_held() && copies == 0; }

  ScopeId id = kNoScope;
  uint64_t members = 0;  // the sessions that use it
  uint64_t holds = 0;    // opens and creates in progress
  uint64_t copies = 0;   // of any role, in memory or in storage
  uint64_t objects = 0;  // the primary copies among them
  uint64_t bytes = 0;    // data and metadata of those
  Version newest = 0;    // no copy is newer

  static auto fields(auto& m) {
    return std::tie(m.id, m.members, m.holds, m.copies, m.objects, m.bytes, m.newest);
  }
  bool is_valid() const { return id != kNoScope; }
};

// A node repeats its open requests on each new connection.
struct ScopeRequest {
  enum class Kind : uint8_t { kOpen, kEnd, kList, kLast = kList };

  uint64_t number = 0;
  Kind kind = Kind::kOpen;
  ScopeId id = kNoScope;
  // An end spares a life that began after this version. With 0 it only asks for the version.
  Version as_of = 0;
  // The rest is of an open. Nothing: no change.
  std::string name{};
  uint64_t default_grace_ms = 0;
  std::optional<uint64_t> grace_ms{};
  std::optional<bool> is_lasting{};
  std::optional<uint64_t> quota_bytes{};
  Access access{};  // of the client, also for an end

  static auto fields(auto& m) {
    return std::tie(m.number, m.kind, m.id, m.as_of, m.name, m.default_grace_ms, m.grace_ms,
                    m.is_lasting, m.quota_bytes, m.access);
  }
  bool is_valid() const {
    return (id != kNoScope || kind == Kind::kList) && name.size() <= kScopeNameBytesMax &&
           default_grace_ms <= kScopeGraceMsMax && grace_ms.value_or(0) <= kScopeGraceMsMax;
  }
};

struct ScopeAnswer {
  // In `refused_for`: the scope of a file has ended, and never begins again.
  static constexpr UserId kHasEnded = kNoUser - 1;

  uint64_t number = 0;
  Version version = 0;           // a life that began later is not the one that the request met
  UserId refused_for = kNoUser;  // the scope is this user's, and nothing was done

  static auto fields(auto& m) { return std::tie(m.number, m.version, m.refused_for); }
};

// A node returns it behind its reports, when it has freed the copies of the ends before it.
struct ScopeFlush {
  uint64_t number = 0;

  static auto fields(auto& m) { return std::tie(m.number); }
};

// The node needs the scope's ends up to that version no more, even after a crash.
struct ScopeEndAck {
  ScopeId id = kNoScope;
  Version version = 0;

  static auto fields(auto& m) { return std::tie(m.id, m.version); }
};

// The node has begun to listen to this leader, and may have ignored its earlier messages.
struct ScopeHello {
  static auto fields(auto& /*m*/) { return std::tie(); }
};

// Why the leader cannot store its decisions.
struct ScopeStoreError {
  std::string text{};

  static auto fields(auto& m) { return std::tie(m.text); }
};

// Asks whether the scope may have a member on a node that is not lost. The leader sends it back
// with the answer, and asks no node.
struct ScopeLife {
  ScopeId id = kNoScope;
  bool has_member = false;

  static auto fields(auto& m) { return std::tie(m.id, m.has_member); }
};

// The leader announces records and ends. A node reports those that the leader may lack.
using ScopeMessage = std::variant<ScopeRecord, ScopeEnd, ScopeUse, ScopeRequest, ScopeAnswer,
                                  ScopeFlush, ScopeEndAck, ScopeStoreError, ScopeHello, ScopeLife>;

}  // namespace obj::directory
