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
  bool may_drop = false;   // as in replication::Order
  bool is_repair = false;  // of a put that another one hides, so no client waits

  static auto fields(auto& m) {
    return std::tie(m.id, m.source, m.number, m.may_drop, m.is_repair);
  }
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
  bool is_repair = false;  // it replaces nothing

  bool is_valid() const { return put.version != 0 && put.version <= VersionClock::kObservedMax; }
  static auto fields(auto& m) { return std::tie(m.put, m.is_repair); }
};

// Ends a repair. A tombstone would also remove a copy that the node has got in the usual way since.
struct Drop {
  PutName put{};

  static auto fields(auto& m) { return std::tie(m.put); }
};

// What the node has staged on earlier connections, and was not told to publish, is void.
struct Settled {
  static auto fields(auto& /*m*/) { return std::tie(); }
};

using ToNode = std::variant<Stage, Refused, Publish, Settled, Drop>;

}  // namespace obj::directory::commits

namespace obj::directory::wire {

// The message of Topic::kClaims, which decides exclusive and replacing puts.
struct ClaimMessage {
  enum class Kind : uint8_t {
    kClaim,     // node: may it seal the id? `number` is a cookie
    kDone,      // node: `number` is the version that it sealed, or 0 if it gave up
    kGranted,   // these answer a kClaim and echo its cookie
    kTaken,     // `node` holds the object, or it does not have the version of the claim
    kRetry,     // undecided; `node` is the reason, or 0 while the directory rebuilds
    kNotOwner,  // only for a replace
    kLast = kNotOwner,
  };

  Kind kind = Kind::kClaim;
  ObjectId id{};
  uint64_t number = 0;
  NodeId node = kNoNode;
  bool is_replacing = false;  // kClaim
  // With that, the version that the object must have, or 0 if there must be none. In kTaken, the
  // one that it has.
  //
  // An exclusive put that would supersede a lost one has two steps. Its kGranted names the lost
  // holder in `node`, and its kDone has the version 0. When the put has succeeded, a second kClaim
  // has its version and that node, and each answer echoes the version.
  std::optional<Version> version{};
  Access access{};                  // kClaim of a replace: its client's
  UserId owner = kNoUser;           // kNotOwner
  bool is_replaced = false;         // kTaken: the object has replaced the version of the claim
  bool shows_replace = false;       // after a comparison: the object is a replace that stands
  std::vector<uint32_t> origins{};  // kGranted of a replace: those of the id's puts

  static auto fields(auto& m) {
    return std::tie(m.kind, m.id, m.number, m.node, m.is_replacing, m.version, m.access, m.owner,
                    m.is_replaced, m.shows_replace, m.origins);
  }
};

}  // namespace obj::directory::wire
