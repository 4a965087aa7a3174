// SPDX-License-Identifier: Apache-2.0
// directory/wire/claim_message.hh -- the messages of Topic::kClaims, which decide exclusive and
// replacing puts.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <tuple>

#include "base/access.hh"
#include "base/fields.hh"
#include "directory/location.hh"

namespace obj::directory::wire {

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
  bool is_replacing = false;  // kClaim; needs kFeatureReplace
  // With that, the version that the object must have, or 0 if there must be none. In kTaken, the
  // one that it has.
  //
  // An exclusive put that would supersede a lost one has two steps. Its kGranted names the lost
  // holder in `node`, and its kDone has the version 0. When the put has succeeded, a second kClaim
  // has its version and that node, and each answer echoes the version. A node or leader that knows
  // only the first step supersedes at kDone.
  std::optional<Version> version{};
  Access access{};           // kClaim of a replace: its client's
  UserId owner = kNoUser;    // kNotOwner
  bool is_replaced = false;  // kTaken: the object has replaced the version of the claim

  static auto fields(auto& m) {
    return std::tie(m.kind, m.id, m.number, m.node, m.is_replacing, m.version, m.access, m.owner,
                    m.is_replaced);
  }
  ByteWriter encode() const { return encode_record(*this); }
  static std::optional<ClaimMessage> decode(std::span<const std::byte> bytes) {
    return decode_record<ClaimMessage>(bytes);
  }
};

}  // namespace obj::directory::wire
