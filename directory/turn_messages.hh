// SPDX-License-Identifier: Apache-2.0
// directory/turn_messages.hh -- the messages of Topic::kTurns, by which the leader gives a free
// name to one put at a time. See docs/internals/puts.md.
//
//   writer                  leader                  nodes that wait for the name
//   Claims ---------------->
//          <---------------- Grants      Coming ---->
//   seals, answers its client
//   its reports, Ended ---->
#pragma once

#include <cstddef>
#include <cstdint>
#include <tuple>
#include <variant>
#include <vector>

#include "base/access.hh"
#include "base/attributes.hh"
#include "directory/location.hh"
#include "directory/tombstone.hh"

namespace obj::directory::turns {

// A node seals under a grant only for so long after it has sent the claim. The leader keeps the
// turns of a lost connection as long.
inline constexpr uint64_t kGrantNs = 500'000'000;
// The greatest length of a list in one message.
inline constexpr size_t kListMax = 1024;

// ---- from a node --------------------------------------------------------------------------------

struct Claim {
  ObjectId id{};
  // These three describe the loss, if the node dies in its turn.
  uint64_t data_bytes = 0;
  uint32_t metadata_bytes = 0;
  AttributesRef attributes{};
  Access access{};
  bool is_expected = false;  // a reader expects the put, which has not begun

  static auto fields(auto& m) {
    return std::tie(m.id, m.data_bytes, m.metadata_bytes, m.attributes, m.access, m.is_expected);
  }
};

// The node sends the next batch when this one is answered.
struct Claims {
  std::vector<Claim> claims{};

  [[nodiscard]] bool is_valid() const { return claims.size() <= kListMax; }
  static auto fields(auto& m) { return std::tie(m.claims); }
};

// Follows the reports of the puts that the node has made in these turns, if it has made any.
struct Ended {
  std::vector<ObjectId> ids{};

  static auto fields(auto& m) { return std::tie(m.ids); }
};

// A put that was granted a lost name has succeeded, so the lost put need not return.
struct Stands {
  PutName put{};

  static auto fields(auto& m) { return std::tie(m.put); }
};

using ToLeader = std::variant<Claims, Ended, Stands>;

// ---- from the leader ----------------------------------------------------------------------------

struct Verdict {
  enum class Kind : uint8_t {
    kGranted,
    kGrantedOverLoss,
    kExists,    // on `node`, with `data_bytes`
    kNotOwner,  // of the lost object
    kNoRoom,    // in the leader's table
    kBusy,      // another write of the name has not ended: claim again
    kAwaiting,  // `node` is silent and may hold the name; kNoNode: some node has not reported yet
    kLast = kAwaiting,
  };

  uint16_t index = 0;  // in its batch
  Kind kind = Kind::kGranted;
  NodeId node = kNoNode;
  uint64_t data_bytes = 0;
  UserId owner = kNoUser;

  [[nodiscard]] bool is_granted() const { return kind <= Kind::kGrantedOverLoss; }
  static auto fields(auto& m) { return std::tie(m.index, m.kind, m.node, m.data_bytes, m.owner); }
};

// Answers a batch. It leaves out each verdict that is kGranted.
struct Grants {
  std::vector<Verdict> others{};  // by index

  static auto fields(auto& m) { return std::tie(m.others); }
};

// That node is about to put an object that this one subscribes to.
struct Coming {
  ObjectId id{};
  NodeId writer = kNoNode;

  static auto fields(auto& m) { return std::tie(m.id, m.writer); }
};

// Another put has the name, so the node must stop serving this one.
struct GiveWay {
  PutName put{};

  static auto fields(auto& m) { return std::tie(m.put); }
};

using ToNode = std::variant<Grants, Coming, GiveWay>;

}  // namespace obj::directory::turns
