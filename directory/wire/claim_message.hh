// SPDX-License-Identifier: Apache-2.0
// directory/wire/claim_message.hh -- the messages of Topic::kClaims, which decide exclusive puts.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "base/byte_codec.hh"
#include "directory/location.hh"

namespace obj::directory::wire {

// kind u8, id, number u64, node u32.
struct ClaimMessage {
  enum class Kind : uint8_t {
    kClaim,    // node: may it seal the id? `number` is a cookie
    kDone,     // node: `number` is the version that it sealed, or 0 if it gave up
    kGranted,  // these three answer a kClaim and echo its cookie
    kTaken,    // `node` holds the object
    kRetry,    // undecided; `node` is the reason, or 0 while the directory rebuilds
  };

  Kind kind = Kind::kClaim;
  ObjectId id{};
  uint64_t number = 0;
  NodeId node = kNoNode;

  ByteWriter encode() const {
    ByteWriter out;
    out.choice(kind).id(id).u64(number).u32(node);
    return out;
  }
  static std::optional<ClaimMessage> decode(std::span<const std::byte> bytes) {
    ByteReader in(bytes);
    const ClaimMessage message{in.choice(Kind::kRetry), in.id(), in.u64(), in.u32()};
    return in.is_complete() ? std::optional(message) : std::nullopt;
  }
};

}  // namespace obj::directory::wire
