// SPDX-License-Identifier: Apache-2.0
// directory/commit_messages.hh -- the messages of Topic::kClaims and Topic::kCommits. The latter
// stage, commit and publish a replacing put that needs other nodes or storage. See
// docs/internals/replace.md.
//
//   writer                   leader                   other holders
//   Begin ------------------>
//         <------------------ Stage ------------------>
//                                   <------------------ Staged
//   Commit ----------------->
//         <------------------ Publish ---------------->
//   Published -------------->       <------------------ Published
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include "base/access.hh"
#include "base/fields.hh"
#include "directory/location.hh"
#include "directory/replication_messages.hh"

namespace obj::directory::commits {

// ---- from a node --------------------------------------------------------------------------------

// The node has a new connection. The leader answers with each Publish that it owes, and Settled.
struct Join {
  static auto fields(auto& /*m*/) { return std::tie(); }
};

// The node holds the claim of the id, and has staged this put.
struct Begin {
  ObjectId id{};
  PutSource source{};

  static auto fields(auto& m) { return std::tie(m.id, m.source); }
};

// Answers Stage.
struct Staged {
  PutName put{};
  uint64_t number = 0;
  replication::Reply reply = replication::Reply::kDone;
  std::string why{};  // as in OrderEnded

  static auto fields(auto& m) { return std::tie(m.put, m.number, m.reply, m.why); }
};

// The writer's own copy is complete, and it has heard that the others are.
struct Commit {
  PutName put{};

  static auto fields(auto& m) { return std::tie(m.put); }
};

// Instead of Commit.
struct Abort {
  PutName put{};

  static auto fields(auto& m) { return std::tie(m.put); }
};

// Answers Publish, behind the report of the copy.
struct Published {
  PutName put{};
  bool is_held = false;     // false: the node has lost its copy
  bool is_durable = false;  // no record of an older put can return

  static auto fields(auto& m) { return std::tie(m.put, m.is_held, m.is_durable); }
};

using ToLeader = std::variant<Join, Begin, Staged, Commit, Abort, Published>;

// ---- from the leader ----------------------------------------------------------------------------

// The node fetches the put unless it has it, writes it to storage if it is durable, and hides it.
struct Stage {
  ObjectId id{};
  PutSource source{};
  uint64_t number = 0;

  static auto fields(auto& m) { return std::tie(m.id, m.source, m.number); }
};

// To the writer: the put will never be committed under this version.
struct Refused {
  enum class Why : uint8_t {
    kAgain,      // it may claim the id again
    kDeleted,    // it has no condition, so it counts as done just before a delete
    kNotStored,  // the decision store fails
    kLast = kNotStored,
  };

  PutName put{};
  Why why = Why::kAgain;

  static auto fields(auto& m) { return std::tie(m.put, m.why); }
};

struct Publish {
  PutName put{};
  bool is_repair = false;  // it replaces nothing; only a stored commit of release 0.5 has that

  bool is_valid() const { return put.version != 0 && put.version <= VersionClock::kObservedMax; }
  static auto fields(auto& m) { return std::tie(m.put, m.is_repair); }
};

// What the node has staged on earlier connections, and was not told to publish, is void.
struct Settled {
  static auto fields(auto& /*m*/) { return std::tie(); }
};

using ToNode = std::variant<Stage, Refused, Publish, Settled>;

}  // namespace obj::directory::commits

namespace obj::directory::wire {

// The message of Topic::kClaims, which decides replacing puts.
struct ClaimMessage {
  enum class Kind : uint8_t {
    kClaim,    // node: may it seal the id? `number` is a cookie
    kDone,     // node: `number` is the version that it sealed, or 0 if it gave up
    kGranted,  // these answer a kClaim and echo its cookie
    kTaken,    // the object does not have the version of the claim
    kRetry,    // undecided; `node` is the reason, or 0 while the directory rebuilds
    kNotOwner,
    kLost,  // the claim compares a version, and the object was lost with `node`
    kLast = kLost,
  };

  Kind kind = Kind::kClaim;
  ObjectId id{};
  uint64_t number = 0;
  NodeId node = kNoNode;
  // In kClaim, the version that the object must have, or 0 if there must be none. In kTaken, the
  // one that it has.
  std::optional<Version> version{};
  Access access{};                  // kClaim: its client's
  UserId owner = kNoUser;           // kNotOwner
  bool is_replaced = false;         // kTaken: the object has replaced the version of the claim
  std::vector<uint32_t> origins{};  // kGranted: those of the id's puts

  static auto fields(auto& m) {
    return std::tie(m.kind, m.id, m.number, m.node, m.version, m.access, m.owner, m.is_replaced,
                    m.origins);
  }
};

}  // namespace obj::directory::wire
