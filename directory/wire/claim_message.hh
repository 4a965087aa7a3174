// SPDX-License-Identifier: Apache-2.0
// directory/wire/claim_message.hh -- the messages of Topic::kClaims, which decide exclusive puts.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <tuple>

#include "base/fields.hh"
#include "directory/location.hh"

namespace obj::directory::wire {

struct ClaimMessage {
  enum class Kind : uint8_t {
    kClaim,    // node: may it seal the id? `number` is a cookie
    kDone,     // node: `number` is the version that it sealed, or 0 if it gave up
    kGranted,  // these three answer a kClaim and echo its cookie
    kTaken,    // `node` holds the object
    kRetry,    // undecided; `node` is the reason, or 0 while the directory rebuilds
    kLast = kRetry,
  };

  Kind kind = Kind::kClaim;
  ObjectId id{};
  uint64_t number = 0;
  NodeId node = kNoNode;

  static auto fields(auto& m) { return std::tie(m.kind, m.id, m.number, m.node); }
  ByteWriter encode() const { return encode_record(*this); }
  static std::optional<ClaimMessage> decode(std::span<const std::byte> bytes) {
    return decode_record<ClaimMessage>(bytes);
  }
};

}  // namespace obj::directory::wire
